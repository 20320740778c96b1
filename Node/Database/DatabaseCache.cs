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

    /// <summary>The open databases that the writing thread uses.</summary>
    public IReadOnlyList<ReplicaDatabase> Written
    {
        get
        {
            lock (_lock)
            {
                return [.. _open.Values.Where(d => d.IsUsedByWriter || d == _main)];
            }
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

        _unconfirmed.Add(name);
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

    /// <summary>Creates a database as part of a log entry. Its file is on disk when this returns, but perhaps not its content.</summary>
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
        _unconfirmed.Add(name);
        var applied = Get(name).Writer.AppliedIndex;
        CloseExcess();
        return applied;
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
    public void MarkUnconfirmed(string name) => _unconfirmed.Add(name);

    /// <summary>Syncs all committed changes to disk.</summary>
    /// <returns>False if readers prevented a complete checkpoint, or another program is doing one: try again later.</returns>
    /// <inheritdoc cref="DatabaseWriter.Checkpoint" path="/exception"/>
    public bool Checkpoint()
    {
        _unconfirmed.RemoveWhere(name => !list.Names.Contains(name) || Get(name).Writer.Checkpoint() is not null);
        return _unconfirmed.Count == 0;
    }

    /// <summary>Closes the least recently used databases if too many are open.</summary>
    public void CloseExcess()
    {
        lock (_lock)
        {
            foreach (var closed in CloseExcess(d => !d.Writer.IsBegun))
            {
                _unconfirmed.Remove(closed);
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
            _main = null;
        }

        _unconfirmed.Clear();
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
        new($"The database {path} cannot be used: {reason}.", SqliteErrors.Corrupt, reason);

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
            if (!File.Exists(path) || (_closed.Remove(name, out var stamp) && stamp != FileStamp.Of(path)))
            {
                throw Damaged(path, "it was deleted, replaced or changed by another program while this node was running");
            }

            database = ReplicaDatabase.Open(name, path, Options, list.HasForeignKeys(name));
            _open[name] = database;
        }

        database.UsedAtMs = Environment.TickCount64;
        database.IsUsedByWriter |= forWriting;
        return database;
    }

    /// <summary>Thread safe.</summary>
    private void EndLease(ReplicaDatabase database)
    {
        lock (_lock)
        {
            database.LeaseCount--;
            if (_reopened is null)
            {
                // The writing thread closes databases only while it writes.
                CloseExcess(d => !d.IsUsedByWriter);
            }
        }
    }

    /// <summary>Closes the least recently used databases that the calling thread may close. The caller holds the lock.</summary>
    /// <returns>Their names.</returns>
    private List<string> CloseExcess(Func<ReplicaDatabase, bool> mayClose)
    {
        List<string> closed = [];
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
                _open.Remove(database.Name);
                database.Dispose();
                _closed[database.Name] = FileStamp.Of(PathOf(database.Name));
                closed.Add(database.Name);
            }
        }

        return closed;
    }

    private bool IsOpenTooMuch() =>
        Connection.FileHandleCount > Options.FileHandlesMax - (Connection.HandleCountMax * list.Names.Count)
        || SqliteLibrary.MemoryBytes > DatabaseOptions.OpenMemoryBytesMax;
}
