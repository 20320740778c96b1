using DistDb.Node.Api.Pipeline;
using DistDb.Node.Backups;
using DistDb.Node.Cluster;
using DistDb.Node.Repair.Integrity;

namespace DistDb.Node.Api.Status;

/// <summary>The response of <c>GET /status</c>. Nodes also send it to each other.</summary>
internal sealed record NodeStatus
{
    public required int Id { get; init; }

    /// <summary><c>master</c>, which accepts schema changes, or <c>node</c>.</summary>
    public required string Role { get; init; }

    /// <summary>
    /// <c>voter</c>; <c>learner</c>, which has no vote until it is up to date; <c>read_replica</c>, which never votes; or <c>none</c> if it
    /// is not a member.
    /// </summary>
    public required string Suffrage { get; init; }

    /// <summary><c>leader</c>, which orders the writes, <c>follower</c> or <c>candidate</c>.</summary>
    public required string RaftRole { get; init; }

    public required string Address { get; init; }

    /// <summary>The master's node id.</summary>
    public required int Master { get; init; }

    /// <summary>The leader's node id; null if there is none.</summary>
    public required int? Leader { get; init; }

    public required long Term { get; init; }

    public required long CommitIndex { get; init; }

    public required long AppliedIndex { get; init; }

    /// <summary>The last entry that is applied, or deferred on purpose (docs/design/lanes.md). Lag is measured from it.</summary>
    public required long ReachedIndex { get; init; }

    /// <inheritdoc cref="NodeView.TokensIndex"/>
    public long? TokensIndex { get; init; }

    /// <summary>The oldest entry in the log, or the next index if the log is empty.</summary>
    public required long FirstLogIndex { get; init; }

    public required long LastLogIndex { get; init; }

    /// <summary>
    /// How old this node's data can be: milliseconds since the leader reported a state that this node has now. Null if that has not
    /// happened since its start.
    /// </summary>
    public required long? StalenessMs { get; init; }

    /// <summary>The snapshot that this node is fetching, or null.</summary>
    public required SnapshotStatus? Snapshot { get; init; }

    public required bool Ready { get; init; }

    /// <summary>The result of the last verification; null if there was none since the node's start.</summary>
    public VerificationStatus? Verification { get; init; }

    /// <summary>How far the verification that this node coordinates has come; null if there is none.</summary>
    public VerificationProgress? Verifying { get; init; }

    /// <summary>The last entry in the log archive; zero if not known yet, and null if this node has no archive.</summary>
    public long? ArchivedIndex { get; init; }

    /// <summary>The time of the newest scheduled backup; null if there is none, or this node does not make backups.</summary>
    public DateTimeOffset? NewestBackupAt { get; init; }

    /// <summary>This node's scheduled backups; null if it makes none, and for tokens that are limited to some databases.</summary>
    public BackupScheduleStatus? Backups { get; init; }

    /// <summary>This node's log archive; null if it has none, and for tokens that are limited to some databases.</summary>
    public ArchiveStatus? Archive { get; init; }

    /// <summary>The first 100 moves to or from other clusters that are not finished; null if there are none.</summary>
    public IReadOnlyList<MoveStatus>? Moves { get; init; }

    /// <summary>On the leader, the databases whose writes are blocked; null if there are none.</summary>
    public IReadOnlyList<BlockedWritesStatus>? BlockedWrites { get; init; }

    /// <summary>This node's outbox; null if it is empty, and for tokens that are limited to some databases.</summary>
    public OutboxStatus? Outbox { get; init; }

    /// <summary>Set while the node cannot use some or all of its databases; otherwise null.</summary>
    public RepairStatus? Repair { get; init; }

    /// <summary>The first databases that are under an alarm; null if there is none.</summary>
    public IReadOnlyList<AlarmStatus>? Alarms { get; init; }

    /// <summary>The ids of the nodes that its <c>n</c> includes, but that have not joined the cluster; null if there are none.</summary>
    public IReadOnlyList<int>? AwaitedNodes { get; init; }

    /// <summary>Which nodes it has to meet before it votes, and why; null if there are none.</summary>
    public string? Waiting { get; init; }

    /// <summary>The members at whose addresses it finds nodes of another cluster; null if there are none.</summary>
    public IReadOnlyList<int>? ForeignNodes { get; init; }

