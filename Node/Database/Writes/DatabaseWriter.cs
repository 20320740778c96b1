using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Recomputing;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The only connection that modifies a database file. It belongs to the database's lane, and is used by one thread at a time. For each log
/// entry, the lane calls <see cref="Begin"/>, then <see cref="Execute"/> (on the leader) or <see cref="Replay"/> for each write, and
/// finally <see cref="Commit"/> or <see cref="Rollback"/>.
/// <para>The writer can also contain the uncommitted changes of one interactive transaction: between two entries, or on top of an entry
/// that is about to commit it. Those changes are rolled back whenever the writer is needed for something else. The
/// <see cref="WriterStageMachine"/> records what is currently open.</para>
/// <para><see cref="StatementExecutor"/> decides what state a statement may leave behind in the connection. That class and the writer's
/// other helpers have no locks of their own, so only the writer may use them.</para>
/// </summary>
internal sealed class DatabaseWriter : IDisposable
{
    /// <summary>The last time that SQLite's date functions support: the end of the year 9999.</summary>
    internal const long TimeMsMax = 253_402_300_799_999;

    private const string FindUserObject =
        "SELECT name FROM sqlite_master WHERE ?1 NOT IN (substr(name, 1, 8), substr(tbl_name, 1, 8)) LIMIT 1";

    private readonly Connection _connection;
    private readonly ReplicaState _state;
    private readonly StatementCache _cache;
    private readonly ChangeCapture _changes;
    private readonly ChangeLog _changeLog;
    private readonly WriterSchema _schema;
    private readonly WriterTransaction _transaction;
    private readonly SizeLimit _size;
    private readonly WriteRoom _room;
    private readonly FileCompactor _compactor;
    private readonly WriteSavepoint _savepoint;
    private readonly StatementExecutor _statements;
    private readonly WriterStageMachine _stage;
    private readonly WriteExecutor _writes;

    // The writes that the leader has executed in the open entry. They are executed again if validating a commit rolls them back.
    private readonly List<LoggedWrite> _executed = [];

    // The open entry. The stage determines whether it is valid.
    private EntryContext _entry;

    // The index of this file's previous entry, which may share a SQLite commit with the open entry.
    private long _previousIndex;

    private DatabaseWriter(Connection connection, DatabaseOptions options, bool foreignKeys)
    {
        (_connection, connection.Requests) = (connection, options.Requests);
        var name = System.IO.Path.GetFileNameWithoutExtension(connection.Path);
        if (name == DatabaseName.HistoryQuery.Value)
        {
            (History, connection.OwnSchema) = (new(connection), [.. InternalSchema.Create, .. QueryHistory.Create]);
        }
        else if (name == DatabaseName.Cluster)
        {
            (Cluster, connection.OwnSchema) = (new(connection), [.. InternalSchema.Create, .. ClusterState.Create]);
        }

        _cache = new(connection, options.StatementCacheSize);
        _changes = new(connection);
        connection.Capture = History is null && Cluster is null ? _changes : null;
        _schema = new(connection, _cache, _changes, foreignKeys);
        _state = new(connection);
        _changeLog = new(connection, _changes);
        Wal = new(connection);
        _transaction = new(connection, Wal);
        _size = new(connection, options.DatabaseBytesMax);
        _room = new(connection, _transaction, _size);
        _compactor = new(connection, _transaction, options.FreePercentMax);
        _savepoint = new(connection, _transaction, _schema, _changes, _changeLog);
        _statements = new(connection, _cache, _schema, _changes, _compactor, options, foreignKeys);
        _stage = new(connection, _transaction, _savepoint, _schema, _statements);
        Steps = new(connection, _stage, _transaction, _savepoint, _statements, _schema, _state, _size, _room);
        _writes = new(
            connection,
            _transaction,
            _savepoint,
            Cluster is null ? null : new(Cluster),
            _statements,
            _size,
            _changeLog,
            new(connection, _schema),
            new(connection, _schema, _statements)
        );
    }

    public string Path => _connection.Path;

    /// <summary>The last log entry that the content includes, as of the last commit.</summary>
    public long AppliedIndex => _state.AppliedIndex;

    /// <summary>That entry's time, in milliseconds since 1970 UTC.</summary>
    public long AppliedTimeMs => _state.AppliedTimeMs;

