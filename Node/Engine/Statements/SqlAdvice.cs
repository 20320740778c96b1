using System.Text.RegularExpressions;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Completes SQLite's error message if a statement uses a feature that the bundled SQLite lacks and other databases have. The advice says
/// what to write instead.
/// </summary>
internal static partial class SqlAdvice
{
    private const string ChooseDatabase =
        "Choose the database with \"database\" in the request, Database in the connection string, or .use in distdb shell.";

    private const string Describe = "SQLite has no DESCRIBE. Use PRAGMA table_info(t), or .schema t in distdb shell.";

    private static readonly string[] _otherStatements = ["INSERT", "REPLACE", "SELECT", "CREATE"];

    /// <summary>The advice for each first word that only other databases have.</summary>
    private static readonly Dictionary<string, string> _foreignVerbs = new(StringComparer.OrdinalIgnoreCase)
    {
        ["USE"] = $"SQLite has no USE. {ChooseDatabase}",
        ["SHOW"] =
            "SQLite has no SHOW. List the tables with SELECT name FROM sqlite_schema WHERE type = 'table', and the databases with "
            + "GET /databases. In distdb shell, use .tables and .databases.",
        ["TRUNCATE"] = "SQLite has no TRUNCATE. Use DELETE FROM t.",
        ["DESCRIBE"] = Describe,
        ["DESC"] = Describe,
    };

    /// <summary>Adds advice to an error if there is some.</summary>
    /// <param name="connection">The connection that compiled the statement.</param>
    public static Failure Complete(Failure failure, Connection connection, string sql) =>
        failure.Detail switch
        {
            var detail when OrderOrLimit().IsMatch(detail) && IsLimitedWrite(sql) => failure with
            {
                Detail =
                    $"{detail}. UPDATE and DELETE cannot have ORDER BY or LIMIT. Select the rows in a subquery: "
                    + "DELETE FROM t WHERE rowid IN (SELECT rowid FROM t ORDER BY a LIMIT 10).",
            },
            var detail when IsSyntaxError(detail) && IsAlterColumnTo(sql) => failure with
            {
                Detail =
                    $"{detail}. ALTER TABLE ... ALTER COLUMN ... TO is an extension of libSQL, and DistDb uses SQLite. Create a new table "
                    + "and copy the rows instead. drizzle-kit does so with the dialect \"sqlite\" instead of \"turso\".",
            },
            var detail when TooManyParameters().IsMatch(detail) => failure with
            {
                Detail =
                    $"{detail}. A statement can have at most {connection.ParameterCountMax} parameters. Send a list as one JSON "
                    + "parameter: a IN (SELECT value FROM json_each(?)). Insert many rows with "
                    + "several statements in \"transaction\".",
            },
            var detail when InternalTable().IsMatch(detail) => failure with
            {
                Detail = $"{detail} (SQLite's diagnostic tables are not available).",
            },
            var detail when QualifiedTable().IsMatch(detail) || UnknownDatabase().IsMatch(detail) => failure with
            {
                Detail = $"{detail}. A statement uses one database, so omit its name from the SQL. {ChooseDatabase}",
            },
            var detail when IsSyntaxError(detail) && _foreignVerbs.TryGetValue(new SqlTokens(sql).Current.Text, out var advice) =>
                failure with
                {
                    Detail = $"{detail}. {advice}",
                },
            var detail
                when (IsSyntaxError(detail) || detail.StartsWith("unknown table option", StringComparison.Ordinal))
                    && Engine().IsMatch(sql) => failure with
            {
                Detail =
                    $"{detail}. SQLite has no storage engines or character sets. Remove ENGINE and the other options after the columns.",
            },
            var detail when Now().IsMatch(detail) || (IsSyntaxError(detail) && DefaultNow().IsMatch(sql)) => failure with
            {
                Detail = $"{detail}. SQLite has no NOW(). Use CURRENT_TIMESTAMP, which is in UTC.",
            },
            "cannot create triggers on shadow tables" => new(
                FailureCode.Forbidden,
                "Triggers on the shadow tables of virtual tables are not available: writes to the virtual table could fail.",
                failure.SqliteCode
            ),
            var detail when ShadowIndex().IsMatch(detail) => new(
                FailureCode.Forbidden,
                "Indexes on the shadow tables of virtual tables are not available: writes to the virtual table could fail.",
                failure.SqliteCode
            ),
            _ => failure,
        };

    private static bool IsSyntaxError(string detail) => detail.EndsWith(": syntax error", StringComparison.Ordinal);

    /// <summary>Whether a statement is libSQL's <c>ALTER TABLE t ALTER COLUMN a TO a ...</c>.</summary>
    private static bool IsAlterColumnTo(string sql)
    {
        var tokens = new SqlTokens(sql);
        if (!tokens.TakeKeyword("ALTER") || !tokens.TakeKeyword("TABLE") || !tokens.SkipPast("ALTER"))
        {
            return false;
        }

        tokens.TakeKeyword("COLUMN");
        tokens.Take();
        return tokens.IsKeyword("TO");
    }

    /// <summary>Whether a statement is an UPDATE or DELETE with ORDER BY or LIMIT, for which SQLite was built without support.</summary>
    private static bool IsLimitedWrite(string sql)
    {
        var tokens = new SqlTokens(sql);
        var isWrite = false;
        var depth = 0;
        while (!tokens.AtEnd)
        {
            if (depth == 0 && !isWrite && _otherStatements.Any(tokens.IsKeyword))
            {
                return false;
            }

            isWrite |= depth == 0 && (tokens.IsKeyword("UPDATE") || tokens.IsKeyword("DELETE"));
            if (isWrite && depth == 0 && (tokens.IsKeyword("ORDER") || tokens.IsKeyword("LIMIT")))
            {
                return true;
            }

            var token = tokens.Take();
            depth +=
                token is { Kind: SqlTokenKind.Symbol, Text: "(" } ? 1
                : token is { Kind: SqlTokenKind.Symbol, Text: ")" } ? -1
                : 0;
        }

        return false;
    }

    [GeneratedRegex("^near \"(ORDER|LIMIT)\": syntax error$", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex OrderOrLimit();

    [GeneratedRegex(@"^no such table: (?!(main|temp)\.)[a-z0-9_-]+\.", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex QualifiedTable();

    [GeneratedRegex("^table (?!sqlite_).* may not be indexed$")]
    private static partial Regex ShadowIndex();

    [GeneratedRegex(@"\)\s*ENGINE\b", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Engine();

    [GeneratedRegex(@"^(no such|unknown) function: now\b", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Now();

    [GeneratedRegex(@"\bDEFAULT\s+NOW\(", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex DefaultNow();

    [GeneratedRegex("^unknown database ")]
    private static partial Regex UnknownDatabase();

    [GeneratedRegex("^(too many SQL variables$|variable number must be between)")]
    private static partial Regex TooManyParameters();

    [GeneratedRegex(
        @"^no such table: (main\.)?(dbstat|bytecode|tables_used|sqlite_(stmt|dbpage|dbdata|dbptr|memstat))$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex InternalTable();
}
