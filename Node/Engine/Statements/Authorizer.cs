using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// SQLite's authorizer callback. Rejects operations that clients must not use, and determines the <see cref="StatementKind"/>. SQLite calls
/// it whenever it compiles a statement, which can also happen during execution.
/// </summary>
/// <param name="forWrites">Whether this is the writer, whose statements must have the same effect on every replica. Readers may use more
/// functions.</param>
internal sealed class Authorizer(bool forWrites, SqliteExtensions extensions)
{
    private const int Allow = 0;
    private const int Ignore = 2;

    private const string InternalRefusal =
        $"Names that begin with {InternalSchema.Prefix} are reserved for internal tables; choose another name.";

    private readonly List<string> _writtenTables = [];

    private bool _preparing;
    private bool _schema;
    private bool _temporary;
    private bool _rows;
    private bool _statistics;
    private bool _asked;
    private StatementSummary? _schemaSummary;
    private StatementSummary? _rowSummary;
    private bool _selects;
    private string? _pragma;

    private bool _hasUpdatedSchema;

    /// <summary>
    /// Set while the writer compiles or executes a client's read that is not logged. It may also describe the schema and the connection.
    /// </summary>
    public bool IsDescribing { get; set; }

    /// <summary>
    /// Set while the writer repeats statements that the leader has accepted. Their reads are not checked again, because a replica may see
    /// more of them: FTS4 compiles a query of its external content when it opens a table, which the leader may have had open already.
    /// </summary>
    public bool IsReplaying { get; set; }

    /// <summary>Whether this is the connection of a database's writer.</summary>
    public bool IsForWrites => forWrites;

    /// <summary>Whether the current statement belongs to a write, so that its result must be the same on every replica.</summary>
    public bool IsInWrite => forWrites && !IsDescribing;

    /// <summary>Set while internal statements run. They may do anything.</summary>
    public bool Bypass { get; set; }

    /// <summary>Set while a query is compiled only for a check. Any read of <c>sqlite_master</c> then comes from the query.</summary>
    public bool IsCheckingQuery { get; set; }

    /// <summary>
    /// Whether SQLite has begun to compile a client's schema statement since it last read the schema. Compiling alone changes the cached
    /// schema, even if the statement is invalid, refused or only explained: <c>CREATE INDEX</c> raises the table's row estimate. This
    /// connection would then join tables in a different order than the replicas (findings/sqlite-explain-changes-later-plans.sh).
    /// </summary>
    public bool HasSeenSchemaStatement { get; set; }

    /// <summary>
    /// Whether the last compilation may have included statements of a virtual table: it saw one of their PRAGMAs, or a second table to
    /// write. A virtual table compiles them when the connection first uses it, and SQLite does not tell whose operation it reports.
    /// </summary>
    public bool MayHaveOpenedVirtualTable { get; private set; }

    /// <summary>Why the last statement was rejected, as a sentence for the client; null if it was not.</summary>
    public string? Refusal { get; private set; }

    /// <summary>The context of the last compiled statement, for <see cref="BeginStep"/>.</summary>
    public StatementContext Context { get; private set; }

    /// <summary>The tables whose rows the last compiled statement may change, also through triggers and foreign keys.</summary>
    public IReadOnlyList<string> WrittenTables => _writtenTables;

    /// <summary>Must be called before a statement is compiled.</summary>
    /// <param name="maySetPragma">See <see cref="StatementContext.MaySetPragma"/>.</param>
    public void BeginPrepare(string sql, bool maySetPragma)
    {
        Context = new(maySetPragma, IsAlterTable: false, sql);
        _preparing = true;
        _schema = _temporary = _rows = _statistics = _asked = _selects = _hasUpdatedSchema = MayHaveOpenedVirtualTable = false;
        _schemaSummary = _rowSummary = null;
        _pragma = null;
        _writtenTables.Clear();
        Refusal = null;
    }

    /// <summary>Summarizes the last compiled statement for the query history.</summary>
    public StatementSummary Summarize(StatementKind kind) =>
        kind switch
        {
            StatementKind.Read => StatementSummary.Select,
            StatementKind.RowWrite when _rowSummary is { } rows => rows,
            _ => _schemaSummary ?? new("SCHEMA", null),
        };

