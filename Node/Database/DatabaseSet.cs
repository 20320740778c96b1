using System.Collections.Immutable;
using DistDb.Node.Commands;
using DistDb.Node.Database.Changes;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Recomputing;
using DistDb.Node.Database.Writes;

namespace DistDb.Node.Database;

/// <summary>
/// All databases of a node. A log entry opens a transaction in each database that it changes, and always in <c>main</c>, which stores the
/// node's position in the log, the cluster's members and the list of databases.
/// <para>The files are not committed atomically. <c>main</c> is committed last, and each file stores its last entry. After a crash, an
/// entry is executed again only in the files that lack it. This works because its effect on a file depends only on the entry and that
/// file. The query history is committed even later (<see cref="HistoryBuffer"/>); its readers wait for that.</para>
/// <para>One thread writes. Other threads may use only members that are marked as thread safe.</para>
/// </summary>
internal sealed class DatabaseSet : IDisposable
{
    private static readonly string _mainName = DatabaseName.Main.Value;
    private static readonly string _historyName = DatabaseName.HistoryQuery.Value;

    private readonly DatabaseList _list = new();
    private readonly DatabaseCache _databases;
    private readonly OpenSnapshots _snapshots;
    private readonly StagedDrafts _drafts;
    private readonly StagedFileLoader _loader;
    private readonly SqliteSelector _sqlite;
    private readonly HistoryBuffer _history;

    // Held while an entry is committed, so that a read snapshot contains the entry in all databases or in none. Taken before the lock of
    // _databases.
    private readonly Lock _commitLock = new();

    // The entries in the open transactions that have rows for the query history.
    private readonly List<(EntryContext Context, WriteBatch Batch)> _recorded = [];

    private EntryTransaction? _entry;
    private long _appliedIndex;

    /// <param name="folder">The folder of the files. Nothing is opened yet.</param>
    public DatabaseSet(string folder, DatabaseOptions options)
    {
        _databases = new(folder, options, _list);
        _snapshots = new(_databases, _list);
        _drafts = new(_databases, _list);
        _loader = new(_databases, _list, _drafts);
        _sqlite = new(_databases, _list);
        _history = new(_databases);
    }

    /// <summary>The folder of the files.</summary>
    public string Folder => _databases.Folder;

    /// <summary>The file of <c>main</c>.</summary>
    public string MainPath => _databases.PathOf(_mainName);

    /// <summary>The SQLite that executes log entries now.</summary>
    public SqliteLibrary Library => _databases.Options.Library;

    /// <summary>The settings, with the SQLite that has the files open.</summary>
    internal DatabaseOptions Options => _databases.Options;

    /// <inheritdoc cref="DatabaseCache.RenameLock"/>
    internal Lock RenameLock => _databases.RenameLock;

    /// <inheritdoc cref="DatabaseOptions.Extensions"/>
    public SqliteExtensions Extensions => _databases.Options.Extensions;

    /// <summary>Raised after a change of the library, with the problems that it caused.</summary>
    internal event Action<SqliteLibrary, RecomputeReport>? LibraryChanged;

    /// <summary>Raised on a reader's thread when it needs <see cref="FlushHistory"/> now.</summary>
    internal event Action? HistoryRequested
    {
        add => _history.Requested += value;
        remove => _history.Requested -= value;
    }

    /// <summary>Notifies clients that follow changes. Thread safe.</summary>
    internal ChangeNotifier ChangeNotifier { get; } = new();

    /// <summary>Whether the databases are open.</summary>
    public bool IsOpen => _databases.IsOpen;

    /// <summary>The names of all databases, sorted. Thread safe.</summary>
    public ImmutableSortedSet<string> Names => _list.Names;

    /// <summary>Whether a database enforces foreign keys, which is decided when it is created. Thread safe.</summary>
    public bool HasForeignKeys(string name) => _list.HasForeignKeys(name);

    /// <summary>
    /// Why clients cannot write to a database, as a sentence; null if they can, or if the database is not open. Thread safe.
    /// </summary>
    public string? FaultOf(string name) => _databases.Find(name)?.Writer.Fault;

    /// <summary>The open databases that clients cannot write to, with the reasons as sentences. Thread safe.</summary>
    public IReadOnlyDictionary<string, string> Faults => _databases.Faults;

    /// <summary>The last entry that all databases include, as of the last commit. Later entries must be applied. Thread safe.</summary>
    public long AppliedIndex => Interlocked.Read(ref _appliedIndex);

