using System.Runtime.CompilerServices;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Engine;

/// <summary>
/// Bounds the time, memory and stack of a connection's current statement, while SQLite compiles and executes it (docs/design/resources.md).
/// SQLite checks the time between instructions, and each allocation checks all three. The limits apply only between <see cref="Arm"/> and
/// <see cref="Disarm"/>, so that internal statements never fail. Statements from the log have no limits, because they must succeed on every
/// replica.
/// </summary>
/// <param name="share">
/// For queries: the share of <see cref="DatabaseOptions.QueryMemory"/>. Null for the writer, because there is only one, and queries must
/// not cause it to fail.
/// </param>
internal sealed unsafe class StatementLimits(string? share, TimeProvider time)
{
    /// <summary>
    /// The stack that a statement may have used when it allocates. This is enough for SQLite's own depth limits. Threads have eight times
    /// as much or more, for the passes of the compiler that do not allocate.
    /// </summary>
    public const int DefaultStackBytesMax = 1 << 20;

    /// <summary>
    /// The stack of the thread that executes log entries. It is large enough for whatever a leader has accepted, on any processor.
    /// </summary>
    public const int WriterStackBytes = 64 * DefaultStackBytesMax;

    /// <summary>Reading the clock takes as long as an allocation, so the clock is read only once in this many allocations.</summary>
    private const int AllocationsBetweenLooks = 32;

    /// <summary>After a statement of this size, free memory is returned to the system. Otherwise each thread would keep it.</summary>
    private const long LargeBytes = 32 << 20;

    /// <summary>
    /// Temporary files may have this many times the size limit of a database. Sorting a whole table needs twice its size.
    /// </summary>
    private const int TemporaryFactor = 4;

    /// <summary>Each statement that changes many rows can leave its pages in the journal, so small databases need more.</summary>
    private const long FreeJournalBytes = 256 << 20;

    /// <summary>An interrupt is gentler than a failed allocation, so SQLite gets this long to notice the time limit by itself.</summary>
    private static readonly TimeSpan _grace = TimeSpan.FromMilliseconds(100);

    [ThreadStatic]
    private static StatementLimits? _current;

    private long _deadline = long.MaxValue;
    private CancellationToken _cancellation;
    private bool _isOfClient;
    private DatabaseOptions? _bounds;
    private byte* _stackStart;
    private long _usedBytes;
    private long _temporaryBytes;
    private long _journalBytes;
    private SharedLimit? _shared;
    private long _sharedBytes;
    private bool _wasLarge;
    private uint _allocationCount;
    private long _passedAt;
    private Resource _exhausted;

    private enum Resource
    {
        None,
        Time,
        Memory,
        SharedMemory,
        Stack,
        TemporaryFiles,
    }

    /// <summary>The error if <see cref="DatabaseOptions.QueryMemory"/> is used up.</summary>
    public static Failure NoSharedMemory { get; } =
        new(
            FailureCode.Overloaded,
            "Running queries have used up this node's memory for statements (up to four times --statement-memory), or this database's "
                + "share of it. Nothing was done; try again in a moment."
        );

    /// <summary>The limits for allocations of the calling thread, or null.</summary>
    public static StatementLimits? Current => _current is { IsBounded: true } limits ? limits : null;

    /// <summary>
    /// The limits of the calling thread's statement if it runs for a client, or null. This is independent of <see cref="Current"/>: the
    /// node's own work on a backup can be bounded, while a transaction that is executed again after an interruption is not.
    /// </summary>
    public static StatementLimits? OfClient => _current is { _isOfClient: true } limits ? limits : null;

    /// <summary>Whether the statement has limits of memory and stack, so that it may fail for lack of them.</summary>
    public bool IsBounded => _bounds is not null;

    /// <summary>The largest size in bytes to which clients have extended the journal of savepoints since this was set to 0.</summary>
    public long JournalPeakBytes { get; set; }

    /// <summary>
    /// Set while an extension allocates. If a limit is exceeded, the extension still gets the memory, but the statement fails.
    /// </summary>
    public bool GrantsAll { get; set; }

    /// <summary>The remaining time, or null if there is no limit.</summary>
    public TimeSpan? TimeLeft => _deadline == long.MaxValue ? null : time.GetElapsedTime(time.GetTimestamp(), _deadline);

    /// <summary>Whether a statement of a client or of the log is running.</summary>
    public bool IsArmed { get; private set; }

    /// <summary>Whether the running statement must stop.</summary>
    public bool IsReached => IsArmed && (_exhausted != Resource.None || HasPassed);

    /// <summary>Whether the cancellation token has stopped the statement.</summary>
    public bool IsCancelled => _cancellation.IsCancellationRequested;

    /// <summary>Whether the time limit has passed or the token was cancelled, regardless of what is running.</summary>
    public bool HasPassed => IsCancelled || time.GetTimestamp() >= _deadline;

    /// <summary>
    /// The error if an allocation of the statement was refused, or null. The statement has then failed even if SQLite reports success,
    /// because it may have taken a different path than it would on a replica.
    /// </summary>
    public Failure? Exceeded =>
        _exhausted switch
        {
            Resource.None => null,
            Resource.Time => SqliteErrors.Interrupted,
            Resource.Memory => new(
                FailureCode.TooLarge,
                $"The statement needs more than {_bounds!.StatementMemoryBytesMax} bytes of memory (--statement-memory), and was stopped. "
                    + "Nothing was changed; simplify it, or process the data in parts."
            ),
            Resource.SharedMemory => NoSharedMemory,
            Resource.TemporaryFiles => new(
                FailureCode.TooLarge,
                $"The statement needs more than {TemporaryFactor} times --max-database ({_bounds!.DatabaseBytesMax} bytes) for sorting, "
                    + "savepoints and temporary tables, and was stopped. Nothing was changed; process the data in several transactions."
            ),
            _ => new(
                FailureCode.TooLarge,
                "The statement is nested too deeply, together with its views, triggers and generated columns. "
                    + "Nothing was changed; simplify it."
            ),
        };

