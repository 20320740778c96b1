using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Engine.Vectors;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Engine;

/// <summary>A SQLite connection with its authorizer, time limit and custom functions. Not thread safe.</summary>
internal sealed unsafe class Connection : IDisposable
{
    private const int LimitLength = 0;
    private const int LimitColumn = 2;
    private const int LimitExpressionDepth = 3;
    private const int LimitCompoundSelect = 4;
    private const int LimitAttached = 7;
    private const int LimitLikePatternLength = 8;
    private const int LimitVariableNumber = 9;
    private const int LimitTriggerDepth = 10;
    private const int StatusSchemaUsed = 2;
    private const int StatusDeferredForeignKeys = 10;
    private const int StatusCacheSpill = 12;

    /// <summary>A writer opens the file, its write-ahead log, and that log's index, which all connections to the file share.</summary>
    internal const int WriterHandleCount = 3;

    /// <summary>How long to wait for another process (a shell, a backup tool) to release the file's lock.</summary>
    private const int BusyTimeoutMs = 5000;

    /// <summary>32 MiB.</summary>
    private const int RestoredPagesMax = 8192;

    private readonly List<InternalStatement> _kept = [];
    private GCHandle _self;
    private readonly EntryRandom? _random;
    private readonly bool _isWriter;
    private readonly nint _file;
    private nint _handle;

