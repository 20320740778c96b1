namespace DistDb.Node.Commands;

/// <summary>The IP address of a write's client, or what stands for it.</summary>
internal static class ClientAddress
{
    /// <summary>
    /// Stands for the application that contains the node. It needs no token, and can change the schema on every node, because it does not
    /// know which node is the master.
    /// </summary>
    public const string Application = "application";

    /// <summary>Whether a client needs a token if the cluster has any.</summary>
    /// <param name="client">Its address; null for the node itself.</param>
    public static bool NeedsToken(string? client) => client is not (null or Application);
}