    /// <summary>Sets the time limit for the next statements together, from now on.</summary>
    /// <param name="limit">The time, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="cancellation">Ends the time early.</param>
    /// <param name="bounds">The memory and stack limits for each statement; null for no limits.</param>
    /// <param name="isOfClient">Whether they run for a client; see <see cref="OfClient"/>.</param>
    public void Set(TimeSpan limit, CancellationToken cancellation, DatabaseOptions? bounds = null, bool isOfClient = false)
    {
        (_cancellation, _bounds, _isOfClient, _exhausted, _passedAt) = (cancellation, bounds, isOfClient, Resource.None, 0);
        _deadline =
            limit == Timeout.InfiniteTimeSpan
                ? long.MaxValue
                : time.GetTimestamp() + (long)(Math.Max(0, limit.TotalSeconds) * time.TimestampFrequency);
    }

    /// <summary>Removes the limits, and releases the token. Call it when the statements are reset.</summary>
    public void Clear()
    {
        Set(Timeout.InfiniteTimeSpan, CancellationToken.None);
        _shared?.GiveBack(share, _sharedBytes);
        (_shared, _sharedBytes) = (null, 0);
        if (_wasLarge)
        {
            _wasLarge = false;
            HostSystem.Current.TrimHeap();
        }
    }

    /// <summary>Changes the limits for the next statement while they are armed. The token stays.</summary>
    /// <inheritdoc cref="Set" path="/param"/>
    public void Change(TimeSpan limit, DatabaseOptions? bounds)
    {
        Set(limit, _cancellation, bounds);
        BeginStatement();
        Arm();
    }

    /// <summary>Resets the counters, so that the next statement gets a full memory allowance.</summary>
    public void BeginStatement() => (_usedBytes, _temporaryBytes, _journalBytes, _exhausted) = (0, 0, 0, Resource.None);

    /// <summary>Applies the limits to the calling thread, which is about to call SQLite.</summary>
    public void Arm()
    {
        byte here;
        _stackStart = &here;
        IsArmed = true;
        _current = this;
    }

    public void Disarm() => (IsArmed, _current) = (false, null);

    /// <summary>Counts memory that SQLite is about to allocate. Returns false if the allocation must be refused.</summary>
    public bool TryAllocate(long bytes)
    {
        byte here;
        var exhausted =
            _usedBytes + bytes > _bounds!.StatementMemoryBytesMax ? Resource.Memory
            : !TryShare(_usedBytes + bytes) ? Resource.SharedMemory
            : _stackStart - &here > _bounds.StatementStackBytesMax || !RuntimeHelpers.TryEnsureSufficientExecutionStack() ? Resource.Stack
            : (++_allocationCount % AllocationsBetweenLooks == 0 || bytes > short.MaxValue) && IsOverdue() ? Resource.Time
            : Resource.None;
        _exhausted = _exhausted == Resource.None ? exhausted : _exhausted;
        if (exhausted == Resource.None || GrantsAll)
        {
            _usedBytes += bytes;
            _wasLarge |= _usedBytes > LargeBytes;
            return true;
        }

        return false;
    }

    /// <summary>Counts a size change of a temporary file. Returns false over the limit, because all tenants share the disk.</summary>
    /// <param name="bytes">The bytes by which it grows; negative if it shrinks.</param>
    /// <param name="fileBytes">Its new size. Temporary tables grow over all statements of a transaction.</param>
    public bool TryResizeTemporary(long bytes, long fileBytes)
    {
        _temporaryBytes = Math.Max(0, _temporaryBytes + bytes);
        return bytes <= 0 || FitsTemporary(Math.Max(_temporaryBytes, fileBytes));
    }

    /// <summary>
    /// Counts the growth of the journal of savepoints. Only what earlier statements have left there is limited, because one statement
    /// stores each page at most once, and a database that exceeds its limit must still be able to delete rows.
    /// </summary>
    /// <param name="bytes">The bytes by which the journal grows.</param>
    public bool TryGrowJournal(long bytes, long fileBytes, DiskAccount disk) =>
        bytes == 0 || FitsTemporary(fileBytes - (_journalBytes += bytes) - disk.Scale(FreeJournalBytes));

    private bool FitsTemporary(long bytes)
    {
        var fits = _bounds!.DatabaseBytesMax == 0 || bytes / TemporaryFactor <= _bounds.DatabaseBytesMax;
        _exhausted = !fits && _exhausted == Resource.None ? Resource.TemporaryFiles : _exhausted;
        return fits;
    }

    /// <summary>
    /// Counts memory that SQLite has released. Releasing the memory of earlier statements does not raise this statement's allowance.
    /// </summary>
    public void Release(long bytes) => _usedBytes = Math.Max(0, _usedBytes - bytes);

    /// <summary>Takes the shared memory that a query of this size still lacks.</summary>
    private bool TryShare(long bytes)
    {
        var step = _bounds!.QueryMemoryStepBytes;
        if (share is null || bytes <= _sharedBytes + step)
        {
            return true;
        }

        _shared ??= _bounds.QueryMemory;
        if (!_shared.TryTake(share, bytes - _sharedBytes))
        {
            return false;
        }

        _sharedBytes = bytes;
        return true;
    }

    private bool IsOverdue()
    {
        if (!HasPassed)
        {
            return false;
        }

        var now = time.GetTimestamp();
        _passedAt = _passedAt == 0 ? Math.Min(now, _deadline) : _passedAt;
        return time.GetElapsedTime(_passedAt, now) > _grace;
    }
}
