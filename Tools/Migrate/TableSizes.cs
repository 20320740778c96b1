using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Engine.Statements;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>A table that the pending files would drop, or leave with fewer rows.</summary>
/// <param name="Table">Its name before them.</param>
/// <param name="IsDropped">Whether it would no longer exist.</param>
/// <param name="RowCount">How many rows fewer it would have.</param>
internal sealed record TableLoss(string Table, bool IsDropped, long RowCount);

/// <summary>The number of rows in each table of a database.</summary>
internal sealed class TableSizes
{
    /// <summary>Virtual tables count as empty. Not all of them can be scanned, and an index for searches only repeats other rows.</summary>
    private const string TablesSql = $"""
        SELECT name, rootpage > 0 FROM sqlite_master
        WHERE type = 'table' AND name NOT LIKE 'sqlite\_%' ESCAPE '\' AND name NOT IN ({StoredTables.Shadows})
        """;

    private readonly SortedDictionary<string, long> _rowCounts = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>Counts the rows.</summary>
    /// <exception cref="DistDbException">A query failed.</exception>
    public static async Task<TableSizes> ReadAsync(DistDbConnection connection, CancellationToken cancellation)
    {
        var sizes = new TableSizes();
        foreach (var table in (await connection.QueryAsync(TablesSql, cancellation)).Rows)
        {
            var sql = $"SELECT count(*) FROM main.{SqlName.Quote(table[0].Text)}";
            sizes._rowCounts[table[0].Text] =
                table[1].Integer == 0 ? 0 : (await connection.QueryAsync(sql, cancellation)).Rows[0][0].Integer;
        }

        return sizes;
    }

    /// <summary>Compares each table with the later one of its name, or else with the one to which it was renamed.</summary>
    /// <param name="statements">The statements in between.</param>
    public IEnumerable<TableLoss> FindLosses(TableSizes after, IEnumerable<BoundStatement> statements)
    {
        var changes = statements.Where(statement => statement.FirstWord == "ALTER").Select(alter => AlterTable.Parse(alter.Sql)).ToList();
        foreach (var (table, count) in _rowCounts)
        {
            List<string> names = [table];
            foreach (
                var rename in changes.Where(change =>
                    change.NewName is not null && names.Contains(change.Table, StringComparer.OrdinalIgnoreCase)
                )
            )
            {
                names.Add(rename.NewName!);
            }

            var successor = names.Find(after._rowCounts.ContainsKey);
            if (successor is null || after._rowCounts[successor] < count)
            {
                yield return new(table, IsDropped: successor is null, count - (successor is null ? 0 : after._rowCounts[successor]));
            }
        }
    }
}
