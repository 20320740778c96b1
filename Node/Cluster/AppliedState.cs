using System.Collections.Immutable;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster;

/// <summary>The part of the cluster's state that decides what a write may do. Immutable.</summary>
/// <param name="Phase">How far the start of the cluster has progressed.</param>
/// <param name="Tokens">
/// The tokens, or null if this node has not loaded any yet. While the databases are being replaced, the previous tokens apply.
/// </param>
internal sealed record WriteRules(ClusterPhase Phase, NodeId Master, SchemaPolicy SchemaPolicy, TokenSet? Tokens)
{
    /// <summary>
    /// The databases whose drop is committed, but which this node may still have. Tokens that are created after the drop do not apply to
    /// them.
    /// </summary>
    public ImmutableHashSet<string> Dropping { get; init; } = [];

    /// <summary>The rules reflect all entries up to this one, and possibly later ones.</summary>
    public long Index { get; init; }

    /// <summary>The moves to and from other clusters, by database name.</summary>
    public ImmutableDictionary<string, DatabaseMove> Moves { get; init; } = [];

    public ImmutableDictionary<string, Alarm> Alarms { get; init; } = [];

    /// <summary>The timeline, and the origins of databases.</summary>
    public Lineage Lineage { get; init; } = Lineage.None;

    /// <summary>
    /// The <see cref="ProtocolVersion"/> that the cluster uses. It applies to new entries, operations and behavior between nodes. An entry
    /// that is already in the log uses <see cref="WriteBatch.Protocol"/> instead.
    /// </summary>
    public int Protocol { get; init; } = ProtocolVersion.OldestPeer;

    /// <summary>Whether a client may change the schema.</summary>
    /// <param name="node">The node to which the client is connected.</param>
    /// <param name="client">The client's address, or <see cref="ClientAddress.Application"/>.</param>
    public bool MayChangeSchema(int node, string? client) => SchemaPolicy.Allows(client, isAtMaster: node == Master.Value);

    /// <summary>The rules after a committed batch of the cluster's lane.</summary>
    public WriteRules After(WriteBatch batch, long index) =>
        batch
            .Writes.Select(write => write.Command.Operation)
            .Aggregate(this, (rules, operation) =>
                rules.AfterMove(operation).After(operation, batch, index) with
                {
                    Index = index,
                    Lineage = rules.Lineage.After(operation),
                    Alarms = Alarm.After(rules.Alarms, operation, index),
                }
            );

    private WriteRules AfterMove(Operation? operation) =>
        operation?.Subject is not { } name
            ? this
            : this with
            {
                Moves = DatabaseMove.After(Moves.GetValueOrDefault(name), operation) is { } move
                    ? Moves.SetItem(name, move)
                    : Moves.Remove(name),
            };

    private WriteRules After(Operation? operation, WriteBatch batch, long index) =>
        (operation, Tokens) switch
        {
            (PromoteOperation promote, _) => this with { Master = new(promote.Node) },
            (SetSchemaPolicyOperation set, _) => this with { SchemaPolicy = set.Policy },
            (UseProtocolOperation use, _) => this with { Protocol = Math.Max(Protocol, use.Version) },
            (DropDatabaseOperation drop, { } tokens) when batch.Scope.Others.Contains(drop.Name) => this with
            {
                // Clients need their tokens to learn the address of a database that has moved.
                Tokens = Moves.ContainsKey(drop.Name) ? tokens : tokens.After(drop, batch, index),
                Dropping = Dropping.Add(drop.Name),
            },
            _ => this with { Tokens = Tokens?.After(operation, batch, index) },
        };
}

/// <summary>The cluster's state as of its last applied entry. The cluster's lane changes it; any thread may read it.</summary>
internal sealed class AppliedState(DatabaseSet databases)
{
    private readonly Lock _lock = new();

    // The committed entries that are not applied to the cluster's file yet.
    private readonly SortedList<long, WriteBatch> _ahead = [];
    private volatile WriteRules _rules = new(default, default, default, null);
    private Guid _clusterId;
    private Guid? _storedClusterId;
    private long _writeCount;
    private long _batchCount;

