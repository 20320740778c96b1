using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// A write lock that the leader has delegated to this node, and what the client has seen with it (docs/adr/0053). Thread safe.
/// </summary>
/// <param name="point">The one that came with the grant; null if a node of the cluster cannot resume transactions.</param>
/// <param name="memory">Counts the statements until the leader has them.</param>
[SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a wait handle.")]
internal sealed class DelegatedLock(
    TransactionStart start,
    LockGrant grant,
    ResumePoint? point,
    MemoryReservation memory,
    TimeProvider time
)
{
    private readonly long _grantedAt = time.GetTimestamp();
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _interruption = new();
    private readonly List<SeenResult> _seen = [];
    private Stage _stage;
    private long _bytes = start.Reads.Sum(read => WriteSize.Of([read.Statement]));
    private TimeSpan _spent;
    private int? _master;
    private bool _hasProgress;

    private enum Stage
    {
        /// <summary>It waits for its client.</summary>
        Idle,

        /// <summary>A statement waits for the lane, or runs.</summary>
        Running,

        /// <summary>Its statements are on their way to the leader.</summary>
        Returned,

        /// <summary>The leader has them, or the transaction has ended.</summary>
        Ended,
    }

    public TransactionStart Start => start;

    /// <inheritdoc cref="LockGrant.Position"/>
    public LogIndex Position => grant.Position;

    /// <summary>What the next leader needs to resume the transaction, or null.</summary>
    public ResumePoint? Point => point;

    /// <summary>The grant if it came from another transaction of this node; null if it came from the leader.</summary>
    public PassedGrant? Passed => grant as PassedGrant;

    /// <summary>The time since this node has got the lock.</summary>
    public TimeSpan Age => time.GetElapsedTime(_grantedAt);

    /// <summary>Only the lane changes it. It may have one statement more than the client has seen.</summary>
    public TransactionJournal Content { get; } =
        TransactionExecutor.NewJournal(start, grant.Context, isOnOrigin: true, predecessor: (grant as PassedGrant)?.Predecessor);

    /// <summary>Cancelled once this node may execute no more of its statements.</summary>
    public CancellationToken Interruption => _interruption.Token;

    public long MemoryBytes => memory.Bytes;

    /// <summary>Begins a request. False if the write lock has ended, has taken too long, or cannot keep that many more bytes.</summary>
    public bool TryBegin(long bytes, long bytesMax, TimeSpan spentMax)
    {
        lock (_lock)
        {
            return _stage != Stage.Ended
                && _spent <= spentMax
                && (_bytes += bytes) <= bytesMax
                && memory.TryResize(_bytes)
                && Move(Stage.Running);
        }
    }

    /// <summary>Ends a request. False if the write lock has ended meanwhile, so that the client must not get the answer.</summary>
    /// <param name="seen">The answer; null for a description.</param>
    /// <param name="duration">How long the lane has executed it.</param>
    public bool TryAnswer(SeenResult? seen, TimeSpan duration)
    {
        lock (_lock)
        {
            if (seen is not null)
            {
                _seen.Add(seen);
            }

            (_spent, _master, _hasProgress) = (_spent + duration, Content.Master, true);
            return Move(Stage.Idle);
        }
    }

    /// <summary>The work without its statements, if the client was active since the last call; otherwise null.</summary>
    public DelegatedWork? TakeProgress()
    {
        lock (_lock)
        {
            (var isActive, _hasProgress) = (_hasProgress || _stage is Stage.Running or Stage.Returned, false);
            return isActive ? new([], (int)_spent.TotalMilliseconds, _master) : null;
        }
    }

    /// <summary>Stops the running statement, and returns all earlier ones for the leader.</summary>
    public DelegatedWork Return()
    {
        _interruption.Cancel();
        lock (_lock)
        {
            Move(Stage.Returned);
            return new(_seen, (int)_spent.TotalMilliseconds, _master);
        }
    }

    /// <summary>Stops the running statement, and releases the memory.</summary>
    public void End()
    {
        _interruption.Cancel();
        lock (_lock)
        {
            Move(Stage.Ended);
            memory.Dispose();
        }
    }

    /// <returns>False if the write lock has ended, which another thread may cause at any time.</returns>
    private bool Move(Stage next)
    {
        if (_stage == Stage.Ended)
        {
            return false;
        }

        Invariant.Check(next > _stage || (_stage, next) is (Stage.Running, Stage.Idle), "a delegated lock is returned once, and for good");
        _stage = next;
        return true;
    }
}
