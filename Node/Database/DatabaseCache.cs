using System.Collections.Concurrent;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database;

/// <summary>
/// The open databases. Files are opened when needed, and closed when too many are open; a <see cref="DatabaseLease"/> prevents that.
/// Thread safe. Opening or closing one file does not delay the users of other files.
/// </summary>
/// <param name="folder">The directory of the files. Nothing is opened yet.</param>
internal sealed class DatabaseCache(string folder, DatabaseOptions options, DatabaseList list)
{
    /// <summary>The maximum number of databases that one call closes, because a request or a lane is waiting for that call.</summary>
    private const int ClosedAtOnce = 8;

    /// <summary>How many databases are closed or give up their cache before their memory is returned to the operating system.</summary>
    private const int FreedPerTrim = 128;

    private readonly NodeRuntime _runtime = DiskAccount.RuntimeOf(folder);

    // Guards the following fields, and the leases of the databases.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, LinkedListNode<ReplicaDatabase>> _open = [];

    // The open databases, the least recently used first.
    private readonly LinkedList<ReplicaDatabase> _byUse = new();
    private readonly Dictionary<string, ClosedFile> _closed = [];

    // The files that a thread is opening, closing, replacing or deleting. They do not count as open.
    private readonly Dictionary<string, TaskCompletionSource> _changing = [];
    private TaskCompletionSource? _reopened;
    private volatile ReplicaDatabase? _cluster;

    private int _freedCount;

    // The sizes of closed files, which do not change. Read without the lock.
    private readonly ConcurrentDictionary<string, long> _closedBytes = [];

    private enum Purpose
    {
        Query,
        Snapshot,
        Sync,
        Write,
    }

    public string Folder { get; } = folder;

    /// <summary>
    /// Held while a file is replaced. Other threads hold it from opening their own connection until the first read, because the connection
    /// could otherwise combine the old file with the new write-ahead log.
    /// </summary>
    public Lock RenameLock { get; } = new();

    /// <summary>The marks of the files. Opening a file reads its mark, and deleting or moving it forgets the mark.</summary>
    public MarkedFiles Marks { get; } = new(folder);

    /// <summary>Settings, with the SQLite that the files are opened with.</summary>
    public DatabaseOptions Options { get; private set; } = options;

    /// <summary>Whether the cluster's file is open.</summary>
    public bool IsOpen => _cluster is not null;

    /// <summary>The writer of the cluster's file, which is only closed together with all other files.</summary>
    /// <exception cref="InvalidOperationException">The databases are closed.</exception>
    public DatabaseWriter Cluster => _cluster?.Writer ?? throw new InvalidOperationException($"The databases in {Folder} are not open.");

    /// <summary>The open databases, without the cluster's file.</summary>
    public IReadOnlyList<ReplicaDatabase> OpenDatabases
    {
        get
        {
            using (_runtime.Enter(_lock))
            {
                return [.. _byUse];
            }
        }
    }

    /// <summary>Whether too many databases are open.</summary>
    public bool HasExcess =>
        _open.Count > Options.OpenDatabasesMax
        || (
            _open.Count > DatabaseOptions.OpenDatabasesMin
            && (FileHandles.Count > Options.FileHandlesMax || SqliteLibrary.MemoryBytes > DatabaseOptions.OpenMemoryBytesMax)
        );

    /// <inheritdoc cref="DatabaseSet.ByteCount"/>
    public long ByteCount(string name)
    {
        if (_closedBytes.TryGetValue(name, out var known))
        {
            return known;
        }

        using (_runtime.Enter(_lock))
        {
            var bytes = Math.Max(0, FileStamp.Of(PathOf(name)).ByteCount);
            if (IsOpen && !_open.ContainsKey(name) && !_changing.ContainsKey(name) && list.Names.Contains(name))
            {
                _closedBytes[name] = bytes;
            }

            return bytes;
        }
    }

    public string PathOf(string name) => DatabaseFile.PathIn(Folder, name);

    /// <summary>Selects the SQLite for the files, which must be closed.</summary>
    public void UseLibrary(SqliteLibrary library) => Options = Options with { Library = library };