    /// <summary>Raised when the cluster's id becomes known, or changes after a recovery.</summary>
    public event Action<Guid>? ClusterIdChanged;

    /// <summary>The cluster's id; empty until it is known from the log.</summary>
    public Guid ClusterId
    {
        get
        {
            lock (_lock)
            {
                return _clusterId;
            }
        }
    }

    /// <summary>
    /// The cluster's timeline; null until it is known. After a recovery, the log has the new cluster's id at once, but the cluster's file
    /// still has the old timeline, under which nothing may be stored.
    /// </summary>
    public Timeline? Timeline
    {
        get
        {
            lock (_lock)
            {
                return _storedClusterId == _clusterId ? _rules.Lineage.Timeline : null;
            }
        }
    }

    /// <summary>Whether the cluster's file has an id.</summary>
    public bool IsFormed { get; private set; }

    /// <summary>
    /// The current rules. They reflect committed entries even before those are applied, which a drop behind a long write may delay.
    /// </summary>
    public WriteRules Rules => _rules;

    /// <summary>The saved queries of all databases, sorted by database and name.</summary>
    public IReadOnlyList<SavedQuery> SavedQueries { get; private set; } = [];

    /// <summary>Client writes applied since the start, and the log entries that contained them.</summary>
    public (long Writes, long Batches) Counts => (Interlocked.Read(ref _writeCount), Interlocked.Read(ref _batchCount));

    /// <summary>Counts the writes of an applied entry. Thread safe.</summary>
    public void Count(int writeCount)
    {
        if (writeCount > 0)
        {
            Interlocked.Add(ref _writeCount, writeCount);
            Interlocked.Increment(ref _batchCount);
        }
    }

    /// <summary>
    /// Updates the <see cref="Rules"/> for a committed entry of the cluster's lane before the entry is applied. Thread safe.
    /// </summary>
    public void Anticipate(LogIndex index, WriteBatch batch)
    {
        lock (_lock)
        {
            if (index.Value > databases.PositionOf(DatabaseName.Cluster) && _ahead.TryAdd(index.Value, batch))
            {
                _rules = _rules.After(batch, index.Value);
            }
        }
    }

    /// <summary>Reloads the state after the cluster's file was opened or changed, before reads and clients see the change.</summary>
    /// <param name="clusterId">The cluster's id, if it may be new; otherwise null.</param>
    public void Refresh(Guid? clusterId)
    {
        var cluster = databases.Cluster;
        IsFormed = cluster.Id is not null;
        SavedQueries = cluster.Queries.Committed;
        var phase =
            databases.Names.Contains(DatabaseName.RestoreMarker) ? ClusterPhase.Restoring
            : IsFormed ? ClusterPhase.Running
            : ClusterPhase.Unformed;
        var stored = new WriteRules(phase, new(cluster.MasterNode), cluster.SchemaPolicy, cluster.Tokens.Committed)
        {
            Index = databases.PositionOf(DatabaseName.Cluster),
            Moves = cluster.Moves.Committed,
            Alarms = cluster.Alarms.Committed,
            Lineage = cluster.Lineage.Committed with { Timeline = cluster.Timeline },

            // The file of a new cluster has no version until it gets its id, and no node that may connect needs an older one.
            Protocol = Math.Max(cluster.Protocol, ProtocolVersion.OldestPeer),
        };
        lock (_lock)
        {
            while (_ahead.Count > 0 && _ahead.Keys[0] <= databases.PositionOf(DatabaseName.Cluster))
            {
                _ahead.RemoveAt(0);
            }

            _storedClusterId = cluster.Id;
            _rules = _ahead.Aggregate(stored, (rules, entry) => rules.After(entry.Value, entry.Key));
        }

        if (clusterId is not { } id || id == ClusterId)
        {
            return;
        }

        lock (_lock)
        {
            _clusterId = id;
        }

        ClusterIdChanged?.Invoke(id);
    }
}
