using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;

namespace DistDb.Node.Replication.Writes;

/// <summary>The cluster's state as of the last applied entry. Changed on the write loop's thread; other threads may read it.</summary>
internal sealed class AppliedState(DatabaseSet databases, RaftLoop raft, IWriteEvents events)
{
    private readonly Lock _lock = new();
    private Guid _clusterId;
    private TokenSet? _tokens;
    private long _writeCount;
    private long _batchCount;

    /// <summary>The last applied entry.</summary>
    public LogIndex Index { get; private set; } = databases.IsOpen ? new(databases.AppliedIndex) : LogIndex.Zero;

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

    /// <summary>How far the start of the cluster has progressed.</summary>
    public ClusterPhase Phase { get; private set; }

    /// <summary>The master.</summary>
    public NodeId MasterNode { get; private set; }

    /// <summary>Which nodes accept schema changes.</summary>
    public SchemaPolicy SchemaPolicy { get; private set; }

    /// <summary>The saved queries of all databases, sorted by database and name.</summary>
    public IReadOnlyList<SavedQuery> SavedQueries { get; private set; } = [];

    /// <summary>
    /// The tokens. While the databases are being replaced, the previous ones. Null until this node has had a database.
    /// </summary>
    public TokenSet? Tokens => Volatile.Read(ref _tokens);

    /// <summary>Client writes applied since the start, and the log entries that contained them.</summary>
    public (long Writes, long Batches) Counts => (Interlocked.Read(ref _writeCount), Interlocked.Read(ref _batchCount));

    /// <summary>Reads the state of databases that were just opened.</summary>
    /// <param name="index">The last entry that they include.</param>
    public void Load(LogIndex index, Guid? clusterId)
    {
        SetClusterId(clusterId);
        Advance(index, 0);
    }

    /// <summary>The databases include one more entry. Must be called before reads and clients learn that.</summary>
    /// <param name="writeCount">The number of clients' writes in it.</param>
    public void Advance(LogIndex index, int writeCount)
    {
        Index = index;
        if (writeCount > 0)
        {
            Interlocked.Add(ref _writeCount, writeCount);
            Interlocked.Increment(ref _batchCount);
        }

        Phase =
            databases.Names.Contains(DatabaseName.RestoreMarker) ? ClusterPhase.Restoring
            : databases.ClusterId is null ? ClusterPhase.Unformed
            : ClusterPhase.Running;
        MasterNode = new(databases.MasterNode);
        SchemaPolicy = databases.SchemaPolicy;
        SavedQueries = databases.SavedQueries;
        Volatile.Write(ref _tokens, databases.Tokens);
    }

    /// <summary>Reports a comparison in the last entry, before the next one is applied.</summary>
    /// <param name="last">The entry's last write, which is the only one that can have an operation; null if it has none.</param>
    public void AnnounceComparison(WriteCommand? last)
    {
        if (last?.Operation is CompareOperation compare)
        {
            events.ComparisonApplied(Index, compare);
        }
    }

    /// <summary>Stores the cluster's id, here and in the log, if it is new.</summary>
    public void SetClusterId(Guid? known)
    {
        if (known is not { } id || id == ClusterId)
        {
            return;
        }

        lock (_lock)
        {
            _clusterId = id;
        }

        raft.SetClusterId(id);
    }
}
