using DistDb.Data.Core;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Requests.Transactions;

/// <summary>Where a transaction's next statement runs. A transaction passes these places in order, and never returns to one.</summary>
internal abstract record TransactionPlace(int Order)
{
    /// <summary>On a snapshot, unless the statement is a write.</summary>
    /// <param name="Snapshot">Null before the first read, and after the transaction's end.</param>
    public sealed record OnSnapshot(OpenSnapshot? Snapshot) : TransactionPlace(0);

    /// <summary>In the lane, once this node has caught up with the leader.</summary>
    public sealed record BeforeLane() : TransactionPlace(1);

    public sealed record InLane() : TransactionPlace(2);
}

/// <summary>
/// All that a <see cref="Transaction"/> must release when it ends: its snapshot, its write lock and its memory. Thread safe, because any
/// thread may end a transaction. Whatever is added after <see cref="Close"/> is released at once.
/// </summary>
/// <param name="memory">Accounts for the savepoints and the journal.</param>
internal sealed class TransactionResources(NodeLocks locks, MemoryReservation memory)
{
    /// <summary>The memory for a savepoint in addition to its name.</summary>
    private const int SavepointBytes = 32;

    private readonly Lock _lock = new();
    private volatile TransactionPlace _place = new TransactionPlace.OnSnapshot(null);
    private volatile WriteLock? _writeLock;
    private volatile bool _isClosed;
    private long _journalBytes;

    // The savepoints of a read-only transaction. Other transactions keep their savepoints in the journal.
    private SavepointStack _savepoints = new();

    public bool IsClosed => _isClosed;

    public TransactionPlace Place => _place;

    public OpenSnapshot? Snapshot => (_place as TransactionPlace.OnSnapshot)?.Snapshot;

    /// <summary>The write lock that the transaction holds or is waiting for, or null.</summary>
    public WriteLock? WriteLock => _writeLock;

    public MemoryReservation Memory => memory;

    /// <summary>Moves the transaction, and releases the snapshot that it leaves.</summary>
    public void MoveTo(TransactionPlace place)
    {
        OpenSnapshot? unused;
        lock (_lock)
        {
            var isFirstRead = place is TransactionPlace.OnSnapshot && _place is TransactionPlace.OnSnapshot { Snapshot: null };
            Invariant.Check(place.Order > _place.Order || isFirstRead, "a transaction has one snapshot, and never returns to it");
            (unused, _place) = _isClosed && place is TransactionPlace.OnSnapshot(var late) ? (late, _place) : (Snapshot, place);
        }

        unused?.Dispose();
    }

    /// <summary>Adds the write lock, or removes it with null. Releases the previous one.</summary>
    public void Hold(WriteLock? writeLock)
    {
        WriteLock? unused;
        lock (_lock)
        {
            (unused, _writeLock) = _isClosed ? (writeLock, null) : (_writeLock, writeLock);
        }

        if (unused is not null)
        {
            locks.Release(unused);
        }
    }

    /// <summary>Reserves the memory for a savepoint. Returns false if there is not enough.</summary>
    public bool TryKeepSavepoint(string name)
    {
        lock (_lock)
        {
            return _isClosed || memory.TryGrow(SavepointBytes + name.Length);
        }
    }

    /// <summary>Changes the savepoints of a read-only transaction. Returns SQLite's error for an unknown name, or null.</summary>
    public string? ApplySavepoint(TransactionControl control)
    {
        lock (_lock)
        {
            return _isClosed ? null : _savepoints.Apply(control, out _);
        }
    }

    /// <summary>Sets the memory that is reserved for the journal. Returns false if there is not enough.</summary>
    public bool TryKeepJournal(long bytes)
    {
        lock (_lock)
        {
            var isKept = _isClosed || memory.TryResize(memory.Bytes - _journalBytes + bytes);
            _journalBytes = isKept ? bytes : _journalBytes;
            return isKept;
        }
    }

    /// <summary>Releases everything, because the object of an ended transaction is kept for minutes.</summary>
    /// <param name="isInLog">Whether the transaction's commit has already returned the write lock to the leader.</param>
    public void Close(bool isInLog)
    {
        OpenSnapshot? snapshot;
        WriteLock? writeLock;
        lock (_lock)
        {
            (snapshot, writeLock, _writeLock, _savepoints, _isClosed) = (Snapshot, _writeLock, null, new(), true);
            _place = snapshot is null ? _place : new TransactionPlace.OnSnapshot(null);
            memory.Dispose();
        }

        snapshot?.Dispose();
        if (writeLock is not null)
        {
            locks.Release(writeLock, isInLog);
        }
    }
}
