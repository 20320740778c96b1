using System.Collections.Immutable;
using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Recomputing;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database;

/// <summary>
/// All databases of a node, together with the file that stores the cluster's own state (<see cref="ClusterState"/>). Each log entry belongs
/// to one of these files, and each file records the last entry that was applied to it. After a crash, the node replays the log from its
/// last checkpoint, and each file skips the entries that it already contains.
/// <para>Different files may be written at the same time, so callers must hold the right lane (docs/design/lanes.md). A member that takes a
/// database's name requires that database's lane, a member for the cluster's state requires the cluster's lane, and a member that closes
/// the files requires all lanes. All other members are thread safe.</para>
/// </summary>
internal sealed class DatabaseSet : IDisposable
{
    private static readonly string _mainName = DatabaseName.Main.Value;
    private static readonly string _historyName = DatabaseName.HistoryQuery.Value;

    private readonly DatabaseList _list = new();
    private readonly DatabaseCache _databases;
    private readonly OpenPins _snapshots;
    private readonly StagedDrafts _drafts;
    private readonly StagedFileLoader _loader;
    private readonly FileOperations _files;
    private readonly SqliteSelector _sqlite;

    // The cluster's last entry when the files were opened. Databases of earlier entries may have been dropped.
    private long _clusterOpenedAt;

    // Whether Open has succeeded. A node that refuses its directory must not change the files when it exits.
    private bool _isAccepted;

    /// <param name="folder">The directory of the files. Nothing is opened yet.</param>
    public DatabaseSet(string folder, DatabaseOptions options)
    {
        _databases = new(folder, options, _list);
        _snapshots = new(_databases, _list);
        _drafts = new(_databases);
        _loader = new(_databases, _list, _drafts);
        _sqlite = new(_databases, _list);
        ChangeNotifier = new(DiskAccount.RuntimeOf(folder));
        Missing = new(_databases, _list, _snapshots, _drafts, Time);
        _files = new(_databases, _list, _snapshots, Missing, _drafts, _loader);
        History = new(_databases, _list, _snapshots, Missing);
        Missing.Lost += (name, _) => ChangeNotifier.Notify(name);
    }

    /// <summary>Raised after a change of the library, with the problems that it caused.</summary>
    internal event Action<SqliteLibrary, RecomputeReport>? LibraryChanged;

    /// <summary>
    /// Called with an exception from opening <c>main</c>. Returns whether the other databases may be used without <c>main</c>.
    /// </summary>
    public Func<Exception, bool> SurvivesInMain { get; set; } = _ => false;

    /// <summary>The directory of the files.</summary>
    public string Folder => _databases.Folder;

    public string ClusterPath => _databases.PathOf(DatabaseName.Cluster);

    /// <summary>The SQLite that executes log entries now.</summary>
    public SqliteLibrary Library => _databases.Options.Library;

    /// <summary>The settings, with the SQLite that has the files open.</summary>
    internal DatabaseOptions Options => _databases.Options;

    /// <inheritdoc cref="DatabaseCache.RenameLock"/>
    internal Lock RenameLock => _databases.RenameLock;

    /// <inheritdoc cref="DatabaseOptions.Extensions"/>
    public SqliteExtensions Extensions => _databases.Options.Extensions;

    /// <summary>Notifies clients that follow changes.</summary>
    internal ChangeNotifier ChangeNotifier { get; }

    public bool IsOpen => _databases.IsOpen;

    public ImmutableSortedSet<string> Names => _list.Names;

    /// <inheritdoc cref="DatabaseList.Files"/>
    public ImmutableSortedSet<string> Files => _list.Files;

    /// <inheritdoc cref="MissingDatabases"/>
    public MissingDatabases Missing { get; }

    /// <inheritdoc cref="HistoryRecorder"/>
    public HistoryRecorder History { get; }

    /// <inheritdoc cref="MarkedFiles"/>
    public MarkedFiles Marks => _databases.Marks;

    public ClusterState Cluster => _databases.Cluster.Cluster!;

    /// <summary>The open databases that clients cannot write to, with the reasons as sentences.</summary>
    public IReadOnlyDictionary<string, string> Faults =>
        _databases
            .OpenDatabases.Select(d => (d.Name, d.Writer.Fault))
            .Where(d => d.Fault is not null)
            .ToDictionary(d => d.Name, d => d.Fault!);