    /// <inheritdoc cref="ReplicaState.Mark"/>
    public FileMark? Mark => _state.Mark;

    /// <inheritdoc cref="ReplicaState.NextMark"/>
    public FileMark? NextMark
    {
        get => _state.NextMark;
        set => _state.NextMark = value;
    }

    /// <summary>
    /// Whether the whole entry was rolled back, including earlier writes, because the last write failed: with a timeout during a change,
    /// <c>ON CONFLICT ROLLBACK</c> or <c>RAISE(ROLLBACK)</c>, after changing many pages, for lack of room, or in an entry that has
    /// written to a virtual table. The caller must call <see cref="Rollback"/> and execute the entry again without that write.
    /// </summary>
    public bool TransactionLost => _stage.Current == WriterStage.EntryLost;

    public bool HasEntry => _stage.HasEntry;

    /// <inheritdoc cref="Connection.HasMoved"/>
    internal bool HasMoved => _connection.HasMoved;

    /// <summary>
    /// Whether SQLite may reject the commit because of the content. Virtual tables write their cached data at that time, and may find
    /// damage. This includes a virtual table that the open entry has written to and then dropped.
    /// </summary>
    internal bool MayRejectCommit => _schema.HasVirtualTables || _schema.HasWrittenVirtualTables;

    /// <summary>Whether the last commit contains changes for subscribers of the change feed.</summary>
    internal bool HasChanges => _changeLog.HasChanges;

    /// <inheritdoc cref="TransactionSteps"/>
    public TransactionSteps Steps { get; }

    internal WriteAheadLog Wal { get; }

    /// <summary>The cluster's state, if this is the cluster's file; otherwise null.</summary>
    internal ClusterState? Cluster { get; }

    /// <summary>Whether a write of the open entry has changed the schema.</summary>
    internal bool HasChangedSchema => _schema.IsChangedByEntry;

    /// <summary>The rows of the query history, if this is the history's file; otherwise null.</summary>
    internal QueryHistory? History { get; }

    /// <summary>
    /// Why clients cannot write to this database, as a sentence; null if they can. It depends only on the schema, so it is the same on all
    /// replicas. Thread safe.
    /// </summary>
    internal string? Fault => _schema.Fault;

    /// <summary>
    /// Whether the next entry may share the open entry's SQLite commit. It may not after a schema change, or if there are virtual tables,
    /// whose state can depend on when commits happen.
    /// </summary>
    internal bool MayShareCommit => !_schema.IsChangedByEntry && !_schema.HasVirtualTables;

    /// <inheritdoc cref="WriterStageMachine.HasInteractiveTransaction"/>
    internal bool HasInteractiveTransaction => _stage.HasInteractiveTransaction;

    /// <summary>Whether the open entry creates the database. No entry creates <c>main</c>.</summary>
    private bool IsCreatedByEntry => _previousIndex == 0 && System.IO.Path.GetFileNameWithoutExtension(Path) != DatabaseName.Main.Value;

    /// <summary>Opens a database file, and creates it if necessary. The file is a normal SQLite database.</summary>
    /// <exception cref="StorageFailedException">The file cannot be opened, or is not a database.</exception>
    /// <param name="path">The file. The query history and the cluster's file are recognized by their names.</param>
    /// <param name="foreignKeys">Whether foreign keys are enforced. This affects the results of writes, so it never changes and is the same
    /// on all replicas.</param>
    /// <param name="isChecked">Whether this process has closed the file without a <see cref="Fault"/>, and it has not changed since. Then
    /// its schema is not checked again, which would take longer than opening it.</param>
    public static DatabaseWriter Open(string path, DatabaseOptions options, bool foreignKeys = true, bool isChecked = false)
    {
        var connection = Connection.OpenWriter(path, options.Library, foreignKeys, options.BusyTimeout, options.Extensions);
        var writer = new DatabaseWriter(connection, options, foreignKeys);
        try
        {
            writer.Initialize(isChecked);
            return writer;
        }
        catch
        {
            // Also finalizes the compiled statements. Until then, SQLite keeps the file open, and locked if a transaction is open.
            writer.Dispose();
            throw;
        }
    }

