using DistDb.Data.Core;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Recomputing;

/// <summary>Finds the rows of a table that violate a constraint. SQLite's errors name only the constraint.</summary>
/// <param name="connection">A writer with an open transaction.</param>
internal sealed class ViolationFinder(Connection connection, SchemaObject table)
{
    /// <summary>A message lists at most this many rows.</summary>
    public const int RowsMax = 5;

    private const int KeyLengthMax = 200;

    /// <summary>The table without its indexes, which may have old entries. NOT INDEXED has no effect on tables WITHOUT ROWID.</summary>
    public string Source =>
        field ??= connection.ReadTexts("SELECT name FROM temp.pragma_index_list(?1) WHERE origin = 'pk'", table.Name) is [var primaryKey]
            ? $"main.{SqlName.Quote(table.Name)} INDEXED BY {SqlName.Quote(primaryKey)}"
            : $"main.{SqlName.Quote(table.Name)} NOT INDEXED";

    /// <summary>An expression that returns the condition for a row, such as <c>"id" = 3</c>.</summary>
    private string Key =>
        field ??= connection.ReadTexts(
            """
            SELECT ifnull(
                group_concat(printf('%Q || quote(%s)', quoted || ' = ', quoted), ' || '' AND '' || '),
                '''rowid = '' || _rowid_')
            FROM (SELECT printf('"%w"', name) AS quoted FROM temp.pragma_table_xinfo(?1) WHERE pk > 0 ORDER BY pk)
            """,
            table.Name
        )[0];

    /// <summary>The expressions of a table's CHECK constraints.</summary>
    public static IEnumerable<string> ChecksOf(SchemaObject table)
    {
        var tokens = new SqlTokens(table.Sql);
        while (tokens.SkipPast("CHECK"))
        {
            yield return tokens.TakeList()[0];
        }
    }

    /// <summary>Describes each violated CHECK constraint, and each violated NOT NULL of a virtual generated column.</summary>
    public IEnumerable<string> CheckRows()
    {
        // SQLite would optimize IS NULL away for these columns.
        var notNull = connection
            .ReadTexts("SELECT name FROM temp.pragma_table_xinfo(?1) WHERE hidden = 2 AND \"notnull\"", table.Name)
            .Select(c => ($"NOT NULL constraint failed: {c}", $"typeof({SqlName.Quote(c)}) = 'null'"));
        foreach (
            var (problem, condition) in ChecksOf(table)
                .Where(IsDeterministic)
                .Select(c => ($"CHECK constraint failed: {c}", $"NOT ({c})"))
                .Concat(notNull)
        )
        {
            var (rows, error) = Select($"SELECT {Key} FROM {Source} WHERE {condition}");
            if (rows.Count > 0 || error is not null)
            {
                yield return Describe(error is null ? problem : $"{problem}: {error}", rows);
            }
        }
    }

    /// <summary>Describes a failed REINDEX, with the rows that have the same entry.</summary>
    /// <param name="sql">The statement that created the index; null if the index belongs to a constraint.</param>
    public string DescribeIndexFailure(string index, string? sql, string error)
    {
        var tokens = new SqlTokens(sql ?? "");
        var items = tokens.TakeList();
        var filter = tokens.TakeKeyword("WHERE") ? tokens.TakeRest() : "1";
        List<string> terms = [];
        using (var columns = connection.CreateInternal("SELECT name, coll FROM temp.pragma_index_xinfo(?1) WHERE key").Bind(1, index))
        {
            while (columns.Step())
            {
                var term = columns.IsNull(0) ? WithoutOrder(items[terms.Count]) : SqlName.Quote(columns.Text(0));
                terms.Add($"({term}) COLLATE {SqlName.Quote(columns.Text(1))}");
            }
        }

        // If an expression of the index failed, this query fails too, and no rows are listed.
        var (rows, _) = Select(
            $"""
            SELECT k FROM (
                SELECT {Key} AS k, count(*) OVER (PARTITION BY {string.Join(", ", terms)}) AS n FROM {Source}
                WHERE ({filter}) AND {string.Join(" AND ", terms.Select(t => $"{t} IS NOT NULL"))})
            WHERE n > 1
            """
        );
        return Describe(error, rows);
    }