    /// <summary>Must be called after a statement was compiled. Returns its kind.</summary>
    /// <param name="readOnly">The result of sqlite3_stmt_readonly. It does not prove a read: schema statements without effect can be
    /// read-only too. The observed operations do not prove a write either: to connect an R-Tree for a SELECT, SQLite compiles
    /// inserts.</param>
    /// <param name="explain">The result of sqlite3_stmt_isexplain: 1 for EXPLAIN, 2 for EXPLAIN QUERY PLAN. SQLite reports the operations
    /// of the explained statement.</param>
    public StatementKind EndPrepare(bool readOnly, int explain)
    {
        _preparing = false;
        if (explain != 0)
        {
            if (forWrites && explain == 1)
            {
                // EXPLAIN returns addresses and counters of this process, which all replicas would store under a transaction's "id".
                Refusal ??= "EXPLAIN is not available in writes: its result may differ between replicas. Send it with command \"query\".";
            }

            return StatementKind.Read;
        }

        if (_schema || _temporary)
        {
            return _schema ? StatementKind.Schema : StatementKind.TemporarySchema;
        }

        // Every read reports at least SELECT or PRAGMA.
        if (readOnly && _asked)
        {
            if (IsInWrite && !_selects && _pragma is not null)
            {
                // The PRAGMA did not come from a full-text search or an R-Tree.
                RefusePragma(_pragma);
            }

            return StatementKind.Read;
        }

        // ANALYZE and DROP change the statistics too, but as schema statements.
        if (_statistics)
        {
            Refusal = "Only ANALYZE can write to the tables sqlite_stat*; run ANALYZE instead.";
        }

        // Without any operation, it is a DROP ... IF EXISTS or CREATE ... IF NOT EXISTS without effect.
        return _rows ? StatementKind.RowWrite : StatementKind.Schema;
    }

    /// <summary>Must be called before a statement is executed, because SQLite may compile it again. Clears the last rejection.</summary>
    public void BeginStep(StatementContext context = default) => (Context, Refusal) = (context, null);