    /// <summary>Begins a log entry.</summary>
    /// <exception cref="InvalidOperationException">An entry is already open.</exception>
    /// <exception cref="ArgumentOutOfRangeException">The entry was already applied, or its time is out of range.</exception>
    /// <exception cref="DatabaseTamperedException">Another program has changed the file.</exception>
    /// <exception cref="StorageFailedException">Another process has locked the file, or the storage failed.</exception>
    public void Begin(EntryContext entry)
    {
        _stage.Require(_stage.IsBetweenEntries);
        RequireValid(entry, AppliedIndex);
        Suspend();
        _stage.LockAgain();
        if (_connection.HasMoved)
        {
            throw new DatabaseTamperedException(
                $"The database file {_connection.Path} was deleted or replaced while this node was running.",
                _connection.Path
            );
        }

        _stage.Move(WriterStage.Entry);
        (_previousIndex, _entry, NextMark) = (AppliedIndex, entry, Mark);
        _changeLog.HasChanges = false;
        try
        {
            if (entry.TimeMs < AppliedTimeMs && entry.Rules.MayFollowTimeReset)
            {
                MoveRecordsBack(entry.TimeMs);
            }

            _changeLog.Begin(_entry, _previousIndex, HasContent);
        }
        catch (StorageFailedException)
        {
            // Roll back here: the caller has no entry to roll back, and a file with an open entry could not be closed.
            Rollback();
            throw;
        }

        _stage.Check();
    }

    /// <summary>
    /// Ends the open entry and begins a later one. Both are committed or rolled back together. Requires <see cref="MayShareCommit"/>.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    internal void BeginNext(EntryContext entry)
    {
        _stage.RequireEntry();
        RequireValid(entry, _entry.Index);
        _changeLog.End(_entry, isNew: IsCreatedByEntry);
        (_previousIndex, _entry) = (_entry.Index, entry);
        _changeLog.Begin(_entry, _previousIndex, HasContent);
        _stage.Check();
    }

    /// <summary>Gives the open entry its position in the log, which the leader learns only after the execution.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    internal void Renumber(long index)
    {
        _stage.RequireEntry();
        if (index != _entry.Index)
        {
            RequireValid(_entry with { Index = index }, _previousIndex);
            _changeLog.Renumber(_entry.Index, index);
            _writes.Renumber(_entry, index);
            _entry = _entry with { Index = index };
        }

        _stage.Check();
    }

    /// <summary>On the leader, executes a client's write, completely or not at all.</summary>
    /// <param name="ordinal">The write's position in the entry if it succeeds, which is the number of earlier successful writes.</param>
    /// <param name="limit">The time limit for all statements together, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <exception cref="InvalidOperationException">No entry is open, or SQLite has rolled it back.</exception>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public WriteOutcome Execute(WriteCommand command, int ordinal, WriteRights rights, TimeSpan limit)
    {
        _stage.RequireEntry();
        WriteOutcome outcome = null!;
        if (command.Operation is not null)
        {
            // Operations write only a few rows, and the operator needs them most when the disk is full.
            _ = Run();
        }
        else if (_room.Run(rights, Run) is { } refusal)
        {
            outcome = new WriteOutcome.Failed(refusal);
        }

        if (outcome is WriteOutcome.Succeeded { Effect: var effect, Logged: var logged })
        {
            _executed.Add(new(logged is null ? command : command with { Statements = logged }, effect));
        }

        _stage.EndWrite();
        return outcome;

        long? Run() =>
            (outcome = _writes.Execute(_entry, command, ordinal, rights, limit)) is WriteOutcome.Succeeded
                ? WriteSize.Of(command.Statements)
                : null;
    }

    /// <summary>
    /// On the leader, checks that an interactive transaction has the results that its client saw, if it is the open entry's next write.
    /// </summary>
    /// <param name="transaction">The transaction. Its statements for the log are updated.</param>
    /// <param name="rights">Provides the interruption token, and the limit on result bytes for each statement.</param>
    /// <param name="limit">The time limit for all statements together.</param>
    /// <returns>Why the transaction cannot be committed, or null. After a failure, check <see cref="TransactionLost"/>.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Confirm(TransactionJournal transaction, WriteRights rights, TimeSpan limit)
    {
        _stage.RequireEntry();
        transaction.Protocol = _entry.Protocol;
        var failure = Steps.CompareOnEntry(transaction, _executed.Count > 0 ? _entry.TimeMs : null, rights, limit);
        try
        {
            Restore();
            return failure;
        }
        catch (ReplayMismatchException)
        {
            // Nothing was proposed yet, so the caller can execute the other writes again.
            _transaction.Rollback();
            _stage.EndWrite();
            return TransactionJournal.Irreproducible;
        }
    }

