using System.Collections.Concurrent;
using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;

namespace DistDb.Node.Database;

/// <summary>
/// The open databases. Files other than <c>main</c> are opened when needed, and closed when too many are open.
/// <para>Only the writing thread may use it, except for members that are marked as thread safe.</para>
/// </summary>
/// <param name="folder">The folder of the files. Nothing is opened yet.</param>
internal sealed class DatabaseCache(string folder, DatabaseOptions options, DatabaseList list)
{
    /// <summary>
    /// Number of databases to close at once: more than one, so that the search is not repeated at every request, but few, because a request
    /// waits for it.
    /// </summary>
    private const int ClosedAtOnce = 8;

    // Guards the set of open databases.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, ReplicaDatabase> _open = [];
    private readonly Dictionary<string, FileStamp> _closed = [];
    private ReplicaDatabase? _main;
    private TaskCompletionSource? _reopened;

    // Databases with commits that a power failure could undo. Used by the writing thread only.
    private readonly HashSet<string> _unconfirmed = [];

    // Databases that were changed since the last checkpoint began, or since they were last found compact. Writing thread only.
    private readonly HashSet<string> _changedSinceCheckpoint = [];
    private readonly HashSet<string> _mayNeedCompaction = [];
    private RunningCheckpoint? _checkpoint;

    // The entry that a file must include when it is first opened, if the start has not examined it.
    private readonly Dictionary<string, long> _expectedIndexes = [];

    // The sizes of closed files, which do not change. Written under the lock.
    private readonly ConcurrentDictionary<string, long> _closedBytes = [];

    /// <summary>The folder of the files. Thread safe.</summary>
    public string Folder { get; } = folder;

    /// <summary>
    /// Held while a file is replaced. Other threads hold it from opening their own connection until its first read, or it could combine
    /// the old file with the new write-ahead log.
    /// </summary>
    public Lock RenameLock { get; } = new();

    /// <summary>Settings, with the SQLite that the files are opened with. Thread safe.</summary>
    public DatabaseOptions Options { get; private set; } = options;

    /// <summary>Whether <c>main</c> is open. Thread safe.</summary>
    public bool IsOpen => _main is not null;

    /// <summary>The open <c>main</c>.</summary>
    /// <exception cref="InvalidOperationException">The databases are closed.</exception>
    public ReplicaDatabase Main => _main ?? throw new InvalidOperationException($"The databases in {Folder} are not open.");

    /// <summary>The number of open databases. Thread safe.</summary>
    public int Count
    {
        get
        {
            lock (_lock)
            {
                return _open.Count;
            }
        }
    }

    /// <inheritdoc cref="DatabaseSet.Faults"/>
    public IReadOnlyDictionary<string, string> Faults
    {
        get
        {
            lock (_lock)
            {
                return _open.Values.Where(d => d.Writer.Fault is not null).ToDictionary(d => d.Name, d => d.Writer.Fault!);
            }
        }
    }

    /// <summary>The names of the open databases. Thread safe.</summary>
    public IReadOnlyList<string> OpenNames
    {
        get
        {
            lock (_lock)
            {
                return [.. _open.Keys];
            }
        }
    }

    /// <inheritdoc cref="DatabaseSet.IsCheckpointing"/>
    public bool IsCheckpointing => _checkpoint is not null;

    /// <inheritdoc cref="DatabaseSet.ChangedSinceCheckpointCount"/>
    public int ChangedSinceCheckpointCount => _changedSinceCheckpoint.Count;

    /// <inheritdoc cref="DatabaseSet.ByteCount"/>
    public long ByteCount(string name)
    {
        if (_closedBytes.TryGetValue(name, out var known))
        {
            return known;
        }

        lock (_lock)
        {
            var bytes = Math.Max(0, FileStamp.Of(PathOf(name)).ByteCount);
            if (IsOpen && !_open.ContainsKey(name) && list.Names.Contains(name))
            {
                _closedBytes[name] = bytes;
            }

            return bytes;
        }
    }

    /// <summary>The path of a database's file. Thread safe.</summary>
    public string PathOf(string name) => DatabaseFile.PathIn(Folder, name);

    /// <summary>Selects the SQLite for the files, which must be closed.</summary>
    public void UseLibrary(SqliteLibrary library) => Options = Options with { Library = library };

    /// <summary>Opens <c>main</c>, creating it if necessary. The other databases can be used after that.</summary>
    /// <exception cref="StorageFailedException">It cannot be opened.</exception>
    public ReplicaDatabase OpenMain()
    {
        var name = DatabaseName.Main.Value;
        var main = ReplicaDatabase.Open(name, PathOf(name), Options, foreignKeys: true);
        lock (_lock)
        {
            _main = main;
            _open[name] = main;
        }

        MarkUnconfirmed(name);
        return main;
    }