    /// <summary>The last entry that all files included when they were opened. Later entries must be applied.</summary>
    public long OpenedIndex { get; private set; }

    /// <summary>The time of the committed entries.</summary>
    public LogTime Time { get; } = new();

    /// <summary>The latest time of all committed entries since the last reset, in milliseconds since 1970 UTC.</summary>
    public long LastTimeMs => Time.Current.LastMs;

    /// <summary>The time of the last entry in the cluster's file, in milliseconds since 1970 UTC. Needs its lane.</summary>
    public long ClusterTimeMs => _databases.Cluster.AppliedTimeMs;

    /// <summary>Bytes of all files, without SQLite's write-ahead logs.</summary>
    public long TotalByteCount => Names.Sum(ByteCount);

    public IEnumerable<string> OpenNames => _databases.OpenDatabases.Select(d => d.Name);

    public int OpenCount => _databases.OpenDatabases.Count;

    /// <inheritdoc cref="DatabaseCache.HasExcess"/>
    public bool HasExcess => _databases.HasExcess;

    /// <summary>Bytes of the write-ahead log of each open database.</summary>
    public long[] WalByteCounts => [.. _databases.OpenDatabases.Select(d => d.Writer.Wal.ByteCount)];

    /// <summary>The error for a database that does not exist.</summary>
    public static Failure NoSuchDatabase(string name) =>
        new(
            FailureCode.NoSuchDatabase,
            $"The database \"{name}\" does not exist. Nothing was done; check the name, or create the database with CREATE DATABASE. "
                + "GET /databases lists the existing ones."
        );

    /// <summary>The path of a database's file. Thread safe.</summary>
    public string PathOf(string name) => _databases.PathOf(name);

    public bool HasOpen(string name) => _databases.Find(name) is not null;

    /// <summary>Whether a database enforces foreign keys, which is decided when it is created. Thread safe.</summary>
    public bool HasForeignKeys(string name) => _list.HasForeignKeys(name);

    /// <summary>The entry that has created a database; 0 for <c>main</c>, and null if it does not exist. Thread safe.</summary>
    public long? CreationOf(string name) => _list.CreationOf(name);

    /// <inheritdoc cref="DatabaseList.IsReplacedAfter"/>
    public bool IsReplacedAfter(string name, long index) => _list.IsReplacedAfter(name, index);

    /// <inheritdoc cref="DatabaseList.MayBeReplacedAfter"/>
    public bool MayBeReplacedAfter(string name, long index) => _list.MayBeReplacedAfter(name, index);

    /// <inheritdoc cref="DatabaseList.IsSettledAfter"/>
    public bool IsSettledAfter(string name, long index) => _list.IsSettledAfter(name, index);

    /// <summary>
    /// Whether a file that existed at an entry was certainly dropped since. False if this node is only too far behind to have it. Thread
    /// safe.
    /// </summary>
    public bool IsDroppedAfter(string name, long index) =>
        CreationOf(name) is { } created ? created > index : PositionOf(DatabaseName.Cluster) > index && IsOpen && !_list.HasFile(name);

    /// <inheritdoc cref="DatabaseList.HasFile"/>
    public bool HasFile(string name) => _list.HasFile(name);

    /// <summary>
    /// Why clients cannot write to a database, as a sentence; null if they can, or if the database is not open. Thread safe.
    /// </summary>
    public string? FaultOf(string name) => _databases.Find(name)?.Writer.Fault;

    /// <summary>Bytes of a database's file, without SQLite's write-ahead log; 0 if it does not exist. Thread safe.</summary>
    public long ByteCount(string name) => _databases.ByteCount(name);

    /// <summary>Checks that the disk has room for a copy, before it begins. Thread safe.</summary>
    /// <param name="name">The database to copy; null for all.</param>
    /// <param name="isRewritten">Whether each copy is then rewritten, one at a time, which needs space for the largest again.</param>
    /// <exception cref="DiskFullException">It does not fit.</exception>
    public void RequireRoomToCopy(string? name, bool isRewritten = false)
    {
        long[] sizes = name is null ? [.. Names.Select(ByteCount)] : [ByteCount(name)];
        DiskAccount.Of(Folder).Require(sizes.Sum() + (isRewritten ? sizes.DefaultIfEmpty().Max() : 0));
    }

