using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database.Reads;

/// <summary>
/// A pool of read-only connections to one database file, so that queries can run concurrently with each other and with the writer. Each
/// query sees a consistent snapshot of committed data. The pool opens connections on demand, and keeps them for reuse. Thread safe.
/// </summary>
/// <param name="path">A file that a <see cref="Writes.DatabaseWriter"/> has opened before.</param>
internal sealed class ReadPool(string path, DatabaseOptions options, bool foreignKeys = true) : IDisposable
{
    private readonly NodeRuntime _runtime = DiskAccount.RuntimeOf(path);
    private readonly SemaphoreSlim _free = new(options.ReaderCount);

    // Statements that are only compiled have their own connections. Otherwise slow queries would delay writes, which begin here.
    private readonly SemaphoreSlim _freeToCompile = new(options.ReaderCount);
    private readonly SharedLimit _slowReaders = new(options.ReaderCount / 2);
    private readonly ConcurrentBag<DatabaseReader> _idle = [];
    private readonly Lock _watchLock = new();
    private readonly CancellationTokenSource _dropped = new();
    private Func<bool>? _hasMoved;

    // When a query next checks the file. It is checked only once a millisecond, because that takes a system call.
    private long _nextCheckAt;
    private volatile CancellationTokenSource _closing = new();

    // Cancelled to end the reads that began before the last MarkReads.
    private CancellationTokenSource _outdated = new();
    private volatile bool _disposed;
    private volatile bool _isReplaced;

    // The open snapshots, each with its client's share. Also used as the lock.
    private readonly Dictionary<ReadSnapshot, string?> _snapshots = [];
    private bool _isClosed;

    /// <summary>The error if a database is dropped while it is read.</summary>
    public static Failure Dropped { get; } =
        new(FailureCode.NoSuchDatabase, "The database was dropped during the query. If it was created again, send the query again.");

    /// <summary>The error if a read has waited for a connection or a thread until its time limit.</summary>
    public Failure Busy =>
        new(
            FailureCode.Overloaded,
            $"All {options.ReaderCount} readers of this database or token were busy until the time limit (--readers), or all readers of "
                + "this node were; try again, or use another node."
        );

    /// <summary>
    /// Waits until the caller may use its thread for a <see cref="ReadSnapshot"/>. The pool's own methods do this themselves.
    /// </summary>
    /// <param name="onlyCompiles">Whether no query is executed.</param>
    /// <param name="share">The client's share; see <see cref="SharedLimit.ShareOf"/>.</param>
    /// <returns>Null if the time limit is reached.</returns>
    public ValueTask<ReaderThreads.Slot?> EnterAsync(
        bool onlyCompiles,
        string? share,
        TimeSpan limit,
        CancellationToken cancellationToken
    ) => (onlyCompiles ? options.CompilerThreads : options.QueryThreads).EnterAsync(share ?? path, limit, _runtime, cancellationToken);

    /// <summary>The error for a read that was ended, so that the write-ahead log can restart.</summary>
    public static Failure Outdated { get; } =
        new(
            FailureCode.Overloaded,
            "The read was aborted, because the database's write-ahead log grew too large while reads were running. Nothing was changed; "
                + "begin it again, or read less at a time."
        );