    /// <summary>Opens the cluster's file, creating it if necessary. The databases can be used after that.</summary>
    /// <exception cref="StorageFailedException">It cannot be opened.</exception>
    public void OpenCluster() => _cluster = Open(DatabaseName.Cluster);

    /// <summary>Keeps an existing database, or the cluster's file, open for its lane.</summary>
    /// <exception cref="StorageFailedException">It cannot be opened, or was changed while it was closed.</exception>
    public DatabaseLease LeaseForWriting(string name) => Lease(name, Purpose.Write);

    /// <summary>Keeps a database open for its lane, if it is open; otherwise returns null.</summary>
    public DatabaseLease? LeaseIfOpen(string name)
    {
        using (_runtime.Enter(_lock))
        {
            return Find(name) is { } database ? Lease(database) : null;
        }
    }

    /// <summary>
    /// Keeps a database open for a sync. Returns null if this process has left no write-ahead log for it. A closed database is opened,
    /// because the operating system may forget a failed write to a closed file. The write-ahead log then ends early, which can only be
    /// detected by opening the database.
    /// </summary>
    /// <returns>Also null if the database is being dropped, or cannot be opened for a reason unrelated to its write-ahead log. Such a
    /// file must not stop the node while no client needs it.</returns>
    /// <inheritdoc cref="LeaseForWriting" path="/exception"/>
    public DatabaseLease? LeaseToSync(string name)
    {
        try
        {
            return list.HasFile(name) ? Lease(name, Purpose.Sync) : null;
        }
        catch (StorageFailedException e) when (!list.HasFile(name) || IsOnlyUnavailable(e))
        {
            return null;
        }

        static bool IsOnlyUnavailable(StorageFailedException e) =>
            e.IsOfChecksum || e.IsDiskFull || (e.SqliteCode & 0xff) is SqliteErrors.Busy or SqliteErrors.CannotOpen;
    }

    public ReplicaDatabase? Find(string name)
    {
        using (_runtime.Enter(_lock))
        {
            return name == DatabaseName.Cluster ? _cluster : _open.GetValueOrDefault(name)?.Value;
        }
    }

    /// <inheritdoc cref="DatabaseSet.LeaseAsync"/>
    public async Task<DatabaseLease?> LeaseAsync(string name, CancellationToken cancellationToken)
    {
        // Each query may add a connection with two files. If queries left the closing to the lanes, a report over all tenants would open
        // files faster than the lanes close them, and use up the file handles.
        CloseExcess();
        DatabaseLease? lease;
        while (TryLease(name, Purpose.Query, out lease) is { } change)
        {
            await change.WaitAsync(cancellationToken);
        }

        return lease;
    }

    /// <summary>Keeps an existing database open. If it was closed, it is closed again afterwards.</summary>
    /// <exception cref="StorageFailedException">It cannot be opened, or all databases are closed.</exception>
    public DatabaseLease LeaseBriefly(string name) => Lease(name, Purpose.Snapshot);

    /// <summary>Creates an empty database. It is on disk when this returns.</summary>
    /// <param name="name">The name. Leftover files are deleted, because SQLite would apply an old WAL to the new file.</param>
    /// <param name="entry">The entry that creates it; null for a built-in database.</param>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Create(string name, EntryContext? entry)
    {
        Delete(name);
        var database = Open(name);
        try
        {
            if (entry is { } context)
            {
                database.Writer.Begin(context);
                database.Writer.Commit();
            }

            if (database.Writer.Checkpoint() is null)
            {
                DatabaseFile.FlushLog(PathOf(name));
            }

            FolderSync.Flush(Folder);
        }
        catch
        {
            database.Dispose();
            throw;
        }

        using (_runtime.Enter(_lock))
        {
            _open[name] = _byUse.AddLast(database);
        }
    }

    /// <summary>Reads the last entry of a closed file, and its time.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public (long Index, long TimeMs) ReadPosition(string name)
    {
        var path = PathOf(name);
        if (!File.Exists(path + "-wal"))
        {
            var closed = DatabaseFile.ReadPosition(path);
            return (closed.Index, closed.TimeMs);
        }

        using var connection = Connection.OpenReader(path, Options.Library);
        var (index, timeMs, _) = ReplicaState.Read(connection);
        return (index, timeMs);
    }