    /// <summary>The last entry that changed one of the <see cref="Files"/>. Thread safe.</summary>
    public long PositionOf(string name) => _list.PositionOf(name);

    /// <summary>The last entry that the files show to be committed. It is also known after they were closed, or failed to open.</summary>
    public long FindLastIndex() => Files.Select(PositionOf).Append(OpenedIndex).Max();

    /// <summary>The <see cref="Files"/> that were changed after an entry, sorted.</summary>
    public IEnumerable<string> FindChangedAfter(long index) => Files.Where(name => PositionOf(name) > index);

    /// <summary>The name among the <see cref="Files"/> that has this path; null if there is none.</summary>
    public string? NameOf(string? path) =>
        Path.GetFileNameWithoutExtension(path) is { } name
        && _list.HasFile(name)
        && Path.GetFullPath(path!) == Path.GetFullPath(_databases.PathOf(name))
            ? name
            : null;

    /// <summary>Says which file is damaged and how, as a sentence for operators.</summary>
    public string DescribeDamage(StorageFailedException error) =>
        $"{(error.Path is { } path ? $"The database {path}" : $"A database in {Folder}")} is damaged: {error.Reason.TrimEnd('.')}.";

    /// <summary>The fingerprint of the SQLite that executed an entry.</summary>
    internal string FingerprintAt(long index) => _sqlite.FingerprintAt(index);

    /// <summary>
    /// Opens the cluster's file and <c>main</c>, and checks that all other databases exist. If the log is complete, and the cluster's file
    /// is missing, everything is recreated from the log. The same applies if <c>main</c> is missing, unless <paramref name="mayLack"/> is
    /// set.
    /// </summary>
    /// <param name="baseIndex">The log has all entries after this one.</param>
    /// <param name="mayRenewHistory">Whether a missing query history is created again, which makes it differ from other nodes'. Otherwise,
    /// a missing history is damage.</param>
    /// <param name="mayLack">Whether a database whose file cannot be used becomes <see cref="Missing"/>. If not, it is an error,
    /// unless only a checksum is wrong. That file stays in place, and each use of it fails.</param>
    /// <param name="findChanged">Returns the files that the log changes after an entry; null for all.</param>
    /// <returns>Whether the query history was missing and was created again. Entries that are still in the log will be added to
    /// it.</returns>
    /// <exception cref="StorageFailedException">A database is missing or cannot be opened.</exception>
    /// <exception cref="OutdatedDataException">The cluster uses a protocol that is no longer supported.</exception>
    public bool Open(
        long baseIndex,
        bool mayRenewHistory = false,
        Func<long, IReadOnlySet<string>?>? findChanged = null,
        bool mayLack = false
    )
    {
        Directory.CreateDirectory(Folder);
        FileReplacement.Recover(Folder);
        if (baseIndex == 0 && !(File.Exists(ClusterPath) && (mayLack || File.Exists(_databases.PathOf(_mainName)))))
        {
            File.Delete(Path.Combine(Folder, CheckpointFile.Name));
            DatabaseFile.Delete(ClusterPath);
        }
        else if (!File.Exists(ClusterPath))
        {
            throw DatabaseFile.Damaged(ClusterPath, "the file is missing");
        }

        var survey = new DatabaseSurvey(_databases, _list, CheckpointFile.Read(Folder), OnDamage);
        OpenedIndex = survey.Index;
        OpenFiles(() => survey.Run(baseIndex, mayRenewHistory, findChanged), mayLack);
        if (Cluster is { Id: not null, Protocol: < ProtocolVersion.Oldest })
        {
            throw new OutdatedDataException($"The cluster in {Folder}");
        }

        (OpenedIndex, _clusterOpenedAt) = (survey.Index, PositionOf(DatabaseName.Cluster));
        Time.Current = survey.Time.Current;
        Marks.Load(ReadMark);
        Missing.EndExpecting();
        _isAccepted = true;
        return survey.IsHistoryRenewed;

        bool ReadMark(string name)
        {
            try
            {
                using var lease = Names.Contains(name) && !Missing.Contains(name) ? _databases.LeaseBriefly(name) : null;
                return lease is not null;
            }
            catch (StorageFailedException e) when (e.IsDamage)
            {
                OnDamage(name, e);
                return false;
            }
        }

        void OnDamage(string name, StorageFailedException error)
        {
            if (mayLack || !error.IsOfChecksum)
            {
                Missing.SetAside(name, mayLack || Missing.IsAwaited(name) ? DescribeDamage(error) : throw error);
            }
        }
    }