    /// <summary>
    /// Decides about an operation. The arguments are UTF-8 and empty if SQLite passes none. Their meaning depends on the action.
    /// </summary>
    /// <param name="hasSecond">Whether SQLite has passed the second argument, even an empty one, as for <c>PRAGMA name = ''</c>.</param>
    /// <param name="isIndirect">Whether the operation is part of a view or trigger.</param>
    public int Decide(
        AuthorizerAction action,
        ReadOnlySpan<byte> first,
        ReadOnlySpan<byte> second,
        ReadOnlySpan<byte> schema,
        bool hasSecond,
        bool isIndirect
    )
    {
        if (Bypass)
        {
            return Allow;
        }

        if (IsUnsupportedTemporary(action, first, schema))
        {
            return Refuse(TemporarySchema.Unsupported);
        }

        _asked = true;
        if (_preparing && ChangedTableOf(action, first, second) is var changed && IsUndeclaredShadow(changed))
        {
            // The extension itself compiles its statements during execution.
            return Refuse($"The name \"{Text(changed)}\" is reserved for a shadow table of sqlite-vec; modify its virtual table instead.");
        }

        switch (action)
        {
            case AuthorizerAction.Select:
                _selects |= _preparing;
                return Allow;

            case AuthorizerAction.Recursive:
                return Allow;

            // The pages of temporary tables depend on the connection's earlier ones.
            case AuthorizerAction.Read when Is(schema, "temp"u8) && IsSchemaTable(first) && Is(second, "rootpage"u8):
                return Ignore;

            case AuthorizerAction.Function when Is(second, "load_extension"u8) || Is(second, "fts3_tokenizer"u8):
                return Refuse($"{Text(second)}() is not available: it accesses the node's process.");

            case AuthorizerAction.Read
            or AuthorizerAction.Function when IsReplaying:
                return Allow;

            case AuthorizerAction.Read:
                return FindReadRefusal(first, schema, isIndirect) is { } refusal ? Refuse(refusal) : Allow;

            case AuthorizerAction.Insert:
            case AuthorizerAction.Update:
            case AuthorizerAction.Delete:
                return DecideRowWrite(action, first, isIndirect);

            case AuthorizerAction.Function when IsReplacedInNewConstraint(second):
                return Refuse(
                    $"ALTER TABLE cannot add a constraint that calls {Text(second)}(): its result for the existing rows may differ "
                        + "between replicas. "
                        + (
                            MathFunctions.Contains(Text(second))
                                ? "Create a new table with the constraint, and copy the rows."
                                : "Use a constraint that depends only on the row."
                        )
                );

            case AuthorizerAction.Function:
                return forWrites && extensions.IsUnstable(Text(second)) && (isIndirect || Context.MayCall(Text(second)))
                    ? Refuse(
                        $"{Text(second)}() is not available in writes: the extension does not declare it as deterministic, so replicas "
                            + "could differ. Query it first, and send the value as a parameter."
                    )
                    : Allow;

            case AuthorizerAction.Pragma:
                return DecidePragma(first, second, hasSecond);

            case AuthorizerAction.Analyze:
            case AuthorizerAction.Reindex:
                // Without a name, both process all tables. Skip the internal ones silently.
                NoteSchema(action, first, schema);
                return IsInternal(first) ? Ignore : Allow;

            case AuthorizerAction.DropTable when StartsWith(first, "sqlite_stat"u8):
                return Refuse("The tables sqlite_stat* are reserved for ANALYZE; run ANALYZE to update them.");

            case AuthorizerAction.CreateVirtualTable
                when !VirtualTableModules.IsCreatable(Text(second)) && !extensions.HasModule(Text(second)):
                return Refuse(
                    $"Virtual tables of the module \"{Text(second)}\" are not available; use fts3, fts4, fts5 or rtree, or start all nodes "
                        + "with the extension (--extensions)."
                );

            case AuthorizerAction.CreateIndex:
            case AuthorizerAction.CreateTable:
            case AuthorizerAction.CreateTrigger:
            case AuthorizerAction.CreateView:
            case AuthorizerAction.CreateVirtualTable:
            case AuthorizerAction.DropIndex:
            case AuthorizerAction.DropTable:
            case AuthorizerAction.DropTrigger:
            case AuthorizerAction.DropView:
            case AuthorizerAction.DropVirtualTable:
            case AuthorizerAction.AlterTable:
            case AuthorizerAction.CreateTempIndex:
            case AuthorizerAction.CreateTempTable:
            case AuthorizerAction.CreateTempView:
            case AuthorizerAction.DropTempIndex:
            case AuthorizerAction.DropTempTable:
            case AuthorizerAction.DropTempView:
                NoteSchema(action, action == AuthorizerAction.AlterTable ? second : first, schema);
                return IsInternal(first) || IsInternal(second) ? RefuseInternal() : Allow;

            case AuthorizerAction.Transaction:
            case AuthorizerAction.Savepoint:
                return Refuse(
                    $"{(action == AuthorizerAction.Savepoint ? "Savepoints" : Text(first))} cannot be sent as a statement; "
                        + "send the statements together in \"transaction\", which executes all or none of them."
                );

            case AuthorizerAction.Attach:
            case AuthorizerAction.Detach:
                return Refuse(
                    "ATTACH, DETACH and VACUUM INTO are not available: specify the database in \"database\", "
                        + "and copy databases with a backup."
                );

            default:
                return Refuse($"SQLite requested an unknown action ({(int)action}).");
        }
    }

    /// <summary>Returns why a client's statement cannot read a table of the main schema, or null. It does not set a refusal.</summary>
    public string? FindReadRefusal(string table) => FindReadRefusal(Encoding.UTF8.GetBytes(table), "main"u8, isIndirect: true);

    /// <summary>Sets <see cref="Refusal"/>, and returns the code with which the callback denies an operation.</summary>
    public int Refuse(string reason)
    {
        Refusal = reason;
        return Sqlite3.Deny;
    }