    /// <summary>Reads the whole file of a small, closed database. That is much cheaper than opening it.</summary>
    /// <param name="index">The last entry that the file must have.</param>
    /// <returns>Null if the file is open, too large, has a WAL, or is not as expected. Opening it reports any damage.</returns>
    public byte[]? TryReadClosed(string name, long index, int bytesMax)
    {
        ClosedFile? closed;
        using (_runtime.Enter(_lock))
        {
            if (!IsOpen || Find(name) is not null || _changing.ContainsKey(name) || list.Missing.ContainsKey(name))
            {
                return null;
            }

            closed = _closed.TryGetValue(name, out var known) ? known : null;
            Detach(name);
        }

        try
        {
            var path = PathOf(name);
            var stamp = FileStamp.Of(path);
            var isUsable = stamp.ByteCount <= bytesMax && stamp == (closed?.Stamp ?? stamp) && !File.Exists(path + "-wal");
            var bytes = isUsable && DatabaseFile.ReadPosition(path).Index == index ? File.ReadAllBytes(path) : null;
            return bytes is not null && PageChecksum.IsValidFile(bytes) ? bytes : null;
        }
        catch (Exception e) when (e is StorageFailedException or IOException)
        {
            return null;
        }
        finally
        {
            EndChange(name, null, closed);
        }
    }

    /// <summary>Deletes a database. Queries that still read it receive an error.</summary>
    /// <exception cref="IOException">A file cannot be deleted.</exception>
    public void Delete(string name)
    {
        var database = BeginChange(name);
        try
        {
            Marks.Set(name, null);
            if (database is null)
            {
                DatabaseFile.Delete(PathOf(name));
                return;
            }

            // SQLite finds the files of a database by name. A reader that opened it during the deletion could use the write-ahead log of
            // the next database with that name, so end the readers first.
            database.Readers.RunDrop(() =>
            {
                database.Dispose();
                DatabaseFile.Delete(PathOf(name));
            });
        }
        finally
        {
            EndChange(name, null, null);
        }
    }

    /// <summary>Rolls a database back and closes it, even if it is leased. Running queries are repeated; read transactions end.</summary>
    /// <exception cref="IOException">The storage failed: the node must stop.</exception>
    public void Abandon(string name)
    {
        var database = BeginChange(name);
        try
        {
            database?.Writer.Abandon();

            // Closing syncs too, but ignores errors.
            DatabaseFile.FlushLog(PathOf(name));
        }
        finally
        {
            try
            {
                database?.CloseForReplacement();
            }
            finally
            {
                EndChange(name, null, null);
            }
        }
    }

    /// <summary>Closes a database whose file is bad, and moves or deletes the file. Running queries are repeated.</summary>
    /// <param name="name">The database. Its file need not exist.</param>
    /// <param name="quarantine">The directory for the file; null to delete it.</param>
    /// <exception cref="IOException">A file cannot be moved.</exception>
    public void Remove(string name, string? quarantine)
    {
        var database = BeginChange(name);
        try
        {
            database?.CloseForReplacement();
            using var renaming = _runtime.Enter(RenameLock);
            if (quarantine is not null)
            {
                DatabaseFile.MoveTo(PathOf(name), quarantine);
            }

            // A new node has none of its thousands of files, and must not sync the directory for each.
            if (DatabaseFile.HasAnyPart(PathOf(name)))
            {
                DatabaseFile.Delete(PathOf(name));
            }
        }
        finally
        {
            EndChange(name, null, null);
        }

        Marks.Set(name, null);
    }

    /// <summary>Gives a database a file again after <see cref="Remove"/>. It is opened and checked at its first use.</summary>
    /// <inheritdoc cref="FileReplacement.Add"/>
    public void Add(string name, string closedFile)
    {
        var old = BeginChange(name);
        try
        {
            old?.CloseForReplacement();
            FileReplacement.Add(PathOf(name), closedFile);
        }
        finally
        {
            EndChange(name, null, new(FileStamp.Of(PathOf(name)), IsChecked: false, HasLog: false));
        }
    }

