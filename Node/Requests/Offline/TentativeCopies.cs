using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;

namespace DistDb.Node.Requests.Offline;

/// <summary>
/// Provides a view of the committed data plus the outbox, with a <see cref="TentativeDatabase"/> for each database that needs one. A copy
/// is made when it is used, and again if the database or the outbox has changed underneath. The replica itself is only read. Thread safe.
/// </summary>
/// <param name="folder">The directory for the copies; the node empties it at startup.</param>
internal sealed class TentativeCopies(
    string folder,
    Outbox outbox,
    DatabaseSet databases,
    ContentPinner pinner,
    ReplicaPosition position,
    NodeRuntime runtime,
    ILogger logger,
    CancellationToken stopping
) : IDisposable
{
    /// <summary>Each copy needs disk space and file handles. The least recently used copies are deleted first.</summary>
    private const int CopiesMax = 32;

    /// <summary>A database of this size is copied in a few milliseconds, so an outdated copy of it is never reused.</summary>
    private const long SmallBytesMax = 1 << 20;

    /// <summary>Likewise, this many writes from the outbox are replayed in a few milliseconds.</summary>
    private const int FewWritesMax = 100;

    /// <summary>A larger copy may be reused while it is outdated, for this multiple of the time that it took to make.</summary>
    private const int ReuseFactor = 10;

    /// <summary>
    /// The minimum time for which such a copy is reused. Writes can wait behind a conflict for hours while other clients change the
    /// database, and each write would otherwise copy the database again.
    /// </summary>
    private static readonly TimeSpan _reuseMin = TimeSpan.FromSeconds(5);

    // Also the lock for the properties of the slots.
    private readonly Dictionary<string, Slot> _slots = [];
    private bool _isDisposed;

    /// <summary>Marks a database's copy as outdated, so that it is recreated before its next use.</summary>
    public void Invalidate(string database)
    {
        lock (_slots)
        {
            _slots.GetValueOrDefault(database)?.Revision += 1;
        }
    }

    /// <summary>Leases a database's copy for a read.</summary>
    /// <param name="minIndex">An entry that this node has applied, and that the copy must include.</param>
    /// <returns>The lease and the copy's last entry, or a failure. Lease and failure are null if no writes are waiting.</returns>
    public async Task<(DatabaseLease? Lease, LogIndex Index, Failure? Failure)> LeaseAsync(
        string database,
        LogIndex minIndex,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        if (outbox.CountWaiting(database) == 0)
        {
            return (null, position.AppliedOf(database), null);
        }

        using var held = await EnterAsync(database, minIndex, deadline, cancellationToken);
        return (held.Copy?.Lease(), held.Index, held.Failure);
    }

    /// <inheritdoc cref="OfflineService.ExecuteTentativelyAsync"/>
    public async Task<WriteResult> ExecuteAsync(WriteCommand write, Deadline deadline, Func<WriteResult.Tentative, WriteResult> keep)
    {
        // An outdated copy may lack a table or parent row that the client knows of, so retry such errors on a current copy.
        var applied = position.AppliedOf(write.Database);
        var result = await ExecuteAsync(write, LogIndex.Zero, deadline, keep);
        return result is WriteResult.NotDone { Failure.Code: FailureCode.SqlError or FailureCode.Constraint or FailureCode.UnexpectedRows }
            ? await ExecuteAsync(write, applied, deadline, keep)
            : result;
    }

    /// <summary>Handles damage that a read has found. Returns the error for the client; null if the file is not a copy.</summary>
    public Failure? OnUnreadable(StorageFailedException error) =>
        error.Path is { } path && Path.GetDirectoryName(Path.GetDirectoryName(path)) == folder
            ? OnFailed(Path.GetFileNameWithoutExtension(path), error)
            : null;

    /// <summary>Deletes the copies that are no longer needed. Called every few dozen milliseconds.</summary>
    /// <param name="isCutOff">Whether more offline writes are likely.</param>
    /// <param name="keeps">Returns whether a database's copy may stay. It may not if the original is bad, or the disk is full.</param>
    public void Sweep(bool isCutOff, Func<string, bool> keeps)
    {
        var isEmpty = outbox.Totals.WaitingCount == 0;
        List<TentativeDatabase> unused = [];
        lock (_slots)
        {
            foreach (var (database, slot) in _slots.Where(s => s.Value.UserCount == 0).OrderBy(s => s.Value.UsedAt).ToList())
            {
                if (_slots.Count > CopiesMax || !keeps(database) || slot.Copy?.Revision != slot.Revision || (isEmpty && !isCutOff))
                {
                    _slots.Remove(database);
                    unused.AddRange(slot.Copy is { } copy ? [copy.Database] : []);
                }
            }
        }

        if (unused.Count > 0)
        {
            _ = runtime
                .Run(() => unused.ForEach(copy => copy.Dispose()), CancellationToken.None)
                .LogFailureAsync(logger, "Deleting a tentative copy");
        }
    }

    /// <summary>Deletes the copies. Those in use are deleted when their lock is released.</summary>
    public void Dispose()
    {
        lock (_slots)
        {
            _isDisposed = true;
            foreach (var slot in _slots.Values.Where(slot => slot.UserCount == 0))
            {
                slot.DeleteCopy();
            }
        }
    }

    /// <param name="minIndex">An entry that this node has applied, and that the copy must include.</param>
    private async Task<WriteResult> ExecuteAsync(
        WriteCommand write,
        LogIndex minIndex,
        Deadline deadline,
        Func<WriteResult.Tentative, WriteResult> keep
    )
    {
        using var held = await EnterAsync(write.Database, minIndex, deadline, CancellationToken.None);
        if (held.Copy is not { } copy)
        {
            return new WriteResult.NotDone(held.Failure!);
        }

        WriteResult? answer = null;
        try
        {
            var outcome = copy.Execute(write, deadline.Remaining, Keep, stopping);
            return answer ?? Explain(write.Database, outcome, copy);
        }
        catch (Exception e) when (e is StorageFailedException or DatabaseTamperedException)
        {
            // If the write is already in the outbox, it is replayed on the next copy.
            var failure = OnFailed(write.Database, e);
            return answer ?? new WriteResult.NotDone(failure);
        }
        catch
        {
            // The copy has an open transaction in an unknown state, in which all later writes would fail.
            Invalidate(write.Database);
            throw;
        }

        bool Keep(WriteOutcome.Succeeded succeeded)
        {
            var tentative = new WriteResult.Tentative(Id: null, held.Index, succeeded.Results) { Tables = succeeded.Tables };
            answer = succeeded.OnlyReads ? tentative : keep(tentative);
            return answer is WriteResult.Tentative { Id: not null };
        }
    }

    private WriteResult Explain(string database, WriteOutcome outcome, TentativeDatabase copy)
    {
        switch (outcome)
        {
            case WriteOutcome.Duplicate { Index: var index, Results: var results } when index <= copy.CopiedIndex:
                return new WriteResult.Done(new(index), results) { IsDuplicate = true };
            case WriteOutcome.Failed { Failure: { ResultBytes: null } failure }:
                return new WriteResult.NotDone(failure);
            case WriteOutcome.Failed:
                return new WriteResult.NotDone(
                    new(
                        FailureCode.TooLarge,
                        $"The result of a write in the outbox can have at most {DatabaseOptions.RememberedBytesMax} bytes. Nothing was "
                            + "done; return fewer rows or columns."
                    )
                );
            default:
                // A write with this id has left the outbox since the copy was made, and the copy only has its tentative result.
                Invalidate(database);
                return new WriteResult.NotDone(
                    new(FailureCode.OutcomeUnknown, "A write with this id has just left the outbox. Send it again to get its result.")
                );
        }
    }

    private Failure OnFailed(string database, Exception error)
    {
        Invalidate(database);
        if (DiskFullException.Find(error) is { } refusal)
        {
            return SqliteErrors.DiskFull(refusal);
        }

        var reason = (error as StorageFailedException)?.Reason ?? error.Message;
        return new(
            FailureCode.NotReady,
            $"This node cannot use its tentative copy of \"{database}\": {reason.TrimEnd('.')}. "
                + "The outbox is unchanged; check that the disk has room for a copy of the database, and try again."
        );
    }

    /// <summary>
    /// Waits for the lock of an up-to-date copy. If the deadline passes first, a copy that is already being made is still completed.
    /// </summary>
    private async Task<CopyLock> EnterAsync(string database, LogIndex minIndex, Deadline deadline, CancellationToken cancellationToken)
    {
        if (databases.RefusalToWrite(database) is { } refusal)
        {
            return new(refusal);
        }

        using var timeout = deadline.CancelAfter(cancellationToken, stopping);
        var entering = LockAsync(database, minIndex, timeout.Token);
        try
        {
            return await entering.WaitAsync(timeout.Token);
        }
        catch (OperationCanceledException)
        {
            _ = EndAsync().LogFailureAsync(logger, "Making a tentative copy");
            cancellationToken.ThrowIfCancellationRequested();
            return new(
                stopping.IsCancellationRequested
                    ? NodeAvailability.Stopping
                    : new(
                        FailureCode.Timeout,
                        $"The time limit was reached while this node was copying \"{database}\" for offline writes, or executing other "
                            + "offline writes. Nothing was done; try again."
                    )
            );
        }

        async Task EndAsync() => (await entering).Dispose();
    }

    private async Task<CopyLock> LockAsync(string database, LogIndex minIndex, CancellationToken cancellationToken)
    {
        // Any copy made after this moment is recent enough, however long the wait takes.
        var (applied, changed) = (position.AppliedOf(database), databases.PositionOf(database));
        Slot slot;
        long revision;
        lock (_slots)
        {
            slot = _slots.GetValueOrDefault(database) ?? (_slots[database] = new());
            (slot.UsedAt, revision) = (runtime.Time.GetTimestamp(), slot.Revision);
            slot.UserCount++;
        }

        var hasLock = false;
        CopyLock? held = null;
        try
        {
            await runtime.EnterAsync(slot.Gate, Timeout.InfiniteTimeSpan, cancellationToken);
            hasLock = true;
            if (slot.Copy is not { } copy || copy.Revision < revision || !(copy.Database.CopiedIndex >= changed || MayLag(copy)))
            {
                copy = await runtime.Run(() => RenewAsync(database, slot), CancellationToken.None);
            }

            var index = copy.Database.CopiedIndex >= changed ? LogIndex.Max(copy.Index, applied) : copy.Index;
            return held = new(copy.Database, index, Leave);
        }
        catch (Exception e) when (e is StorageFailedException or DatabaseTamperedException or IOException or UnauthorizedAccessException)
        {
            return new(databases.RefusalToWrite(database) ?? OnFailed(database, e));
        }
        finally
        {
            if (held is null)
            {
                Leave();
            }
        }

        bool MayLag(Copy copy) =>
            copy.Index >= minIndex
            && copy.Index.Value >= databases.CreationOf(database)
            && !copy.ReusedUntil.HasPassed
            && outbox.CountWaiting(database) is > 0 and var count
            && (count > FewWritesMax || copy.ByteCount > SmallBytesMax);

        void Leave()
        {
            lock (_slots)
            {
                if (--slot.UserCount == 0 && _isDisposed)
                {
                    slot.DeleteCopy();
                }
            }

            if (hasLock)
            {
                slot.Gate.Release();
            }
        }
    }

    private async Task<Copy> RenewAsync(string database, Slot slot)
    {
        slot.DeleteCopy();
        var (started, revision, creation) = (runtime.Time.GetTimestamp(), slot.Revision, databases.CreationOf(database));

        // Read the outbox before making the copy, so that a write which is committed in between appears in both. Its receipt reveals the
        // duplicate.
        var writes = outbox.List(name => name == database).SelectMany(queue => queue.Writes).Where(write => write.Conflict is null);
        var path = DatabaseFile.PathIn(Path.Combine(folder, $"tentative-{runtime.NewGuid():N}"), database);
        TentativeDatabase? copy = null;
        try
        {
            LogIndex index;
            databases.RequireRoomToCopy(database);
            using (var content = await pinner.PinAsync(database, LogIndex.Zero, stopping))
            {
                if (content is not { Names.Count: 1 } || databases.CreationOf(database) != creation)
                {
                    throw new IOException("The database is being changed or replaced.");
                }

                Directory.CreateDirectory(Path.GetDirectoryName(path)!);

                // Offline writes wait for this copy, and without a majority there are no syncs of the log that it could delay.
                content.Open(database).CopyTo(path, syncsEarly: false);
                copy = new(database, path, databases.Options, !content.WithoutForeignKeys.Contains(database));
                index = new(content.Index);
            }

            copy.Replay(writes.Select(write => (write.Command, write.Timeout)), stopping);
            var reuse = ReuseFactor * runtime.Time.GetElapsedTime(started);
            var reusedUntil = runtime.Time.DeadlineAfter(reuse > _reuseMin ? reuse : _reuseMin);
            return slot.Copy = new(copy, index, revision, reusedUntil, FileStamp.Of(path).ByteCount);
        }
        catch
        {
            copy?.Dispose();
            TentativeDatabase.DeleteFolderOf(path);
            throw;
        }
    }

    /// <param name="Index">The copy includes all entries up to this index.</param>
    /// <param name="Revision">The slot's revision when copying began.</param>
    /// <param name="ReusedUntil">Until when a large copy may be reused although it is outdated.</param>
    /// <param name="ByteCount">The copy's size. The original file may be smaller, because its newest pages are in the WAL.</param>
    private sealed record Copy(TentativeDatabase Database, LogIndex Index, long Revision, Deadline ReusedUntil, long ByteCount);

    /// <summary>Holds one database's copy, and tracks the requests that use it.</summary>
    private sealed class Slot
    {
        /// <summary>Held by the request that uses the copy. It needs no disposal.</summary>
        public SemaphoreSlim Gate { get; } = new(1);

        /// <summary>Changed only while the gate is held, or while the slot has no users.</summary>
        public Copy? Copy { get; set; }

        /// <summary>Counts the invalidations.</summary>
        public long Revision { get; set; }

        /// <summary>The number of requests that hold the gate, or are waiting for it.</summary>
        public int UserCount { get; set; }

        public long UsedAt { get; set; }

        public void DeleteCopy()
        {
            var old = Copy;
            Copy = null;
            old?.Database.Dispose();
        }
    }

    /// <summary>Exclusive access to a copy, or the reason why no copy is available.</summary>
    private sealed record CopyLock(TentativeDatabase? Copy, LogIndex Index, Action? Leave) : IDisposable
    {
        public CopyLock(Failure failure)
            : this(null, default, null) => Failure = failure;

        public Failure? Failure { get; }

        public void Dispose() => Leave?.Invoke();
    }
}