    /// <inheritdoc cref="IsUndeclaredShadow(ReadOnlySpan{byte})"/>
    public bool IsUndeclaredShadow(string table) => IsUndeclaredShadow(Encoding.UTF8.GetBytes(table));

    /// <summary>Records that a write called <c>total_changes()</c> or one of <see cref="OwnStateFunctions"/>.</summary>
    public void RefuseOwnStateFunction() =>
        Refusal =
            "total_changes(), sqlite_version(), sqlite_source_id(), sqlite_compileoption_*() and the like are not available in writes, "
            + "nor in the defaults and triggers that writes use: their results may differ between replicas. "
            + "Send the values as parameters.";

    /// <summary>Records that a column default called an extension's function that is not deterministic.</summary>
    public void RefuseUnstableFunction() =>
        Refusal =
            "A column default calls a function that its extension does not declare as deterministic, so replicas could differ. "
            + "Query the function first, and send the value as a parameter.";

    /// <summary>
    /// Records a call of <c>fts5_locale()</c>. Calling the function in a query instead would not help, because its result is valid on one
    /// connection only.
    /// </summary>
    public void RefuseLocaleFunction() =>
        Refusal =
            "fts5_locale() is not available in writes: its value would differ between replicas. Insert the text "
            + "without it, because SQLite's "
            + "tokenizers ignore locales.";

    private static bool IsUnsupportedTemporary(AuthorizerAction action, ReadOnlySpan<byte> first, ReadOnlySpan<byte> schema) =>
        action switch
        {
            AuthorizerAction.CreateTempTrigger or AuthorizerAction.DropTempTrigger => true,
            AuthorizerAction.AlterTable => Is(first, "temp"u8),
            AuthorizerAction.Analyze or AuthorizerAction.CreateVirtualTable => Is(schema, "temp"u8),
            AuthorizerAction.CreateTable or AuthorizerAction.CreateTempTable => Is(schema, "temp"u8) && StartsWith(first, "sqlite_stat"u8),
            AuthorizerAction.Pragma => Is(schema, "temp"u8) && KnownPragmas.UseOf(Text(first)) == PragmaUse.Stored,
            _ => false,
        };

    private static bool IsSchemaTable(ReadOnlySpan<byte> table) => Is(table, "sqlite_master"u8) || Is(table, "sqlite_temp_master"u8);

    /// <summary>The table that an operation creates, changes or drops; empty for other operations.</summary>
    private static ReadOnlySpan<byte> ChangedTableOf(AuthorizerAction action, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) =>
        action switch
        {
            AuthorizerAction.Insert or AuthorizerAction.Update or AuthorizerAction.Delete => first,
            AuthorizerAction.CreateTable or AuthorizerAction.DropTable => first,
            AuthorizerAction.AlterTable or AuthorizerAction.CreateIndex or AuthorizerAction.CreateTrigger => second,
            _ => [],
        };

    /// <summary>Whether a name is like those of <see cref="StoredTables.UndeclaredShadows"/>, which SQLite does not protect.</summary>
    private bool IsUndeclaredShadow(ReadOnlySpan<byte> table) =>
        table is [.. var start, >= (byte)'0' and <= (byte)'9', >= (byte)'0' and <= (byte)'9']
        && "_vector_chunks"u8 is var suffix
        && start.Length >= suffix.Length
        && Is(start[^suffix.Length..], suffix)
        && extensions.HasModule("vec0");

    /// <summary>
    /// Whether a client reads the real <c>sqlite_master</c>, where <see cref="SchemaListing"/> could not replace it. Schema statements read
    /// it themselves, but <c>CREATE TABLE ... AS</c> only after its query. <see cref="InnerQueries"/> covers the execution.
    /// </summary>
    private bool ReadsStoredSchema(ReadOnlySpan<byte> table, ReadOnlySpan<byte> schema, bool isIndirect) =>
        (Is(table, "sqlite_master"u8) || Is(table, "sqlite_schema"u8))
        && !Is(schema, "temp"u8)
        && (isIndirect || IsCheckingQuery || (_preparing && !_hasUpdatedSchema && _schemaSummary?.Operation is null or "CREATE TABLE"));

