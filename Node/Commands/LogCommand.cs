namespace DistDb.Node.Commands;

/// <summary>The content of a log entry. An entry without data is Raft's own no-op.</summary>
internal abstract record LogCommand
{
    /// <summary>Whether this release implements the rules by which the command was written. Otherwise it must not be applied.</summary>
    public abstract bool IsSupported { get; }
}

/// <summary>The first command in a cluster's log. It sets the id that distinguishes its nodes from those of other clusters.</summary>
/// <param name="ClusterId">Random; never changes.</param>
/// <param name="Sqlite">The fingerprint of the SQLite library that executes the entries; null after a recovery, which keeps it.</param>
internal sealed record BootstrapCommand(Guid ClusterId, string? Sqlite) : LogCommand
{
    /// <summary>Which nodes accept schema changes at first.</summary>
    public SchemaPolicy SchemaPolicy { get; init; }

    /// <summary>The cluster's first <see cref="ProtocolVersion"/>. A recovered cluster keeps its own if that is newer.</summary>
    public int Protocol { get; init; } = ProtocolVersion.Oldest;

    /// <remarks>A recovery by 0.5.0 stores no version, because the cluster keeps the one that it has.</remarks>
    public override bool IsSupported => Protocol >= ProtocolVersion.Oldest || Sqlite is null;
}

/// <summary>
/// The writes of one or more clients to one database, or a single operation. Every replica executes them in this order, with the same time
/// and seed.
/// </summary>
/// <param name="TimeMs">Milliseconds since 1970 UTC; never decreases within a database. The value of every <c>'now'</c> in these
/// writes.</param>
/// <param name="Seed">The seed of <c>random()</c> and <c>randomblob()</c> in these writes.</param>
/// <param name="Writes">Only writes that succeeded on the leader; at least one.</param>
internal sealed record WriteBatch(long TimeMs, ulong Seed, IReadOnlyList<LoggedWrite> Writes) : LogCommand
{
    /// <summary>The settings of the query history; null if this batch is not recorded in it.</summary>
    public HistorySettings? History { get; init; }

    /// <summary>
    /// The size of the change log that each database keeps for its subscribers, in bytes; 0 for none. The leader's setting is used
    /// everywhere, so that all nodes keep the same changes.
    /// </summary>
    public long ChangesBytesMax { get; init; }

    /// <summary>The bytes of stored results that each database keeps, if the leader's disk is small; null for the usual limit.</summary>
    public long? RememberedBytesMax { get; init; }

    /// <summary>
    /// The time since which the leader has seen the log's time advance without a jump, in milliseconds since 1970 UTC. Stored only
    /// with <see cref="EntryRules.HasLastingKeys"/>.
    /// </summary>
    public long SteadySinceMs { get; init; }

    /// <summary>Whether the leader has executed it so quickly that followers may defer it (docs/design/lanes.md).</summary>
    public bool IsQuick { get; init; }

    /// <summary>The lanes that it needs. By default, only that of its writes.</summary>
    public EntryScope Scope
    {
        get => field ?? new(Writes[0].Command.Lane);
        init;
    }

    /// <summary>The last entry that changed the same file before; 0 if there is none.</summary>
    public long Previous { get; init; }

    /// <summary>
    /// The <see cref="ProtocolVersion"/> by whose rules the leader has executed it. Each entry names its own, because lanes apply their
    /// entries independently of the cluster's state, and a restore has no such state.
    /// </summary>
    public int Protocol { get; init; } = ProtocolVersion.Oldest;

    /// <remarks>
    /// These operations have the same effect in all versions. Even in a new cluster, 0.5.0 stores no version for the promotion after a
    /// recovery, or for the database that marks a restore. The change to its protocol is the last entry that has the previous one.
    /// </remarks>
    public override bool IsSupported =>
        Protocol >= ProtocolVersion.Oldest
        || Writes is [{ Command.Operation: PromoteOperation or CreateDatabaseOperation or UseProtocolOperation }];
}

/// <summary>A write in a batch, with its effect on the leader.</summary>
internal sealed record LoggedWrite(WriteCommand Command, WriteEffect Effect)
{
    /// <summary>
    /// A summary for the query history; null for an <see cref="Operation"/>, or if the batch is not recorded in the history.
    /// </summary>
    public StatementSummary? Summary { get; init; }
}