    /// <summary>Executes a write from the log.</summary>
    /// <param name="write">The write, with the effect that the leader recorded.</param>
    /// <param name="ordinal">Its position in the entry, from 0.</param>
    /// <param name="collectRows">Whether to return its rows; false if no client waits for them.</param>
    /// <param name="interruption">Interrupts the write. The caller must then roll back.</param>
    /// <exception cref="OperationCanceledException">Interrupted.</exception>
    /// <exception cref="ReplayMismatchException">The write fails or has a different effect than on the leader. The caller rolls
    /// back.</exception>
    /// <exception cref="InvalidOperationException">No entry is open.</exception>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public IReadOnlyList<StatementResult> Replay(LoggedWrite write, int ordinal, bool collectRows, CancellationToken interruption = default)
    {
        var outcome = Apply(write, ordinal, collectRows, interruption);
        return FindDifference(write, ordinal, outcome) is { } difference
            ? throw new ReplayMismatchException(difference, _entry.Index)
            : ((WriteOutcome.Succeeded)outcome).Results;
    }

    /// <summary>
    /// Executes a write from the log with the effect that it has on this node, regardless of what the leader recorded. If it fails, it is
    /// rolled back. If SQLite rolls back the whole entry with it (<see cref="TransactionLost"/>), the caller begins the entry again without
    /// this write.
    /// </summary>
    /// <param name="ordinal">Its position in the entry, from 0.</param>
    /// <param name="collectRows">Whether to return its rows; false if no client waits for them.</param>
    /// <param name="interruption">Interrupts the write. The caller must then roll back.</param>
    /// <returns>Succeeded or failed.</returns>
    /// <exception cref="OperationCanceledException">Interrupted.</exception>
    /// <exception cref="InvalidOperationException">No entry is open, or SQLite has rolled it back.</exception>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public WriteOutcome Apply(LoggedWrite write, int ordinal, bool collectRows, CancellationToken interruption = default)
    {
        _stage.RequireEntry();
        var outcome = _writes.Replay(_entry, write, ordinal, collectRows, interruption);
        _stage.EndWrite();
        interruption.ThrowIfCancellationRequested();

        // An extension may have hidden the error. In that case the outcome is not the write's real outcome, and must not count as a
        // difference.
        return _connection.WasRefused ? throw _connection.Errors.StorageFailed(SqliteErrors.Full) : outcome;
    }

    /// <summary>
    /// Discards the schema, statements and virtual tables in memory before an entry's first write. Even if a write depends on that state in
    /// an unknown way, the entry then has the same effect on all nodes, and in a later restore.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void ResetConnection() => _schema.Forget();

    /// <inheritdoc cref="WriteRoom.Flush"/>
    internal void PrepareCommit() => _room.Flush();

    /// <summary>
    /// Recomputes the stored values of expressions in the open entry, because a different SQLite library executes entries from now on.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    internal RecomputeReport Recompute()
    {
        _stage.RequireEntry();
        var content = new ComputedContent(_connection);
        var report = content.Recompute();
        if (content.HasStoredColumns())
        {
            // These changes were not captured.
            ReplaceChanges();
        }

        _stage.Check();
        return report;
    }

    /// <summary>
    /// Commits the open entry together with its index. Readers see it immediately. It survives a crash of this process. A power failure may
    /// undo it completely; then <see cref="AppliedIndex"/> shows after the restart from where the log must be applied again.
    /// </summary>
    /// <exception cref="InvalidOperationException">No entry is open, or SQLite has rolled it back.</exception>
    /// <exception cref="DatabaseTamperedException">The entry was committed, but then another program changed the file.</exception>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Commit()
    {
        _stage.RequireEntry();
        if (_entry.Rules.DiscardsPendingRows)
        {
            _schema.DiscardPendingRows();
        }

        _executed.Clear();
        _changeLog.End(_entry, isNew: IsCreatedByEntry);
        _state.StoreApplied(_entry.Index, _entry.TimeMs);
        _transaction.Commit();
        _changeLog.Ended(isCommitted: true);
        _stage.Move(WriterStage.Idle);
        _schema.EndEntry(isCommitted: true);
        _state.OnCommitted(_entry.Index, _entry.TimeMs);
        _transaction.Begin();
        Cluster?.EndEntry(isCommitted: true);
        _stage.Check();
    }

