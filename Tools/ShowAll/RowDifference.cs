using DistDb.Data.Core;

namespace DistDb.Tools.ShowAll;

/// <summary>Describes the first difference between pages.</summary>
internal static class RowDifference
{
    /// <param name="pages">The same page from each replica, with at least one difference; each row starts with its key.</param>
    /// <returns>A phrase that follows the table's name.</returns>
    public static string Describe(IReadOnlyList<(Replica Replica, RowsAnswer Answer)> pages, TablePaging paging)
    {
        var columns = pages
            .GroupBy(page => string.Join(", ", page.Answer.Columns.Skip(paging.KeyNames.Count)), page => page.Replica)
            .ToArray();
        if (columns.Length > 1)
        {
            return "its columns are " + string.Join(" but ", columns.Select(group => $"{group.Key} on {Replica.NamesOf(group)}"));
        }

        var position = Enumerable.Range(0, pages.Max(page => page.Answer.Rows.Count)).First(i => DifferAt(pages, i));
        var rows = pages
            .Select(page => (page.Replica, Row: position < page.Answer.Rows.Count ? page.Answer.Rows[position] : null))
            .ToArray();
        var present = rows.Where(row => row.Row is not null).ToArray();
        var first = present.MinBy(row => row.Row![0].Kind == SqlValueKind.Integer ? row.Row[0].Integer : 0).Row!;
        var having = present.Where(row => paging.KeyOf(row.Row!).AsSpan().SequenceEqual(paging.KeyOf(first))).ToArray();
        if (having.Length == rows.Length)
        {
            return DescribeValues(rows!, pages[0].Answer.Columns, paging);
        }

        // Pages are sorted by key, so a replica whose next row has a higher key lacks the lowest one. The lowest key is known only if keys
        // are integers.
        var others = rows.Except(having).ToArray();
        if (
            others.All(row => row.Row is null)
            || (paging.KeyNames.Count == 1 && present.All(row => row.Row![0].Kind == SqlValueKind.Integer))
        )
        {
            return $"the row with {paging.Show(first)} is missing on {Replica.NamesOf(others.Select(row => row.Replica))}";
        }

        return "the keys differ; the next row is "
            + string.Join(
                ", ",
                rows.Select(row => $"{(row.Row is null ? "none" : "the one with " + paging.Show(row.Row))} on {row.Replica.Name}")
            );
    }

    /// <summary>
    /// Finds the displayed rows of a replica that differ from another replica. Omits rows for which this is unknown because the other
    /// replica's display ends earlier.
    /// </summary>
    /// <returns>The indexes of the rows.</returns>
    public static HashSet<int> Find(TableContent content, IEnumerable<TableContent> all)
    {
        var different = new HashSet<int>();
        foreach (var other in all.Where(one => one != content))
        {
            var shown = other.Rows.Select(Key).ToHashSet(StringComparer.Ordinal);
            var missing = Enumerable.Range(0, content.Rows.Count).Where(i => !shown.Contains(Key(content.Rows[i]))).ToArray();

            // Both lists are sorted by key. After the last common row, the other replica may have the row without displaying it.
            var lastShared = Enumerable.Range(0, content.Rows.Count).Except(missing).DefaultIfEmpty(-1).Max();
            different.UnionWith(missing.Where(i => other.RowCount == other.Rows.Count || i < lastShared));
        }

        return different;

        static string Key(SqlValue[] row) => string.Join('\0', row.Select(value => $"{value.Kind}{value}"));
    }

    private static string DescribeValues((Replica Replica, SqlValue[] Row)[] rows, IReadOnlyList<string> columns, TablePaging paging)
    {
        var column = Enumerable.Range(0, columns.Count).First(i => rows.Any(row => row.Row[i] != rows[0].Row[i]));
        var values = rows.GroupBy(row => row.Row[column], row => row.Replica);
        return $"{columns[column]} of the row with {paging.Show(rows[0].Row)} is "
            + string.Join(" but ", values.Select(group => $"{ToolConsole.Show(group.Key, quoted: true)} on {Replica.NamesOf(group)}"));
    }

    private static bool DifferAt(IReadOnlyList<(Replica Replica, RowsAnswer Answer)> pages, int position)
    {
        var first = pages[0].Answer.Rows;
        return pages.Any(page =>
            position >= page.Answer.Rows.Count
            || position >= first.Count
            || !page.Answer.Rows[position].AsSpan().SequenceEqual(first[position])
        );
    }
}
