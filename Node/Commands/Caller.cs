namespace DistDb.Node.Commands;

/// <summary>Who has sent a statement or an operation. The default is the node itself (docs/design/security.md).</summary>
/// <param name="Client">The client's address, or <see cref="ClientAddress.Application"/>; null for the node itself.</param>
/// <param name="Token">The name of its token, or null. Only for people: a later token can have the same name.</param>
internal readonly record struct Caller(string? Client, string? Token)
{
    /// <summary>The node itself, which may do everything.</summary>
    public static Caller Node => default;

    /// <summary>Identifies its token among all that the cluster ever had; null without a token.</summary>
    public string? TokenId { get; init; }

    /// <summary>The role of its token; <see cref="TokenRole.Admin"/> without one.</summary>
    public TokenRole Role
    {
        get => field == default ? TokenRole.Admin : field;
        init => field = value == TokenRole.Admin ? default : value;
    }

    /// <summary>
    /// Whether its statements fail if they use SQLite's modifiers <c>'localtime'</c> or <c>'utc'</c>. All nodes must compute the same
    /// values, so their local time is UTC, and a client in another time zone would get times that are hours off.
    /// </summary>
    public bool RefusesLocalTime { get; init; }

    /// <inheritdoc cref="SharedLimit.ShareOf"/>
    public string? Share => SharedLimit.ShareOf(TokenId, Role);
}
