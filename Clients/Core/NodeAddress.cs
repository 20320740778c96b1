namespace DistDb.Data.Core;

/// <summary>Parses the base addresses of nodes, such as <c>http://127.0.0.1:8080</c>, for the provider and the tools.</summary>
internal static class NodeAddress
{
    /// <summary>Parses one address.</summary>
    /// <exception cref="FormatException">It is invalid, or has a part that would be ignored. The message is for the user.</exception>
    public static Uri Parse(string text) =>
        (Uri.TryCreate(text, UriKind.Absolute, out var address) ? address : null) switch
        {
            not { Scheme: "http" or "https", Host.Length: > 0 } => throw new FormatException(
                $"'{text}' is not a valid node address. Example: http://127.0.0.1:8080"
            ),
            { UserInfo: not "" } node => throw new FormatException(
                $"The address of {node.Authority} contains a user name or password, which nodes do not accept. Remove it, and use a token."
            ),
            { PathAndQuery: "/", Fragment: "" } node => node,

            // libSQL's clients name their database in the path. If that were ignored, a command would change "main".
            var node => throw new FormatException(
                $"'{text}' contains a path, which is not allowed in a node address. Use {node.GetLeftPart(UriPartial.Authority)}, and "
                    + "specify the database separately, such as with --database or Database=."
            ),
        };

    public static string[] Split(string list) => list.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>Parses at least one address, separated by commas.</summary>
    /// <exception cref="FormatException">One is invalid, or only some have https. The message is for the user.</exception>
    public static Uri[] ParseList(string text)
    {
        Uri[] nodes = [.. Split(text).Select(Parse)];
        return nodes.DistinctBy(node => node.Scheme).Count() switch
        {
            0 => throw new FormatException("The list of addresses is empty. Example: http://127.0.0.1:8080"),
            1 => nodes,
            _ => throw new FormatException(
                "The list contains both http and https addresses; use only one of them, so that a token is never sent over plain http."
            ),
        };
    }

    /// <summary>Whether a client that has used TLS for one address would send its token and data to another one in plain text.</summary>
    public static bool IsDowngrade(Uri from, Uri to) => from.Scheme == Uri.UriSchemeHttps && to.Scheme != Uri.UriSchemeHttps;
}