    /// <summary>
    /// The last entry that <c>main</c> includes. Higher than <see cref="AppliedIndex"/> if another file lost more in a crash.
    /// </summary>
    public long MainIndex => Main.AppliedIndex;

    /// <inheritdoc cref="DatabaseWriter.AppliedTimeMs"/>
    public long AppliedTimeMs => Main.AppliedTimeMs;

    /// <inheritdoc cref="DatabaseWriter.ClusterId"/>
    public Guid? ClusterId => Main.ClusterId;

    /// <inheritdoc cref="DatabaseWriter.MasterNode"/>
    public int MasterNode => Main.MasterNode;

    /// <inheritdoc cref="DatabaseWriter.SchemaPolicy"/>
    public SchemaPolicy SchemaPolicy => Main.SchemaPolicy;

    /// <summary>Whether a client may change the schema.</summary>
    /// <param name="node">The node that it uses.</param>
    /// <param name="client">Its address, or <see cref="ClientAddress.Application"/>.</param>
    public bool MayChangeSchema(int node, string? client) => SchemaPolicy.Allows(client, isAtMaster: node == MasterNode);

    /// <inheritdoc cref="DatabaseWriter.Tokens"/>
    public TokenSet Tokens => Main.Tokens;

    /// <inheritdoc cref="DatabaseWriter.SavedQueries"/>
    public IReadOnlyList<SavedQuery> SavedQueries => Main.SavedQueries;

    /// <inheritdoc cref="DatabaseWriter.TransactionLost"/>
    public bool TransactionLost => _entry is { TransactionLost: true };

    /// <summary>Whether SQLite may reject the commit of the open entry because of its content.</summary>
    public bool MayRejectCommit => Entry.MayRejectCommit;

    /// <summary>Whether <see cref="BeginNext"/> is possible after the open entry.</summary>
    public bool MayShareCommit => Entry.MayShareCommit;

    /// <summary>Bytes of all files, without SQLite's write-ahead logs. Thread safe.</summary>
    public long TotalByteCount => Names.Sum(ByteCount);

    /// <summary>The number of open databases. Thread safe.</summary>
    public int OpenCount => _databases.Count;

    /// <summary>Bytes of the write-ahead logs of the open databases. Thread safe.</summary>
    public long WalByteCount => _databases.OpenNames.Sum(name => Math.Max(0, FileStamp.Of(_databases.PathOf(name) + "-wal").ByteCount));

    /// <summary>Whether <see cref="Checkpoint"/> has reached its time limit, and should be called again.</summary>
    public bool IsCheckpointing => _databases.IsCheckpointing;

    /// <summary>The number of databases that were changed since the last checkpoint began. A start would have to examine them.</summary>
    public int ChangedSinceCheckpointCount => _databases.ChangedSinceCheckpointCount;

    /// <summary>The time until <see cref="FlushHistory"/> must be called, at least zero; null if no rows wait.</summary>
    public TimeSpan? HistoryDueIn => _history.DueIn;

    private DatabaseWriter Main => _databases.Main.Writer;

    private EntryTransaction Entry => _entry ?? throw new InvalidOperationException("No entry is open.");

    /// <summary>Bytes of a database's file, without SQLite's write-ahead log; 0 if it does not exist. Thread safe.</summary>
    public long ByteCount(string name) => _databases.ByteCount(name);

    /// <summary>
    /// The databases whose content was changed after an entry, sorted. After a start, <c>main</c> counts as changed. Thread safe.
    /// </summary>
    public IEnumerable<string> FindChangedAfter(long index) => Names.Where(name => _list.ChangedAt(name) > index);

    /// <summary>The database that has a file; null if there is none. Thread safe.</summary>
    public string? NameOf(string? path) =>
        Path.GetFileNameWithoutExtension(path) is { } name
        && Names.Contains(name)
        && Path.GetFullPath(path!) == Path.GetFullPath(_databases.PathOf(name))
            ? name
            : null;

    /// <summary>Says which file is damaged and how, as a sentence for operators. Thread safe.</summary>
    public string DescribeDamage(StorageFailedException error) =>
        $"{(error.Path is { } path ? $"The database {path}" : $"A database in {Folder}")} is damaged: {error.Reason.TrimEnd('.')}.";

    /// <summary>The fingerprint of the SQLite that executed an entry. Thread safe.</summary>
    internal string FingerprintAt(long index) => _sqlite.FingerprintAt(index);

