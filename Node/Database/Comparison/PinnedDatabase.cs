using System.Runtime.InteropServices;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Recomputing;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database.Comparison;

/// <summary>
/// A read snapshot of a database file at one log entry, while the writer continues. It is opened between two entries; then any
/// one thread at a time can use it. While it is open, SQLite cannot reset its write-ahead log.
/// </summary>
internal sealed class PinnedDatabase : IDisposable
{
    /// <summary>The name of the schema in the list of tables.</summary>
    public const string SchemaName = "sqlite_schema";

    private const int DamageLinesMax = 5;

    /// <summary>
    /// The integrity check of a database with generated columns or indexed expressions may take this many times as long as reading its
    /// rows, plus the time of a request. A client decides what they cost, and the next databases wait for their turn.
    /// </summary>
    private const int CheckTimeFactor = 30;

    private readonly Connection _connection;
    private readonly TimeSpan _requestTimeout;

    // Held while the connection is used.
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _closing = new();
    private long _readRowCount;
    private PageReader? _pages;

    private PinnedDatabase(string name, Connection connection, TimeSpan requestTimeout)
    {
        Name = name;
        _connection = connection;
        _requestTimeout = requestTimeout;
    }

    public string Name { get; }

    public FileMark? Mark { get; private init; }

    /// <summary>The number of rows that <see cref="Digest"/> has read so far. Thread safe.</summary>
    public long ReadRowCount => Volatile.Read(ref _readRowCount);