    /// <summary>Describes a failed update of all rows. Repeats it row by row to find those for which it fails, and undoes that.</summary>
    /// <param name="update">The statement, without WHERE.</param>
    public string DescribeUpdateFailure(string update, string error)
    {
        List<string> rows = [];
        connection.RunInternal("SAVEPOINT search");
        using (var keys = connection.CreateInternal($"SELECT {Key} FROM {Source}"))
        {
            while (rows.Count <= RowsMax && keys.Step())
            {
                var key = keys.Text(0);
                try
                {
                    connection.RunInternal($"{update} WHERE {key}");
                }
                catch (StorageFailedException e) when (e.IsInternalError)
                {
                    rows.Add(key);
                }
            }
        }

        connection.RunInternal("ROLLBACK TO search");
        connection.RunInternal("RELEASE search");
        return Describe(error, rows);
    }

    /// <summary>The rows without a parent row, one for each foreign key. A foreign key that SQLite cannot check has none.</summary>
    public List<string> FindOrphans()
    {
        List<string> rows = [];
        _ = connection.Attempt(() =>
            rows = connection.ReadTexts(
                "SELECT printf('%s refers to \"%w\"', ifnull('rowid = ' || rowid, 'a row'), parent) FROM temp.pragma_foreign_key_check(?1)",
                table.Name
            )
        );
        return rows;
    }

    /// <summary>Describes the rows that have lost their parent row; null if there are none.</summary>
    /// <param name="before">An earlier result of <see cref="FindOrphans"/>.</param>
    public string? DescribeNewOrphans(List<string> before) =>
        FindOrphans() is var after && after.Count > before.Count
            ? Describe("FOREIGN KEY constraint failed", [.. after.Except(before)])
            : null;

    /// <summary>Lists the rows at some positions of <see cref="Source"/>, from 0, in parentheses after a space.</summary>
    public string ListRowsAt(List<long> positions) =>
        ListRows([
            .. positions.SelectMany(position => Select($"SELECT * FROM (SELECT {Key} FROM {Source} LIMIT 1 OFFSET {position})").Rows),
        ]);

    /// <summary>Lists the first rows that meet a condition, in parentheses after a space.</summary>
    public string ListRowsWhere(string condition) => ListRows(Select($"SELECT {Key} FROM {Source} WHERE {condition}").Rows);

    /// <summary>A nondeterministic constraint only has to hold when a row is written. SQLite rejects such conditions in an index.</summary>
    private bool IsDeterministic(string condition) =>
        connection
            .FindCompileError($"CREATE INDEX main._distdb_probe ON {SqlName.Quote(table.Name)}(0) WHERE ({condition})")
            ?.StartsWith("non-deterministic", StringComparison.Ordinal) != true;

    /// <summary>Removes ASC or DESC from the end of an indexed expression.</summary>
    private static string WithoutOrder(string item)
    {
        var tokens = new SqlTokens(item);
        var end = 0;
        for (; !tokens.AtEnd; tokens.Take())
        {
            end = tokens.IsKeyword("ASC") || tokens.IsKeyword("DESC") ? tokens.PreviousEnd : item.Length;
        }

        return item[..end];
    }

    private (List<string> Rows, string? Error) Select(string query)
    {
        List<string> rows = [];
        var error = connection.Attempt(() => rows = connection.ReadTexts($"{query} LIMIT {RowsMax + 1}"));
        return (rows, error);
    }

    private string Describe(string problem, List<string> rows) =>
        $"The table {SqlName.Quote(table.Name)} has invalid rows{ListRows(rows)}: {problem.TrimEnd('.')}.";

    private static string ListRows(List<string> rows)
    {
        var keys = string.Join("; ", rows.Take(RowsMax).Select(k => k.Length > KeyLengthMax ? $"{k[..KeyLengthMax]}..." : k));
        return rows.Count == 0 ? "" : $" ({keys}{(rows.Count > RowsMax ? "; and more" : "")})";
    }
}