    /// <summary>Begins a log entry.</summary>
    /// <param name="name">Its database, or <see cref="DatabaseName.Cluster"/>.</param>
    /// <returns>Null if the entry was applied before the files were opened, or is skipped because its database is missing.</returns>
    /// <inheritdoc cref="DatabaseWriter.Begin" path="/exception"/>
    public EntryTransaction? Begin(string name, EntryContext entry)
    {
        if (!_list.HasFile(name))
        {
            return entry.Index <= _clusterOpenedAt
                ? null
                : throw new DatabaseTamperedException(
                    $"Entry {entry.Index} writes to the database \"{name}\", which this node does not have."
                );
        }

        if (Missing.Skips(name))
        {
            Missing.Skip(name, entry);
            return null;
        }

        if (entry.Index <= PositionOf(name) && !Missing.Contains(name))
        {
            return null;
        }

        var lease = _databases.LeaseForWriting(name);
        EntryTransaction? transaction = null;
        try
        {
            return transaction = entry.Index <= lease.AppliedIndex ? null : new(name, lease, entry);
        }
        finally
        {
            if (transaction is null)
            {
                lease.Dispose();
            }
        }
    }

    /// <summary>
    /// Advances the missing databases that an operation would have changed, if the cluster's file already contains it. Otherwise a snapshot
    /// could report an earlier entry for such a database, and its receiver would keep a file from before a drop or restore.
    /// </summary>
    public void SkipOperation(Operation? operation, EntryScope scope, EntryContext entry)
    {
        var changed = operation is UseSqliteOperation ? Missing.All.Keys.Where(name => name != _historyName) : scope.Others;
        foreach (var name in changed.Where(Missing.Contains))
        {
            Missing.Skip(name, entry);
            _list.SetSynced(name, PositionOf(name));
        }
    }

    /// <summary>Whether a later entry may share an open entry's commit. The result is the same as with separate commits.</summary>
    public bool MayShareCommit(EntryTransaction entry, long nextIndex) =>
        entry.Name != DatabaseName.Cluster && entry.Writer.MayShareCommit && !_snapshots.Separates(entry.Context.Index, nextIndex);

    /// <inheritdoc cref="DatabaseWriter.Execute"/>
    public WriteOutcome Execute(EntryTransaction entry, WriteCommand command, int ordinal, WriteRights rights, TimeSpan limit)
    {
        var refusal = command.Operation switch
        {
            LoadDatabaseOperation load => _loader.FindRefusal(load),
            UseSqliteOperation use => _sqlite.FindRefusal(use),
            VerdictOperation verdict when IsOutOfDate(verdict) => new(
                FailureCode.Conflict,
                $"The database \"{verdict.Name}\" was dropped, restored, repaired or found to differ again after its comparison. "
                    + "Nothing was changed; compare it again."
            ),
            _ => null,
        };
        return refusal is null ? entry.Writer.Execute(command, ordinal, rights, limit) : new WriteOutcome.Failed(refusal);
    }

    /// <summary>Why clients cannot write to a database at all, or null.</summary>
    public Failure? RefusalToWrite(string name) =>
        !Names.Contains(name) ? NoSuchDatabase(name)
        : name == _historyName ? new(FailureCode.Forbidden, $"The database \"{name}\" is read-only; only the cluster writes to it.")
        : null;

    /// <summary>Opens a database for the statements of an interactive transaction. The caller has its lane, and ends the lease.</summary>
    /// <exception cref="StorageFailedException">The file cannot be opened.</exception>
    public DatabaseLease LeaseForWriting(string name) => _databases.LeaseForWriting(name);

    /// <summary>Rolls back the effects of a database's interactive transaction, if there is one.</summary>
    public void Suspend(string name)
    {
        using var lease = _databases.LeaseIfOpen(name);
        lease?.Writer.Suspend();
    }