    /// <summary>Whether it waits for the cluster's first data from <c>--restore-from</c>.</summary>
    public bool AwaitsRestore { get; init; }

    /// <summary>The cluster's id; null until the first leader has assigned it.</summary>
    public required Guid? ClusterId { get; init; }

    /// <summary>The cluster's timeline. Null until it is known, for limited tokens, in events and for other nodes.</summary>
    public TimelineStatus? Timeline { get; init; }

    public required IReadOnlyList<PeerStatus> Peers { get; init; }

    /// <summary>All databases. Null in events and for other nodes, because there may be thousands.</summary>
    public required IReadOnlyList<DatabaseStatus>? Databases { get; init; }

    public required VersionStatus Versions { get; init; }

    public required CounterStatus Counters { get; init; }

    public required double UptimeS { get; init; }

    /// <summary>The node's machine; null for tokens that are limited to some databases.</summary>
    public MachineStatus? Machine { get; init; }

    /// <summary>Returns the status without databases that a client cannot use, and then without the machine's details.</summary>
    internal NodeStatus For(ClientAccess access) =>
        access.Databases.Count == 0
            ? this
            : this with
            {
                Databases = Databases?.Where(d => access.MayUse(d.Name)).ToList(),
                BlockedWrites = BlockedWrites?.Where(b => access.MayUse(b.Database)).ToList() is [_, ..] visible ? visible : null,
                Moves = Moves?.Where(m => access.MayUse(m.Database)).ToList() is [_, ..] own ? own : null,
                Machine = null,
                Backups = null,
                Archive = null,
                Timeline = null,
                Outbox = null,
                Verifying = null,
                Alarms = Alarms?.Where(a => access.MayUse(a.Database)).ToList() is [_, ..] raised ? raised : null,
                Peers = [.. Peers.Select(p => p.Problem is null ? p : p with { Problem = "not connected" })],
                Verification = Verification is not { } v
                    ? null
                    : v with
                    {
                        Nodes = [.. v.Nodes.Select(n => n with { Damage = null, Problem = null })],
                        DatabaseCount = 0,
                        Databases = [.. v.Databases.Where(d => access.MayUse(d.Name))],
                    },
                Repair =
                    Repair is { } r && (r.Databases.Count == 0 || r.Databases.Any(access.MayUse))
                        ? r with
                        {
                            Reason = "The node's data is being replaced or checked.",
                            Step = "",
                            QuarantineFolder = null,
                            Databases = [.. r.Databases.Where(access.MayUse)],
                            DatabaseCount = r.Databases.Count(access.MayUse),
                        }
                        : null,
            };
}

/// <summary>A database whose replicas differ without a majority, so that it serves only local reads.</summary>
/// <param name="Index">The log entry that has raised the alarm.</param>
/// <param name="Reason">The difference, with the statements and the name of their token.</param>
internal sealed record AlarmStatus(string Database, long Index, string Reason);

/// <summary>A peer's state as this node sees it.</summary>
/// <param name="Role"><c>master</c> or <c>node</c>.</param>
/// <param name="Suffrage"><c>voter</c>, <c>learner</c> or <c>read_replica</c>.</param>
/// <param name="Reachable">Whether it is connected and has sent a message within the last second.</param>
/// <param name="LastContactMs">Milliseconds since its last message; null if there was none.</param>
/// <param name="Lag">The number of committed entries that it had not applied at its last report; null if it never reported.</param>
/// <param name="Problem">Why it is not connected; null if it is.</param>
/// <param name="LagS">Seconds since the oldest of the entries in <paramref name="Lag"/> was committed; null if it never reported.</param>
internal sealed record PeerStatus(
    int Id,
    string Address,
    string Role,
    string Suffrage,
    bool Reachable,
    long? LastContactMs,
    long? Lag,
    string? Problem,
    double? LagS = null
);

/// <summary>A move that is not finished. Its database accepts no writes in this cluster.</summary>
/// <param name="State"><c>leaving</c> and <c>moved</c> at the source, <c>arriving</c> at the target.</param>
/// <param name="Address">The target's nodes, separated by commas; null at the target.</param>
internal sealed record MoveStatus(string Database, string State, string? Address);

/// <summary>The writes and transactions that wait for a database on the leader.</summary>
/// <param name="Count">How many wait; zero if they have just timed out.</param>
/// <param name="LongestS">The longest wait in seconds.</param>
/// <param name="BlockedBy">The activity id of the transaction or write that blocks them; null if unknown.</param>
internal sealed record BlockedWritesStatus(string Database, int Count, double LongestS, string? BlockedBy);

