using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Structured;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Query;

/// <summary>The fields of a request. Each field was checked individually; <see cref="ToRequest"/> checks their combination.</summary>
internal sealed class RequestFields(CommandKind kind)
{
    public CommandKind Kind { get; } = kind;

    public string? Query { get; set; }

    public StatementParameters? Parameters { get; set; }

    public List<Statement>? Transaction { get; set; }

    public SessionCounters? Counters { get; set; }

    public string? Database { get; set; }

    public string? Id { get; set; }

    public string? Consistency { get; set; }

    public long MinIndex { get; set; }

    public long? StalenessMaxMs { get; set; }

    public long? TimeoutMs { get; set; }

    public long? RowsMax { get; set; }

    public string? Table { get; set; }

    /// <summary>The columns of a new table.</summary>
    public List<ColumnDefinition>? Definitions { get; set; }

    /// <summary>The rows to insert.</summary>
    public List<IReadOnlyList<ColumnValue>>? Rows { get; set; }

    /// <summary>The new values for an update.</summary>
    public List<ColumnValue>? Row { get; set; }

    public List<Comparison>? Conditions { get; set; }

    /// <summary>The columns to return.</summary>
    public List<string>? Columns { get; set; }

    public List<Ordering>? Order { get; set; }

    public long? Limit { get; set; }

    public long Offset { get; set; }

    /// <summary><c>if_exists</c> or <c>if_not_exists</c>.</summary>
    public bool IsLenient { get; set; }

    /// <summary>The database of which a new one is a copy.</summary>
    public string? Template { get; set; }

    /// <summary>Whether foreign keys are enforced: in a new database, or during this write.</summary>
    public bool ForeignKeys { get; set; } = true;

    /// <summary><c>wait</c>: whether the client waits for the result of the write.</summary>
    public bool Waits { get; set; } = true;

    /// <summary><c>offline</c>: whether the write may wait in the outbox.</summary>
    public bool IsOffline { get; set; }

    /// <summary><c>all</c>: confirms that a missing condition is intended.</summary>
    public bool IsForAll { get; set; }

    /// <summary>Returns an idempotency key or null as it is.</summary>
    /// <exception cref="RequestRejectedException">It is empty or too long.</exception>
    public static string? RequireValidId(string? id) =>
        id is { Length: 0 or > WriteCommand.IdempotencyKeyLengthMax }
            ? throw StrictJson.Bad($"\"id\" must have 1 to {WriteCommand.IdempotencyKeyLengthMax} characters.")
            : id;

    /// <exception cref="RequestRejectedException">A field is missing, or the combination is invalid.</exception>
    public QueryRequest ToRequest()
    {
        _ = RequireValidId(Id);
        var level = (Consistency ?? (IsOffline ? "tentative" : null)) switch
        {
            "tentative" => new ReadConsistency { IsTentative = true },
            null when StalenessMaxMs is not null => default,
            null or "local" or "leased" or "strong" => ConsistencyParameter.Parse(Consistency),
            _ => throw StrictJson.Bad($"Unknown consistency \"{Consistency}\"; use \"local\", \"leased\", \"strong\" or \"tentative\"."),
        };
        if (IsOffline && !Waits)
        {
            throw StrictJson.Bad("\"offline\": true cannot be combined with \"wait\": false. Nothing was done; omit one of them.");
        }

        var body = Body();
        if (body.Operation is CopyDatabaseOperation && !Waits)
        {
            throw StrictJson.Bad("A template cannot be copied with \"wait\": false. Nothing was done; omit \"wait\".");
        }

        return body with
        {
            Command = Kind,
            Id = Id,
            Counters = Counters,
            IsDetached = !Waits,
            IsOffline = IsOffline,
            Consistency = level with
            {
                MinIndex = new(MinIndex),
                StalenessMax = StalenessMaxMs is { } age ? TimeSpan.FromMilliseconds(age) : null,
            },
            Timeout = TimeoutMs is { } ms ? TimeSpan.FromMilliseconds(ms) : null,
            RowsMax = RowsMax,
        };
    }

    private QueryRequest Body() =>
        Kind switch
        {
            CommandKind.Exec when Transaction is not null => TransactionRequest(Transaction),
            CommandKind.Exec or CommandKind.Query or CommandKind.Run => SqlRequest(),
            CommandKind.CreateDatabase or CommandKind.DropDatabase => new()
            {
                IsQuery = false,
                Statements = [],
                IsTransaction = false,
                Operation = DatabaseStatement.Operation(
                    Database ?? throw Missing("database", "the name of the database"),
                    Kind == CommandKind.CreateDatabase,
                    IsLenient,
                    ForeignKeys,
                    Template
                ),
            },
            _ => StructuredRequest(),
        };