    /// <summary>Stores the cluster's id and its first settings, as part of the cluster's open entry.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Bootstrap(EntryTransaction entry, BootstrapCommand command)
    {
        entry.IsBootstrap = true;
        Cluster.SetId(command.ClusterId);
        Cluster.RaiseProtocol(command.Protocol);
        if (command.SchemaPolicy != default)
        {
            Cluster.SetSchemaPolicy(command.SchemaPolicy);
        }

        if (command.Sqlite is { } sqlite)
        {
            Cluster.SetSqlite(sqlite, entry.Context.Index);
            _sqlite.NoteRecorded(sqlite);
        }
    }

    /// <summary>
    /// Applies a repair to a database, before its entry is committed in the cluster's file. The repair counts as an entry of the database,
    /// so a node that misses it finds its file outdated, and every usable copy includes it. It is on disk when this returns.
    /// </summary>
    /// <param name="replacement">Why this node must replace its file, as a sentence; null if it keeps it.</param>
    /// <inheritdoc cref="DatabaseWriter.Commit" path="/exception"/>
    public void Repair(RepairOperation repair, EntryContext entry, string? replacement)
    {
        var name = repair.Name;
        if (replacement is not null && PositionOf(name) < entry.Index)
        {
            Missing.SetAside(name, replacement);
        }

        if (Begin(name, entry) is not { } transaction)
        {
            return;
        }

        try
        {
            var writer = transaction.Writer;
            if (repair.Keeper is not null)
            {
                // Subscribers may have received changes that the chosen file does not have.
                writer.ReplaceChanges();
            }

            if (repair.Keeper is not null || (writer.Mark is { } mark && repair.ClearedMarks.Contains(mark.Id)))
            {
                writer.NextMark = null;
            }

            CommitFile(transaction);
            transaction.End();
        }
        finally
        {
            transaction.Rollback();
        }

        DatabaseFile.FlushLog(PathOf(name));
        ChangeNotifier.Notify(name);
    }

    /// <summary>
    /// Commits an entry, and creates, replaces or deletes the files that its operation refers to. Readers see it at once.
    /// </summary>
    /// <inheritdoc cref="DatabaseWriter.Commit" path="/exception"/>
    /// <exception cref="ReplayMismatchException">SQLite rejected the commit. The caller rolls back.</exception>
    public void Commit(EntryTransaction entry)
    {
        var (name, context) = (entry.Name, entry.Context);
        Time.Note(context.Index, context.TimeMs);
        switch (entry.Operation?.Operation)
        {
            case UseSqliteOperation use:
                entry.Rollback();
                ChangeLibrary(use, context, entry.Operation);
                return;
            case CreateDatabaseOperation create when !Names.Contains(create.Name):
                _files.Create(create.Name, create.ForeignKeys, context);
                CommitFile(entry);
                _list.Add(create.Name);
                break;
            case DropDatabaseOperation drop when Names.Contains(drop.Name):
                CommitFile(entry);
                _files.Delete(drop.Name, context);
                ChangeNotifier.Notify(drop.Name);
                break;
            case LoadDatabaseOperation load:
                _files.Load(load, context);
                CommitFile(entry);
                _list.Add(load.Name);
                _list.SetRestored(load.Name, context.Index);
                _files.Delete(load.Staging, context);
                ChangeNotifier.Notify(load.Staging);
                ChangeNotifier.Notify(load.Name);
                break;
            case RepairOperation repair:
                CommitFile(entry);
                _list.SetRepaired(repair.Name, context.Index);
                break;
            case ResetTimeOperation:
                CommitFile(entry);
                Time.Current = (context.TimeMs, context.Index);
                break;
            case MoveOperation move:
                CommitFile(entry);
                ChangeNotifier.Notify(move.Name);
                break;
            default:
                CommitFile(entry);
                break;
        }

        if (entry.Writer.HasChanges)
        {
            ChangeNotifier.Notify(name);
        }

        _snapshots.LimitWal(name, entry.Writer);
        _ = _drafts.Advance(name, entry.Writer);
        entry.End();
        if (name == DatabaseName.Cluster && _sqlite.NeedsOtherLibrary)
        {
            // The entry recorded the library that executes the next ones.
            RunWhileClosed(() => OpenFiles());
        }
    }