    /// <summary>
    /// Replaces a database's file, which may be closed, damaged or missing, and opens the new one. It is on disk when this returns; a crash
    /// leaves the old or the new content. An open entry of the database is discarded, and its read transactions end. Running queries are
    /// repeated, and open snapshots keep the old content. After an error, the database counts as damaged.
    /// </summary>
    /// <param name="closedFile">The new file, without a write-ahead log. It is moved.</param>
    /// <exception cref="StorageFailedException">The new file cannot be opened.</exception>
    /// <exception cref="IOException">The storage failed: the node must stop.</exception>
    /// <returns>A lease for its lane.</returns>
    public DatabaseLease ReplaceAndLease(string name, string closedFile)
    {
        FileReplacement.Commit(PathOf(name), closedFile);
        var old = BeginChange(name);
        ReplicaDatabase? database = null;
        try
        {
            old?.CloseForReplacement();
            using (_runtime.Enter(RenameLock))
            {
                FileReplacement.Complete(PathOf(name));
            }

            database = Open(name);
            return Lease(database);
        }
        finally
        {
            // The old file may have lost its write-ahead log. The default stamp matches no file, so the old file is never used again.
            EndChange(name, database, database is null ? default(ClosedFile) : null);
        }
    }

    /// <summary>Closes the least recently used databases if too many are open. Lanes call it after each step.</summary>
    public void CloseExcess()
    {
        for (var i = 0; i < ClosedAtOnce && HasExcess && TakeExcess() is { } database; i++)
        {
            Close(database);
        }
    }

    /// <summary>
    /// Notes that a database was closed, or has given up its cache. glibc has several heaps, and reuses free memory only within one. The
    /// next database may be used by a thread with another heap, so over time each heap would grow large enough for all open databases.
    /// </summary>
    public void NoteFreed()
    {
        if (Interlocked.Increment(ref _freedCount) % FreedPerTrim == 0)
        {
            HostSystem.Current.TrimHeap();
        }
    }

    /// <summary>
    /// Copies the write-ahead logs of the closed databases into their files, so that each file of a stopped node is complete by itself.
    /// That includes the logs that an earlier process has left in a crash. No lane may be running.
    /// </summary>
    public void CopyClosedLogs()
    {
        foreach (var name in list.Names.Where(name => Find(name) is null && File.Exists(PathOf(name) + "-wal")))
        {
            try
            {
                using var lease = LeaseBriefly(name);
                _ = lease.Writer.Checkpoint();
            }
            catch (Exception e) when (e is StorageFailedException or DatabaseTamperedException or IOException)
            {
                // The write-ahead log stays, as after a crash. The Raft log still has its entries, and the next start examines the file.
            }
        }
    }

    /// <summary>
    /// Waits for running queries, closes the connections that read, and blocks new queries while <paramref name="action"/> runs. The action
    /// may close the databases and open others. No lane may be running.
    /// </summary>
    public void RunWithoutReaders(Action action)
    {
        var reopened = _runtime.NewCompletion();
        using (_runtime.Enter(_lock))
        {
            _reopened = reopened;
        }

        try
        {
            WaitForChanges();
            ReadPool.RunWhileClosed([.. OpenDatabases.Select(database => database.Readers)], action);
        }
        finally
        {
            using (_runtime.Enter(_lock))
            {
                _reopened = null;
            }

            reopened.SetResult();
        }
    }

    /// <summary>Closes all files. No lane may be running.</summary>
    public void Close()
    {
        ReplicaDatabase? cluster;
        using (_runtime.Enter(_lock))
        {
            (cluster, _cluster) = (_cluster, null);
        }

        WaitForChanges();
        using (_runtime.Enter(_lock))
        {
            foreach (var database in _byUse)
            {
                database.Dispose();
            }

            cluster?.Dispose();
            _open.Clear();
            _byUse.Clear();
            _closed.Clear();
            _closedBytes.Clear();
        }
    }

