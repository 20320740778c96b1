namespace DistDb.Node.Commands;

/// <summary>
/// Versions of what nodes exchange: messages, log entries, and the effects of entries. A release supports its own version and that of the
/// previous release, so nodes can be upgraded one at a time (ADR 31).
/// </summary>
public static class ProtocolVersion
{
    /// <summary>The first version that can connect to others. The handshake has not changed since, except for added fields.</summary>
    public const int FirstNegotiable = 10;

    /// <summary>Added the messages with which read replicas fetch entries from another node.</summary>
    public const int Upstreams = 11;

    /// <summary>Added the rebuild of full-text indexes to the entry that changes SQLite.</summary>
    public const int FullTextRebuild = 12;

    /// <summary>The oldest version that this node can work with.</summary>
    public const int Oldest = 10;

    /// <summary>The version of this node.</summary>
    public const int Current = 12;
}
