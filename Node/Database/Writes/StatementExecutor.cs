using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Changes;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Vectors;
using DistDb.Node.Disk;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes the statements of a write one by one: checks the client's permissions, applies the transaction's settings, and captures schema
/// changes. If a statement fails, the caller rolls it back.
/// </summary>
/// <param name="settings">The settings that clients' transactions change; used only here.</param>
/// <param name="options">The limits of clients' statements.</param>
internal sealed class StatementExecutor(
    Connection connection,
    StatementCache cache,
    TransactionSettings settings,
    WriterSchema schema,
    ChangeCapture changes,
    FileCompactor compactor,
    DatabaseOptions options
)
{
    /// <summary>Selects the parents of foreign keys and the table of an index, if their names begin with that of a virtual table.</summary>
    private const string FindUsedVirtualTables = """
        SELECT used.name, v.name, v.sql
        FROM (
            SELECT f."table" AS name FROM sqlite_master AS t CROSS JOIN temp.pragma_foreign_key_list(t.name) AS f
            WHERE t.type = 'table' AND t.sql LIKE '%REFERENCES%'
            UNION SELECT tbl_name FROM sqlite_master WHERE type = 'index' AND name = ?1) AS used
        CROSS JOIN sqlite_master AS v
        WHERE v.type = 'table' AND v.rootpage = 0 AND v.name = substr(used.name, 1, length(v.name)) COLLATE NOCASE
        """;

    /// <summary>Returns a row if a table's rowid is its primary key. Any other key has an index.</summary>
    private const string FindRowidKey = """
        SELECT name FROM temp.pragma_table_info(?1)
        WHERE pk = 1 AND NOT EXISTS (SELECT 1 FROM temp.pragma_index_list(?1) WHERE origin = 'pk')
        """;

    private readonly StatementRunner _runner = new(connection);
    private readonly List<StatementSummary> _summaries = [];

    /// <summary>Summarizes the write's statements, of which there must be at least one.</summary>
    public StatementSummary Summary => StatementSummary.Of(_summaries);

    /// <summary>Whether the write's statements only read.</summary>
    public bool OnlyReads { get; private set; }

    /// <summary>Whether the write's statements only read, delete or drop. Their triggers may do more.</summary>
    public bool OnlyDeletes { get; private set; }

    /// <inheritdoc cref="StatementRunner.KeptBytesLeft"/>
    public long KeptBytesLeft => _runner.KeptBytesLeft;

    /// <summary>Begins the statements of a write.</summary>
    /// <param name="withoutForeignKeys">Whether they are executed without enforcing foreign keys.</param>
    public void Begin(bool withoutForeignKeys)
    {
        _summaries.Clear();
        (OnlyReads, OnlyDeletes) = (true, true);
        connection.Counters.Values = null;
        if (withoutForeignKeys)
        {
            settings.SwitchForeignKeysOff();
        }
    }

    /// <summary>Ends the statements of a write, and with them their settings and limits.</summary>
    public void End()
    {
        settings.Reset();
        connection.EndStatements();
    }

    /// <summary>Limits the next statements together.</summary>
    /// <param name="time">The time from now on, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="resultBytes">The result bytes that they may return.</param>
    /// <param name="rights">Has the result bytes that may be kept; see <see cref="KeptBytesLeft"/>.</param>
    public void SetLimits(TimeSpan time, long resultBytes, WriteRights rights)
    {
        _runner.ResultBytesLeft = resultBytes;
        (_runner.KeptBytesLeft, _runner.ResultMemory) = (rights.ResultBytesMax, rights.ResultMemory);
        connection.Limit.Set(time, rights.Interruption, options);
    }

    /// <summary>Returns a statement's parameters and columns, or null and the reason if it cannot be compiled.</summary>
    public StatementDescription? Describe(string sql, out Failure? failure)
    {
        connection.Limit.Set(options.BusyTimeout, CancellationToken.None, options);
        var description = cache.TryGet(sql, out var prepared, out failure) ? StatementDescription.Of(prepared) : null;
        connection.Limit.Clear();
        if (description is null)
        {
            return null;
        }

        var names = RandomColumnNames.Renumber(connection, [.. description.Columns.Select(c => c.Name)], sql);
        return description with { Columns = [.. names.Zip(description.Columns.Select(c => c.Declared))] };
    }

    /// <summary>Removes the limits, for statements that have succeeded before.</summary>
    /// <param name="interruption">Can still stop them.</param>
    public void RemoveLimits(CancellationToken interruption = default)
    {
        _runner.ResultBytesLeft = _runner.KeptBytesLeft = long.MaxValue;
        _runner.ResultMemory = null;
        connection.Limit.Clear();
        connection.Limit.Set(Timeout.InfiniteTimeSpan, interruption);
    }

    /// <summary>Executes a statement.</summary>
    /// <param name="isTransaction">Whether it is part of a transaction, in which reads and changes of settings are allowed.</param>
    /// <param name="collectRows">Whether to return its rows.</param>
    /// <param name="result">Its result if it succeeded.</param>
    /// <param name="observer">Sees its rows, or null.</param>
    /// <returns>Why it failed, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Run(
        Statement statement,
        bool isTransaction,
        WriteRights rights,
        bool collectRows,
        out StatementResult result,
        RowObserver? observer = null
    )
    {
        result = null!;
        connection.Counters.Values = statement.Counters ?? connection.Counters.Values;
        var pragma = Pragma.Parse(statement.Sql);
        if (pragma is not null && TransactionSettings.IsChange(pragma))
        {
            _summaries.Add(StatementSummary.Select);
            result = new(0, connection.LastInsertId, null);
            return isTransaction ? settings.Change(pragma) : PragmaRules.SettingOutsideTransaction(pragma);
        }

        if (!cache.TryGet(statement.Sql, out var prepared, out var failure))
        {
            return failure;
        }

        var kind = prepared.Kind;

        // The first ANALYZE is summarized as the creation of its table.
        var isAnalyze = kind == StatementKind.Schema && prepared.Summary is { Operation: "ANALYZE" } or { Table: "sqlite_stat1" };
        var inserted = kind == StatementKind.RowWrite && prepared.Summary.Operation == "INSERT" ? prepared.Summary.Table : null;
        connection.WatchedRow = inserted is not null && statement.ExpectedKeys?.Rowid is { } told ? new(inserted, told) : null;
        long schemaVersion;
        AlterTableCheck? alterTable;
        _summaries.Add(prepared.Summary);
        OnlyReads &= kind == StatementKind.Read;
        var freesSpace = kind != StatementKind.Read && FreesSpace(prepared.Summary, statement.Sql);
        OnlyDeletes &= kind == StatementKind.Read || freesSpace;
        var disk = DiskScope.Current;
        disk.Use = disk.Use is DiskUse.Write or DiskUse.Cleanup ? (OnlyDeletes ? DiskUse.Cleanup : DiskUse.Write) : disk.Use;

        // Overwriting the freed pages needs as much space in the write-ahead log, and again in the statement journal. So a full disk
        // could not drop a large table.
        var sparesDisk = freesSpace && disk.BytesLeft(connection.Disk, DiskUse.Temporary) < 2 * connection.Meter.CommittedBytes;
        try
        {
            if (sparesDisk)
            {
                connection.OverwriteFreedPages(false);
                compactor.Request();
            }

            if (FindRefusal(kind, statement.Sql, isTransaction, rights) is { } refusal)
            {
                return refusal;
            }

            if (prepared.Summary == StatementSummary.Vacuum)
            {
                schema.OnChanging();
                failure = new TableRepacker(connection).Run();
                compactor.Request();
                result = new(0, connection.LastInsertId, null);
                return failure;
            }

            var isAlterTable = prepared.Summary.Operation == "ALTER TABLE";
            if (isAlterTable && AlterTableCheck.FindCapturedName(connection, statement.Sql) is { } captured)
            {
                return captured;
            }

            if (kind.ChangesSchema())
            {
                connection.HasUsedTemporaryTables |= kind == StatementKind.TemporarySchema;
                schema.OnChanging(isAnalyze);
                changes.OnSchemaChanging();
            }

            var virtualTables = schema.VirtualTables;
            var written = virtualTables.WrittenBy(prepared);
            foreach (var name in written)
            {
                schema.OnWritingVirtualTable();
                if (virtualTables.BeginWrite(name) is { } unusable)
                {
                    return unusable;
                }
            }

            schemaVersion = kind.ChangesSchema() ? schema.ReadVersion(kind) : 0;
            alterTable = isAlterTable && !settings.IsLegacyAlterTable ? new(connection, statement.Sql) : null;
            if (!_runner.TryRun(prepared, statement.Parameters, collectRows, out var done, out failure, observer))
            {
                return failure;
            }

            if (written.Length > 0 && virtualTables.EndWrite(written) is { } unwritten)
            {
                return unwritten;
            }

            changes.Check();
            result = done;
        }
        finally
        {
            prepared.Release();
            if (sparesDisk)
            {
                connection.OverwriteFreedPages(true);
            }
        }

        result = RandomColumnNames.Replace(connection, result, statement.Sql);
        if (inserted is not null && (rights.FindsKeys || statement.ExpectedKeys is not null))
        {
            result = result with { Keys = FindKeys(inserted, result, rights) };
        }

        if (!kind.ChangesSchema())
        {
            return null;
        }

        if (isAnalyze && SortStatistics() is { } unsorted)
        {
            return unsorted;
        }

        var hasChanged = schemaVersion != schema.ReadVersion(kind);
        failure = schema.CheckChange()
            ?? (hasChanged ? Complete(prepared.Summary, kind, statement.Sql) : null)
            ?? PortableSchema.Check(connection, statement.Sql, prepared.Summary.Table)
            ?? alterTable?.Finish(schema.Reload);
        if (connection.Limit.IsBounded && prepared.Summary is { Operation: "CREATE TABLE" or "ALTER TABLE", Table: { } table })
        {
            // Verifications compile the table's generated columns without limits, so they must fit into them now.
            // ALTER TABLE accepts a column that depends on itself, but then the table cannot be read, nor its file compacted.
            if (
                new SchemaCompiler(connection).FindReadError(table) is { } error
                && error.StartsWith("generated column loop", StringComparison.Ordinal)
            )
            {
                failure ??= new(FailureCode.SqlError, error, SqliteErrors.Error);
            }
        }

        if (connection.Limit.IsBounded && !freesSpace)
        {
            failure ??= CheckNewSchema(prepared.Summary, statement.Sql);
        }

        // A check that was stopped may have come to another result than it would on a replica.
        failure = connection.Limit.Exceeded ?? failure ?? (connection.Limit.HasPassed ? SqliteErrors.Interrupted : null);
        if (failure is null && schema.HasVirtualTables)
        {
            // They read the statistics and other tables' columns when they are opened. A replica that had not used them before this
            // statement would see the new ones, and the leader the old ones.
            schema.Reload();
        }

        if (failure is null && hasChanged && kind == StatementKind.Schema)
        {
            CaptureSchemaChange(prepared.Summary, statement.Sql);
        }

        return failure;
    }

    /// <summary>Drops the temporary tables and views of a write that has succeeded. A rollback removes them by itself.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void DropTemporarySchema()
    {
        if (schema.IsChangedByWrite && connection.HasUsedTemporaryTables)
        {
            schema.Reload();
            TemporarySchema.Drop(connection);
        }
    }

    /// <summary>Changes a setting for the rest of the transaction.</summary>
    /// <returns>Why it is rejected, or null.</returns>
    public Failure? ChangeSetting(Pragma pragma) => settings.Change(pragma);

    /// <summary>Executes a read that is not logged, so that it may also describe the schema and the connection.</summary>
    public Failure? ReadUnlogged(Statement statement, out StatementResult? result)
    {
        result = null;
        if (statement.Sql.Contains(KnownPragmas.TableList, StringComparison.OrdinalIgnoreCase))
        {
            // Its result can depend on which views this connection has used (findings/sqlite-table-list-stops-at-broken-view.sh). The
            // commit would take that for a conflict.
            schema.Reload();
        }

        using var single = new StatementCache(connection, 1);
        connection.Authorizer.IsDescribing = true;
        try
        {
            if (!single.TryGet(statement.Sql, out var prepared, out var failure))
            {
                return failure;
            }

            try
            {
                if (prepared.Kind != StatementKind.Read)
                {
                    return new(FailureCode.Forbidden, "This PRAGMA is not available in a transaction.");
                }

                if (!_runner.TryRun(prepared, statement.Parameters, collectRows: true, out result, out failure))
                {
                    return failure;
                }
            }
            finally
            {
                prepared.Release();
            }

            result = RandomColumnNames.Replace(connection, result, statement.Sql);
            return null;
        }
        finally
        {
            connection.Authorizer.IsDescribing = false;
            if (schema.HasVirtualTables)
            {
                // They keep the statements that they have compiled with these permissions, and a write could use them on this node only.
                schema.Reload();
            }
        }
    }

    private GeneratedKeys FindKeys(string table, StatementResult result, WriteRights rights)
    {
        // An upsert may update the row that it has inserted tentatively, if another node has created that in the meantime.
        var rowid = connection.Counters.InsertedRowid ?? (connection.WatchedRow is { IsUpdated: true } row ? row.Rowid : null);
        var isHidden = rights.FindsKeys && rowid is not null && connection.ReadTexts(FindRowidKey, table).Count == 0;
        return new(isHidden ? null : rowid, GeneratedKeys.ValuesOf(result)) { HasHiddenRowid = isHidden };
    }

    /// <summary>The rules that only the leader applies, so that replicas with other settings and older backups still work.</summary>
    private Failure? CheckNewSchema(StatementSummary summary, string sql)
    {
        if (connection.SchemaBytes > options.SchemaBytesMax)
        {
            return new(
                FailureCode.TooLarge,
                $"The schema would need more than {options.SchemaBytesMax} bytes of memory. Nothing was changed; drop or simplify "
                    + "views, triggers or tables, or use several databases."
            );
        }

        if (
            summary.Operation == "ALTER TABLE"
            && AlterTable.Parse(sql).NewName is { } name
            && connection.Authorizer.IsUndeclaredShadow(name)
        )
        {
            return new(FailureCode.Forbidden, $"The name \"{name}\" is reserved for an inner table of sqlite-vec; choose another one.");
        }

        return options.Extensions != SqliteExtensions.None && schema.HasVirtualTables && UsesTableOfExtension(summary)
            ? new(
                FailureCode.Forbidden,
                "A foreign key or index cannot refer to a virtual table of an extension, or to its inner tables. Nothing was changed; "
                    + "remove it."
            )
            : null;
    }

    /// <summary>
    /// SQLite's result for a key to a virtual table depends on whether the connection has used that table before, so replicas could differ.
    /// And an extension does not expect its own statements to have other effects.
    /// </summary>
    private bool UsesTableOfExtension(StatementSummary summary)
    {
        using var keys = connection.CreateInternal(FindUsedVirtualTables);
        keys.BindOptional(1, summary.Operation == "CREATE INDEX" ? summary.Table : null);
        while (keys.Step())
        {
            var parent = keys.Text(0);
            if (
                options.Extensions.HasModule(VirtualTableDefinition.Parse(keys.Text(2)).Module)
                && (
                    parent.Length == keys.Text(1).Length
                    || connection.Authorizer.IsUndeclaredShadow(parent)
                    || StoredTables.IsShadow(connection, parent)
                )
            )
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The summary is not enough, because SQLite compiles inserts when a statement first uses an R-Tree.</summary>
    private static bool FreesSpace(StatementSummary summary, string sql) =>
        summary.Operation == "DELETE"
        || summary == StatementSummary.Vacuum
        || (new SqlTokens(sql) is var tokens && (tokens.IsKeyword("DELETE") || tokens.IsKeyword("DROP")));

    private Failure? FindRefusal(StatementKind kind, string sql, bool isTransaction, WriteRights rights) =>
        kind switch
        {
            StatementKind.Schema when rights.Role < TokenRole.Schema => TokenRoles.Refusal(
                "Changing the schema",
                TokenRole.Schema,
                rights.Role
            ),
            StatementKind.RowWrite or StatementKind.TemporarySchema when rights.Role < TokenRole.Write => TokenRoles.Refusal(
                "Changing rows",
                TokenRole.Write,
                rights.Role
            ),
            not StatementKind.Read when schema.Fault is { } fault => new(FailureCode.Conflict, $"{fault} Nothing was changed."),
            StatementKind.Schema when !rights.MayChangeSchema => new(
                FailureCode.NotMaster,
                "Only the master may change the schema; send this statement to it."
            ),
            StatementKind.TemporarySchema when !isTransaction && !TemporarySchema.IsDrop(sql) => TemporarySchema.OutsideTransaction,
            StatementKind.Read when !isTransaction => new(
                FailureCode.BadRequest,
                "The statement only reads; send it with command \"query\"."
            ),
            _ => null,
        };

    /// <summary>
    /// ANALYZE visits the tables in an order that depends on the internal ones. A write that reads the statistics would get another order
    /// in a restore, whose file has created these tables last.
    /// </summary>
    private Failure? SortStatistics() =>
        connection.RunForClient("INSERT INTO main.sqlite_stat1 SELECT * FROM main.sqlite_stat1 ORDER BY tbl, rowid")
        ?? connection.RunForClient(
            "DELETE FROM main.sqlite_stat1 WHERE rowid <= (SELECT max(rowid) - count(*) / 2 FROM main.sqlite_stat1)"
        );

    /// <summary>Corrects the definition of a new object.</summary>
    /// <returns>Why it is rejected, or null.</returns>
    private Failure? Complete(StatementSummary summary, StatementKind kind, string sql) =>
        summary switch
        {
            { Operation: "CREATE TABLE", Table: { } table } => CompleteTable(table, kind, sql),
            { Operation: "CREATE INDEX", Table: { } index } when sql.Contains(VectorIndex.Function, StringComparison.OrdinalIgnoreCase) =>
                VectorIndex.Complete(connection, index, kind == StatementKind.TemporarySchema, schema.Reload),
            _ => null,
        };

    /// <summary>Makes a new table the same on all replicas.</summary>
    /// <returns>Why it is rejected, or null.</returns>
    private Failure? CompleteTable(string table, StatementKind kind, string sql)
    {
        if (RandomColumnNames.Replace(connection, table, kind == StatementKind.TemporarySchema, sql))
        {
            schema.Reload();
        }

        return null;
    }

    /// <summary>Adds a schema statement that had an effect to the captured changes.</summary>
    private void CaptureSchemaChange(StatementSummary summary, string sql)
    {
        if (summary.Table is { } name && ChangedTable.IsInternal(name))
        {
            // ANALYZE has created its table.
            return;
        }

        changes.AddSchema(summary.Operation, summary.Table, sql);
        if (summary is { Operation: "CREATE TABLE", Table: { } table })
        {
            changes.AddFirstRows(table);
        }
    }
}