    /// <summary>
    /// Runs a query on the calling thread as soon as a connection is free, or finds that the statement is not a query. For results of more
    /// than a few hundred kilobytes, the connection stays in use until the caller has read the rest.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The pool was closed, possibly during the query.</exception>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public async Task<ReadOutcome> QueryAsync(Statement statement, ReadLimits limits, CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        using var stopSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _dropped.Token);
        var (stop, started) = (stopSource.Token, _runtime.Time.GetTimestamp());
        var isWrite = WriteSyntax.IsWrite(statement.Sql);
        var free = isWrite ? _freeToCompile : _free;
        DatabaseReader? reader = null;
        var holdsPlace = false;
        try
        {
            holdsPlace = await _runtime.EnterAsync(free, limits.Time, stop);
            using var slot = holdsPlace ? await EnterAsync(isWrite, limits.Memory?.Share, Left(limits.Time, started), stop) : null;
            if (slot is null)
            {
                return new ReadOutcome.Failed(Busy);
            }

            Take(ref reader);
            ReadOutcome outcome;
            var outdated = Volatile.Read(ref _outdated).Token;
            using (stop.UnsafeRegister(static r => ((DatabaseReader)r!).Interrupt(), reader))
            using (outdated.UnsafeRegister(static r => ((DatabaseReader)r!).Interrupt(), reader))
            {
                outcome = reader.Begin(statement, limits, Left(limits.Time, started), stop);
            }

            switch (outcome)
            {
                case ReadOutcome.RowsBegun { Rest: var rest }:
                    var left = Left(limits.Time, started);
                    rest.Lend(_runtime, left, GiveBackLater(reader, free), ClosingFailure, cancellationToken, _closing.Token, outdated);
                    rest.Threads = (options.QueryThreads, limits.Memory?.Share ?? path);
                    rest.SlowReaders = _slowReaders;
                    holdsPlace = false;
                    break;
                case ReadOutcome.Failed:
                    // SQLite does not always report an interrupt.
                    stop.ThrowIfCancellationRequested();
                    return outdated.IsCancellationRequested ? new ReadOutcome.Failed(Outdated) : outcome;
            }

            return outcome;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            ObjectDisposedException.ThrowIf(_isReplaced, this);
            return new ReadOutcome.Failed(Dropped);
        }
        finally
        {
            if (holdsPlace)
            {
                GiveBack(reader, free);
            }
        }

