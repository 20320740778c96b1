namespace DistDb.Node.Commands;

/// <summary>
/// Versions of what nodes exchange: messages, log entries, and the effects of entries. From 0.4 on, a release supports its own version and
/// that of the previous release, so nodes can be upgraded one at a time (ADR 31).
/// </summary>
internal static class ProtocolVersion
{
    /// <summary>
    /// The version of release 0.4. Nodes of 0.3 have version 16 and are rejected, because their messages do not identify tokens and
    /// databases; their stored log entries are still read.
    /// </summary>
    public const int First = 17;

    /// <summary>The version of release 0.5, whose entries have a hash of the rows that each write has changed.</summary>
    public const int RowHashes = 18;

    /// <summary>The oldest version that this node can work with.</summary>
    public const int Oldest = First;

    /// <summary>The version of this node.</summary>
    public const int Current = RowHashes;

    /// <summary>The error for a write that nodes of the previous release would not execute like this node.</summary>
    /// <param name="feature">What the write uses, as the subject of a sentence.</param>
    public static Failure RefusalBeforeUpgrade(string feature) =>
        new(
            FailureCode.Conflict,
            $"{feature} is available only after the upgrade of the whole cluster. Nothing was changed; change the statement, or finish "
                + "the upgrade."
        );
}
