namespace DistDb.Node.Commands;

/// <summary>
/// Versions of what nodes exchange: messages, log entries, and the effects of entries. A release supports its own version and that of the
/// previous release, so nodes can be upgraded one at a time (ADR 31).
/// </summary>
internal static class ProtocolVersion
{
    /// <summary>The version of release 0.3. Lower numbers belong to builds that were never released.</summary>
    public const int First = 16;

    /// <summary>The oldest version that this node can work with.</summary>
    public const int Oldest = First;

    /// <summary>The version of this node.</summary>
    public const int Current = First;
}
