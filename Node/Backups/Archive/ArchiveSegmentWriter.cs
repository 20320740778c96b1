using DistDb.Node.Backups.Encryption;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Writes a segment of the archived log: a SQLite file that gets its final name only when it is complete and on disk
/// (docs/design/backups.md). With keys, it is encrypted first. Not thread safe.
/// <code>
/// piece      format = 2, cluster_id TEXT (the id of the timeline), node, first_index, last_index,
///            first_time_ms, last_time_ms (NULL if no entry has a time), sqlite TEXT,
///            branch TEXT (NULL, or the timeline's Branch), previous_write (NULL, or the LastWrite before first_index)
/// entries    idx INTEGER PRIMARY KEY, term, kind, checksum, data BLOB,
///            overruled (NULL; see OldFormats)
/// </code>
/// </summary>
internal sealed class ArchiveSegmentWriter : IDisposable
{
    public const long Format = 2;

    private readonly string _folder;
    private readonly BackupKeys? _keys;
    private readonly long? _previousWrite;
    private readonly NodeId _node;
    private readonly string _draft;

    // The file in the archive that gets the final name. It differs from the draft if that must be encrypted first.
    private readonly string _archivedDraft;
    private readonly SqliteConnection _connection;
    private readonly SqliteCommand _insert;
    private LogIndex? _first;
    private LogIndex _last;
    private long? _firstTimeMs;
    private long? _lastTimeMs;

    /// <summary>Starts a segment.</summary>
    /// <param name="options">The archive, whose directory must exist.</param>
    /// <param name="timelineId">The timeline of its entries.</param>
    /// <param name="node">The node that archives its log.</param>
    /// <param name="sqlite">The fingerprint of the SQLite library that executed its entries.</param>
    /// <param name="previousWrite">The <see cref="LastWrite"/> before its first entry; null if unknown.</param>
    /// <exception cref="SqliteException">The file cannot be written.</exception>
    /// <exception cref="IOException">An unfinished file of an earlier process cannot be deleted.</exception>
    public ArchiveSegmentWriter(LogArchiveOptions options, Guid timelineId, NodeId node, string sqlite, long? previousWrite)
    {
        _folder = options.Folder;
        _keys = options.Keys;
        _previousWrite = previousWrite;
        _node = node;
        Sqlite = sqlite;
        _draft = _archivedDraft = System.IO.Path.Combine(_folder, ArchiveSegment.DraftNameOf(timelineId, node, $"-{Guid.NewGuid():n}"));
        if (_keys is not null)
        {
            PrivateFiles.CreateFolder(options.DraftFolder);
            _draft = System.IO.Path.Combine(options.DraftFolder, "unencrypted.db" + ArchiveSegment.DraftSuffix);
        }

        foreach (var unfinished in Directory.GetFiles(_folder, ArchiveSegment.DraftNameOf(timelineId, node, "*")).Append(_draft))
        {
            File.Delete(unfinished);
        }

        _connection = PlainSqlite.Open(_draft);
        _insert = _connection.CreateCommand();
        try
        {
            // No journal and no syncs: after a crash, the unfinished file is discarded, and the log still contains the entries.
            PlainSqlite.Run(_connection, "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA locking_mode = EXCLUSIVE; BEGIN");
            PlainSqlite.Run(
                _connection,
                """
                CREATE TABLE piece(
                    format INTEGER NOT NULL, cluster_id TEXT NOT NULL, node INTEGER NOT NULL, first_index INTEGER NOT NULL, last_index INTEGER NOT NULL,
                    first_time_ms INTEGER, last_time_ms INTEGER, sqlite TEXT NOT NULL, branch TEXT, previous_write INTEGER)
                """
            );
            PlainSqlite.Run(
                _connection,
                "CREATE TABLE entries(idx INTEGER PRIMARY KEY, term INTEGER NOT NULL, kind INTEGER NOT NULL, "
                    + "checksum INTEGER NOT NULL, data BLOB NOT NULL, overruled INTEGER)"
            );
            _insert.CommandText = "INSERT INTO entries VALUES ($idx, $term, $kind, $checksum, $data, NULL)";
            foreach (var name in (string[])["$idx", "$term", "$kind", "$checksum", "$data"])
            {
                _insert.Parameters.Add(new() { ParameterName = name });
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>The fingerprint of the SQLite library that executed its entries.</summary>
    public string Sqlite { get; }

    /// <summary>The total size of the entries' data, in bytes.</summary>
    public long Bytes { get; private set; }

    /// <summary>Adds the next entry.</summary>
    /// <exception cref="SqliteException">The file cannot be written; discard the segment.</exception>
    public void Add(ArchivedEntry archived)
    {
        var (entry, sqlite, _) = archived;
        Invariant.Check(_first is null || entry.Index == _last.Next, "a segment has no gaps");
        Invariant.Check(sqlite == Sqlite, "all entries of a segment were executed by the same SQLite version");
        _insert.Parameters[0].Value = entry.Index.Value;
        _insert.Parameters[1].Value = entry.Term.Value;
        _insert.Parameters[2].Value = (long)entry.Kind;
        _insert.Parameters[3].Value = Checksum.OfEntry(entry);
        _insert.Parameters[4].Value = entry.Data.ToArray();
        _insert.ExecuteNonQuery();
        if (ArchivePlan.TimeOf(entry) is { } timeMs)
        {
            _firstTimeMs ??= timeMs;
            _lastTimeMs = timeMs;
        }

        _first ??= entry.Index;
        _last = entry.Index;
        Bytes += entry.Data.Length;
    }

    /// <summary>Closes the segment, which must contain at least one entry. On disk with its final name when this returns.</summary>
    /// <param name="timeline">Its timeline. A cluster that starts from a backup learns its ancestors only after its first entries.</param>
    /// <returns>The last entry.</returns>
    /// <exception cref="SqliteException">The file cannot be written.</exception>
    /// <exception cref="IOException">The file cannot be synced or renamed.</exception>
    public LogIndex Close(Timeline timeline)
    {
        PlainSqlite.Insert(
            _connection,
            "piece",
            Format,
            timeline.Id.ToString(),
            _node.Value,
            _first!.Value.Value,
            _last.Value,
            _firstTimeMs,
            _lastTimeMs,
            Sqlite,
            timeline.Branch?.ToString(),
            _previousWrite
        );
        PlainSqlite.Run(_connection, "COMMIT");
        Dispose();
        if (_keys is not null)
        {
            using var encrypted = new CountedFile(_archivedDraft, use: DiskUse.Write);
            EncryptedFile.EncryptAsync(_draft, encrypted, _keys, CancellationToken.None).GetAwaiter().GetResult();
            File.Delete(_draft);
        }

        DurableFile.Flush(_archivedDraft);
        var name = ArchiveSegment.NameOf(timeline.Id, _node, _first!.Value, _last);
        FileRemoval.Replace(_archivedDraft, System.IO.Path.Combine(_folder, name));
        FolderSync.Flush(_folder);
        return _last;
    }

    /// <summary>Discards the segment if it was not closed. The next segment deletes its file.</summary>
    public void Dispose()
    {
        _insert.Dispose();
        _connection.Dispose();
    }
}
