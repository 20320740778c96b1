using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Replays log entries on one database, and on the staging databases of files that are loaded into it, like <see cref="DatabaseSet"/> does
/// for all databases. This is possible because the effect of an entry on a file depends only on the entry and that file.
/// </summary>
internal sealed class ArchiveReplay : IDisposable
{
    /// <summary>Entries between checkpoints, without which SQLite's write-ahead log would grow without limit.</summary>
    private const int CheckpointEntries = 1000;

    private readonly Timeline _timeline;
    private readonly string _name;
    private readonly string _path;
    private readonly long _backupIndex;
    private readonly IReadOnlySet<string> _stagingNames;
    private readonly Dictionary<string, DatabaseWriter> _staging = [];
    private DatabaseWriter? _database;
    private DatabaseOptions _options;
    private long? _droppedAt;

    // The first commit that SQLite has rejected here, until a repair confirms that it has done so on the nodes.
    private ReplayMismatchException? _rejection;

    private ArchiveReplay(
        BackupDescription backup,
        Timeline timeline,
        string path,
        IReadOnlySet<string> staging,
        SqliteExtensions extensions
    )
    {
        _timeline = timeline;
        Origin = backup.Origin;
        _name = backup.Database;
        _path = path;
        _backupIndex = backup.Index;
        _stagingNames = staging;
        ForeignKeys = backup.ForeignKeys;
        _options = new() { Extensions = extensions };
    }

    /// <summary>Whether the database enforces foreign keys.</summary>
    public bool ForeignKeys { get; private set; }

    /// <summary>The lasting identity of the database that has the name now; null if its backup does not say.</summary>
    public DatabaseOrigin? Origin { get; private set; }

    /// <summary>The number of entries that affected the database.</summary>
    public long EntryCount { get; private set; }

    /// <summary>Copies a backup to a new file and opens it.</summary>
    /// <param name="timeline">The timeline whose log is replayed.</param>
    /// <param name="staging">The staging databases to replay too. Their files are created beside the new one.</param>
    /// <param name="extensions">The extensions that the nodes had loaded.</param>
    /// <exception cref="IOException">The file cannot be copied.</exception>
    /// <exception cref="SqliteException">The backup is damaged.</exception>
    /// <exception cref="StorageFailedException">The backup is damaged, or the disk failed.</exception>
    public static ArchiveReplay Begin(
        string backupPath,
        BackupDescription backup,
        Timeline timeline,
        string path,
        IReadOnlySet<string> staging,
        SqliteExtensions extensions
    )
    {
        CountedFile.Copy(backupPath, path);
        using (var connection = PlainSqlite.Open(path))
        {
            DatabaseFile.DropInternals(connection, isBackup: true);
        }

        var replay = new ArchiveReplay(backup, timeline, path, staging, extensions);
        try
        {
            replay._database = replay.Open(new(backup.Index, backup.TimeMs, 0));
            return replay;
        }
        catch
        {
            replay.Dispose();
            throw;
        }
    }

    /// <summary>Applies the next entry, if it affects the database.</summary>
    /// <exception cref="ReplayMismatchException">The entry has a different effect than it had in the cluster.</exception>
    /// <exception cref="PointInTimeException">A loaded file is incomplete, or the entry cannot be repeated.</exception>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public void Apply(ArchivedEntry archived)
    {
        if (ArchivePlan.BatchOf(archived.Entry) is not { } batch)
        {
            return;
        }

        var context = ContextOf(archived, batch);
        UseSqliteOf(archived);

        // An entry has either writes to one database, or an operation.
        var written = batch.Writes[0].Command is { Operation: null } write ? write.Database : null;
        if (written is not null && _stagingNames.Contains(written))
        {
            ApplyToStaging(archived, batch, context, written);
        }

        if (context.Index <= _backupIndex)
        {
            // The backup already contains its other effects.
            return;
        }

        if (_database is not null && written == _name)
        {
            Replay(archived, batch, context, _database);
            Count(_database);
        }

        switch (batch.Writes[^1].Command.Operation)
        {
            case CreateDatabaseOperation create when create.Name == _name && _database is null && _name != DatabaseName.Main.Value:
                (ForeignKeys, Origin) = (create.ForeignKeys, DatabaseOrigin.Of(_timeline, context.Index));
                _database = Open(context);
                EntryCount++;
                break;
            case DropDatabaseOperation drop when drop.Name == _name && _database is not null:
                _database.Dispose();
                _database = null;
                (_droppedAt, _rejection) = (context.Index, null);
                DatabaseFile.Delete(_path);
                EntryCount++;
                break;
            case UseSqliteOperation when _database is not null:
                _database.Begin(context);
                _ = _database.Recompute();
                _database.Commit();
                EntryCount++;
                break;
            case LoadDatabaseOperation load when load.Name == _name:
                Load(load, context);
                _rejection = null;
                EntryCount++;
                break;
            case RepairOperation { Keeper: not null } keep when keep.Name == _name:
                // The replay could have produced the result that has lost.
                throw CannotPass(context.Index, $"an operator chose to keep one node's copy of \"{_name}\" at that entry");
            case RepairOperation { ConfirmsRejection: true } repair when repair.Name == _name && repair.ComparedAt > _rejection?.Entry:
                _rejection = null;
                break;
        }
    }