    private QueryRequest TransactionRequest(List<Statement> statements)
    {
        if (Query is not null || Parameters is not null)
        {
            throw StrictJson.Bad("\"transaction\" cannot be combined with \"query\" and \"params\".");
        }

        for (var i = 0; i < statements.Count; i++)
        {
            if (DatabaseStatement.Parse(statements[i].Sql) is not null)
            {
                throw StrictJson.Bad(
                    $"\"transaction[{i}]\" creates or drops a database, which cannot be part of a transaction. "
                        + "Nothing was done; send it separately in \"query\"."
                );
            }
        }

        return new()
        {
            IsQuery = false,
            Statements = statements,
            IsTransaction = true,
            Database = NamedDatabase(),
            WithoutForeignKeys = !ForeignKeys,
        };
    }

    private QueryRequest SqlRequest()
    {
        var sql = Query ?? throw Missing("query", "the SQL");
        var operation = DatabaseStatement.Parse(sql);
        if (operation is not null && Kind == CommandKind.Query)
        {
            throw QueryService.NotAQuery();
        }

        if (operation is not null && !ForeignKeys)
        {
            throw StrictJson.Bad(
                "\"foreign_keys\" is valid only for statements that change rows or tables. Nothing was done; to "
                    + "create a database without foreign keys, "
                    + "use CREATE DATABASE name WITH foreign_keys = off."
            );
        }

        return operation is not null && Parameters is { Positional: not { Count: 0 } }
            ? throw StrictJson.Bad(
                "Statements that create or drop a database cannot have \"params\". Nothing was done; write the name in the statement."
            )
            : new()
            {
                IsQuery = Kind is CommandKind.Query or CommandKind.Run,
                Statements = operation is null ? [new(sql, Parameters ?? StatementParameters.None)] : [],
                IsTransaction = false,
                Operation = operation,
                Database = NamedDatabase(),
                WithoutForeignKeys = !ForeignKeys,
            };
    }

    private QueryRequest StructuredRequest()
    {
        var table = Table ?? throw Missing("table", "the name of the table");
        var statements = StructuredSql.Compile(
            Kind switch
            {
                CommandKind.CreateTable => new CreateTableCommand(
                    table,
                    Definitions
                        ?? throw Missing(
                            "columns",
                            "an object that maps columns to types, such as {\"id\": \"INTEGER PRIMARY KEY\", \"name\": \"TEXT\"}"
                        ),
                    IsLenient
                ),
                CommandKind.DropTable => new DropTableCommand(table, IsLenient),
                CommandKind.Insert => new InsertCommand(
                    table,
                    Rows ?? throw Missing("data", "a row, such as {\"id\": 1}, or an array of rows; {} is a row with default values")
                ),
                CommandKind.Update => new UpdateCommand(
                    table,
                    Row is { Count: > 0 } ? Row : throw Missing("data", "the new values, such as {\"name\": \"Ann\"}"),
                    ConditionsOrAll()
                ),
                CommandKind.Delete => new DeleteCommand(table, ConditionsOrAll()),
                CommandKind.Search => new SearchCommand(table, Conditions ?? [], Columns, Order ?? [], Limit, Offset),
                _ => throw new System.Diagnostics.UnreachableException(Kind.ToString()),
            }
        );
        return new()
        {
            IsQuery = Kind == CommandKind.Search,
            Statements = statements,
            IsTransaction = statements.Count > 1,
            CombinesResults = true,
            Database = NamedDatabase(),
        };
    }

    private List<Comparison> ConditionsOrAll()
    {
        var conditions = Conditions ?? [];
        return (conditions.Count > 0, IsForAll) switch
        {
            (false, false) => throw StrictJson.Bad(
                "\"condition\" is missing or empty. Nothing was done; to apply the command to all rows, set \"all\": true."
            ),
            (true, true) => throw StrictJson.Bad("\"all\": true and \"condition\" cannot be used together. Nothing was done."),
            _ => conditions,
        };
    }

    private DatabaseName NamedDatabase() =>
        Database is null ? DatabaseName.Main
        : DatabaseName.TryParse(Database, out var name) ? name
        : throw new RequestRejectedException(
            FailureCode.NoSuchDatabase,
            $"\"{Database}\" is not a valid database name: {DatabaseName.Rule}. Nothing was done; GET /databases lists the existing ones."
        );

    private static RequestRejectedException Missing(string field, string what) =>
        StrictJson.Bad($"\"{field}\" is missing; it must be {what}.");
}
