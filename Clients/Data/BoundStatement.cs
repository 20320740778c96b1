using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>A statement with its parameter values.</summary>
/// <param name="Sql">The SQL without a semicolon.</param>
/// <param name="Values">Values in the order of SQLite's parameter numbers.</param>
internal sealed record BoundStatement(string Sql, IReadOnlyList<SqlValue> Values)
{
    /// <summary>A statement without an effect.</summary>
    public static BoundStatement Nothing { get; } = new("SELECT 1", []);

    /// <summary>Whether the first keyword guarantees that the statement is read-only. Other statements may be read-only, too.</summary>
    public bool IsKnownRead { get; } = FirstWord(Sql) is "SELECT" or "VALUES" or "EXPLAIN";

    /// <summary>Whether the statement may be read-only. All others write or are invalid.</summary>
    public bool MayRead => IsKnownRead || FirstWord(Sql) is "WITH" or "PRAGMA";

    /// <summary>Splits a command text into statements and binds their parameters.</summary>
    /// <exception cref="InvalidOperationException">A value is missing or has a type that SQLite cannot store; nothing was sent.</exception>
    public static IReadOnlyList<BoundStatement> Of(string text, IReadOnlyList<DistDbParameter> parameters)
    {
        var statements = new List<BoundStatement>();
        var places = 0;
        foreach (var statement in StatementSplitter.Split(text))
        {
            statements.Add(new(statement.Text, Bind(statement.Text, parameters, ref places)));
        }

        return statements;
    }

    /// <summary>
    /// Returns a statement with the same columns but no rows; null if this is impossible without executing the statement.
    /// </summary>
    public BoundStatement? WithoutRows() =>
        FirstWord(Sql) switch
        {
            "SELECT" or "VALUES" or "WITH" => new($"SELECT * FROM ({StatementSplitter.CloseComment(Sql)}) LIMIT 0", Values),
            "EXPLAIN" => this,
            "PRAGMA" when !Sql.Contains('=') => this,
            _ => null,
        };

    private static SqlValue[] Bind(string sql, IReadOnlyList<DistDbParameter> parameters, ref int places)
    {
        var names = ParameterNames.Find(sql);
        if (names.Count == 0)
        {
            return [];
        }

        var unnamed = parameters.Where(parameter => parameter.ParameterName.Length == 0).ToArray();
        var inOrder = unnamed.Length > 0 ? unnamed : parameters;
        var values = new SqlValue[names.Count];
        List<string>? missing = null;
        for (var i = 0; i < names.Count; i++)
        {
            var parameter = names[i] switch
            {
                // Positional parameters continue across the statements of a command.
                null => inOrder.ElementAtOrDefault(places++),
                ['?', ..] => FindNamed(parameters, names[i]!) ?? inOrder.ElementAtOrDefault(i),
                var name => FindNamed(parameters, name),
            };
            if (parameter is null)
            {
                (missing ??= []).Add(names[i] ?? $"? (number {i + 1})");
            }
            else
            {
                values[i] = ParameterValue.Of(parameter);
            }
        }

        return missing is null
            ? values
            : throw new InvalidOperationException(
                $"Values are missing for these parameters: {string.Join(", ", missing)}. Nothing was sent."
            );
    }

    private static DistDbParameter? FindNamed(IReadOnlyList<DistDbParameter> parameters, string name)
    {
        DistDbParameter? bare = null;
        foreach (var parameter in parameters)
        {
            if (parameter.ParameterName == name)
            {
                return parameter;
            }

            if (bare is null && parameter.ParameterName.AsSpan().SequenceEqual(name.AsSpan(1)))
            {
                bare = parameter;
            }
        }

        return bare;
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