    /// <summary>Closes the database, so that its file can be copied.</summary>
    /// <exception cref="PointInTimeException">The database does not exist at this entry.</exception>
    /// <exception cref="ReplayMismatchException">SQLite has rejected a commit, and no repair has confirmed that.</exception>
    public void End(long index)
    {
        if (_rejection is not null)
        {
            throw _rejection;
        }

        if (_database is null)
        {
            throw new PointInTimeException(
                $"The database \"{_name}\" did not exist at entry {index}: entry {_droppedAt} dropped it. To "
                    + $"restore its last state, use entry {_droppedAt - 1}."
            );
        }

        Dispose();
    }

    public void Dispose()
    {
        _database?.Dispose();
        _database = null;
        CloseStaging();
    }

    private void CloseStaging()
    {
        foreach (var staging in _staging.Values)
        {
            staging.Dispose();
        }
        _staging.Clear();
    }

    /// <summary>The replay keeps no changes for the feed.</summary>
    private static EntryContext ContextOf(ArchivedEntry archived, WriteBatch batch) =>
        EntryContext.Of(archived.Entry.Index.Value, batch) with
        {
            ChangesBytesMax = null,
        };

    private void ApplyToStaging(ArchivedEntry archived, WriteBatch batch, EntryContext context, string name)
    {
        var staging = _staging.GetValueOrDefault(name) ?? (_staging[name] = DatabaseWriter.Open(PathOf(name), _options));
        if (context.Index > staging.AppliedIndex)
        {
            Replay(archived, batch, context, staging);
        }
    }

    /// <summary>
    /// Switches to the SQLite library that executed an entry in the cluster; if this program does not have it, to the newest.
    /// </summary>
    private void UseSqliteOf(ArchivedEntry archived)
    {
        var library = SqliteLibrary.Find(archived.Sqlite) ?? SqliteLibrary.Bundled;
        if (library == _options.Library)
        {
            return;
        }

        _options = _options with { Library = library };

        // They are opened again by the next entry that writes to them.
        CloseStaging();
        if (_database is not null)
        {
            _database.Dispose();
            _database = DatabaseWriter.Open(_path, _options, ForeignKeys);
        }
    }

    /// <summary>Executes an entry's writes in their database.</summary>
    private void Replay(ArchivedEntry archived, WriteBatch batch, EntryContext context, DatabaseWriter writer)
    {
        if (archived.Obstacle is { } obstacle)
        {
            throw CannotPass(context.Index, obstacle);
        }

        try
        {
            Commit(batch.Writes, resetsConnection: false);
        }
        catch (ReplayMismatchException)
        {
            try
            {
                // The nodes have done the same.
                Commit(batch.Writes, resetsConnection: true);
            }
            catch (ReplayMismatchException e) when (e.Rejection is not null)
            {
                // The nodes have left out the writes too, unless they had an extension that is missing here. Only their repair shows that.
                _rejection ??= e;
                Commit([], resetsConnection: true);
            }
        }

        void Commit(IReadOnlyList<LoggedWrite> writes, bool resetsConnection)
        {
            writer.Rollback();
            writer.Begin(context);
            if (resetsConnection)
            {
                writer.ResetConnection();
            }

            foreach (var (ordinal, write) in writes.Index())
            {
                writer.Replay(write, ordinal, collectRows: false);
            }

            writer.CommitUnlessRejected();
        }
    }

    private static PointInTimeException CannotPass(long index, string reason) =>
        new(
            $"Entry {index} cannot be replayed, because {reason}. Points up to entry {index - 1} can be restored, and later points "
                + $"require a later backup."
        );

    /// <summary>Replaces the database's content by a file, or creates the database from it.</summary>
    private void Load(LoadDatabaseOperation load, EntryContext context)
    {
        var path = PathOf(load.Staging);
        if (!_staging.Remove(load.Staging, out var staging))
        {
            throw IsIncomplete(context.Index);
        }

        using (staging)
        {
            if (StagedFile.Measure(path, _options.Library) != load.ByteCount)
            {
                throw IsIncomplete(context.Index);
            }

            if (_database is null)
            {
                (ForeignKeys, Origin) = (load.ForeignKeys, DatabaseOrigin.Of(_timeline, context.Index));
            }

            Origin = load.Origin ?? Origin;
            _database?.Dispose();
            _database = null;
            DatabaseFile.Delete(_path);
            StagedFile.Assemble(path, _path, _options.Library);
        }

        DatabaseFile.Delete(path);
        _database = Open(context);
    }

    /// <summary>Opens the database file and sets its applied entry.</summary>
    private DatabaseWriter Open(EntryContext context)
    {
        var writer = DatabaseWriter.Open(_path, _options, ForeignKeys);
        try
        {
            writer.Begin(context);
            writer.Commit();
            return writer;
        }
        catch
        {
            writer.Dispose();
            throw;
        }
    }

    private string PathOf(string staging) => DatabaseFile.PathIn(Path.GetDirectoryName(_path)!, staging);

    private void Count(DatabaseWriter database)
    {
        if (++EntryCount % CheckpointEntries == 0)
        {
            _ = database.Checkpoint();
        }
    }

    private PointInTimeException IsIncomplete(long index) =>
        new(
            $"Entry {index} restored \"{_name}\" from a file that is incomplete in the archive, because its "
                + $"upload began before the archive. Use a backup from entry {index} or later, or choose a point up "
                + $"to entry {index - 1}."
        );
}