    /// <summary>
    /// Opens <c>main</c>, creating it if necessary, and checks that all other databases exist. Reads only those that were changed after the
    /// last checkpoint.
    /// </summary>
    /// <param name="confirmedIndex">All files were synced to disk at this entry. A file that is older was not changed between its last
    /// entry and this one.</param>
    /// <param name="mayRenewHistory">Whether a missing query history is created again, which makes it differ from other nodes'. Otherwise,
    /// a missing history is damage.</param>
    /// <returns>Whether the query history was missing and was created again. Entries that are still in the log will be added to
    /// it.</returns>
    /// <exception cref="StorageFailedException">A database is missing or cannot be opened.</exception>
    public bool Open(long confirmedIndex, bool mayRenewHistory = false)
    {
        lock (_commitLock)
        {
            return OpenAll(confirmedIndex, mayRenewHistory);
        }
    }

    /// <summary>Begins a log entry.</summary>
    /// <inheritdoc cref="DatabaseWriter.Begin" path="/exception"/>
    public void Begin(EntryContext entry)
    {
        if (_entry is not null)
        {
            throw new InvalidOperationException($"Entry {_entry.Context.Index} is still open.");
        }

        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(entry.Index, AppliedIndex, nameof(entry));
        _entry = new(entry, _databases, _list, _loader);
        _entry.Begin();
    }

    /// <summary>
    /// Ends the open entry, which was replayed, and begins the next one, which has no operation. Both are committed or rolled back
    /// together. The content is the same as with a commit for each.
    /// </summary>
    /// <param name="batch">The open entry's writes.</param>
    /// <exception cref="InvalidOperationException"><see cref="MayShareCommit"/> is false.</exception>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void BeginNext(WriteBatch batch, EntryContext next)
    {
        if (!MayShareCommit)
        {
            throw new InvalidOperationException($"Entry {Entry.Context.Index} needs its own commit.");
        }

        Record(batch);
        Entry.BeginNext(next);
    }

    /// <summary>The last entry that changed a database's content for clients; may be higher if this node was just started.</summary>
    public long ContentIndexOf(string name) => name == _mainName ? _list.ChangedAt(name) : WriterOf(name).AppliedIndex;

    /// <inheritdoc cref="DatabaseWriter.Step"/>
    public StepOutcome Step(string name, InteractiveTransaction transaction, Statement statement, WriteRights rights, TimeSpan limit) =>
        WriterOf(name).Step(transaction, statement, rights, limit);

    /// <inheritdoc cref="DatabaseWriter.Describe(InteractiveTransaction, Statement)"/>
    public StepOutcome Describe(string name, InteractiveTransaction transaction, Statement statement) =>
        _databases.Get(name).Writer.Describe(transaction, statement);

    /// <summary>Rolls back the effects of a database's interactive transaction until it continues.</summary>
    public void Suspend(string name)
    {
        if (IsOpen && Names.Contains(name))
        {
            _databases.Get(name).Writer.Suspend();
        }
    }

    /// <inheritdoc cref="DatabaseWriter.Execute"/>
    public WriteOutcome Execute(WriteCommand command, int ordinal, WriteRights rights, TimeSpan limit)
    {
        var refusal = command.Operation switch
        {
            LoadDatabaseOperation load => _loader.FindRefusal(load),
            UseSqliteOperation use => _sqlite.FindRefusal(use),
            _ => null,
        };
        return refusal is null ? Entry.Execute(command, ordinal, rights, limit) : new WriteOutcome.Failed(refusal);
    }

    /// <inheritdoc cref="DatabaseWriter.Replay"/>
    /// <returns>One result for each statement; null if the write was already executed before a crash, so that no client waits for
    /// it.</returns>
    public IReadOnlyList<StatementResult>? Replay(LoggedWrite write, int ordinal, bool collectRows) =>
        Entry.Replay(write, ordinal, collectRows);

    /// <inheritdoc cref="DatabaseWriter.Apply"/>
    /// <returns>Succeeded or failed; null if the write was already executed before a crash.</returns>
    public WriteOutcome? Apply(LoggedWrite write, int ordinal, bool collectRows) => Entry.Apply(write, ordinal, collectRows);

    /// <inheritdoc cref="DatabaseWriter.SetOverruled"/>
    public void SetOverruled(ulong effect)
    {
        if (Entry.IsMainBehind)
        {
            Main.SetOverruled(effect);
        }
    }

    /// <inheritdoc cref="DatabaseWriter.ReadOverruled"/>
    public Dictionary<long, ulong> ReadOverruled() => Main.ReadOverruled();