    private ReplicaDatabase Open(string name, bool isChecked = false)
    {
        var database = ReplicaDatabase.Open(name, PathOf(name), Options, list.HasForeignKeys(name), isChecked);
        try
        {
            Marks.Set(name, database.Writer.Mark);
            return database;
        }
        catch
        {
            database.Dispose();
            throw;
        }
    }

    private DatabaseLease Lease(string name, Purpose purpose)
    {
        DatabaseLease? lease;
        while (TryLease(name, purpose, out lease) is { } change)
        {
            _runtime.Wait(change);
        }

        return lease!;
    }

    /// <summary>Leases a database, and opens it if necessary. A query gets no lease if it does not exist.</summary>
    /// <returns>A task to wait for before trying again; null if the result is final.</returns>
    private Task? TryLease(string name, Purpose purpose, out DatabaseLease? lease)
    {
        lease = null;
        ClosedFile? closed;
        using (_runtime.Enter(_lock))
        {
            if ((_changing.GetValueOrDefault(name) ?? (purpose == Purpose.Query ? _reopened : null)) is { } change)
            {
                return change.Task;
            }

            var needsNoSync = purpose == Purpose.Sync && Find(name) is null && !_closed.GetValueOrDefault(name).HasLog;
            if (needsNoSync || (purpose == Purpose.Query && !list.Names.Contains(name)))
            {
                return null;
            }

            if (!IsOpen)
            {
                var code = purpose == Purpose.Snapshot ? SqliteErrors.Interrupt : SqliteErrors.Corrupt;
                throw new StorageFailedException($"The databases in {Folder} are closed, or were just moved aside.", code);
            }

            if (purpose is Purpose.Query or Purpose.Snapshot && list.Missing.ContainsKey(name))
            {
                var code = purpose == Purpose.Snapshot ? SqliteErrors.Interrupt : SqliteErrors.Corrupt;
                throw new StorageFailedException($"The database \"{name}\" is missing on this node.", code, "it waits for a copy")
                {
                    Path = PathOf(name),
                };
            }

            if (Find(name) is { } open)
            {
                lease = Lease(open);
                return null;
            }

            closed = _closed.TryGetValue(name, out var known) ? known : null;
            Detach(name);
        }

        ReplicaDatabase? database = null;
        try
        {
            database = OpenUnchanged(name, closed);
            lease = Lease(database, closes: purpose is Purpose.Snapshot or Purpose.Sync);
            return null;
        }
        finally
        {
            EndChange(name, database, database is null ? closed : null);
        }
    }

    /// <summary>The caller holds the lock, or has just opened the database.</summary>
    private DatabaseLease Lease(ReplicaDatabase database, bool closes = false)
    {
        database.LeaseCount++;
        using (_runtime.Enter(_lock))
        {
            if (_open.TryGetValue(database.Name, out var node))
            {
                _byUse.Remove(node);
                _byUse.AddLast(node);
            }
        }

        return new(database, () => EndLease(database, closes));
    }

    private ReplicaDatabase OpenUnchanged(string name, ClosedFile? closed)
    {
        var path = PathOf(name);
        var isChanged = closed is { Stamp: var stamp } && stamp != FileStamp.Of(path);
        if (!File.Exists(path) || (isChanged && !(closed is { HasLog: true } && HasOnlyGainedItsLog(name))))
        {
            throw DatabaseFile.Damaged(path, "it was deleted, replaced or changed by another program while this node was running");
        }

        var database = Open(name, isChecked: closed is { IsChecked: true } && !isChanged);
        if (database.Writer.AppliedIndex < list.PositionOf(name))
        {
            database.Dispose();
            throw DatabaseFile.TooOld(path, list.PositionOf(name));
        }

        list.SetPosition(name, database.Writer.AppliedIndex);
        return database;
    }

    /// <summary>
    /// Whether another program has copied a closed file's write-ahead log into it, as the sqlite3 shell does when it exits, even if it only
    /// read. Any writes by that program would have wrong checksums. The log must be gone, because it could make an older copy look current.
    /// </summary>
    private bool HasOnlyGainedItsLog(string name) =>
        PathOf(name) is var path
        && FileStamp.Of(path + "-wal").ByteCount <= 0
        && FileChecksums.AreValid(path)
        && DatabaseFile.ReadPosition(path).Index == list.PositionOf(name);

