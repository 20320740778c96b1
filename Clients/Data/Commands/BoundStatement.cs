using DistDb.Data.Calls;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>A statement with its parameter values.</summary>
/// <param name="Sql">The SQL without a semicolon.</param>
/// <param name="Values">Values in the order of SQLite's parameter numbers.</param>
internal sealed record BoundStatement(string Sql, IReadOnlyList<SqlValue> Values) : StatementShape(Sql)
{
    /// <summary>
    /// With more parameters, their names are not sent, because they would cost the node more than a few milliseconds. Smaller statements
    /// keep them for the query history, and for the names of columns such as <c>SELECT @a</c>.
    /// </summary>
    private const int NamesMax = 1000;

    /// <summary>
    /// The statements of each command text, without values, and the names of their parameters. Of the comments before a statement, only
    /// <see cref="OwnQuery.Prefix"/> is sent.
    /// </summary>
    private static readonly ParseCache<(BoundStatement Statement, IReadOnlyList<string?> Names)[]> _texts = new(text =>
        [
            .. from statement in StatementSplitter.Split(text)
            let names = ParameterNames.Find(statement.Text)
            let prefix = text.StartsWith(OwnQuery.Prefix, StringComparison.Ordinal) ? OwnQuery.Prefix : ""
            select (new BoundStatement(prefix + TextFor(statement.Text, names.Count), []), names),
        ]
    );

    /// <summary>A statement without an effect.</summary>
    public static BoundStatement Nothing { get; } = new("SELECT 1", []);

    /// <summary>The number of rows that it must return or, without columns, change; null for any.</summary>
    public long? ExpectedRows { get; init; }

    /// <summary>The <see cref="Values"/> that come from earlier results instead, by position; null for none.</summary>
    public IReadOnlyDictionary<int, ResultReference>? References { get; init; }

    /// <summary>The query whose columns it returns without rows; null for other statements.</summary>
    public string? Described { get; private init; }

    /// <summary>Splits a command text into statements and binds their parameters.</summary>
    /// <exception cref="InvalidOperationException">A value is missing or has a type that SQLite cannot store; nothing was sent.</exception>
    public static IReadOnlyList<BoundStatement> Of(string text, IReadOnlyList<DistDbParameter> parameters)
    {
        var lookup = new ParameterLookup(parameters);
        return Array.ConvertAll(_texts.Get(text), parsed => parsed.Statement.Bind(parsed.Names, lookup));
    }

    /// <summary>Returns what a node needs of it.</summary>
    public CallStatement ForCall() => new(Sql, Values, ExpectedRows, References);

    public BoundStatement WithValues(IReadOnlyList<SqlValue> values) =>
        values.Count > NamesMax ? new(TextFor(Sql, values.Count), values) : this with { Values = values };

    /// <summary>
    /// Returns a statement with the same columns but no rows; null if this is impossible without executing the statement.
    /// </summary>
    public BoundStatement? WithoutRows() =>
        FirstWord switch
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
        Pragma is null && FirstWord != "EXPLAIN" ? new($"PRAGMA {Pragma.ResultInfo}({SqlName.Literal(Described ?? Sql)})", []) : null;

    private static string TextFor(string sql, int parameterCount) => parameterCount > NamesMax ? ParameterNames.Anonymize(sql) : sql;

    private BoundStatement Bind(IReadOnlyList<string?> names, ParameterLookup parameters)
    {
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
            ? this with
            {
                Values = values,
                References = references,
            }
            : throw new InvalidOperationException(
                $"Values are missing for these parameters: {string.Join(", ", missing)}. Nothing was sent."
            );
    }
}
