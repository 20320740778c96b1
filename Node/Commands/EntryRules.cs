namespace DistDb.Node.Commands;

/// <summary>
/// The gates that decide the effect of a log entry. They depend on the entry's own <see cref="ProtocolVersion"/>, never on the cluster's
/// state, because an archived entry must have the effect that it had when it was written (docs/design/upgrades.md).
/// </summary>
internal readonly record struct EntryRules(int Protocol)
{
    /// <summary>
    /// Whether FTS5 tables with <c>contentless_delete</c> forget their pending rows at each commit. Otherwise what they store depends on
    /// when a node has last opened its file.
    /// </summary>
    public bool DiscardsPendingRows => Protocol >= ProtocolVersion.Release06;

    /// <summary>Whether the hash of a write includes the results that are stored for its idempotency key.</summary>
    public bool HashesResults => Protocol >= ProtocolVersion.Release06;

    /// <summary>Whether a <see cref="ChangePurge"/> also deletes the expired results of writes with an idempotency key.</summary>
    public bool PurgesResults => Protocol >= ProtocolVersion.Release07;

    /// <summary>Whether the entry's time can be earlier than that of its database, after a <see cref="ResetTimeOperation"/>.</summary>
    public bool MayFollowTimeReset => Protocol >= ProtocolVersion.Release07;

    /// <summary>Whether the master has added the checksums to a file before it staged that file for a restore or import.</summary>
    public bool StagesChecksums => Protocol >= ProtocolVersion.Release07;

    /// <summary>
    /// Whether idempotency keys outlast size limits and jumps of the clocks. The batch then has <see cref="WriteBatch.SteadySinceMs"/>.
    /// </summary>
    public bool HasLastingKeys => Protocol >= ProtocolVersion.Release08;

    /// <summary>Whether the result of a write, which is hashed if it is stored, has a blob for text that is not valid UTF-8.</summary>
    public bool HasExactTexts => Protocol >= ProtocolVersion.Release08;

    /// <summary>Whether a <see cref="StatisticsUpdate"/> examines at least as many rows as the table had at its last analysis.</summary>
    public bool HasGrowingSamples => Protocol >= ProtocolVersion.Release08;

    /// <summary>Whether the cluster's state records the entry that has created a token.</summary>
    public bool RecordsTokenEntries => Protocol >= ProtocolVersion.Release08;
}
