using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;

namespace DistDb.Tools.ShowAll;

/// <summary>
/// Compares all user data of the replicas: schema, rows, values and storage classes. Tables are read in pages from all replicas in
/// parallel, so memory use is limited to a few pages, and the first difference is found without storing earlier rows.
/// </summary>
/// <param name="replicas">The replicas; at least one must be readable.</param>
/// <param name="shownRowsMax">Rows of each table to keep in <see cref="TableContent"/>.</param>
/// <param name="onlyTable">Compare only this table and its indexes and triggers; null for all tables.</param>
internal sealed class ReplicaComparison(ReplicaReader source, IReadOnlyList<Replica> replicas, int shownRowsMax, string? onlyTable = null)
{
    /// <summary>Rows per page. The size is halved if the rows are too large for a response.</summary>
    private const int PageRows = 500;

    /// <summary>User-defined objects, without those of SQLite and the cluster.</summary>
    private const string SchemaSql = """
        SELECT type, name, sql, rootpage > 0 AS stored, tbl_name FROM sqlite_master
        WHERE substr(name, 1, 7) <> 'sqlite_' AND substr(tbl_name, 1, 8) <> '_distdb_' ORDER BY type, name
        """;

    /// <summary>AUTOINCREMENT counters. They are not displayed, but a difference would make future rows differ.</summary>
    private const string SequencesSql = "SELECT name, seq FROM sqlite_sequence WHERE substr(name, 1, 8) <> '_distdb_' ORDER BY name";

    private readonly List<Finding> _findings = [];
    private int _tableCount;
    private long _rowCount;

    /// <summary>Compares the databases one after another.</summary>
    /// <param name="databases">The databases. <c>main</c> comes first: it exists on every node, so reading it makes each node catch
    /// up.</param>
    /// <param name="index">A log index that some node has applied; all replicas are read at this index or later.</param>
    /// <param name="report">Receives each table as soon as it is compared.</param>
    public async Task<ComparisonResult> RunAsync(
        IEnumerable<string> databases,
        long index,
        Action<TableComparison> report,
        CancellationToken cancellation
    )
    {
        source.WaitFor(index);
        foreach (var database in databases.OrderBy(name => name != "main").ThenBy(name => name, StringComparer.Ordinal))
        {
            await CompareDatabaseAsync(database, report, cancellation);
        }

        var (min, max) = source.IndexRange;
        return new(replicas, _findings, _tableCount, _rowCount, min, max);
    }

    private async Task CompareDatabaseAsync(string database, Action<TableComparison> report, CancellationToken cancellation)
    {
        var reading = await source.ReadAsync(replicas, database, _ => new(SchemaSql, []), cancellation);
        foreach (var (replica, problem) in reading.Refusals)
        {
            _findings.Add(
                problem.Code == ErrorCodes.NoSuchDatabase
                    ? new(FindingKind.Schema, database, null, $"database {database}: missing on {replica.Name}")
                    : Undecided(database, null, $"database {database}: {replica.Name} did not return its schema: {problem.Message}")
            );
        }

        var holders = reading.Answers.Select(answer => answer.Replica).ToArray();
        var objects = reading
            .Answers.SelectMany(answer => answer.Answer.Rows.Select(row => (answer.Replica, Object: SchemaObject.Read(row))))
            .Where(found => onlyTable is null || found.Object.Table.Equals(onlyTable, StringComparison.OrdinalIgnoreCase))
            .GroupBy(found => (found.Object.Type, found.Object.Name))
            .ToArray();
        if (!reading.Agree)
        {
            CompareSchema(database, objects, holders, reading.AtOnePoint);
        }

        foreach (var table in objects.Where(group => group.Any(found => found.Object.IsStoredTable)))
        {
            var having = table
                .Where(found => found.Object.IsStoredTable && found.Replica.Failure is null)
                .Select(found => found.Replica)
                .ToArray();
            if (having.Length > 0)
            {
                var comparison = await CompareTableAsync(database, table.Key.Name, having, cancellation);
                Note(comparison.Finding);
                _tableCount++;
                report(comparison);
            }
        }

        if (objects.Any(group => group.Any(found => found.Object.UsesSequence)))
        {
            await CompareSequencesAsync(database, holders, cancellation);
        }
    }