    /// <summary>Syncs the committed entries of a file to disk. Does nothing if it was dropped.</summary>
    /// <param name="name">One of the <see cref="Files"/>.</param>
    /// <param name="hasLane">Whether the caller has its lane, without an open entry. If not, only its write-ahead log is synced.</param>
    /// <inheritdoc cref="DatabaseWriter.Checkpoint" path="/exception"/>
    /// <exception cref="IOException">The storage failed: the node must stop.</exception>
    public void Sync(string name, bool hasLane)
    {
        var position = PositionOf(name);
        try
        {
            using var lease = _databases.LeaseToSync(name);

            // A checkpoint would undo the statements of an interactive transaction, and long reads prevent it.
            if (!hasLane || lease is not { Writer.HasInteractiveTransaction: false } || lease.Writer.Checkpoint() is null)
            {
                DatabaseFile.FlushLog(_databases.PathOf(name));
            }
        }
        finally
        {
            // This applies to a damaged file too, because the checkpoint continues. If the node stops before the repair, the next start
            // must detect that the file is too old.
            if (_list.HasFile(name))
            {
                _list.SetSynced(name, position);
            }
        }
    }

    /// <summary>Records on disk that all files durably contain an entry, so that the log up to that entry is no longer needed.</summary>
    /// <param name="index">The entry. Each file that was changed up to it was synced afterwards.</param>
    /// <exception cref="IOException">The storage failed: the node must stop.</exception>
    public void WriteCheckpoint(long index) => new CheckpointFile(index, LastTimeMs, _list.ListSynced()).Write(Folder);

    /// <summary>Extends a staged file's draft, or compacts a database, for a few milliseconds. No entry may be open.</summary>
    /// <param name="isIdle">Whether it also gives up its cache, because it has not been used for a while.</param>
    /// <returns>Whether there was something to do.</returns>
    /// <inheritdoc cref="DatabaseWriter.Compact" path="/exception"/>
    public bool Compact(string name, bool isIdle = false)
    {
        using var lease = _databases.LeaseIfOpen(name);
        var isBusy = lease is not null && (_drafts.Advance(name, lease.Writer) || lease.Writer.Compact());
        if (isIdle && !isBusy && lease is not null)
        {
            lease.Writer.ReleaseCache();
            _databases.NoteFreed();
        }

        return isBusy;
    }

    /// <inheritdoc cref="DatabaseCache.CloseExcess"/>
    public void CloseExcess() => _databases.CloseExcess();

    /// <summary>
    /// Keeps a database open for reading; null if it does not exist. Waits while the content is being replaced. Thread safe.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled while waiting.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened, or there is no content now.</exception>
    public Task<DatabaseLease?> LeaseAsync(string name, CancellationToken cancellationToken) =>
        _databases.LeaseAsync(name, cancellationToken);

    /// <summary>
    /// Begins a read snapshot at an entry, which the files need not have yet (<see cref="PinnedDatabases.Complete"/>). No lane may commit a
    /// later entry before this returns. Uses no disk.
    /// </summary>
    /// <param name="includes">Selects among the <see cref="Files"/>.</param>
    /// <returns>Null if the list of databases is already past that entry, or the files are closed.</returns>
    public PinnedDatabases? Pin(long index, Func<string, bool> includes) =>
        IsOpen && PositionOf(DatabaseName.Cluster) <= index ? _snapshots.Open(index, () => LastTimeMs, includes) : null;

    /// <summary>
    /// Replaces files with those of a sealed directory. Waits for running queries, and blocks later ones until it is complete. After a
    /// crash in between, <see cref="DatabaseFile.ReplaceFolder"/> completes it.
    /// </summary>
    /// <param name="index">The last entry that its files include.</param>
    /// <param name="opened">Called before queries can read the new files.</param>
    /// <exception cref="StorageFailedException">The new files cannot be opened.</exception>
    /// <exception cref="IOException">The directory cannot be moved.</exception>
    public void Replace(string newFolder, long index, Action? opened = null) =>
        RunWhileClosed(() =>
        {
            DatabaseFile.ReplaceFolder(Folder, newFolder);
            Open(index, mayLack: true);
            opened?.Invoke();
            ChangeNotifier.NotifyAll();
        });