    /// <inheritdoc cref="DatabaseWriter.SetMembership"/>
    public void SetMembership(ReadOnlySpan<byte> membership)
    {
        if (Entry.IsMainBehind)
        {
            Main.SetMembership(membership);
        }
    }

    /// <summary>Stores the cluster's id and its SQLite library, as part of the open entry.</summary>
    /// <param name="sqlite">The library's fingerprint; null to keep the current one.</param>
    /// <param name="policy">Which nodes accept schema changes.</param>
    /// <inheritdoc cref="DatabaseWriter.SetClusterId" path="/exception"/>
    public void SetClusterId(Guid id, string? sqlite, SchemaPolicy policy = default)
    {
        if (!Entry.IsMainBehind)
        {
            return;
        }

        Main.SetClusterId(id, policy);
        if (sqlite is not null)
        {
            Main.SetSqlite(sqlite);
            _sqlite.NoteRecorded(sqlite);
        }
    }

    /// <summary>Commits the open entry in every database that it changes. Readers see it immediately.</summary>
    /// <inheritdoc cref="DatabaseWriter.Commit" path="/exception"/>
    /// <exception cref="ReplayMismatchException">SQLite rejected the commit of a database that the entry's writes changed.</exception>
    /// <param name="batch">The entry's writes, for the query history; null if they are not recorded.</param>
    public void Commit(WriteBatch? batch = null)
    {
        var entry = Entry;
        if (entry.OperationCommand is { Operation: UseSqliteOperation use } command)
        {
            _history.Flush();
            ChangeLibrary(use, entry.Context, command, batch);
            return;
        }

        string[] begun = [.. entry.BegunNames];
        lock (_commitLock)
        {
            Record(batch);
            CommitAll(entry, batch);
            _history.Add(_recorded, mayWait: batch is { HasOperation: false });
            _recorded.Clear();
        }

        NotifyChanges(begun, batch);
        _drafts.Note(begun);
        _ = _drafts.Advance();
        _databases.CloseExcess();
        if (_sqlite.NeedsOtherLibrary)
        {
            // The entry recorded the library that executes the next ones.
            RunWhileClosed(() => Open(AppliedIndex));
        }
    }

    /// <summary>Rolls back the open entry in all databases. Does nothing if none is open.</summary>
    /// <inheritdoc cref="DatabaseWriter.Rollback" path="/exception"/>
    public void Rollback()
    {
        _entry?.Rollback();
        _recorded.Clear();
        _entry = null;
    }

    /// <summary>Syncs all committed changes to disk, or continues to do so. No entry is open.</summary>
    /// <param name="limit">The time after which no further database is synced; null for no limit.</param>
    /// <returns>The last entry that now survives a power failure. Null if the time was too short (<see cref="IsCheckpointing"/>), if
    /// readers prevented a complete checkpoint, or if another program is doing one: try again later.</returns>
    /// <inheritdoc cref="DatabaseWriter.Checkpoint" path="/exception"/>
    public long? Checkpoint(TimeSpan? limit = null)
    {
        _history.Flush();

        // Every commit changes main, so main is synced too, and it contains AppliedIndex.
        return _databases.Checkpoint(AppliedIndex, limit ?? Timeout.InfiniteTimeSpan);
    }

    /// <summary>Commits the waiting rows of the query history. An entry may be open.</summary>
    /// <inheritdoc cref="DatabaseWriter.Commit" path="/exception"/>
    public void FlushHistory() => _history.Flush();

    /// <summary>Ends all waits for <see cref="FlushHistory"/>, because the writing thread ends.</summary>
    public void AbandonHistory() => _history.Abandon();

    /// <summary>Continues the drafts of staged files, or compacts a changed database, for a few milliseconds. No entry is open.</summary>
    /// <returns>Whether there was something to do.</returns>
    /// <inheritdoc cref="DatabaseWriter.Compact" path="/exception"/>
    public bool Compact() => _entry is null && (_drafts.Advance() || _databases.Compact());

    /// <summary>
    /// Keeps a database open for reading; null if it does not exist. Waits while the content is being replaced, and until the query
    /// history is complete. Thread safe.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled while waiting.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened, or there is no content now.</exception>
    public Task<DatabaseLease?> LeaseAsync(string name, CancellationToken cancellationToken) =>
        name == _historyName ? LeaseHistoryAsync(cancellationToken) : _databases.LeaseAsync(name, cancellationToken);