    /// <summary>An existing database, for writing. Opens it if necessary.</summary>
    /// <exception cref="StorageFailedException">It cannot be opened, or was changed while it was closed.</exception>
    public ReplicaDatabase Get(string name)
    {
        lock (_lock)
        {
            return FindOrOpen(name, forWriting: true);
        }
    }

    /// <summary>A database if it is open, or null. Thread safe.</summary>
    public ReplicaDatabase? Find(string name)
    {
        lock (_lock)
        {
            return _open.GetValueOrDefault(name);
        }
    }

    /// <inheritdoc cref="DatabaseSet.LeaseAsync"/>
    public async Task<DatabaseLease?> LeaseAsync(string name, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task reopened;
            lock (_lock)
            {
                if (_reopened is null)
                {
                    if (!list.Names.Contains(name))
                    {
                        return null;
                    }

                    var database = FindOrOpen(name, forWriting: false);
                    database.LeaseCount++;
                    return new(database, () => EndLease(database));
                }

                reopened = _reopened.Task;
            }

            await reopened.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Keeps an existing database open. If it was closed, it is closed again afterwards. Thread safe.</summary>
    /// <exception cref="StorageFailedException">It cannot be opened, or all databases are closed.</exception>
    public DatabaseLease LeaseBriefly(string name)
    {
        lock (_lock)
        {
            if (!IsOpen)
            {
                throw new StorageFailedException($"The databases in {Folder} are closed.", SqliteErrors.Interrupt);
            }

            var wasClosed = !_open.ContainsKey(name);
            var database = FindOrOpen(name, forWriting: false);
            database.LeaseCount++;
            return new(database, () => EndLease(database, closes: wasClosed));
        }
    }

    /// <summary>Creates a database as part of a log entry. Its file is on disk when this returns, but its content may not be.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Create(string name, bool foreignKeys, EntryContext entry)
    {
        Delete(name);
        var database = ReplicaDatabase.Open(name, PathOf(name), Options, foreignKeys);
        try
        {
            database.Writer.Begin(entry);
            database.Writer.Commit();
            if (database.Writer.Checkpoint() is null)
            {
                _unconfirmed.Add(name);
            }

            FolderSync.Flush(Folder);
        }
        catch
        {
            database.Dispose();
            throw;
        }

        lock (_lock)
        {
            database.IsUsedByWriter = true;
            _open[name] = database;
        }
    }

    /// <summary>Creates the file of a built-in database if it is missing.</summary>
    /// <returns>Whether it should have existed.</returns>
    /// <exception cref="StorageFailedException">It should have existed, and may not be renewed.</exception>
    public bool CreateBuiltIn(RegisteredDatabase registered, bool mayRenewHistory)
    {
        var path = PathOf(registered.Name);
        var wasThere = registered.Touched != 0;
        if (wasThere && !(mayRenewHistory && registered.Name == DatabaseName.HistoryQuery.Value))
        {
            throw Damaged(path, "the file is missing");
        }

        // SQLite would apply a leftover write-ahead log to the new file.
        DatabaseFile.Delete(path);
        using (ReplicaDatabase.Open(registered.Name, path, Options, registered.ForeignKeys)) { }

        FolderSync.Flush(Folder);
        return wasThere;
    }

    /// <summary>The last entry that a database includes when this node starts.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public long FindAppliedIndex(string name)
    {
        var path = PathOf(name);
        if (!File.Exists(path + "-wal"))
        {
            return DatabaseFile.ReadAppliedIndex(path);
        }

        // Changes in SQLite's write-ahead log count, but may not be on disk yet.
        MarkUnconfirmed(name);
        using var connection = Connection.OpenReader(path, Options.Library);
        using var state = connection.CreateInternal("SELECT applied_index FROM _distdb_state");
        return state.Step() ? state.Integer(0) : 0;
    }

    /// <summary>Makes a file count as damaged if it lacks an entry when it is first opened.</summary>
    public void Expect(string name, long index)
    {
        lock (_lock)
        {
            _expectedIndexes[name] = index;
        }
    }

    /// <summary>Deletes a database. Queries that still read it receive an error.</summary>
    /// <exception cref="IOException">A file cannot be deleted.</exception>
    public void Delete(string name)
    {
        ReplicaDatabase? database;
        lock (_lock)
        {
            _open.Remove(name, out database);
            _closed.Remove(name);
            _expectedIndexes.Remove(name);
            _closedBytes.TryRemove(name, out _);
        }

        _unconfirmed.Remove(name);
        if (database is null)
        {
            DatabaseFile.Delete(PathOf(name));
            return;
        }

        // SQLite finds the files of a database by name. A reader that opened it during the deletion could use the write-ahead log of the
        // next database with that name, so end the readers first.
        database.Readers.RunDrop(() =>
        {
            database.Dispose();
            DatabaseFile.Delete(PathOf(name));
        });
    }

    /// <summary>
    /// Replaces a database's file, which may be closed, damaged or missing, and opens the new one. It is on disk when this returns; a crash
    /// leaves the old or the new content. An open entry of the database is discarded, and its read transactions end. Running queries are
    /// repeated, and open snapshots keep the old content. No snapshot may be opened meanwhile. After an error, all databases are closed.
    /// </summary>
    /// <param name="closedFile">The new file, without a write-ahead log. It is moved.</param>
    /// <exception cref="StorageFailedException">The new file cannot be opened.</exception>
    /// <exception cref="IOException">The storage failed: the node must stop.</exception>
    public void Replace(string name, string closedFile)
    {
        try
        {
            FileReplacement.Commit(PathOf(name), closedFile);
            ReplicaDatabase? old;
            lock (_lock)
            {
                _reopened = new(TaskCreationOptions.RunContinuationsAsynchronously);
                _open.Remove(name, out old);
                _closed.Remove(name);
            }

            old?.CloseForReplacement();
            lock (RenameLock)
            {
                FileReplacement.Complete(PathOf(name));
            }

            _ = name == DatabaseName.Main.Value ? OpenMain() : Get(name);
        }
        catch
        {
            // The old file may have lost its write-ahead log, so it must not be used again.
            Close();
            throw;
        }
        finally
        {
            lock (_lock)
            {
                _reopened?.SetResult();
                _reopened = null;
            }
        }
    }

    /// <summary>Notes that a database is about to be changed, so that <see cref="Checkpoint"/> syncs it.</summary>
    public void MarkUnconfirmed(string name)
    {
        _unconfirmed.Add(name);
        _changedSinceCheckpoint.Add(name);
        _mayNeedCompaction.Add(name);
    }

    /// <inheritdoc cref="DatabaseSet.Checkpoint"/>
    /// <param name="appliedIndex">The last entry that all databases include.</param>
    /// <param name="limit">The time after which no further database is synced.</param>
    public long? Checkpoint(long appliedIndex, TimeSpan limit)
    {
        if (_checkpoint is null)
        {
            _checkpoint = new(appliedIndex, new(_unconfirmed));
            _changedSinceCheckpoint.Clear();
        }

        var (checkpoint, started) = (_checkpoint, Stopwatch.GetTimestamp());
        while (checkpoint.Remaining.TryDequeue(out var name))
        {
            if (_unconfirmed.Contains(name) && list.Names.Contains(name) && Get(name).Writer.Checkpoint() is null)
            {
                checkpoint.IsIncomplete = true;
            }
            else
            {
                _unconfirmed.Remove(name);
            }

            if (checkpoint.Remaining.Count > 0 && limit != Timeout.InfiniteTimeSpan && Stopwatch.GetElapsedTime(started) >= limit)
            {
                CloseExcess();
                return null;
            }
        }

        _checkpoint = null;
        if (checkpoint.IsIncomplete)
        {
            return null;
        }

        SyncedIndexFile.Write(Folder, checkpoint.Index);
        return checkpoint.Index;
    }

    /// <inheritdoc cref="DatabaseSet.Compact"/>
    public bool Compact()
    {
        foreach (var name in _mayNeedCompaction)
        {
            if (Find(name) is { } database && (database.IsUsedByWriter || database == _main))
            {
                if (database.Writer.Compact())
                {
                    return true;
                }

                if (database.Writer.HasInteractiveTransaction)
                {
                    continue;
                }
            }

            _mayNeedCompaction.Remove(name);
        }

        return false;
    }

    /// <summary>Closes the least recently used databases while too many are open.</summary>
    public void CloseExcess()
    {
        while (true)
        {
            // Readers get the lock between the rounds.
            lock (_lock)
            {
                var closed = CloseExcess(d => !d.Writer.IsBegun);
                _unconfirmed.ExceptWith(closed.Where(d => d.IsUsedByWriter).Select(d => d.Name));
                if (closed.Count == 0 || _open.Count <= Options.OpenDatabasesMax && !HasTooManyHandles())
                {
                    return;
                }
            }
        }
    }

    /// <summary>
    /// Waits for running queries, closes the connections that read, and blocks new queries while <paramref name="action"/> runs. The action
    /// may close the databases and open others.
    /// </summary>
    public void RunWithoutReaders(Action action)
    {
        List<ReplicaDatabase> open;
        lock (_lock)
        {
            _reopened = new(TaskCreationOptions.RunContinuationsAsynchronously);
            open = [.. _open.Values];
        }

        try
        {
            RunWithoutReaders(open, 0, action);
        }
        finally
        {
            lock (_lock)
            {
                _reopened.SetResult();
                _reopened = null;
            }
        }
    }

    /// <summary>Closes all databases.</summary>
    public void Close()
    {
        lock (_lock)
        {
            foreach (var database in _open.Values)
            {
                database.Dispose();
            }

            _open.Clear();
            _closed.Clear();
            _expectedIndexes.Clear();
            _closedBytes.Clear();
            _main = null;
        }

        _unconfirmed.Clear();
        _changedSinceCheckpoint.Clear();
        _mayNeedCompaction.Clear();
        _checkpoint = null;
    }

    private static void RunWithoutReaders(List<ReplicaDatabase> open, int first, Action action)
    {
        if (first < open.Count)
        {
            open[first].Readers.RunWhileClosed(() => RunWithoutReaders(open, first + 1, action));
            return;
        }

        action();
    }

    private static StorageFailedException Damaged(string path, string reason) =>
        new($"The database {path} cannot be used: {reason}.", SqliteErrors.Corrupt, reason) { Path = path };

    /// <summary>The caller holds the lock.</summary>
    private ReplicaDatabase FindOrOpen(string name, bool forWriting)
    {
        if (!IsOpen)
        {
            throw new StorageFailedException($"The databases in {Folder} were just moved aside.", SqliteErrors.Corrupt);
        }

        if (!_open.TryGetValue(name, out var database))
        {
            var path = PathOf(name);
            if (!File.Exists(path) || (_closed.TryGetValue(name, out var stamp) && stamp != FileStamp.Of(path)))
            {
                throw Damaged(path, "it was deleted, replaced or changed by another program while this node was running");
            }

            database = ReplicaDatabase.Open(name, path, Options, list.HasForeignKeys(name));
            if (database.Writer.AppliedIndex < _expectedIndexes.GetValueOrDefault(name))
            {
                database.Dispose();
                throw Damaged(
                    path,
                    $"it lacks entry {_expectedIndexes[name]}, so another program has truncated it or put an older copy there"
                );
            }

            _open[name] = database;
            _closed.Remove(name);
            _expectedIndexes.Remove(name);
            _closedBytes.TryRemove(name, out _);
        }

        database.UsedAtMs = Environment.TickCount64;
        database.IsUsedByWriter |= forWriting;
        return database;
    }

    /// <summary>Thread safe.</summary>
    private void EndLease(ReplicaDatabase database, bool closes = false)
    {
        lock (_lock)
        {
            database.LeaseCount--;
            if (_reopened is not null)
            {
                return;
            }

            if (closes && database is { LeaseCount: 0, IsUsedByWriter: false } && _open.GetValueOrDefault(database.Name) == database)
            {
                Close(database);
            }

            // The writing thread closes databases only while it writes.
            CloseExcess(d => !d.IsUsedByWriter);
        }
    }

    /// <summary>Closes the least recently used databases that the calling thread may close. The caller holds the lock.</summary>
    private List<ReplicaDatabase> CloseExcess(Func<ReplicaDatabase, bool> mayClose)
    {
        List<ReplicaDatabase> closed = [];
        var kept = Math.Min(Options.OpenDatabasesMax, DatabaseOptions.OpenDatabasesMin);
        if (_open.Count <= kept || (_open.Count <= Options.OpenDatabasesMax && !IsOpenTooMuch()))
        {
            return closed;
        }

        foreach (
            var database in _open
                .Values.Where(d => d != _main && d.LeaseCount == 0 && mayClose(d))
                .OrderBy(d => d.UsedAtMs)
                .Take(Math.Min(_open.Count - kept, ClosedAtOnce))
                .ToList()
        )
        {
            // A database that was only read has nothing to sync.
            if (!database.IsUsedByWriter || database.Writer.Checkpoint() is not null)
            {
                Close(database);
                closed.Add(database);
            }
        }

        return closed;
    }

    /// <summary>The caller holds the lock.</summary>
    private void Close(ReplicaDatabase database)
    {
        _open.Remove(database.Name);
        database.Dispose();
        _closed[database.Name] = FileStamp.Of(PathOf(database.Name));
    }

    private bool HasTooManyHandles() => Connection.FileHandleCount > Options.FileHandlesMax;

    private bool IsOpenTooMuch() => HasTooManyHandles() || SqliteLibrary.MemoryBytes > DatabaseOptions.OpenMemoryBytesMax;

    /// <summary>A checkpoint that is done in steps.</summary>
    /// <param name="Index">The last entry before it began.</param>
    /// <param name="Remaining">The databases that it has not synced yet.</param>
    private sealed record RunningCheckpoint(long Index, Queue<string> Remaining)
    {
        /// <summary>Whether readers have prevented the sync of a database.</summary>
        public bool IsIncomplete { get; set; }
    }
}
