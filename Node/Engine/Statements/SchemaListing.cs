using System.Text;
using DistDb.Data.Core;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Hides the internal tables from clients that list tables (docs/design/determinism.md). In their statements, <c>sqlite_master</c>,
/// <c>sqlite_schema</c> and <c>pragma_table_list</c> are replaced by equivalents without those tables. Also hides the path of the node's
/// files in <c>pragma_database_list</c>, and the counter of the node's connection in <c>pragma_data_version</c>.
/// </summary>
internal static class SchemaListing
{
    /// <summary>The result of <c>PRAGMA database_list</c>.</summary>
    public const string Databases = "SELECT 0 AS seq, 'main' AS name, '' AS file";

    private const string TableList = "pragma_table_list";
    private const string DatabaseList = "pragma_database_list";
    private const string DataVersion = "pragma_data_version";

    private static readonly string[] _names = ["sqlite_master", "sqlite_schema", TableList, DatabaseList, DataVersion];

    /// <summary>Keywords that may follow a table in FROM, so they are not its alias.</summary>
    private static readonly HashSet<string> _keywords = new(
        [
            "CROSS",
            "EXCEPT",
            "FULL",
            "GROUP",
            "HAVING",
            "INDEXED",
            "INNER",
            "INTERSECT",
            "JOIN",
            "LEFT",
            "LIMIT",
            "NATURAL",
            "NOT",
            "ON",
            "ORDER",
            "OUTER",
            "RETURNING",
            "RIGHT",
            "SET",
            "UNION",
            "USING",
            "WHERE",
            "WINDOW",
        ],
        StringComparer.OrdinalIgnoreCase
    );

    /// <summary>Keywords that end the list of tables in a FROM clause.</summary>
    private static readonly HashSet<string> _clauses = new(
        ["EXCEPT", "GROUP", "HAVING", "INTERSECT", "LIMIT", "ORDER", "RETURNING", "SELECT", "SET", "UNION", "VALUES", "WHERE", "WINDOW"],
        StringComparer.OrdinalIgnoreCase
    );

    /// <summary>An SQL condition for the columns <c>type</c> and <c>name</c>, which is true for the objects that clients see.</summary>
    public static string IsListed { get; } = $"{IsOfUser("name")} AND (type, name) <> ('view', '{ImportRecord.View}')";

    /// <summary>An SQL condition that is true for names of user tables.</summary>
    public static string IsOfUser(string column) =>
        $"substr({column}, 1, {InternalSchema.Prefix.Length}) <> '{InternalSchema.Prefix}' COLLATE NOCASE";

    /// <summary>Returns the statement that SQLite executes instead of the client's.</summary>
    /// <param name="replacements">The replaced parts, in order. SQLite names a column without an alias by its text, in which the
    /// replacement must not be visible.</param>
    public static string Hide(string sql, Connection connection, out IReadOnlyList<Replacement> replacements)
    {
        replacements = [];
        if (
            !_names.Any(n => sql.Contains(n, StringComparison.OrdinalIgnoreCase))
            || IsStored(new(sql))
            || Find(sql, connection) is not { Count: > 0 } found
        )
        {
            return sql;
        }

        var replaced = new StringBuilder();
        var copied = 0;
        foreach (var one in found)
        {
            replaced.Append(sql, copied, one.Start - copied).Append(one.Text);
            copied = one.Start + one.Original.Length;
        }

        replacements = found;
        return replaced.Append(sql, copied, sql.Length - copied).ToString();
    }

    /// <summary>Whether the statement creates a view or a trigger, whose text must not change.</summary>
    private static bool IsStored(SqlTokens tokens)
    {
        if (!tokens.TakeKeyword("CREATE"))
        {
            return false;
        }

        _ = tokens.TakeKeyword("TEMP") || tokens.TakeKeyword("TEMPORARY");
        return tokens.IsKeyword("VIEW") || tokens.IsKeyword("TRIGGER");
    }