    /// <summary>The rules for reading a table. <see cref="OpenedTables"/> must know the names of all tables that they refuse.</summary>
    private string? FindReadRefusal(ReadOnlySpan<byte> table, ReadOnlySpan<byte> schema, bool isIndirect) =>
        IsInternal(table) ? InternalRefusal
        : IsInWrite && ReadsStoredSchema(table, schema, isIndirect)
            ? "A write cannot read sqlite_master through a view, a trigger, a virtual table or IN: it would see internal tables, and "
                + "have a different result during a restore. Nothing was changed; select FROM sqlite_master in the statement itself, "
                + "for example to copy its rows into an ordinary table."
        : IsInWrite && StartsWith(table, "pragma_"u8) && !IsAlterTableCheck(table)
            ? $"The table \"{Text(table)}\" cannot be read in a write: its content may differ between replicas. "
                + "Query it first and send the values as parameters."
        // SchemaListing could not replace it, so it would return the counter of whichever connection executes it.
        : Is(table, "pragma_data_version"u8) ? "pragma_data_version is not available here; select FROM it in the query itself."
        : null;

    private int DecideRowWrite(AuthorizerAction action, ReadOnlySpan<byte> table, bool isIndirect)
    {
        if (IsInternal(table))
        {
            return RefuseInternal();
        }

        // Every schema statement writes to these tables, and so does the first use of an eponymous virtual table, without a real change.
        // SQLite itself rejects writes by users (defensive mode).
        if (!IsSchemaTable(table) && _preparing)
        {
            _rows = true;
            _writtenTables.Add(Text(table));
            _rowSummary ??= new(NameOf(action), _writtenTables[0]);
            _statistics |= StartsWith(table, "sqlite_stat"u8);
            MayHaveOpenedVirtualTable |= !isIndirect && _writtenTables[^1] != _writtenTables[0];
        }

        _hasUpdatedSchema |= IsSchemaTable(table) && action == AuthorizerAction.Update;

        return Allow;
    }

    private int DecidePragma(ReadOnlySpan<byte> pragma, ReadOnlySpan<byte> argument, bool hasArgument)
    {
        // Full-text search and R-Trees use these three themselves.
        if (!hasArgument && (Is(pragma, "data_version"u8) || Is(pragma, "page_size"u8) || Is(pragma, "encoding"u8)))
        {
            if (_preparing)
            {
                (_pragma, MayHaveOpenedVirtualTable) = (Text(pragma), true);
            }

            return Allow;
        }

        var name = Text(pragma);
        var use = KnownPragmas.UseOf(name);

        // During execution, this comes only from ALTER TABLE, which checks the rows for a new constraint.
        var isConstraintCheck = !_preparing && Context.IsAlterTable && Is(pragma, "quick_check"u8);
        if (
            forWrites
            && (!IsDescribing || use == PragmaUse.Maintain)
            && !isConstraintCheck
            && use is not (PragmaUse.None or PragmaUse.DescribeContent or PragmaUse.Stored)
        )
        {
            return RefusePragma(name);
        }

        var isSetting = use is PragmaUse.Read or PragmaUse.Tune or PragmaUse.Report or PragmaUse.Transaction;
        if (use == PragmaUse.None || (isSetting && hasArgument && !Context.MaySetPragma))
        {
            return Refuse(
                $"PRAGMA {name} is not available{(use == PragmaUse.None ? "" : " with a value")}. Available: {KnownPragmas.List}."
            );
        }

        // These come from pragma_database_list, which would return the file's path, and from pragma_secure_delete, which would confirm a
        // setting that does not cover the change feed and the log.
        if (name is KnownPragmas.DatabaseList or KnownPragmas.SecureDelete)
        {
            return Ignore;
        }

        // During execution, this comes from pragma_table_info() and similar functions, with which clients list all tables. They get no rows
        // for internal tables.
        return !IsInternal(argument) && !StartsWith(argument, "sqlite_autoindex__distdb_"u8) ? Allow
            : _preparing ? RefuseInternal()
            : Ignore;
    }

