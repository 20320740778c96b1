using DistDb.Data.Core;

namespace DistDb.Node.Engine.Recomputing;

/// <summary>
/// Finds out what a recomputation changes in the stored generated columns of a table. Different digits or different rounding are expected
/// (docs/design/upgrades.md). But SQLite returns NULL instead of an error for arguments that it does not know, such as a later version's
/// modifier of <c>date()</c>, and that would destroy the value.
/// </summary>
/// <param name="connection">A writer with an open transaction.</param>
/// <param name="columns">The names of the stored generated columns; at least one.</param>
internal sealed class StoredValues(Connection connection, string table, List<string> columns, ViolationFinder finder)
{
    private const string Copy = "temp._distdb_stored";

    /// <summary>Rows keep their order, because a primary key cannot be generated. The unary plus prevents type conversions.</summary>
    private string Query => $"SELECT {string.Join(", ", columns.Select((c, i) => $"+{SqlName.Quote(c)} AS c{i}"))} FROM {finder.Source}";

    /// <summary>Runs an update. If a value becomes NULL, it undoes the update and adds a violation. Other changes add a warning.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public void Protect(Action update, RecomputeReport report)
    {
        connection.RunInternal($"CREATE TABLE {Copy} AS {Query}");
        connection.RunInternal("SAVEPOINT stored");
        update();
        var changes = Compare();
        if (changes.FindAll(column => column.Lost.Count > 0) is [_, ..] losses)
        {
            connection.RunInternal("ROLLBACK TO stored");
            report.Violations.AddRange(losses.Select(DescribeLoss));
        }
        else
        {
            report.Warnings.AddRange(changes.Where(column => column.Changed.Count > 0).Select(DescribeChange));
        }

        connection.RunInternal("RELEASE stored");
        connection.RunInternal($"DROP TABLE {Copy}");
    }

    private List<Column> Compare()
    {
        List<Column> changes = [.. columns.Select(name => new Column(SqlName.Quote(name), [], []))];
        using var before = connection.CreateInternal($"SELECT * FROM {Copy} ORDER BY rowid");
        using var after = connection.CreateInternal(Query);
        for (var position = 0L; before.Step() && after.Step(); position++)
        {
            for (var i = 0; i < changes.Count; i++)
            {
                var rows = after.IsNull(i) ? changes[i].Lost : changes[i].Changed;
                if (rows.Count <= ViolationFinder.RowsMax && before.Value(i) != after.Value(i))
                {
                    rows.Add(position);
                }
            }
        }

        return changes;
    }

    private string DescribeLoss(Column column) =>
        $"The table {SqlName.Quote(table)} would lose values{finder.ListRowsAt(column.Lost)}: the stored generated column {column.Name} "
        + "would become NULL. Change its expression, or make it an ordinary column.";

    private string DescribeChange(Column column) =>
        $"The stored generated column {column.Name} of the table {SqlName.Quote(table)} was recomputed with SQLite "
        + $"{connection.Library.Version}, and its values differ from those in "
        + $"the file{finder.ListRowsAt(column.Changed)}. Check these rows.";

    /// <summary>A column's quoted name, and the positions of the first rows in which it has become NULL, or another value.</summary>
    private sealed record Column(string Name, List<long> Lost, List<long> Changed);
}