    private void CompareSchema(
        string database,
        IEnumerable<IGrouping<(string Type, string Name), (Replica Replica, SchemaObject Object)>> objects,
        IReadOnlyCollection<Replica> holders,
        bool atOnePoint
    )
    {
        foreach (var group in objects)
        {
            var name = $"{group.Key.Type} {group.Key.Name}";
            var missing = holders.Except(group.Select(found => found.Replica)).ToArray();
            var definitions = group.GroupBy(found => found.Object.Sql, found => found.Replica).ToArray();
            if (missing.Length == 0 && definitions.Length == 1)
            {
                continue;
            }

            var detail =
                missing.Length > 0
                    ? $"{name}: missing on {Replica.NamesOf(missing)}"
                    : $"{name}: defined differently on {string.Join(" and on ", definitions.Select(Replica.NamesOf))}";
            _findings.Add(atOnePoint ? new(FindingKind.Schema, database, group.Key.Name, detail) : Moving(database, group.Key.Name, name));
        }
    }

    private async Task<TableComparison> CompareTableAsync(
        string database,
        string table,
        IReadOnlyList<Replica> having,
        CancellationToken cancellation
    )
    {
        var readers = new List<TableReader>();
        foreach (var replica in having)
        {
            try
            {
                // Read at the index at which the schema was read, so that the table has these columns.
                var paging = await TablePaging.CreateAsync(query => source.QueryAsync(replica, database, query, cancellation), table);
                if (paging is null)
                {
                    return Unread(
                        $"table {table}: it cannot be read in pages, because it has too many columns or they hide "
                            + "the rowid; use 'distdb verify'"
                    );
                }

                readers.Add(new(replica, paging));
            }
            catch (DistDbException e) when (e.HttpStatus == 0)
            {
                replica.Failure = $"cannot be read: {e.Message.TrimEnd('.')}";
            }
            catch (DistDbException e)
            {
                return Unread($"table {table}: {replica.Name} did not return its columns: {e.Message}");
            }
        }

        var (finding, same) = await CompareRowsAsync(database, table, readers, cancellation);
        _rowCount += same;
        var contents = new List<TableContent>();
        foreach (var reader in readers.Where(reader => reader.Replica.Failure is null))
        {
            contents.Add(
                finding is null ? new(reader.Replica, reader.Columns, reader.Shown, same) : await ShowAsync(database, reader, cancellation)
            );
        }

        return new(database, table, contents, finding);

        TableComparison Unread(string detail) => new(database, table, [], Undecided(database, table, detail));
    }

    /// <returns>The first difference, if any, and the number of identical rows before it.</returns>
    private async Task<(Finding? Finding, long Same)> CompareRowsAsync(
        string database,
        string table,
        IReadOnlyList<TableReader> readers,
        CancellationToken cancellation
    )
    {
        var pageRows = PageRows;
        long same = 0;
        while (true)
        {
            var reading = await source.ReadAsync(
                [.. readers.Select(reader => reader.Replica)],
                database,
                replica => readers.First(reader => reader.Replica == replica).NextPage(pageRows),
                cancellation
            );
            if (reading.Refusals.Count > 0)
            {
                var (replica, problem) = reading.Refusals[0];
                if (problem.Code == ErrorCodes.TooLarge && pageRows > 1)
                {
                    pageRows /= 2;
                    continue;
                }

                return (
                    Undecided(database, table, $"table {table}: {replica.Name} did not return row {same + 1}: {problem.Message}"),
                    same
                );
            }

            if (reading.Answers.Count == 0)
            {
                return (Undecided(database, table, $"table {table}: no node was available to read it"), same);
            }

            if (!reading.Agree)
            {
                var finding = reading.AtOnePoint
                    ? new(FindingKind.Rows, database, table, $"table {table}: {RowDifference.Describe(reading.Answers, readers[0].Paging)}")
                    : Moving(database, table, $"table {table}");
                return (finding, same);
            }

            foreach (var (replica, answer) in reading.Answers)
            {
                readers.First(reader => reader.Replica == replica).Take(answer, shownRowsMax);
            }

            var count = reading.Answers[0].Answer.Rows.Count;
            same += count;
            if (count < pageRows)
            {
                return (null, same);
            }
        }
    }

