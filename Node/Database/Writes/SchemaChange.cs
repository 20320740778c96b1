using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Engine.Vectors;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// One execution of a schema statement. After the statement, this class makes the new definitions identical on all replicas, and rejects
/// definitions that could make later writes fail inside SQLite or differ between replicas. It also decides whether SQLite must read the
/// schema again.
/// </summary>
/// <param name="statement">The statement. It need not stay compiled.</param>
internal sealed class SchemaChange(
    Connection connection,
    WriterSchema schema,
    DatabaseOptions options,
    ChangeCapture changes,
    PreparedStatement statement
)
{
    /// <summary>
    /// Selects the parents of foreign keys and the table of an index, if their names begin with the name of a virtual table.
    /// </summary>
    private const string FindUsedVirtualTables = """
        SELECT used.name, v.name, v.sql
        FROM (
            SELECT f."table" AS name FROM sqlite_master AS t CROSS JOIN temp.pragma_foreign_key_list(t.name) AS f
            WHERE t.type = 'table' AND t.sql LIKE '%REFERENCES%'
            UNION SELECT tbl_name FROM sqlite_master WHERE type = 'index' AND name = ?1) AS used
        CROSS JOIN sqlite_master AS v
        WHERE v.type = 'table' AND v.rootpage = 0 AND v.name = substr(used.name, 1, length(v.name)) COLLATE NOCASE
        """;

    // The rows that the statement will add; null if it may change others.
    private SchemaAddition? _addition;

    // Whether SQLite's copy of the schema is right so far, and stays right if the statement has no effect.
    private bool _mayKeepSchema;
    private long _versionBefore;
    private AlterTableCheck? _alterTable;
    private bool _hasChanged;

    /// <summary>After <see cref="Check"/> has passed: whether SQLite need not read the schema again.</summary>
    public bool KeepsSchema { get; private set; }

    private bool IsTemporary => statement.Kind == StatementKind.TemporarySchema;

    /// <summary>Whether a schema statement is <c>ANALYZE</c>. A database's first one is summarized as creating sqlite_stat1.</summary>
    private static bool IsAnalyze(PreparedStatement statement) =>
        statement is { Kind: StatementKind.Schema, Summary: { Operation: "ANALYZE" } or { Table: "sqlite_stat1" } };

    /// <summary>Announces the change. Call it before the statement's virtual tables are opened for writing.</summary>
    /// <param name="wasTainted"><see cref="WriterSchema.IsTainted"/> before the statement was compiled.</param>
    public void Prepare(bool wasTainted)
    {
        connection.HasUsedTemporaryTables |= IsTemporary;
        _addition = SchemaAddition.Begin(connection, statement.Sql);

        // Other statements, such as ANALYZE, have an effect even if the schema's version stays the same.
        _mayKeepSchema = !wasTainted && new StatementShape(statement.Sql).Verb is "CREATE" or "DROP" && schema.MayBeKept;
        if (_mayKeepSchema)
        {
            schema.IsTainted = true;
        }
        else
        {
            schema.OnChanging(IsAnalyze(statement));
        }

        changes.OnSchemaChanging(_addition);
    }

    /// <summary>Must be called right before the statement runs, because the new schema is compared with the one at that moment.</summary>
    /// <param name="isLegacyAlterTable">See <see cref="TransactionSettings.IsLegacyAlterTable"/>.</param>
    public void Begin(bool isLegacyAlterTable)
    {
        _versionBefore = schema.ReadVersion(statement.Kind);
        _alterTable = statement.Summary.Operation == "ALTER TABLE" && !isLegacyAlterTable ? new(connection, statement.Sql) : null;
    }

    /// <summary>Completes and checks the schema after the statement has succeeded.</summary>
    /// <param name="mode">Unless the statement is replayed, it must also pass the checks that only the leader makes.</param>
    /// <param name="freesSpace">Whether the statement drops something, which must remain possible if the schema exceeds the limits.</param>
    /// <returns>Why the statement must be rolled back, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Check(ExecutionMode mode, bool freesSpace)
    {
        if (IsAnalyze(statement) && SortStatistics() is { } unsorted)
        {
            return unsorted;
        }

        _hasChanged = _versionBefore != schema.ReadVersion(statement.Kind);
        KeepsSchema = _mayKeepSchema && (!_hasChanged || _addition?.NeedsReload(connection) == false);
        if (!KeepsSchema)
        {
            schema.OnChanging();
        }

        var failure = (KeepsSchema ? schema.CheckAddition(_hasChanged ? _addition : null, statement.Sql) : schema.CheckChange())
            ?? (_hasChanged ? Complete() : null)
            ?? PortableSchema.Check(connection, statement.Sql, statement.Summary.Table)
            ?? _alterTable?.Finish(schema.Reload);
        if (mode != ExecutionMode.Replay)
        {
            var unreadable = CheckGeneratedColumns();
            failure ??= unreadable ?? (freesSpace ? null : CheckLeaderRules());
        }

        // A check that was stopped may have reached a different result than it would on a replica.
        return connection.Limit.Exceeded ?? failure ?? (connection.Limit.HasPassed ? SqliteErrors.Interrupted : null);
    }

    /// <summary>Keeps or reloads the schema, and captures the statement as a change, after <see cref="Check"/> has passed.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Accept()
    {
        if (KeepsSchema)
        {
            schema.OnKept();
        }
        else if (schema.HasVirtualTables)
        {
            // Virtual tables read the statistics and other tables' columns when they are opened. Without a reload, a replica that had
            // not opened them before this statement would see the new values, and the leader the old values.
            schema.Reload();
        }

        // The table that ANALYZE creates is internal.
        if (!_hasChanged || IsTemporary || (statement.Summary.Table is { } name && ChangedTable.IsInternal(name)))
        {
            return;
        }

        changes.AddSchema(statement.Summary.Operation, statement.Summary.Table, statement.Sql);
        if (statement.Summary is { Operation: "CREATE TABLE", Table: { } table })
        {
            changes.AddFirstRows(table);
        }
    }

    /// <summary>
    /// Sorts the statistics, because ANALYZE visits tables in an order that depends on the internal tables. A restored file creates its
    /// internal tables last, so a write that reads the statistics would otherwise see a different order after a restore.
    /// </summary>
    private Failure? SortStatistics() =>
        connection.RunForClient("INSERT INTO main.sqlite_stat1 SELECT * FROM main.sqlite_stat1 ORDER BY tbl, rowid")
        ?? connection.RunForClient(
            "DELETE FROM main.sqlite_stat1 WHERE rowid <= (SELECT max(rowid) - count(*) / 2 FROM main.sqlite_stat1)"
        );

    /// <summary>Corrects the definition of a new object.</summary>
    /// <returns>Why it is rejected, or null.</returns>
    private Failure? Complete()
    {
        if (
            statement.Summary is { Operation: "CREATE TABLE", Table: { } table }
            && RandomColumnNames.Replace(connection, table, IsTemporary, statement.Sql)
        )
        {
            schema.Reload();
        }

        return
            statement.Summary is { Operation: "CREATE INDEX", Table: { } index }
            && statement.Sql.Contains(VectorIndex.Function, StringComparison.OrdinalIgnoreCase)
            ? VectorIndex.Complete(connection, index, IsTemporary, schema.Reload)
            : null;
    }

    /// <summary>
    /// Verifications compile a table's generated columns without limits, so they must fit into the limits now. <c>ALTER TABLE</c> also
    /// accepts a column that depends on itself, but then the table cannot be read, nor its file compacted.
    /// </summary>
    private Failure? CheckGeneratedColumns() =>
        statement.Summary is { Operation: "CREATE TABLE" or "ALTER TABLE", Table: { } table }
        && new SchemaCompiler(connection).FindReadError(table) is { } error
        && error.StartsWith("generated column loop", StringComparison.Ordinal)
            ? new(FailureCode.SqlError, error, SqliteErrors.Error)
            : null;

    /// <summary>The rules that only the leader applies, so that replicas with other settings and older backups still work.</summary>
    private Failure? CheckLeaderRules()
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
            statement.Summary.Operation == "ALTER TABLE"
            && AlterTable.Parse(statement.Sql).NewName is { } name
            && connection.Authorizer.IsUndeclaredShadow(name)
        )
        {
            return new(FailureCode.Forbidden, $"The name \"{name}\" is reserved for a shadow table of sqlite-vec; choose another name.");
        }

        return options.Extensions != SqliteExtensions.None && schema.HasVirtualTables && UsesTableOfExtension()
            ? new(
                FailureCode.Forbidden,
                "A foreign key or index cannot refer to a virtual table of an extension, or to its shadow tables. "
                    + "Nothing was changed; remove it."
            )
            : null;
    }

    /// <summary>
    /// Whether a foreign key or index uses an extension's table. SQLite's result for a foreign key to a virtual table depends on whether
    /// the connection has used it before, so replicas could differ. Also, an extension expects no side effects from its own statements.
    /// </summary>
    private bool UsesTableOfExtension()
    {
        using var keys = connection.CreateInternal(FindUsedVirtualTables);
        keys.BindOptional(1, statement.Summary.Operation == "CREATE INDEX" ? statement.Summary.Table : null);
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
}