    private void NoteSchema(AuthorizerAction action, ReadOnlySpan<byte> name, ReadOnlySpan<byte> schema)
    {
        if (_preparing)
        {
            HasSeenSchemaStatement = true;
            _temporary |= Is(schema, "temp"u8);
            _schema |= !Is(schema, "temp"u8);
            _schemaSummary ??= new(NameOf(action), Text(name));
            Context = Context with { IsAlterTable = _schemaSummary.Operation == NameOf(AuthorizerAction.AlterTable) };
        }
    }

    /// <summary>Whether this is the table with which <c>ALTER TABLE</c> checks the rows for a new constraint.</summary>
    private bool IsAlterTableCheck(ReadOnlySpan<byte> table) => Context.IsAlterTable && Is(table, "pragma_quick_check"u8);

    /// <summary>
    /// Whether <c>ALTER TABLE</c> calls a function that writers replace. To check the rows for a new constraint, SQLite uses its built-in
    /// functions even if they were replaced (findings/sqlite-add-check-ignores-overrides.sh).
    /// </summary>
    private bool IsReplacedInNewConstraint(ReadOnlySpan<byte> function) =>
        _preparing
        && Context.IsAlterTable
        && (
            Is(function, "random"u8)
            || Is(function, "randomblob"u8)
            || Is(function, "total_changes"u8)
            || OwnStateFunctions.Contains(Text(function))
            || MathFunctions.Contains(Text(function))
        )
        && Context.MayCall(Text(function));

    private static string NameOf(AuthorizerAction action) =>
        action switch
        {
            AuthorizerAction.Insert => "INSERT",
            AuthorizerAction.Update => "UPDATE",
            AuthorizerAction.Delete => "DELETE",
            AuthorizerAction.Analyze => "ANALYZE",
            AuthorizerAction.Reindex => "REINDEX",
            AuthorizerAction.CreateIndex => "CREATE INDEX",
            AuthorizerAction.CreateTable or AuthorizerAction.CreateVirtualTable => "CREATE TABLE",
            AuthorizerAction.CreateTrigger => "CREATE TRIGGER",
            AuthorizerAction.CreateView => "CREATE VIEW",
            AuthorizerAction.DropIndex => "DROP INDEX",
            AuthorizerAction.DropTable or AuthorizerAction.DropVirtualTable => "DROP TABLE",
            AuthorizerAction.DropTrigger => "DROP TRIGGER",
            AuthorizerAction.DropView => "DROP VIEW",
            AuthorizerAction.CreateTempIndex => "CREATE INDEX",
            AuthorizerAction.CreateTempTable => "CREATE TABLE",
            AuthorizerAction.CreateTempView => "CREATE VIEW",
            AuthorizerAction.DropTempIndex => "DROP INDEX",
            AuthorizerAction.DropTempTable => "DROP TABLE",
            AuthorizerAction.DropTempView => "DROP VIEW",
            AuthorizerAction.AlterTable => "ALTER TABLE",
            _ => throw new ArgumentOutOfRangeException(nameof(action), action, null),
        };

    private int RefusePragma(string pragma) =>
        Refuse(
            $"PRAGMA {pragma} is not available in writes, because its value may differ between replicas. Send it with command \"query\"."
        );

    private int RefuseInternal() => Refuse(InternalRefusal);

    private static bool IsInternal(ReadOnlySpan<byte> name) => StartsWith(name, "_distdb_"u8);

    private static bool Is(ReadOnlySpan<byte> name, ReadOnlySpan<byte> other) => Ascii.EqualsIgnoreCase(name, other);

    private static bool StartsWith(ReadOnlySpan<byte> name, ReadOnlySpan<byte> prefix) =>
        name.Length >= prefix.Length && Ascii.EqualsIgnoreCase(name[..prefix.Length], prefix);

    private static string Text(ReadOnlySpan<byte> utf8) => Encoding.UTF8.GetString(utf8);
}