    /// <summary>
    /// Commits the entry. A virtual table can reject that on all replicas, although the entry is already in the log. Each node then
    /// applies the entry without its writes.
    /// </summary>
    /// <exception cref="ReplayMismatchException">SQLite has rejected the commit. The caller rolls back.</exception>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void CommitUnlessRejected()
    {
        var index = _entry.Index;

        // Without virtual tables, the clients may already have been answered. An error is then a bug, and must not cause their writes to be
        // lost.
        var mayBeRejected = MayRejectCommit;
        try
        {
            Commit();
        }
        catch (StorageFailedException e) when (e.IsInternalError && mayBeRejected)
        {
            throw new ReplayMismatchException($"SQLite has rejected the commit of entry {index} ({e.Reason}).", index)
            {
                Rejection = e.Reason,
            };
        }
    }

    /// <summary>Rolls back the open entry. Does nothing if none is open, or if SQLite has already rolled it back.</summary>
    /// <exception cref="DatabaseTamperedException">Another program has changed the file.</exception>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Rollback()
    {
        if (!HasEntry)
        {
            return;
        }

        Suspend();
        _transaction.Rollback();
        _executed.Clear();
        _stage.Move(WriterStage.Idle);
        Cluster?.EndEntry(isCommitted: false);
        _changeLog.Ended(isCommitted: false);
        _schema.EndEntry(isCommitted: false);
        _transaction.Begin();
        _stage.Check();
    }

    /// <summary>Whether the database has anything other than internal tables.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    internal bool HasContent() => _connection.ReadTexts(FindUserObject, InternalSchema.Prefix).Count > 0;

    /// <summary>Whether a table with exactly this name exists.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    internal bool HasTable(string name) =>
        _connection.ReadTexts("SELECT name FROM sqlite_master WHERE type = 'table' AND name = ?1", name).Count > 0;

    /// <summary>Copies committed changes from SQLite's write-ahead log into the database file, and syncs it.</summary>
    /// <returns>The last entry that now survives a power failure. Null if readers or a full disk prevented a complete checkpoint, or
    /// another program is doing one: try again later.</returns>
    /// <exception cref="InvalidOperationException">An entry is open.</exception>
    /// <exception cref="DatabaseTamperedException">Another program has changed the file.</exception>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public long? Checkpoint()
    {
        _stage.Require(_stage.IsBetweenEntries);
        Suspend();

        // SQLite does not allow a checkpoint within a transaction.
        _transaction.Rollback();
        var isWhole = Wal.Checkpoint();
        _transaction.Begin();
        _stage.Check();
        return isWhole ? AppliedIndex : null;
    }

    /// <inheritdoc cref="WriteAheadLog.Restart"/>
    internal void RestartWal(Func<Action>? markReads)
    {
        _stage.Require(_stage.Current == WriterStage.Idle);
        _transaction.Rollback();
        Wal.Restart(markReads);
        _transaction.Begin();
        _stage.Check();
    }

    /// <summary>
    /// Returns free pages of the file to the operating system for a few milliseconds, if there are many or a client requested it.
    /// Also truncates a write-ahead log that is larger than it needs to be.
    /// </summary>
    /// <returns>Whether there was something to do.</returns>
    /// <exception cref="InvalidOperationException">An entry is open.</exception>
    /// <exception cref="DatabaseTamperedException">Another program has changed the file.</exception>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public bool Compact()
    {
        _stage.Require(_stage.IsBetweenEntries);
        if (HasInteractiveTransaction || !_connection.InTransaction)
        {
            // Do not compact now, because an open interactive transaction would have to be executed again.
            return false;
        }

        if (_connection.Requests.TakeVacuum(Path))
        {
            _compactor.Request();
        }

        var isBusy = _compactor.IsDue() && _compactor.Run();
        if (isBusy || Wal.HasUnusedSpace)
        {
            // The checkpoint shrinks the files. If it ran only after many steps, it would pause writes for a long time.
            _ = Checkpoint();
        }

        return isBusy;
    }

    /// <inheritdoc cref="Connection.ReleaseCache"/>
    public void ReleaseCache() => _connection.ReleaseCache();

    /// <inheritdoc cref="WriterStageMachine.Suspend"/>
    public void Suspend() => _stage.Suspend();