    /// <summary>Opens the file between two entries.</summary>
    /// <param name="index">The last entry that the file must include; null if unknown.</param>
    /// <param name="options">The SQLite that has the file open, and the extensions that indexes may use; null for defaults.</param>
    /// <exception cref="DatabaseTamperedException">The file is at another entry, so it was replaced.</exception>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public static PinnedDatabase Open(string name, string path, long? index, DatabaseOptions? options = null)
    {
        var connection = Connection.OpenReader(path, options?.Library, extensions: options?.Extensions);
        try
        {
            VirtualTableModules.RemoveAll(connection.Sqlite, connection.Handle);
            connection.RunInternal("BEGIN");
            var (found, _, mark) = ReplicaState.Read(connection);
            return index is null || found == index
                ? new(name, connection, options?.BusyTimeout ?? DatabaseOptions.DefaultRequestTimeout) { Mark = mark }
                : throw new DatabaseTamperedException(
                    $"The file {path} is at entry {found}, but this node has written entry {index}: the file was replaced.",
                    path
                );
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Checks whether the structure of a file is damaged, on a new connection.</summary>
    /// <param name="options">As in <see cref="Open"/>.</param>
    /// <param name="limit">The time for the check.</param>
    /// <param name="renameLock">See <see cref="DatabaseCache.RenameLock"/>.</param>
    /// <returns>Null if the check could not be completed.</returns>
    internal static bool? IsDamaged(string path, DatabaseOptions options, TimeSpan limit, Lock renameLock)
    {
        try
        {
            using var snapshot = OpenLocked();
            using var timeout = new CancellationTokenSource(limit, snapshot._connection.Runtime.Time);
            return snapshot.Run(() => snapshot.Check(checksIndexes: false, Timeout.InfiniteTimeSpan), timeout.Token).Damage is not null;
        }
        catch (Exception e) when (e is OperationCanceledException or StorageFailedException)
        {
            return e is StorageFailedException { IsDamage: true } ? true : null;
        }

        PinnedDatabase OpenLocked()
        {
            using (DiskAccount.RuntimeOf(path).Enter(renameLock))
            {
                return Open(name: "", path, index: null, options);
            }
        }
    }

    /// <summary>Reads all content. The result includes the problems that SQLite finds in the file.</summary>
    /// <param name="checksIndexes">Whether to compare each index with its table, which takes many times longer than the other
    /// checks.</param>
    /// <param name="cancellationToken">Cancels within a moment.</param>
    /// <exception cref="StorageFailedException">The disk or the memory failed, which does not mean that the content is damaged.</exception>
    public DatabaseDigest Digest(bool checksIndexes = true, CancellationToken cancellationToken = default) =>
        Run(
            () =>
            {
                List<TableDigest> tables = [];
                string? damage;
                var isComplete = true;
                try
                {
                    var started = _connection.Runtime.Time.GetTimestamp();
                    tables.AddRange(TableScan.All(_connection).Select(DigestOf));
                    var limit = _requestTimeout + CheckTimeFactor * _connection.Runtime.Time.GetElapsedTime(started);
                    (damage, isComplete) = Check(
                        checksIndexes,
                        new ComputedContent(_connection).HasExpressions() ? limit : Timeout.InfiniteTimeSpan
                    );
                }
                catch (StorageFailedException e) when (e.IsDamage)
                {
                    // The schema or the integrity check failed.
                    damage = e.IsOfChecksum ? e.Reason : _connection.Errors.Message;
                }

                damage ??= tables.Exists(t => t.IsDamaged) ? "some tables cannot be read" : null;
                return new DatabaseDigest(damage, tables) { IsCheckIncomplete = !isComplete };
            },
            cancellationToken
        );

    /// <summary>The digests that two clusters compare in a move: for each table its hash, a space and its name.</summary>
    /// <inheritdoc cref="Digest" path="/exception"/>
    public IReadOnlyList<string> DigestForMove(CancellationToken cancellationToken) =>
        Run(
            () =>
                TableScan
                    .Moving(_connection)
                    .Select(DigestOf)
                    .Select(t => $"{(t.IsDamaged ? "damaged" : $"{t.Hash:x}")} {t.Name}")
                    .ToList(),
            cancellationToken
        );

    /// <summary>
    /// Copies the content page by page into a new file, so that the copy returns the rows of every query in the same order.
    /// </summary>
    /// <param name="path">The file to create.</param>
    /// <param name="syncsEarly">Whether it is synced while it grows (see <see cref="TemporaryFile"/>).</param>
    /// <exception cref="StorageFailedException">Reading or writing failed; the copy cannot be used.</exception>
    public void CopyTo(string path, bool syncsEarly = true)
    {
        using (_connection.Runtime.Enter(_lock))
        {
            if (_closing.IsCancellationRequested || !DatabaseFile.TryCopy(_connection, path, syncsEarly, _closing.Token))
            {
                throw Closed(Name);
            }
        }
    }

    /// <summary>Prepares <see cref="ReadPages"/>, and returns the size of the file in bytes. Call it only once.</summary>
    /// <inheritdoc cref="PageReader(Connection, int)" path="/param[@name='pieceBytes']"/>
    /// <exception cref="StorageFailedException">The file cannot be read, or was closed.</exception>
    public long BeginPages(int pieceBytes) => Run(() => (_pages = new(_connection, pieceBytes)).ByteCount, CancellationToken.None);

    /// <summary>The next piece of the file, as from a <see cref="PageReader"/>.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read, or was closed.</exception>
    public (FilePiece Piece, bool IsLast) ReadPages() => Run(() => (_pages!.Read(), _pages.IsComplete), CancellationToken.None);

    /// <summary>Recomputes a copy with another SQLite, if that could violate a constraint.</summary>
    /// <param name="copy">The temporary file to write.</param>
    internal RecomputeReport RecomputeCopy(SqliteLibrary library, SqliteExtensions extensions, string copy)
    {
        if (!Run(() => new ComputedContent(_connection).CanHaveViolations(), CancellationToken.None))
        {
            return new();
        }

        try
        {
            CopyTo(copy);
            using var connection = Connection.OpenWriter(copy, library, foreignKeys: false, extensions: extensions);
            connection.RunInternal("BEGIN");
            return new ComputedContent(connection).Recompute(rebuildsFullText: false, protectsValues: true);
        }
        catch (StorageFailedException e) when (e is { IsDamage: true, IsOfChecksum: false })
        {
            // This connection has read the same schema, so it is the other version that refuses it.
            return new() { Violations = { $"SQLite {library} cannot read it: {e.Reason}." } };
        }
        finally
        {
            DatabaseFile.Delete(copy);
        }
    }

    /// <summary>Closes the file. Threads that still read from it get an error. Thread safe.</summary>
    public void Dispose()
    {
        _closing.Cancel();
        using (_connection.Runtime.Enter(_lock))
        {
            _pages?.Dispose();
            _connection.Dispose();
        }
    }

    /// <summary>The error for readers of a snapshot that was closed.</summary>
    internal static StorageFailedException Closed(string name) =>
        new(
            $"The database \"{name}\" was closed during a read, because it is being dropped or replaced, its write-ahead log is about to "
                + "fill the disk, or this node is stopping or switching to another version of SQLite. Try again.",
            SqliteErrors.Interrupt
        );

    private T Run<T>(Func<T> read, CancellationToken cancellationToken)
    {
        using (_connection.Runtime.Enter(_lock))
        {
            if (_closing.IsCancellationRequested)
            {
                throw Closed(Name);
            }

            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _closing.Token);
            _connection.Limit.Set(Timeout.InfiniteTimeSpan, stop.Token);
            _connection.Limit.Arm();
            try
            {
                return read();
            }
            catch (StorageFailedException e) when (e.SqliteCode == SqliteErrors.Interrupt && stop.IsCancellationRequested)
            {
                cancellationToken.ThrowIfCancellationRequested();
                throw Closed(Name);
            }
            finally
            {
                _connection.Limit.Disarm();
                _connection.Limit.Clear();
            }
        }
    }

    private TableDigest DigestOf(TableScan scan)
    {
        var hash = UInt128.Zero;
        long rowCount = 0;
        try
        {
            using var row = scan.Open(_connection);
            var hasher = new RowHasher();
            while (row.Step())
            {
                hash = unchecked(hash + hasher.Hash(row));
                rowCount++;
                _readRowCount++;
            }
        }
        catch (StorageFailedException e) when (e.IsDamage)
        {
            return new(scan.Name, rowCount, hash, IsDamaged: true);
        }

        return new(scan.Name, rowCount, hash, IsDamaged: false);
    }

    /// <summary>The problems found by SQLite's integrity check, or null, and whether it came to its end.</summary>
    private (string? Damage, bool IsComplete) Check(bool checksIndexes, TimeSpan limit)
    {
        // The check computes generated columns, which no statement may have done for these rows.
        List<string> lines = [];
        var isComplete = true;
        _connection.Limit.Change(limit, new());
        try
        {
            using var check = _connection.CreateInternal(
                $"PRAGMA {(checksIndexes ? "integrity_check" : "quick_check")}({IntegrityReport.LinesMax})"
            );
            while (check.Step())
            {
                if (check.Text(0) is var line && line != "ok" && !IntegrityReport.IsAboutRules(line) && lines.Count < DamageLinesMax)
                {
                    lines.Add(line.Replace('\n', ' '));
                }
            }
        }
        catch (StorageFailedException e) when (IsOfExpression(e) && !_connection.Limit.IsCancelled)
        {
            // ALTER TABLE can add a generated column that fails for the existing rows. That ends the check, but is not damage.
            isComplete = false;
        }
        finally
        {
            _connection.Limit.Change(Timeout.InfiniteTimeSpan, bounds: null);
        }

        return (lines.Count == 0 ? null : string.Join("; ", CollectionsMarshal.AsSpan(lines)), isComplete);
    }

    private bool IsOfExpression(StorageFailedException error) =>
        _connection.Limit.Exceeded is not null
        || (
            !error.IsDamage
            && error.SqliteCode is SqliteErrors.Error or SqliteErrors.TooBig or SqliteErrors.NoMemory or SqliteErrors.Interrupt
        );
}