    /// <summary>
    /// Begins a read snapshot as of the last commit. Thread safe. With the query history, it waits for <see cref="FlushHistory"/>, so the
    /// writing thread may call it only after that, or after an entry with an operation.
    /// </summary>
    /// <returns>Null if some files are older than others, or none are open.</returns>
    /// <param name="names">The databases, sorted; those that do not exist are left out. Null for all.</param>
    public ContentSnapshot? Pin(IReadOnlyCollection<string>? names = null) =>
        Pin(all => names?.Where(all.Contains) ?? all, hasHistory: names?.Contains(_historyName) != false);

    /// <inheritdoc cref="Pin(IReadOnlyCollection{string}?)"/>
    /// <param name="includes">Selects the databases by their names.</param>
    public ContentSnapshot? Pin(Func<string, bool> includes) => Pin(all => all.Where(includes), includes(_historyName));

    /// <summary>
    /// Replaces all databases with those of another folder. Waits for running queries, and blocks later ones until it is complete. After a
    /// crash in between, <see cref="DatabaseFile.ReplaceFolder"/> completes it.
    /// </summary>
    /// <param name="index">The last entry that its files include.</param>
    /// <exception cref="StorageFailedException">The new files cannot be opened.</exception>
    /// <exception cref="IOException">The folder cannot be moved.</exception>
    public void Replace(string newFolder, long index) =>
        RunWhileClosed(() =>
        {
            DatabaseFile.ReplaceFolder(Folder, newFolder);
            Open(index);
            ChangeNotifier.NotifyAll();
        });

    /// <summary>
    /// Closes all databases, and moves files to another folder. There is no content until <see cref="Replace"/> or <see cref="Open"/>.
    /// Waits for running queries.
    /// </summary>
    /// <param name="target">The folder.</param>
    /// <param name="name">The database to move; null for all.</param>
    /// <exception cref="IOException">A file cannot be moved.</exception>
    public void MoveAside(string target, string? name = null) =>
        RunWhileClosed(() =>
        {
            if (name is null)
            {
                DatabaseFile.MoveFolderAside(Folder, target);
            }
            else
            {
                DatabaseFile.MoveTo(_databases.PathOf(name), target);
            }

            ChangeNotifier.NotifyAll();
        });

    public void Dispose() => Close();

    /// <summary>The error for a database that does not exist.</summary>
    public static Failure NoSuchDatabase(string name) =>
        new(
            FailureCode.NoSuchDatabase,
            $"The database \"{name}\" does not exist. Nothing was done; create it first (CREATE DATABASE), or omit "
                + $"\"database\" to use \"{_mainName}\"."
        );

    private bool OpenAll(long confirmedIndex, bool mayRenewHistory)
    {
        var isHistoryRenewed = false;
        Directory.CreateDirectory(Folder);
        FileReplacement.Recover(Folder);
        _sqlite.Select();
        var main = _databases.OpenMain().Writer;
        try
        {
            var registered = main.Registry.Read();
            _list.Reset(registered);
            _drafts.Note(Names);
            var applied = main.AppliedIndex;
            _list.NoteChanged(_mainName, applied);

            // If a file is damaged, this tells how new its replacement must be.
            Interlocked.Exchange(ref _appliedIndex, applied);

            // A higher number belongs to another main.
            var synced = Math.Max(confirmedIndex, SyncedIndexFile.Read(Folder) is var noted && noted <= applied ? noted : 0);
            var files = Directory.EnumerateFiles(Folder).Select(Path.GetFileName).ToHashSet();
            foreach (var database in registered)
            {
                var file = database.Name + DatabaseFile.Extension;
                if (database.IsDropped)
                {
                    if (files.Overlaps([file, file + "-wal", file + "-shm"]))
                    {
                        _databases.Delete(database.Name);
                    }

                    continue;
                }

                if (!files.Contains(file))
                {
                    isHistoryRenewed |= _databases.CreateBuiltIn(database, mayRenewHistory);
                }

                if (database.Touched <= synced && database.Name != _historyName)
                {
                    _databases.Expect(database.Name, database.Touched);
                }
                else if (_databases.FindAppliedIndex(database.Name) is var index && index < database.Touched)
                {
                    applied = Math.Min(applied, Math.Max(index, confirmedIndex));
                }
            }

            Interlocked.Exchange(ref _appliedIndex, applied);
            return isHistoryRenewed;
        }
        catch
        {
            Close();
            throw;
        }
    }