    /// <summary>Reads the remaining rows to display from a replica that differs from the others.</summary>
    private async Task<TableContent> ShowAsync(string database, TableReader reader, CancellationToken cancellation)
    {
        try
        {
            while (reader.Shown.Count < shownRowsMax || reader.Columns.Count == 0)
            {
                // At least one row, to get the column names.
                var rows = Math.Clamp(shownRowsMax - reader.Shown.Count, 1, PageRows);
                var answer = await source.QueryAsync(reader.Replica, database, reader.NextPage(rows), cancellation);
                reader.Take(answer, shownRowsMax);
                if (answer.Rows.Count < rows)
                {
                    break;
                }
            }

            var count = await source.QueryAsync(reader.Replica, database, reader.Paging.Count(), cancellation);
            return new(reader.Replica, reader.Columns, reader.Shown, count.Rows[0][0].Integer);
        }
        catch (DistDbException)
        {
            // The difference has already been found; show the rows read so far.
            return new(reader.Replica, reader.Columns, reader.Shown, null);
        }
    }

    private async Task CompareSequencesAsync(string database, IReadOnlyList<Replica> holders, CancellationToken cancellation)
    {
        var reading = await source.ReadAsync(holders, database, _ => new(SequencesSql, []), cancellation);
        foreach (var (replica, problem) in reading.Refusals)
        {
            Note(Undecided(database, "sqlite_sequence", $"AUTOINCREMENT counters: {replica.Name} did not return them: {problem.Message}"));
        }

        if (reading.Refusals.Count == 0 && !reading.Agree)
        {
            var values = reading
                .Answers.SelectMany(answer => answer.Answer.Rows.Select(row => (Table: row[0].Text, Next: row[1], answer.Replica)))
                .GroupBy(found => found.Table)
                .First(group => group.Select(found => found.Next).Distinct().Count() > 1 || group.Count() < reading.Answers.Count);
            var detail = string.Join(", ", values.Select(found => $"{ToolConsole.Show(found.Next, quoted: true)} on {found.Replica.Name}"));
            Note(
                reading.AtOnePoint
                    ? new(FindingKind.Rows, database, values.Key, $"table {values.Key}: its AUTOINCREMENT counter is {detail}")
                    : Moving(database, values.Key, $"the AUTOINCREMENT counter of table {values.Key}")
            );
        }
    }

    private static Finding Undecided(string database, string? name, string detail) => new(FindingKind.Undecided, database, name, detail);

    private static Finding Moving(string database, string name, string what) =>
        Undecided(database, name, $"{what}: the replicas could not be read at the same log index because of continuous writes");

    private void Note(Finding? finding)
    {
        if (finding is not null)
        {
            _findings.Add(finding);
        }
    }

    /// <summary>A row of <see cref="SchemaSql"/>.</summary>
    private sealed record SchemaObject(string Type, string Name, string? Sql, bool Stored, string Table)
    {
        /// <summary>False for virtual tables, which keep their rows in other tables.</summary>
        public bool IsStoredTable => Type == "table" && Stored;

        public bool UsesSequence => IsStoredTable && Sql is not null && Sql.Contains("AUTOINCREMENT", StringComparison.OrdinalIgnoreCase);

        public static SchemaObject Read(SqlValue[] row) =>
            new(row[0].Text, row[1].Text, row[2].Kind == SqlValueKind.Text ? row[2].Text : null, row[3].Integer == 1, row[4].Text);
    }

    private sealed class TableReader(Replica replica, TablePaging paging)
    {
        private SqlValue[]? _after;

        public Replica Replica { get; } = replica;

        public TablePaging Paging { get; } = paging;

        public IReadOnlyList<string> Columns { get; private set; } = [];

        /// <summary>The first rows, without the leading key columns.</summary>
        public List<SqlValue[]> Shown { get; } = [];

        public CallStatement NextPage(int rowsMax) => Paging.Page(_after, rowsMax);

        public void Take(RowsAnswer page, int shownMax)
        {
            var keys = Paging.KeyNames.Count;
            Columns = [.. page.Columns.Skip(keys)];
            Shown.AddRange(page.Rows.Take(shownMax - Shown.Count).Select(row => row[keys..]));
            if (page.Rows.Count > 0)
            {
                _after = Paging.KeyOf(page.Rows[^1]);
            }
        }
    }
}