/// <summary>The offline writes of a node that are not committed.</summary>
/// <param name="Waiting">The number of writes that are no conflicts.</param>
/// <param name="Conflicts">The number of writes that the cluster has rejected.</param>
/// <param name="Bytes">Their approximate size.</param>
internal sealed record OutboxStatus(int Waiting, int Conflicts, long Bytes, long MaxBytes);

/// <summary>A node's scheduled backups.</summary>
/// <param name="Target">Their directory or bucket.</param>
/// <param name="KeptCount">How many are kept.</param>
/// <param name="NextAt">When the node makes its next attempt; in the past during one, and null before the first.</param>
/// <param name="LastFailure">Null if there was none since the node's start.</param>
/// <param name="Damaged">The first databases whose stored backups were found damaged within the last day, and were replaced; or
/// null.</param>
/// <param name="OtherWriters">The timelines of other clusters that store backups in the same target; or null.</param>
/// <param name="OldestAt">The time of the oldest backup in the target; null if the node has seen none.</param>
internal sealed record BackupScheduleStatus(
    string Target,
    double IntervalS,
    int KeptCount,
    DateTimeOffset? NextAt,
    FailureStatus? LastFailure,
    IReadOnlyList<string>? Damaged = null,
    IReadOnlyList<string>? OtherWriters = null,
    DateTimeOffset? OldestAt = null
);

/// <summary>A node's log archive.</summary>
/// <param name="IntervalS">Seconds after which a file is completed.</param>
/// <param name="LagS">Seconds since the oldest entry that is not archived was committed, or since the node's start; zero for none.</param>
/// <param name="LastFailure">Null if there was none since the node's start.</param>
internal sealed record ArchiveStatus(string Target, double IntervalS, double LagS, FailureStatus? LastFailure);

/// <summary>The progress of a snapshot that this node is fetching.</summary>
internal sealed record SnapshotStatus(long ArrivedBytes, long TotalBytes);

/// <summary>A database.</summary>
internal sealed record DatabaseStatus(string Name, long Bytes);

/// <summary>The versions of the program and its components.</summary>
internal sealed record VersionStatus(string Distdb, string Sqlite, string Dotnet)
{
    /// <summary>The protocol version that the cluster uses.</summary>
    public int? Protocol { get; init; }

    /// <inheritdoc cref="ClusterTopology.UpgradeObstacle"/>
    public string? UpgradeObstacle { get; init; }
}

/// <summary>The response of <c>GET /cluster</c>: all nodes, as the responding one knows them.</summary>
/// <param name="Node">The node that responds.</param>
/// <param name="Leader">The leader's node id, or null.</param>
/// <param name="Nodes">All nodes, by id.</param>
internal sealed record ClusterStatus(int Node, int Master, int? Leader, IReadOnlyList<ClusterMemberStatus> Nodes)
{
    /// <summary>The diagnosis of this status, so it contains only what the client may see.</summary>
    public IReadOnlyList<Diagnosis> Checks => ClusterDiagnosis.Of(this);

    /// <summary>The number of committed entries that a node has yet to apply.</summary>
    internal long LagOf(NodeStatus node) => Math.Max(0, Nodes.Max(n => n.Status?.CommitIndex ?? 0) - node.ReachedIndex);

    /// <inheritdoc cref="NodeStatus.For"/>
    internal ClusterStatus For(ClientAccess access) =>
        access.Databases.Count == 0 ? this : this with { Nodes = [.. Nodes.Select(n => n with { Status = n.Status?.For(access) })] };
}

/// <summary>A node of the cluster.</summary>
/// <param name="Role"><c>master</c> or <c>node</c>.</param>
/// <param name="Suffrage"><c>voter</c>; <c>learner</c>, which has no vote until it is up to date; or <c>read_replica</c>.</param>
/// <param name="Reachable">Whether it has sent a message within the last second; true for the node that responds.</param>
/// <param name="LastContactMs">Milliseconds since its last message; null if there was none, 0 for the node that responds.</param>
internal sealed record ClusterMemberStatus(
    int Id,
    string Address,
    string Role,
    string Suffrage,
    bool Reachable,
    long? LastContactMs,
    NodeStatus? Status
);