    private void EndLease(ReplicaDatabase database, bool closes)
    {
        using (_runtime.Enter(_lock))
        {
            database.LeaseCount--;
            closes = closes && MayClose(database) && Find(database.Name) == database && Detach(database.Name) is not null;
        }

        if (closes)
        {
            Close(database);
        }
    }

    /// <summary>
    /// An entry stays open without a lease if its rollback has failed, for example because the node stops while it waits for room. Closing
    /// that database would turn an orderly stop into an internal error. The caller holds the lock.
    /// </summary>
    private bool MayClose(ReplicaDatabase database) =>
        _reopened is null
        && IsOpen
        && database is { LeaseCount: 0, Writer: { HasInteractiveTransaction: false, HasEntry: false, Wal.MayClose: true } };

    /// <summary>The next database that the caller must <see cref="Close(ReplicaDatabase)"/>, or null.</summary>
    private ReplicaDatabase? TakeExcess()
    {
        using (_runtime.Enter(_lock))
        {
            return HasExcess && _byUse.FirstOrDefault(MayClose) is { } oldest ? Detach(oldest.Name) : null;
        }
    }

    /// <summary>
    /// Closes a detached database without a sync. The Raft log keeps its entries until a checkpoint has synced it (docs/design/lanes.md).
    /// </summary>
    private void Close(ReplicaDatabase database)
    {
        var hasLog = true;
        try
        {
            hasLog = database.Writer.Wal.KeepAtClose();
            database.Dispose();
        }
        finally
        {
            EndChange(database.Name, null, new(FileStamp.Of(PathOf(database.Name)), IsChecked: database.Writer.Fault is null, hasLog));
        }
        NoteFreed();
    }

    /// <summary>Gives the caller exclusive use of a file until <see cref="EndChange"/>. Returns the database if it is open.</summary>
    private ReplicaDatabase? BeginChange(string name)
    {
        while (true)
        {
            Task change;
            using (_runtime.Enter(_lock))
            {
                if (!_changing.TryGetValue(name, out var other))
                {
                    return Detach(name);
                }

                change = other.Task;
            }

            _runtime.Wait(change);
        }
    }

    /// <summary>
    /// Like <see cref="BeginChange"/>, for a caller that holds the lock and knows that no other thread is changing the file.
    /// </summary>
    private ReplicaDatabase? Detach(string name)
    {
        _changing.Add(name, _runtime.NewCompletion());
        _closed.Remove(name);
        _closedBytes.TryRemove(name, out _);
        if (_open.Remove(name, out var node))
        {
            _byUse.Remove(node);
        }

        return node?.Value;
    }

    /// <param name="closed">The state of the file when it was closed, or null.</param>
    private void EndChange(string name, ReplicaDatabase? open, ClosedFile? closed)
    {
        TaskCompletionSource? change;
        using (_runtime.Enter(_lock))
        {
            _changing.Remove(name, out change);
            if (open is not null)
            {
                _open[name] = _byUse.AddLast(open);
            }

            if (closed is { } file)
            {
                _closed[name] = file;
            }
        }

        change!.SetResult();
    }

    private void WaitForChanges()
    {
        Task[] changes;
        using (_runtime.Enter(_lock))
        {
            changes = [.. _changing.Values.Select(change => change.Task)];
        }

        foreach (var change in changes)
        {
            _runtime.Wait(change);
        }
    }

    /// <param name="Stamp">
    /// The stamp that the file must still have when it is reopened. A different stamp means that the file was changed while it was closed.
    /// </param>
    /// <param name="IsChecked">
    /// Whether the file is known to have no <see cref="DatabaseWriter.Fault"/>, so that the check can be skipped when it is reopened.
    /// </param>
    /// <param name="HasLog">
    /// Whether the write-ahead log contains commits that were not copied into the database file, and may not have been synced to disk.
    /// </param>
    private readonly record struct ClosedFile(FileStamp Stamp, bool IsChecked, bool HasLog);
}