    /// <summary>
    /// Closes all files, and moves them to a directory. There is no content until <see cref="Replace"/>. Waits for queries.
    /// </summary>
    /// <exception cref="IOException">A file cannot be moved.</exception>
    public void MoveAside(string target) =>
        RunWhileClosed(() =>
        {
            DatabaseFile.MoveFolderAside(Folder, target);
            ChangeNotifier.NotifyAll();
        });

    /// <summary>
    /// Rolls a file back after an unexpected exception. A database gets a new writer at its next use. The cluster's file stays open,
    /// because it executes no client's SQL.
    /// </summary>
    /// <inheritdoc cref="DatabaseCache.Abandon" path="/exception"/>
    public void Abandon(string name)
    {
        if (name == DatabaseName.Cluster)
        {
            RollBackCluster();
        }
        else
        {
            _databases.Abandon(name);
        }
    }

    /// <summary>Rolls back the open entry of the cluster's file, if there is one, after its operation has failed.</summary>
    public void RollBackCluster() => _databases.Cluster.Rollback();

    /// <summary>Closes the files, and rolls back their open entries.</summary>
    public void Dispose()
    {
        // The end of a snapshot can close its database with a write-ahead log.
        _snapshots.Close();
        if (IsOpen && _isAccepted)
        {
            _databases.CopyClosedLogs();
        }

        Close();
    }

    /// <summary>Opens the cluster's file and <c>main</c> with the library that they need. After an error, all files are closed.</summary>
    /// <param name="survey">Fills the list of databases; null if it is still valid.</param>
    /// <param name="mayLack">Whether <c>main</c> may be set aside.</param>
    private void OpenFiles(Action? survey = null, bool mayLack = false)
    {
        _sqlite.Select();
        _databases.OpenCluster();
        try
        {
            survey?.Invoke();
            if (!Missing.Contains(_mainName))
            {
                // Most applications use only main. Its lock keeps other programs out, and any problems with it show up at startup.
                try
                {
                    _databases.LeaseForWriting(_mainName).Dispose();
                }
                catch (Exception e) when ((!mayLack && e is StorageFailedException { IsOfChecksum: true }) || SurvivesInMain(e))
                {
                    // Like any other database, it is opened again at its next use, and only that use fails.
                }
            }
        }
        catch (StorageFailedException e) when (mayLack && e.IsDamage && NameOf(e.Path) == _mainName)
        {
            Missing.SetAside(_mainName, DescribeDamage(e));
        }
        catch
        {
            Close();
            throw;
        }
    }

    private void CommitFile(EntryTransaction entry)
    {
        _snapshots.Preserve(entry.Name, entry.Context.Index, entry.Context.TimeMs);

        // The mark is published before the commit, so that no strong read can return the rows that the mark refers to.
        Marks.Set(entry.Name, entry.Writer.NextMark ?? entry.Writer.Mark);
        try
        {
            entry.CommitFile();
            _list.Advance(entry.Name, entry.Context.Index);
        }
        finally
        {
            Marks.Set(entry.Name, entry.Writer.Mark);
        }
    }

    /// <summary>
    /// Whether a verdict is too late. It could replace the file that an operator just chose, or end an alarm that its comparison missed.
    /// </summary>
    private bool IsOutOfDate(VerdictOperation verdict) =>
        IsSettledAfter(verdict.Name, verdict.ComparedAt)
        || (
            verdict is RepairOperation { Keeper: null }
            && Cluster.Alarms.Committed.GetValueOrDefault(verdict.Name)?.Index > verdict.ComparedAt
        );

    /// <summary>Changes the library as part of an entry: closes all files, and reopens them with the new library.</summary>
    private void ChangeLibrary(UseSqliteOperation operation, EntryContext entry, WriteCommand command)
    {
        var library = _sqlite.Find(operation, entry.Index);
        RecomputeReport report = new();
        RunWhileClosed(() =>
        {
            report = _sqlite.Change(library, entry, command);
            OpenFiles();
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
        // This also keeps two libraries from having a file open at once: closing it in one releases the POSIX locks of both.
        _snapshots.Close();
        _databases.Close();
        _drafts.Clear();
    }
}
