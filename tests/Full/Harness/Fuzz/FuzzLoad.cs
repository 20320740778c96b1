using FsCheck;
using FsCheck.Fluent;

namespace DistDb.Tests.Harness.Fuzz;

/// <summary>
/// Generates valid statements from a grammar. Many exceed the small limits of a <see cref="FuzzRun"/>, at any point of their compilation or
/// execution. All are small enough that SQLite without limits would complete them.
/// </summary>
internal static class FuzzLoad
{
    private const int Depth = 3;

    /// <summary>Expressions with two operands.</summary>
    private static readonly Gen<string> _operations = Gen.Elements(
        "({0} || {1})",
        "concat_ws({0}, 1, {1}, 3)",
        "json_array(hex({0}), length({1}))",
        "json_extract(json_object('a', quote({0})), '$.a') || typeof({1})",
        "iif(length({0}) % 2, upper({1}), sin(7))",
        "({0} REGEXP '[a-f]+z') + length({1})",
        "coalesce(soundex({0}), {1})"
    );

    /// <summary>Queries of one column <c>x</c>, from another such query and an expression.</summary>
    private static readonly Gen<string> _queries = Gen.Elements(
        "SELECT {1} AS x FROM ({0}) LIMIT 3",
        "SELECT DISTINCT x FROM ({0}) ORDER BY x DESC",
        "SELECT group_concat(x) AS x FROM ({0})",
        "SELECT json_group_array(quote(x)) AS x FROM ({0}) GROUP BY length(x)",
        "SELECT max(x) OVER (ORDER BY x ROWS 2 PRECEDING) AS x FROM ({0})",
        "SELECT x FROM ({0}) UNION SELECT {1}",
        "WITH m AS MATERIALIZED ({0}) SELECT a.x FROM m AS a WHERE a.x IN (SELECT x FROM m)"
    );

    /// <summary>Statements that read and write, in tables that <see cref="Setup"/> creates.</summary>
    public static Gen<string> Statements { get; } =
        from query in Query(Depth)
        from statement in Gen.Elements(
            "SELECT length(x) FROM ({0}) LIMIT 10",
            "INSERT INTO load SELECT x FROM ({0}) LIMIT 2",
            "INSERT INTO load_words SELECT substr(x, 1, 20000) FROM ({0}) LIMIT 2",
            "UPDATE load SET x = (SELECT length(x) FROM ({0}))",
            "CREATE TABLE IF NOT EXISTS load_copy AS SELECT length(x) FROM ({0}) LIMIT 10"
        )
        select Fill(statement, query, "");

    public static IReadOnlyList<string> Setup { get; } =
    [
        "CREATE TABLE load(x)",
        "CREATE VIRTUAL TABLE load_words USING fts5(x)",
        "CREATE TRIGGER load_shrinks AFTER INSERT ON load BEGIN UPDATE load SET x = length(x) WHERE rowid = new.rowid; END",
    ];

    private static Gen<string> Value(int depth) =>
        depth == 0
            ? from size in Gen.Choose(0, 22)
            from maker in Gen.Elements("printf('%.*c', {0}, 'a')", "randomblob({0})", "zeroblob({0})", "{0}")
            select Fill(maker, $"{1 << size}", "")
            : from operation in _operations
            from left in Value(depth - 1)
            from right in Value(0)
            select Fill(operation, left, right);

    private static Gen<string> Query(int depth) =>
        depth == 0
            ? Gen.OneOf(
                Value(2).Select(value => $"SELECT {value} AS x"),
                Gen.Choose(0, 19)
                    .Select(size => $"WITH RECURSIVE n(x) AS (SELECT 1 UNION SELECT x + 1 FROM n LIMIT {1 << size}) SELECT x FROM n"),
                Gen.Choose(0, 12)
                    .Select(size => $"SELECT column1 AS x FROM (VALUES (0){string.Concat(Enumerable.Repeat(", (abs(-1))", 1 << size))})")
            )
            : from query in _queries
            from source in Gen.Choose(0, depth - 1).SelectMany(Query)
            from value in Value(2)
            select Fill(query, source, value);

    private static string Fill(string template, string first, string second) =>
        template.Replace("{0}", first, StringComparison.Ordinal).Replace("{1}", second, StringComparison.Ordinal);
}