    /// <summary>
    /// Releases the write lock after an unexpected exception. Only <see cref="Dispose"/> may be called afterwards. Disposing alone would
    /// not release the lock if the exception has leaked a statement.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Abandon()
    {
        _stage.Move(WriterStage.Closed);
        _transaction.Rollback();
    }

    /// <summary>Closes the file, and rolls back an open entry.</summary>
    public void Dispose()
    {
        _stage.Move(WriterStage.Closed);
        _cache.Dispose();
        _connection.Dispose();
    }

    /// <summary>Creates missing internal tables, takes the file's write lock, and reads the stored state.</summary>
    private void Initialize(bool isChecked)
    {
        if (!isChecked)
        {
            _schema.Check();
            foreach (var sql in _connection.OwnSchema.Prepend("BEGIN IMMEDIATE").Append("COMMIT"))
            {
                _connection.RunInternal(sql);
            }
        }

        _transaction.Begin();
        _state.Read();
        Cluster?.Read();
    }

    /// <summary>
    /// Removes an interactive transaction from the open entry. If the transaction has rolled the entry back, executes the entry again.
    /// </summary>
    /// <exception cref="ReplayMismatchException">The entry has a different effect now. The caller rolls back.</exception>
    private void Restore()
    {
        Suspend();
        if (_stage.Current != WriterStage.EntryUndone)
        {
            return;
        }

        var writes = _executed.ToArray();
        Rollback();
        Begin(_entry);
        foreach (var (ordinal, write) in writes.Index())
        {
            Replay(write, ordinal, collectRows: false);
        }

        _executed.AddRange(writes);
    }

    /// <summary>
    /// After a reset of the log's time, updates the time of the records that are now in the future. Otherwise they would not expire, and a
    /// full store of idempotency keys would forget the newest results first.
    /// </summary>
    private void MoveRecordsBack(long timeMs)
    {
        foreach (var table in (string[])["_distdb_requests", "_distdb_changes"])
        {
            using var update = _connection.CreateInternal($"UPDATE {table} SET time_ms = ?1 WHERE time_ms > ?1");
            update.Bind(1, timeMs).Run();
        }
    }

    private static void RequireValid(EntryContext entry, long previousIndex)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(entry.Index, previousIndex, nameof(entry));
        ArgumentOutOfRangeException.ThrowIfNegative(entry.TimeMs, nameof(entry));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(entry.TimeMs, TimeMsMax, nameof(entry));
    }

    /// <summary>Discards the stored changes as part of the open entry, because the content was replaced.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    internal void ReplaceChanges() => _changeLog.Replaced(_entry.Index);

    /// <summary>How the outcome of a write in the open entry differs from the recorded one, as sentences; null if it does not.</summary>
    internal string? FindDifference(LoggedWrite write, int ordinal, WriteOutcome outcome)
    {
        if (outcome is WriteOutcome.Succeeded succeeded && succeeded.Effect == write.Effect)
        {
            return null;
        }

        const int StatementCountMax = 5;
        var how = outcome switch
        {
            WriteOutcome.Succeeded { Effect: var effect } when effect with { Hash = write.Effect.Hash } != write.Effect =>
                $"the leader changed {write.Effect.RowsAffected} rows with last id {write.Effect.LastInsertId}, "
                    + $"this node {effect.RowsAffected} rows with last id {effect.LastInsertId}",
            WriteOutcome.Failed { Failure: var failure } =>
                $"it succeeded on the leader but failed on this node: {failure.Detail.TrimEnd('.')}",
            _ => "it wrote different rows or definitions than on the leader",
        };

        // The statements are shown without their values, which do not belong in a log file.
        string[] statements =
        [
            .. write
                .Command.Statements.Where(s => s.Sql.Length > 0)
                .Select(s => Statement.Quote(SqlNormalizer.Normalize(s.Sql)))
                .Distinct()
                .Take(StatementCountMax + 1)
                .Select((sql, i) => i < StatementCountMax ? sql : "and more"),
        ];
        return $"Write {ordinal} of entry {_entry.Index} has a different result than on the leader: {how}."
            + (statements.Length > 0 ? $" Its SQL: {string.Join(", ", statements)}." : "")
            + (write.Command.Token is { } token ? $" It was sent with the token \"{token}\"." : "");
    }
}