    private Connection(string path, SqliteLibrary library, SqliteExtensions extensions, bool forWrites, bool foreignKeys)
    {
        Library = library;
        Path = System.IO.Path.GetFullPath(path);
        Disk = DiskAccount.Of(Path);
        Authorizer = new(forWrites, extensions) { Bypass = true };
        Errors = new(Sqlite, Path);
        Counters = new(this);
        Limit = new(share: forWrites ? null : Path, Runtime.Time);
        _self = GCHandle.Alloc(this);
        _isWriter = forWrites;
        Count(1);
        try
        {
            // SQLite 3.55 loads no triggers from a file that it knows to be read-only, and a reader needs them to classify writes.
            var flags = Sqlite3.OpenNoMutex | Sqlite3.OpenReadWrite | (forWrites ? Sqlite3.OpenCreate : 0);
            var code = Sqlite.Open(Path, out _handle, flags, CountedVfs.NameOf(Sqlite, Disk, forWrites, isReadOnly: !forWrites));
            Errors.Attach(_handle);
            if (code != Sqlite3.Ok)
            {
                throw Errors.StorageFailed(code);
            }

            Configure(SqliteConfig.NoCheckpointOnClose, forWrites ? 0 : 1);

            // SQLite's default of 48 KB would be a third of an idle database's memory. Statements that are kept use it only while they run.
            const int WriterLookasideSlots = 8;
            _ = forWrites ? Sqlite.SetLookaside(_handle, WriterLookasideSlots) : Sqlite3.Ok;
            _file = CountedVfs.FileOf(Sqlite, _handle);
            Meter = CountedVfs.MeterOf(_file);
            Errors.Attach(_handle, _file, Meter);
            _ = Sqlite.sqlite3_extended_result_codes(_handle, 1);
            _ = Sqlite.sqlite3_busy_timeout(_handle, BusyTimeoutMs);
            _ = Sqlite.sqlite3_limit(_handle, LimitLength, DatabaseOptions.ValueBytesMax);

            // Sets SQLite's defaults, whatever options the library was built with: all replicas must accept the same statements.
            _ = Sqlite.sqlite3_limit(_handle, LimitExpressionDepth, 1000);
            _ = Sqlite.sqlite3_limit(_handle, LimitCompoundSelect, 500);
            _ = Sqlite.sqlite3_limit(_handle, LimitTriggerDepth, 1000);
            _ = Sqlite.sqlite3_limit(_handle, LimitLikePatternLength, 50_000);
            _ = Sqlite.sqlite3_limit(_handle, LimitAttached, 0);
            EnforcesForeignKeys = foreignKeys;
            Configure(SqliteConfig.Fts3Tokenizer, 0);
            Configure(SqliteConfig.Defensive, 1);
            Configure(SqliteConfig.WritableSchema, 0);
            Configure(SqliteConfig.QuotedTexts, 1);
            Configure(SqliteConfig.QuotedTextsInSchema, 1);

            // trusted_schema stays on, so that schemas can call extensions. It protects against functions with side effects, which are
            // disabled above or rejected by the authorizer.
            if (forWrites)
            {
                _random = new(Sqlite, _handle);
                OwnStateFunctions.Register(Sqlite, _handle, GCHandle.ToIntPtr(_self));
            }

            VirtualTableModules.RemoveOthers(Sqlite, _handle);
            extensions.AddTo(Sqlite, _handle);
            Configure(SqliteConfig.LoadExtension, 0);
            if (forWrites)
            {
                OwnStateFunctions.ReplaceUnstable(Sqlite, _handle, GCHandle.ToIntPtr(_self), extensions);
            }

            SchemaTable.Register(library, _handle);
            VectorFunctions.Register(library, _handle);
            SoundexFunction.Register(library, _handle);
            MathFunctions.Register(Sqlite, _handle);
            GeopolyFunctions.Register(library, _handle);
            if ((Fts5 = Fts5.Of(this)) is not null)
            {
                Bm25Function.Register(this, Fts5);
            }

            DecimalFunctions.Register(Sqlite, _handle);
            CounterFunctions.Register(Sqlite, _handle, GCHandle.ToIntPtr(_self));
            RegexpFunction.Register(Sqlite, _handle, GCHandle.ToIntPtr(_self));
            ConnectionCallbacks.Install(Sqlite, _handle, GCHandle.ToIntPtr(_self));

            // Deleted rows are overwritten, because nodes keep their files for years.
            OverwriteFreedPages(true);
            if (forWrites)
            {
                if (new FileInfo(path) is not { Exists: true, Length: > 0 })
                {
                    // Reserved bytes and auto_vacuum can be set only in a new file. auto_vacuum lets the file return free pages to the
                    // operating system.
                    const int ReserveBytes = 38;
                    var reservedBytes = PageChecksum.Bytes;
                    _ = Sqlite.sqlite3_file_control(_handle, null, ReserveBytes, &reservedBytes);
                    RunInternal("PRAGMA auto_vacuum = INCREMENTAL");
                }

                RunInternal("PRAGMA journal_mode = WAL");
                RunInternal("PRAGMA synchronous = NORMAL");

                // Otherwise macOS leaves a checkpoint in the drive's cache. Other systems ignore this.
                RunInternal("PRAGMA fullfsync = ON");

                // 8 MiB. The operating system caches the same pages, so more was not measurably faster.
                RunInternal("PRAGMA cache_size = -8192");

                ConnectionCallbacks.InstallWalHook(Sqlite, _handle, GCHandle.ToIntPtr(_self));

                RunInternal(string.Create(CultureInfo.InvariantCulture, $"PRAGMA journal_size_limit = {WalBytesKept}"));
            }
            else
            {
                RunInternal("PRAGMA query_only = ON");
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public SqliteLibrary Library { get; }

    /// <summary>The functions of that library.</summary>
    public Sqlite3 Sqlite => Library.Api;

    /// <summary>The database file, as a full path.</summary>
    public string Path { get; }

    /// <summary>The account of the file's disk.</summary>
    public DiskAccount Disk { get; }

    public NodeRuntime Runtime => Disk.Runtime;

    /// <summary>On a writer, tracks how much the connection has written.</summary>
    public WalMeter Meter { get; } = new(DiskAccount.None);

    /// <summary>After a burst of writes, the file of the write-ahead log is truncated to this size.</summary>
    public long WalBytesKept => Disk.Scale(64 << 20);

    /// <summary>On a writer: whether SQLite was denied space in the calling thread's <see cref="DiskScope"/>.</summary>
    public bool WasRefused => Meter.IsTooLarge || DiskScope.Innermost?.Refusal is not null;

    /// <summary>Its <see cref="Authorizer.Bypass"/> is set except while a client's statement is compiled or executed.</summary>
    public Authorizer Authorizer { get; }

    public StatementLimits Limit { get; }

    public ConnectionErrors Errors { get; }

    /// <summary>Null if the library lacks FTS5.</summary>
    public Fts5? Fts5 { get; }

    /// <summary>The results of <c>last_insert_rowid()</c> and <c>changes()</c> in clients' statements.</summary>
    public CounterFunctions Counters { get; }

    /// <summary>
    /// Set when a row got the highest possible rowid. SQLite would choose the next one at random, differently on every replica, so the
    /// write must be rolled back and this flag cleared.
    /// </summary>
    public bool ReservedRowidUsed { get; set; }

    /// <summary>Set when a row was written in which FTS3 and FTS4 store their setting <c>automerge</c>.</summary>
    public bool AutomergeWasSet { get; set; }

    /// <summary>The row to watch during the current statement, or null.</summary>
    public WatchedRow? WatchedRow { get; set; }

    /// <summary>Set when a client creates a temporary table, until <see cref="DeleteTemporaryFile"/>.</summary>
    public bool HasUsedTemporaryTables { get; set; }

    /// <summary>On a writer: the pages in the write-ahead log after the last commit. SQLite does no checkpoints by itself.</summary>
    public int WalPageCount { get; set; }

    /// <summary>Receives the maintenance that its statements ask for.</summary>
    public MaintenanceRequests Requests { get; set; } = new();

    /// <summary>Whether the current statement is executed for a client that may write, so that it may ask for maintenance.</summary>
    public bool MayRequestMaintenance { get; set; }

    public nint Handle => _handle;

    /// <summary>How long a client's write waits for others; the result of <c>PRAGMA busy_timeout</c>.</summary>
    public long ClientBusyTimeoutMs { get; init; }

    /// <summary>Maximum number of columns in a table, index or result.</summary>
    public int ColumnCountMax => Sqlite.sqlite3_limit(_handle, LimitColumn, -1);

    /// <summary>Maximum number of parameters in a statement.</summary>
    public int ParameterCountMax => Sqlite.sqlite3_limit(_handle, LimitVariableNumber, -1);

    /// <summary>On a writer: receives each row that is changed; null for none.</summary>
    public ChangeCapture? Capture
    {
        get;
        set
        {
            field = value;
            ConnectionCallbacks.InstallPreupdate(Sqlite, _handle, GCHandle.ToIntPtr(_self), isOn: value is not null);
        }
    }

    /// <summary>The statements that created the internal tables in the file.</summary>
    public IReadOnlyList<string> OwnSchema { get; set; } = InternalSchema.Create;

    /// <summary>Whether a transaction is open. SQLite rolls back some transactions by itself.</summary>
    public bool InTransaction => Sqlite.sqlite3_get_autocommit(_handle) == 0;

    /// <summary>Rows changed by the last INSERT, UPDATE or DELETE.</summary>
    public long Changes => Sqlite.sqlite3_changes(_handle);

    /// <summary>Rows changed since the connection was opened. It may overflow.</summary>
    public int TotalChanges => Sqlite.sqlite3_total_changes(_handle);

    public long LastInsertId
    {
        get => Sqlite.sqlite3_last_insert_rowid(_handle);
        set => Sqlite.sqlite3_set_last_insert_rowid(_handle, value);
    }

    /// <summary>
    /// Whether foreign keys are enforced. Unlike <c>PRAGMA foreign_keys</c>, setting it works within a transaction, and recompiles
    /// statements.
    /// </summary>
    public bool EnforcesForeignKeys
    {
        get;
        set
        {
            Configure(SqliteConfig.ForeignKeys, value ? 1 : 0);
            field = value;
        }
    }

    /// <summary>Keeps <see cref="Dispose"/> from copying the write-ahead log into the file, which would sync both.</summary>
    public void KeepWalAtClose() => Configure(SqliteConfig.NoCheckpointOnClose, 1);

    /// <summary>Frees the cached pages that are not in use.</summary>
    public void ReleaseCache() => _ = Sqlite.sqlite3_db_release_memory(_handle);

    public void EnableTriggers(bool isOn) => Configure(SqliteConfig.Triggers, isOn ? 1 : 0);

    /// <summary>Sets whether <c>ALTER TABLE ... RENAME TO</c> leaves triggers and views unchanged.</summary>
    public void UseLegacyAlterTable(bool isOn) => Configure(SqliteConfig.LegacyAlterTable, isOn ? 1 : 0);

    /// <summary>Sets whether foreign keys are checked only at the end of a transaction. Turning it off discards known violations.</summary>
    public void DeferForeignKeys(bool isOn) => RunInternal(isOn ? "PRAGMA defer_foreign_keys = ON" : "PRAGMA defer_foreign_keys = OFF");

    public bool HasForeignKeyViolation => ReadStatus(StatusDeferredForeignKeys) != 0;

    /// <summary>
    /// Sets SQLite's count of deferred violations to zero. The count can be negative, because a new parent row also subtracts children
    /// that had no parent before the transaction. <see cref="HasForeignKeyViolation"/> does not show that, but COMMIT fails.
    /// </summary>
    public void ResetForeignKeyViolations()
    {
        // SQLite applies this PRAGMA when it compiles it. Running it would only make all other statements compile again.
        using var statement = CreateInternal("PRAGMA defer_foreign_keys = OFF");
        _ = statement.Handle;
    }

    /// <summary>The bytes of memory that the loaded schema uses.</summary>
    public int SchemaBytes => ReadStatus(StatusSchemaUsed);

    /// <summary>Counts the changed pages that did not fit into the cache, and were written before their commit. It may overflow.</summary>
    public int SpilledPageCount => ReadStatus(StatusCacheSpill);

    /// <summary>Whether the open file was deleted or replaced by another one. Thread safe, until the connection is disposed.</summary>
    public bool HasMoved => CountedVfs.HasMoved(_file);

    /// <summary>Whether the pages of the file have checksums.</summary>
    public bool HasChecksums => CountedVfs.HasChecksums(_file);

    /// <summary>
    /// Opens a file for writing, and creates it if necessary. Time and random numbers are set by <see cref="SetTimeAndSeed"/>.
    /// </summary>
    /// <exception cref="StorageFailedException">The file cannot be opened.</exception>
    public static Connection OpenWriter(
        string path,
        SqliteLibrary? library = null,
        bool foreignKeys = true,
        TimeSpan clientBusyTimeout = default,
        SqliteExtensions? extensions = null
    ) =>
        new(path, library ?? SqliteLibrary.Bundled, extensions ?? SqliteExtensions.None, forWrites: true, foreignKeys)
        {
            ClientBusyTimeoutMs = (long)clientBusyTimeout.TotalMilliseconds,
        };

    /// <summary>Opens an existing file for reading, with the machine's clock and random numbers.</summary>
    /// <param name="library">The SQLite to use; null for the bundled one. All connections to a file must use the same.</param>
    /// <param name="foreignKeys">Whether the database enforces foreign keys; the result of <c>PRAGMA foreign_keys</c>.</param>
    /// <param name="clientBusyTimeout">See <see cref="ClientBusyTimeoutMs"/>.</param>
    /// <exception cref="StorageFailedException">The file does not exist or cannot be opened.</exception>
    public static Connection OpenReader(
        string path,
        SqliteLibrary? library = null,
        bool foreignKeys = true,
        TimeSpan clientBusyTimeout = default,
        SqliteExtensions? extensions = null
    ) =>
        new(path, library ?? SqliteLibrary.Bundled, extensions ?? SqliteExtensions.None, forWrites: false, foreignKeys)
        {
            ClientBusyTimeoutMs = (long)clientBusyTimeout.TotalMilliseconds,
        };

    /// <summary>
    /// Whether so many pages were changed since a savepoint that the whole transaction should be rolled back instead. <c>ROLLBACK TO</c>
    /// keeps all those pages in memory, and does not free their disk space.
    /// </summary>
    /// <param name="spilledPageCount"><see cref="SpilledPageCount"/> at the savepoint.</param>
    public bool HasChangedMuchSince(int spilledPageCount) => unchecked(SpilledPageCount - spilledPageCount) > Disk.Scale(RestoredPagesMax);

    /// <summary>Removes the limits of a client's statements, which must have been reset, and frees the memory left behind.</summary>
    public void EndStatements()
    {
        Errors.FreeLongMessage();
        Limit.Clear();
    }

    /// <summary>Interrupts running statements. Thread safe.</summary>
    public void Interrupt() => Sqlite.sqlite3_interrupt(_handle);

    /// <summary>Sets the time and the random numbers for the next statements of the calling thread on this connection.</summary>
    /// <param name="timeMs">The value of <c>'now'</c>, in milliseconds since 1970 UTC.</param>
    /// <param name="ordinal">Selects one of the seed's sequences of random numbers.</param>
    public void SetTimeAndSeed(long timeMs, ulong seed, int ordinal)
    {
        EntryTimeVfs.SetClock(timeMs);
        _random!.Seed(seed, ordinal);
    }

    /// <summary>Creates an internal statement. Dispose it before the connection.</summary>
    public InternalStatement CreateInternal(string sql) => new(this, sql);

    /// <summary>
    /// Creates an internal statement that is disposed with the connection. SQLite keeps the file open and locked while a statement is left.
    /// </summary>
    public InternalStatement KeepInternal(string sql)
    {
        var statement = CreateInternal(sql);
        _kept.Add(statement);
        return statement;
    }

    /// <summary>Runs an internal statement once.</summary>
    /// <exception cref="StorageFailedException">It failed.</exception>
    public void RunInternal(string sql)
    {
        using var statement = CreateInternal(sql);
        statement.Run();
    }

    /// <summary>Runs an internal statement as a part of the client's current one, with its limits. Keeps the last rowid.</summary>
    /// <returns>Why the client's statement fails, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public Failure? RunForClient(string sql)
    {
        var lastInsertId = LastInsertId;
        using var statement = CreateInternal(sql);
        var handle = statement.Handle;
        Limit.Arm();
        var code = Sqlite.Step(handle);
        Limit.Disarm();
        Errors.ThrowIfChecksumWasWrong();
        var failure = code switch
        {
            Sqlite3.Done => Limit.Exceeded,
            SqliteErrors.CorruptVirtualTable => SqliteErrors.DamagedFullText(Errors.Message),
            _ => SqliteErrors.ToFailure(this, code),
        };
        LastInsertId = lastInsertId;
        return failure;
    }

    /// <inheritdoc cref="InternalStatement.ReadInteger"/>
    public long ReadInteger(string sql)
    {
        using var query = CreateInternal(sql);
        return query.ReadInteger();
    }

    /// <summary>Runs an internal query once, and returns its first column.</summary>
    /// <exception cref="StorageFailedException">It failed.</exception>
    public List<string> ReadTexts(string sql, params ReadOnlySpan<string> parameters)
    {
        using var query = CreateInternal(sql);
        for (var i = 0; i < parameters.Length; i++)
        {
            query.Bind(i + 1, parameters[i]);
        }

        return query.ReadAll(row => row.Text(0));
    }

    /// <summary>Runs internal statements that can fail because of the user's schema or data. If one fails, all are undone.</summary>
    /// <returns>SQLite's error message, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public string? Attempt(Action run)
    {
        string? error = null;
        RunInternal("SAVEPOINT attempt");
        try
        {
            run();
        }
        catch (StorageFailedException e) when (e.IsInternalError)
        {
            error = e.Reason;
            RunInternal("ROLLBACK TO attempt");
        }

        RunInternal("RELEASE attempt");
        return error;
    }

    /// <summary>Copies committed pages from the write-ahead log into the database file, and syncs it.</summary>
    /// <param name="truncateWithinMs">If the log is also to be emptied: how long to wait for its readers. Otherwise null.</param>
    /// <returns>False if readers or a full disk prevented a complete copy, or another program is doing the same.</returns>
    /// <exception cref="StorageFailedException">It failed.</exception>
    public bool Checkpoint(int? truncateWithinMs = null)
    {
        const int Passive = 0;
        const int Truncate = 3;
        int frames,
            checkpointed;

        // A checkpoint must not wait for disk space: the pages are safe in the log, and the lane may be needed to drop this database.
        using var scope = new DiskScope(DiskUse.Log);
        _ = Sqlite.sqlite3_busy_timeout(_handle, truncateWithinMs ?? BusyTimeoutMs);
        var code = Sqlite.sqlite3_wal_checkpoint_v2(_handle, null, truncateWithinMs is null ? Passive : Truncate, &frames, &checkpointed);
        _ = Sqlite.sqlite3_busy_timeout(_handle, BusyTimeoutMs);
        return code switch
        {
            Sqlite3.Ok => frames == checkpointed,
            _ when (code & 0xff) == SqliteErrors.Busy => frames >= 0 && frames == checkpointed,
            SqliteErrors.Full => false,
            _ => throw Errors.StorageFailed(code),
        };
    }

    /// <summary>Writes the changed pages of the open transaction to the write-ahead log, without committing them.</summary>
    /// <exception cref="StorageFailedException">It failed. The transaction must be rolled back.</exception>
    public void WriteChangedPages()
    {
        if (Sqlite.sqlite3_db_cacheflush(_handle) is var code and not Sqlite3.Ok)
        {
            throw Errors.StorageFailed(code, "the changed pages could not be written");
        }
    }

    /// <summary>Notes that a write transaction has begun. If the previous one was rolled back, the disk gets its space back.</summary>
    /// <exception cref="StorageFailedException">It failed.</exception>
    public void OnTransactionBegun()
    {
        if (Meter.WalBytesBeforeRollback is { } bytes && CountedVfs.TruncateWal(Sqlite, _handle, bytes) is var code and not Sqlite3.Ok)
        {
            throw Errors.StorageFailed(code, "the write-ahead log could not be truncated");
        }

        // Only now is the room free. Otherwise a waiting restore could find neither the room nor its holder.
        Meter.BeginTransaction();
    }

    /// <summary>Sets whether freed pages are overwritten. If not, deleted rows stay in the file until it is compacted.</summary>
    public void OverwriteFreedPages(bool isOn) => RunInternal(isOn ? "PRAGMA secure_delete = ON" : "PRAGMA secure_delete = FAST");

    /// <summary>
    /// Makes SQLite read the schema from the file again. After DDL, ANALYZE or their rollback, its copy in memory may differ from the file,
    /// which can change the plan and the row order of later statements.
    /// </summary>
    public void ForgetSchema()
    {
        RunInternal("PRAGMA writable_schema = RESET");
        Authorizer.HasSeenSchemaStatement = Errors.MayLackStatistics = false;
    }

    /// <summary>
    /// Closes the virtual tables, but keeps the schema. Requires that no transaction is open. SQLite has no function for this alone, but
    /// <c>sqlite3_close</c> begins with it, and then leaves the connection open if it has a statement.
    /// </summary>
    public void CloseVirtualTables()
    {
        using var keepsOpen = CreateInternal("SELECT 1");
        _ = keepsOpen.Handle;
        _ = Sqlite.sqlite3_close(_handle);
    }

    /// <summary>Ends all running statements, including those of virtual tables, which must be closed.</summary>
    public void ResetStatements()
    {
        for (nint statement = 0; (statement = Sqlite.sqlite3_next_stmt(_handle, statement)) != 0; )
        {
            _ = Sqlite.sqlite3_reset(statement);
        }
    }

    /// <inheritdoc cref="ConnectionErrors.InternalFailed"/>
    public StorageFailedException InternalFailed(int code) => Errors.InternalFailed(code, () => InternalSchema.FindFault(this));

    /// <summary>Runs a statement that writes to a schema table. Call <see cref="ForgetSchema"/> afterwards.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public void EditSchema(string sql, Action<InternalStatement>? bind = null)
    {
        Configure(SqliteConfig.Defensive, 0);
        Configure(SqliteConfig.WritableSchema, 1);
        try
        {
            using var update = CreateInternal(sql);
            bind?.Invoke(update);
            update.Run();
        }
        finally
        {
            Configure(SqliteConfig.WritableSchema, 0);
            Configure(SqliteConfig.Defensive, 1);
        }
    }

    /// <summary>
    /// Deletes the file of temporary tables, which never shrinks, if one may exist. Requires that no transaction is open.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public void DeleteTemporaryFile()
    {
        // Changing this setting closes the file. That fails while an extension has a statement running, so the next call retries.
        HasUsedTemporaryTables =
            HasUsedTemporaryTables
            && (FindQueryError("PRAGMA temp_store = FILE") ?? FindQueryError("PRAGMA temp_store = DEFAULT")) is not null;
    }

    /// <summary>
    /// Sets whether a name in double quotes that is not a column is treated as a string literal, as in SQLite by default.
    /// </summary>
    public void AllowQuotedTexts(bool isOn) => Configure(SqliteConfig.QuotedTexts, isOn ? 1 : 0);

    /// <summary>Compiles an internal statement without executing it.</summary>
    /// <returns>SQLite's error message, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public string? FindCompileError(string sql) => FindError(sql, executes: false);

    /// <summary>Executes an internal query up to its first row.</summary>
    /// <inheritdoc cref="FindCompileError"/>
    public string? FindQueryError(string sql) => FindError(sql, executes: true);

    public void Dispose()
    {
        _kept.ForEach(statement => statement.Dispose());
        if (_handle != 0)
        {
            _ = Sqlite.sqlite3_close_v2(_handle);
            Errors.Attach(_handle = 0);
        }

        Limit.Clear();
        _random?.Dispose();
        if (_self.IsAllocated)
        {
            _self.Free();
            Count(-1);
        }
    }

    /// <param name="change">1 when the connection is opened, -1 when it is closed.</param>
    private void Count(int change)
    {
        FileHandles.Add(change * (_isWriter ? WriterHandleCount : WriterHandleCount - 1));
        if (_isWriter)
        {
            Library.CountDatabases(change);
        }
    }

    private string? FindError(string sql, bool executes)
    {
        var bytes = Encoding.UTF8.GetBytes(sql);
        fixed (byte* text = bytes)
        {
            var code = Sqlite.Prepare(_handle, text, bytes.Length, 0, out var statement, out _);
            code = code == Sqlite3.Ok && executes ? Sqlite.Step(statement) : code;
            var said = code is Sqlite3.Ok or Sqlite3.Row or Sqlite3.Done ? null : Errors.Message;
            _ = Sqlite.sqlite3_finalize(statement);
            SqlFunction.ThrowIfBug(code);
            Errors.ThrowIfChecksumWasWrong();
            return said is null || SqliteErrors.BlamesStatement(code) || Limit.IsReached ? said : throw Errors.StorageFailed(code, said);
        }
    }

    private void Configure(int option, int value)
    {
        int now;
        if (Sqlite.ConfigureConnection(_handle, option, value, &now) != Sqlite3.Ok || now != value)
        {
            throw new InvalidOperationException($"This SQLite does not support the configuration option {option}.");
        }
    }

    private int ReadStatus(int counter)
    {
        int current,
            highest;
        _ = Sqlite.sqlite3_db_status(_handle, counter, &current, &highest, 0);
        return current;
    }
}