    /// <summary>The writer of an existing database, which includes all committed entries.</summary>
    private DatabaseWriter WriterOf(string name)
    {
        if (name == _historyName)
        {
            _history.Flush();
        }

        return _databases.Get(name).Writer;
    }

    private async Task<DatabaseLease?> LeaseHistoryAsync(CancellationToken cancellationToken)
    {
        await _history.RequestFlushAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        return await _databases.LeaseAsync(_historyName, cancellationToken).ConfigureAwait(false);
    }

    private ContentSnapshot? Pin(Func<ImmutableSortedSet<string>, IEnumerable<string>> select, bool hasHistory) =>
        hasHistory ? PinWithHistory(select) : PinNow(select);

    private ContentSnapshot? PinWithHistory(Func<ImmutableSortedSet<string>, IEnumerable<string>> select)
    {
        Task written;
        lock (_commitLock)
        {
            _history.Pause();
            written = _history.RequestFlushAsync();
        }

        try
        {
            written.Wait();

            // During a commit, the buffer has rows although it is paused.
            lock (_commitLock)
            {
                var snapshot = _history.IsEmpty ? PinNow(select) : null;

                // The history is committed apart from the entries, and nearly all of them change it.
                snapshot?.Preserve(_historyName);
                return snapshot;
            }
        }
        finally
        {
            _history.Resume();
        }
    }

    private ContentSnapshot? PinNow(Func<ImmutableSortedSet<string>, IEnumerable<string>> select)
    {
        lock (_commitLock)
        {
            return IsOpen && Main.AppliedIndex == AppliedIndex
                ? _snapshots.Open([.. select(Names)], AppliedIndex, Main.AppliedTimeMs)
                : null;
        }
    }

    private void Record(WriteBatch? batch)
    {
        if (QueryHistory.Concerns(batch))
        {
            Entry.TouchHistory();
            _recorded.Add((Entry.Context, batch));
        }
    }

    private void CommitAll(EntryTransaction entry, WriteBatch? batch)
    {
        foreach (var name in _snapshots.IsEmpty ? [] : entry.AffectedNames)
        {
            _snapshots.Preserve(name);
        }

        var (created, dropped) = (entry.Created, entry.Dropped);
        if (created is not null)
        {
            _list.SetForeignKeys(created.Name, created.ForeignKeys);
            _databases.Create(created.Name, created.ForeignKeys, entry.Context);
        }

        entry.Commit(batch);
        foreach (var (name, index) in entry.Touched)
        {
            _list.NoteChanged(name, index);
        }

        if (entry.MainContentIndex is { } changed)
        {
            _list.NoteChanged(_mainName, changed);
        }

        Interlocked.Exchange(ref _appliedIndex, entry.Context.Index);
        if (created is not null)
        {
            _list.Add(created.Name);
            _list.NoteChanged(created.Name, entry.Context.Index);
        }

        if (dropped is not null)
        {
            _list.Remove(dropped);

            // If a power failure lost the drop but not the deletion of the files, earlier entries would be applied to missing files.
            DatabaseFile.FlushLog(MainPath);
            _databases.Delete(dropped);
        }

        _entry = null;
    }

    private void NotifyChanges(string[] begun, WriteBatch? batch)
    {
        if (batch?.Writes[^1].Command.Operation is DropDatabaseOperation or LoadDatabaseOperation)
        {
            ChangeNotifier.NotifyAll();
            return;
        }

        foreach (var name in begun)
        {
            if (_databases.Find(name) is { Writer.HasChanges: true })
            {
                ChangeNotifier.Notify(name);
            }
        }
    }

    /// <summary>Changes the library as part of the open entry: closes all files, and reopens them with the new library.</summary>
    private void ChangeLibrary(UseSqliteOperation operation, EntryContext entry, WriteCommand command, WriteBatch? batch)
    {
        var library = _sqlite.Find(operation, entry.Index);
        RecomputeReport report = new();
        RunWhileClosed(() =>
        {
            report = _sqlite.Change(library, entry, command, batch);
            Open(entry.Index);
        });
        ChangeNotifier.NotifyAll();
        LibraryChanged?.Invoke(library, report);
    }

    private void RunWhileClosed(Action action) =>
        _databases.RunWithoutReaders(() =>
        {
            Close();
            action();
        });

    private void Close()
    {
        _entry = null;
        _recorded.Clear();
        lock (_commitLock)
        {
            // This also keeps two libraries from having a file open at once: closing it in one releases the POSIX locks of both.
            _snapshots.Close();
            _databases.Close();
            _history.Clear();
        }

        _drafts.Clear();
    }
}