        // A lambda in the method itself would cost every query an allocation.
        Action GiveBackLater(DatabaseReader lent, SemaphoreSlim place) => () => GiveBack(lent, place);
    }

    /// <summary>Reads the next changes of the database as soon as a connection is free.</summary>
    /// <inheritdoc cref="DatabaseReader.ReadChanges" path="/param"/>
    /// <exception cref="ObjectDisposedException">The pool is closed.</exception>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public Task<ChangeReading> ReadChangesAsync(ChangePosition after, long bytesMax, CancellationToken cancellationToken) =>
        ReadInternalAsync(reader => reader.ReadChanges(after, bytesMax), cancellationToken);

    /// <inheritdoc cref="DatabaseReader.ReadOldest"/>
    public Task<OldestRecords> ReadOldestAsync() => ReadInternalAsync(reader => reader.ReadOldest(), CancellationToken.None);

    private async Task<T> ReadInternalAsync<T>(Func<DatabaseReader, T> read, CancellationToken cancellationToken)
    {
        await _runtime.EnterAsync(_free, Timeout.InfiniteTimeSpan, cancellationToken);
        DatabaseReader? reader = null;
        try
        {
            using var slot = await EnterAsync(onlyCompiles: false, share: null, Timeout.InfiniteTimeSpan, cancellationToken);
            Take(ref reader);
            return read(reader);
        }
        finally
        {
            GiveBack(reader, _free);
        }
    }

    /// <summary>Returns a statement's parameters and columns, or why it cannot be compiled. It does not wait for queries.</summary>
    /// <exception cref="ObjectDisposedException">The pool is closed.</exception>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public async Task<ReadOutcome> DescribeAsync(string sql, ReadLimits limits, CancellationToken cancellationToken)
    {
        var started = _runtime.Time.GetTimestamp();
        if (!await _runtime.EnterAsync(_freeToCompile, limits.Time, cancellationToken))
        {
            return new ReadOutcome.Failed(Busy);
        }

        DatabaseReader? reader = null;
        try
        {
            using var slot = await EnterAsync(onlyCompiles: true, limits.Memory?.Share, Left(limits.Time, started), cancellationToken);
            if (slot is null)
            {
                return new ReadOutcome.Failed(Busy);
            }

            Take(ref reader);
            return reader.Describe(sql);
        }
        finally
        {
            GiveBack(reader, _freeToCompile);
        }
    }

    /// <summary>Begins a read transaction on its own connection.</summary>
    /// <param name="share">The client's share; see <see cref="SharedLimit.ShareOf"/>.</param>
    /// <returns>Null and the reason if there are too many.</returns>
    /// <exception cref="ObjectDisposedException">The pool is closed.</exception>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public ReadSnapshot? BeginSnapshot(out Failure? failure, string? share = null)
    {
        lock (_snapshots)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            var ownCount = share is null ? 0 : _snapshots.Values.Count(other => other == share);
            failure =
                _isClosed ? ClosingFailure()
                : !SharedLimit.Allows(DatabaseOptions.SnapshotsMax, _snapshots.Count, ownCount, 1)
                    ? new(
                        FailureCode.Overloaded,
                        $"This node has reached its limit of {DatabaseOptions.SnapshotsMax} open read transactions "
                            + $"for this database, {SharedLimit.OrShare}. Nothing was done; try again in a moment, or use another node."
                    )
                : null;
            if (failure is not null)
            {
                return null;
            }

            // The snapshot ends together with the file, so this check is not repeated.
            CheckFile();
            var snapshot = new ReadSnapshot(path, options, foreignKeys, Forget);
            if (!snapshot.TryReserveSchema())
            {
                failure = StatementLimits.NoSharedMemory;
                snapshot.Close(failure);
                return null;
            }

            _snapshots.Add(snapshot, share);
            return snapshot;
        }
    }

    /// <summary>
    /// Starts to check before queries that the file was not deleted or replaced. Otherwise connections opened later would read another
    /// file.
    /// </summary>
    /// <param name="hasMoved">Asks the writer, which has the right file. Closing the pool sets it to null.</param>
    internal void Watch(Func<bool>? hasMoved)
    {
        lock (_watchLock)
        {
            _hasMoved = hasMoved;
        }
    }

    /// <summary>
    /// Waits for the running queries of some pools, closes all their connections, and blocks new queries while <paramref name="action"/>
    /// runs. Queries whose rows are still being sent are cancelled, because that depends on the client.
    /// </summary>
    internal static void RunWhileClosed(IReadOnlyList<ReadPool> pools, Action action)
    {
        List<SemaphoreSlim> held = [];
        try
        {
            foreach (var pool in pools)
            {
                pool.CloseForNow(held);
            }

            action();
        }
        finally
        {
            foreach (var pool in pools)
            {
                pool.Reopen();
            }

            held.ForEach(free => free.Release());
        }
    }

    /// <summary>Returns an action that ends the reads which have begun by now, with <see cref="Outdated"/>.</summary>
    internal Action MarkReads()
    {
        var queries = Interlocked.Exchange(ref _outdated, new());
        List<ReadSnapshot> snapshots;
        lock (_snapshots)
        {
            snapshots = [.. _snapshots.Keys];
        }

        return () =>
        {
            // Do not cancel on this thread, which would run the continuations of the cancelled queries, and wait for any query that is
            // inside a long function.
            _ = _runtime.CancelAsync(queries);
            snapshots.ForEach(snapshot => _runtime.Post(() => End(snapshot)));
        };

        void End(ReadSnapshot snapshot)
        {
            snapshot.Close(Outdated with { Code = FailureCode.TransactionLost });
            Forget(snapshot);
        }
    }

    /// <summary>Runs an action that drops the database. Running and waiting queries fail with <see cref="Dropped"/>.</summary>
    internal void RunDrop(Action action)
    {
        // Do not cancel on this thread, which would run the continuations of the cancelled queries.
        _ = _runtime.CancelAsync(_dropped);
        RunWhileClosed([this], action);
    }

    /// <summary>
    /// Runs an action that closes the pool, because the file is replaced. Running and waiting queries throw an
    /// <see cref="ObjectDisposedException"/>, so that their callers repeat them on the new file.
    /// </summary>
    internal void RunReplace(Action action)
    {
        _isReplaced = true;
        RunDrop(action);
    }

    /// <summary>Closes the connections. Those in use are closed when their query ends.</summary>
    public void Dispose()
    {
        _disposed = true;
        CloseSnapshots(isForNow: false);
        CloseIdle();
        Watch(null);
    }

    /// <summary>The remaining time. Never negative, because -1 ms means no limit.</summary>
    private TimeSpan Left(TimeSpan limit, long started)
    {
        if (limit == Timeout.InfiniteTimeSpan)
        {
            return limit;
        }

        var left = limit - _runtime.Time.GetElapsedTime(started);
        return left > TimeSpan.Zero ? left : TimeSpan.Zero;
    }

    /// <param name="held">Receives a semaphore each time that one is acquired.</param>
    private void CloseForNow(List<SemaphoreSlim> held)
    {
        _closing.Cancel();
        CloseSnapshots(isForNow: true);
        foreach (var free in new[] { _free, _freeToCompile }.SelectMany(free => Enumerable.Repeat(free, options.ReaderCount)))
        {
            _runtime.Wait(_runtime.EnterAsync(free, Timeout.InfiniteTimeSpan, CancellationToken.None));
            held.Add(free);
        }

        CloseIdle();
        Watch(null);
    }

    private void Reopen()
    {
        _closing = _closing.IsCancellationRequested ? new() : _closing;
        lock (_snapshots)
        {
            _isClosed = false;
        }
    }

    private void CloseSnapshots(bool isForNow)
    {
        List<ReadSnapshot> open;
        lock (_snapshots)
        {
            _isClosed = isForNow;
            open = [.. _snapshots.Keys];
            _snapshots.Clear();
        }

        foreach (var snapshot in open)
        {
            snapshot.Close(
                new(
                    FailureCode.TransactionLost,
                    "The database was dropped, replaced or closed during a read transaction. The transaction has "
                        + "ended and wrote nothing; begin it again."
                )
            );
        }
    }

    private void Forget(ReadSnapshot snapshot)
    {
        lock (_snapshots)
        {
            _snapshots.Remove(snapshot);
        }
    }

    private Failure ClosingFailure() =>
        _dropped.IsCancellationRequested && !_isReplaced
            ? Dropped
            : new(FailureCode.Overloaded, "The database file was replaced by a newer copy during the query. Send the query again.");

    /// <summary>Takes an idle connection, or opens one. The caller gives it back even if this fails.</summary>
    private void Take([NotNull] ref DatabaseReader? reader)
    {
        // The pool may have been closed while the caller was waiting.
        ObjectDisposedException.ThrowIf(_disposed, this);
        var isOpen = _idle.TryTake(out var idle);
        reader = idle ?? new(path, options, foreignKeys);

        // A new connection may have opened a different file. An older connection still has the right file open, so checking it only starts
        // the repair sooner.
        var now = _runtime.Time.GetTimestamp();
        if (!isOpen || now >= Volatile.Read(ref _nextCheckAt))
        {
            try
            {
                CheckFile();
            }
            catch (StorageFailedException)
            {
                // It must not become idle, or the next query could use it without a check.
                reader.Dispose();
                reader = null;
                throw;
            }

            Volatile.Write(ref _nextCheckAt, now + (_runtime.Time.TimestampFrequency / 1000));
        }
    }

    /// <param name="reader">Null if it could not be opened.</param>
    /// <param name="free">The semaphore that the caller has waited for.</param>
    private void GiveBack(DatabaseReader? reader, SemaphoreSlim free)
    {
        if (reader is not null)
        {
            _idle.Add(reader);
            if (_disposed)
            {
                CloseIdle();
            }
        }

        free.Release();
    }

    private void CheckFile()
    {
        lock (_watchLock)
        {
            if (_hasMoved?.Invoke() == true)
            {
                var reason = $"the file {path} was deleted or replaced while this node was running";
                throw new StorageFailedException($"The database cannot be read: {reason}.", SqliteErrors.Corrupt, reason) { Path = path };
            }
        }
    }

    private void CloseIdle()
    {
        while (_idle.TryTake(out var reader))
        {
            reader.Dispose();
        }
    }
}
