using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>A statement with its parameter values.</summary>
/// <param name="Sql">The SQL without a semicolon.</param>
/// <param name="Values">Values in the order of SQLite's parameter numbers.</param>
internal sealed record BoundStatement(string Sql, IReadOnlyList<SqlValue> Values)
{
    /// <summary>
    /// With more parameters, their names are not sent, because they would cost the node more than a few milliseconds. Smaller statements
    /// keep them for the query history, and for the names of columns such as <c>SELECT @a</c>.
    /// </summary>
    private const int NamesMax = 1000;

    /// <summary>A statement without an effect.</summary>
    public static BoundStatement Nothing { get; } = new("SELECT 1", []);

    /// <summary>The number of rows that it must return or, without columns, change; null for any.</summary>
    public long? ExpectedRows { get; init; }

    /// <summary>The <see cref="Values"/> that come from earlier results instead, by position; null for none.</summary>
    public IReadOnlyDictionary<int, ResultReference>? References { get; init; }

    /// <summary>The query whose columns it returns without rows; null for other statements.</summary>
    public string? Described { get; private init; }

    /// <summary>Whether the first keyword guarantees that the statement is read-only. Other statements may be read-only, too.</summary>
    public bool IsKnownRead { get; } = FirstWord(Sql) is "SELECT" or "VALUES" or "EXPLAIN";

    /// <summary>The parsed statement if it is a <c>PRAGMA</c>; otherwise null.</summary>
    public Pragma? Pragma { get; } = Pragma.Parse(Sql);

    /// <summary>The parsed statement if it begins or ends a transaction or savepoint; otherwise null.</summary>
    public TransactionControl? Control { get; } =
        FirstWord(Sql) is "BEGIN" or "COMMIT" or "END" or "ROLLBACK" or "SAVEPOINT" or "RELEASE" ? TransactionControl.Parse(Sql) : null;

    /// <summary>Whether the statement may be read-only. All others write or are invalid.</summary>
    public bool MayRead => IsKnownRead || FirstWord(Sql) is "WITH" or "PRAGMA";

    /// <summary>Whether the statement is read-only if it is valid. Slower than <see cref="IsKnownRead"/>, and complete.</summary>
    public bool IsRead =>
        IsKnownRead
        || Pragma is { IsStored: false } or { Argument: null }
        || (MayRead && new ScriptStatement(Sql, 1).Verb is "SELECT" or "VALUES");

    /// <summary>Whether the <see cref="Session"/> executes it, not a node.</summary>
    public bool IsOfSession => Control is not null || Pragma is { IsOfSession: true };

    /// <summary>Whether only the master may accept it.</summary>
    public bool MayChangeSchema =>
        FirstWord(Sql) is "CREATE" or "ALTER" or "DROP" or "ANALYZE" or "REINDEX" || Pragma is { IsStored: true, Argument: not null };

    /// <summary>Whether it cannot share a write with other statements: its result depends on the node, or it is about a database.</summary>
    public bool StandsAlone =>
        Pragma is { IsStored: false }
        || (IsRead && ReadsStateOfNode(Sql))
        || (MayChangeSchema && new ScriptStatement(Sql, 1).FirstWords(2) is ["CREATE" or "DROP", "DATABASE"]);

    /// <summary>Whether it creates a temporary table or view.</summary>
    public bool CreatesTemporary =>
        FirstWord(Sql) is "CREATE"
        && new ScriptStatement(Sql, 1).FirstWords(7)
            is [_, "TEMP" or "TEMPORARY", ..]
                or [_, _, "TEMP" or "temp", ".", ..]
                or [_, _, "IF", _, _, "TEMP" or "temp", "."];

    /// <summary>Splits a command text into statements and binds their parameters.</summary>
    /// <exception cref="InvalidOperationException">A value is missing or has a type that SQLite cannot store; nothing was sent.</exception>
    public static IReadOnlyList<BoundStatement> Of(string text, IReadOnlyList<DistDbParameter> parameters)
    {
        var statements = new List<BoundStatement>();
        var lookup = new ParameterLookup(parameters);
        foreach (var statement in StatementSplitter.Split(text))
        {
            statements.Add(Bind(statement.Text, lookup));
        }

        return statements;
    }

    /// <summary>
    /// Returns a statement with the same columns but no rows; null if this is impossible without executing the statement.
    /// </summary>
    public BoundStatement? WithoutRows() =>
        FirstWord(Sql) switch
        {
            "SELECT" or "VALUES" or "WITH" => new($"SELECT * FROM ({StatementSplitter.CloseComment(Sql)}) LIMIT 0", Values)
            {
                Described = Sql,
            },
            "EXPLAIN" => this,
            "PRAGMA" when !Sql.Contains('=') => this,
            _ => null,
        };

    /// <summary>Returns a query for the origin of this statement's columns; null for a statement whose columns have none.</summary>
    public BoundStatement? DescribeColumns() =>
        Pragma is null && FirstWord(Sql) != "EXPLAIN"
            ? new($"PRAGMA {Pragma.ResultInfo}('{(Described ?? Sql).Replace("'", "''")}')", [])
            : null;

    private static BoundStatement Bind(string sql, ParameterLookup parameters)
    {
        var names = ParameterNames.Find(sql);
        var values = new SqlValue[names.Count];
        Dictionary<int, ResultReference>? references = null;
        List<string>? missing = null;
        for (var i = 0; i < names.Count; i++)
        {
            switch (parameters.Take(names[i], i))
            {
                case null:
                    (missing ??= []).Add(names[i] ?? $"? (number {i + 1})");
                    break;
                case { Value: ResultReference reference }:
                    (references ??= [])[i] = reference;
                    break;
                case var parameter:
                    values[i] = ParameterValue.Of(parameter);
                    break;
            }
        }

        return missing is null
            ? new(names.Count > NamesMax ? ParameterNames.Anonymize(sql) : sql, values) { References = references }
            : throw new InvalidOperationException(
                $"Values are missing for these parameters: {string.Join(", ", missing)}. Nothing was sent."
            );
    }

    private static bool ReadsStateOfNode(string sql)
    {
        var tokens = new SqlTokens(sql);
        while (!tokens.AtEnd && !tokens.IsKeyword("EXPLAIN") && !tokens.IsKeyword("sqlite_version"))
        {
            if (tokens.Take() is (SqlTokenKind.Word, var word) && word.StartsWith("pragma_", StringComparison.OrdinalIgnoreCase))
            {
                return true;
            }
        }

        return !tokens.AtEnd;
    }

    private static string FirstWord(string sql)
    {
        var length = 0;
        while (length < sql.Length && char.IsAsciiLetter(sql[length]))
        {
            length++;
        }

        return sql[..length].ToUpperInvariant();
    }
}
