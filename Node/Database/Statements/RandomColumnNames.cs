using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Statements;

/// <summary>
/// Replaces random column names before they are stored. In a subquery, view or <c>CREATE TABLE ... AS</c>, SQLite calls columns with equal
/// names <c>id</c>, <c>id:1</c> to <c>id:4</c>, and gives further ones a random number. Its generator serves all threads of the process, so
/// it cannot be seeded for one statement. Here the numbers continue with 5.
/// </summary>
internal static class RandomColumnNames
{
    private const int RegularNumberMax = 4;

    private const string FindInOtherDefinitions = """
        SELECT name FROM (SELECT name, sql FROM main.sqlite_master UNION ALL SELECT name, sql FROM sqlite_temp_master)
        WHERE name <> ?1 AND instr(sql, ?2)
        """;

    /// <summary>
    /// Whether a result may have such names. The regular ones need not be there: a query can select one table of a join in parentheses.
    /// </summary>
    public static bool MayBeAmong(IEnumerable<string> columns) => columns.Any(column => FindHighNumber(column) is not null);

    /// <summary>Renames such columns in a table that has just been created.</summary>
    /// <param name="sql">The statement that has created it.</param>
    /// <returns>Whether there were any. Then SQLite must read the schema again.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static bool Replace(Connection connection, string table, bool isTemporary, string sql)
    {
        var columns = connection.ReadTexts("SELECT name FROM temp.pragma_table_xinfo(?1)", table);
        var random = columns.Zip(Renumber(connection, columns, table, [sql])).Where(names => names.First != names.Second).ToList();
        foreach (var (column, name) in random)
        {
            connection.EditSchema(
                $"UPDATE {(isTemporary ? "temp" : "main")}.sqlite_master SET sql = replace(sql, ?2, ?3) WHERE type = 'table' AND name = ?1",
                update => update.Bind(1, table).Bind(2, SqlName.Quote(column)).Bind(3, SqlName.Quote(name))
            );
        }

        return random.Count > 0;
    }

    /// <summary>Renames such columns in a result that all replicas store for an idempotency key.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static StatementResult Replace(Connection connection, StatementResult result, WriteCommand write) =>
        result.Rows is { } rows && MayBeAmong(rows.Columns)
            ? result with
            {
                Rows = rows with { Columns = Renumber(connection, rows.Columns, "", write.Statements.Select(s => s.Sql)) },
            }
            : result;

    private static string[] Renumber(Connection connection, IReadOnlyList<string> columns, string table, IEnumerable<string> statements)
    {
        var names = columns.ToHashSet(StringComparer.OrdinalIgnoreCase);
        var numbers = Enumerable.Range(RegularNumberMax + 1, 2 * columns.Count);
        return [.. columns.Select(column => IsRandom(column) ? numbers.Select(n => WithNumber(column, n)).First(names.Add) : column)];

        // A name that a client has chosen, such as "port:80", is in its statements or in the definition of its source.
        bool IsRandom(string column) =>
            FindHighNumber(column) is { } suffix
            && !statements.Any(sql => sql.Contains(suffix, StringComparison.Ordinal))
            && connection.ReadTexts(FindInOtherDefinitions, table, suffix).Count == 0;
    }

    /// <summary>The end of a name, such as <c>:80</c>, if that is a number beyond the regular ones; otherwise null.</summary>
    private static string? FindHighNumber(string column) =>
        column.LastIndexOf(':') is >= 0 and var colon
        && uint.TryParse(column.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number > RegularNumberMax
            ? column[colon..]
            : null;

    private static string WithNumber(string column, int number) =>
        string.Create(CultureInfo.InvariantCulture, $"{column.AsSpan(0, column.LastIndexOf(':'))}:{number}");
}