    /// <summary>Finds the tables to replace in FROM clauses.</summary>
    private static List<Replacement> Find(string sql, Connection connection)
    {
        var tokens = new SqlTokens(sql);
        List<Replacement> found = [];

        // For each open parenthesis, whether its content is a list of tables.
        var levels = new Stack<bool>([false]);
        var last = default(SqlToken);
        while (!tokens.AtEnd)
        {
            var isTableExpected =
                levels.Peek() && (IsKeyword(last, "FROM") || IsKeyword(last, "JOIN") || IsSymbol(last, ",") || IsSymbol(last, "("));
            var start = tokens.CurrentRange.Start.Value;
            var token = tokens.Take();
            var isClause = token.Kind == SqlTokenKind.Word && _clauses.Contains(token.Text);
            if (isTableExpected && !isClause && token.Kind is SqlTokenKind.Word or SqlTokenKind.Name or SqlTokenKind.Text)
            {
                if (token.Text.Equals("main", StringComparison.OrdinalIgnoreCase) && tokens.TakeSymbol('.'))
                {
                    token = tokens.Take();
                }

                var name = NameOf(token);
                if (name is not null && tokens.TakeSymbol('(') && !tokens.TakeSymbol(')'))
                {
                    // A table-valued function; its arguments select what it lists.
                    levels.Push(false);
                }
                else if (name is not null && !IsSymbol(tokens.Current, ".") && EquivalentOf(name, connection) is { } equivalent)
                {
                    found.Add(new(start, sql[start..tokens.PreviousEnd], equivalent + (HasAlias(tokens.Current) ? "" : $" AS {name}")));
                }
            }
            else if (
                NameOf(token) is not null
                && (IsKeyword(tokens.Current, "AS") || IsSymbol(tokens.Current, "("))
                && (IsKeyword(last, "WITH") || IsKeyword(last, "RECURSIVE") || IsSymbol(last, ","))
            )
            {
                // The statement defines its own table with that name.
                return [];
            }
            else if (IsSymbol(token, "("))
            {
                levels.Push(isTableExpected);
            }
            else if (IsSymbol(token, ")") && levels.Count > 1)
            {
                levels.Pop();
            }
            else if (isClause || (IsKeyword(token, "FROM") && !IsKeyword(last, "DISTINCT")))
            {
                levels.Pop();
                levels.Push(!isClause && !IsKeyword(last, "DELETE"));
            }

            last = token;
        }

        return found;
    }

    private static string? NameOf(SqlToken token) => _names.FirstOrDefault(n => n.Equals(token.Text, StringComparison.OrdinalIgnoreCase));

    /// <summary>What replaces a table; null if it stays, so that the authorizer refuses it.</summary>
    private static string? EquivalentOf(string name, Connection connection) =>
        name switch
        {
            TableList => $"(SELECT * FROM {name} WHERE {IsListed})",
            DatabaseList => $"({Databases})",
            DataVersion => connection.Authorizer.IsInWrite ? null : $"({PragmaRules.SelectDataVersion(connection)})",
            _ => SchemaTable.Name,
        };

    /// <summary>Whether the table has an alias. Otherwise it gets one, because columns may be qualified with its name.</summary>
    private static bool HasAlias(SqlToken next) =>
        next.Kind is SqlTokenKind.Name or SqlTokenKind.Text || (next.Kind == SqlTokenKind.Word && !_keywords.Contains(next.Text));

    private static bool IsKeyword(SqlToken token, string word) =>
        token.Kind == SqlTokenKind.Word && token.Text.Equals(word, StringComparison.OrdinalIgnoreCase);

    private static bool IsSymbol(SqlToken token, string symbol) => token.Kind == SqlTokenKind.Symbol && token.Text == symbol;

    /// <summary>A replaced table name.</summary>
    /// <param name="Start">Its position in the client's text.</param>
    public sealed record Replacement(int Start, string Original, string Text)
    {
        /// <summary>Whether the text contains a current value, so that the statement must be compiled again for each execution.</summary>
        public bool Expires => Original.Contains(DataVersion, StringComparison.OrdinalIgnoreCase);
    }
}
