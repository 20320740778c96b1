using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes a <see cref="StatisticsUpdate"/> on <c>sqlite_stat1</c>. Each method throws a <see cref="StorageFailedException"/> if the
/// storage fails.
/// </summary>
internal sealed class StatisticsTable(Connection connection, WriterSchema schema)
{
    /// <summary>
    /// The fewest rows to examine in each index. The remaining rows are only counted. The planner can then mistake an index on a flag for
    /// the better one only if the other index also has this many rows for one key.
    /// </summary>
    private const int SampleMin = 100_000;

    /// <summary>The sample without <see cref="EntryRules.HasGrowingSamples"/>, as in <c>PRAGMA optimize</c>.</summary>
    private const int FixedSample = 2000;

    /// <summary>The most rows to examine in an index that has no statistics to lose. That takes a fraction of a second.</summary>
    private const int FirstSampleMax = 1_000_000;

    /// <summary>Returns the number of rows that a table had when it was analyzed; nothing if it never was.</summary>
    private const string ReadAnalyzed = "SELECT ifnull(max(CAST(stat AS INTEGER)), 0) FROM main.sqlite_stat1 WHERE tbl = ?1 GROUP BY tbl";

    private const string FindTableOfIndex = "SELECT tbl_name FROM main.sqlite_schema WHERE type = 'index' AND name = ?1";

    private const string FindNewIndex = """
        SELECT name FROM main.sqlite_schema WHERE type = 'index' AND tbl_name = ?1 COLLATE NOCASE
        EXCEPT SELECT idx FROM main.sqlite_stat1 WHERE tbl = ?1
        """;

    private const string ListedPrefix = "ANALYZE \"main\".";

    /// <summary>
    /// Asks SQLite which tables it would analyze: those that lack statistics for an index, or have grown or shrunk tenfold. That needs the
    /// writer, although it changes nothing (findings/sqlite-optimize-debug-needs-writer.sh).
    /// </summary>
    /// <inheritdoc cref="StatisticsUpdate.Request" path="/param"/>
    /// <returns>The names of tables, and of new indexes on tables whose other statistics are current.</returns>
    public List<string> FindOutdated(long rowsMin)
    {
        if (schema.Fault is not null)
        {
            return [];
        }

        // The flags select all tables, not only those that this connection has queried, and list them without analyzing them.
        var listed = connection
            .ReadTexts("PRAGMA main.optimize(0x10003)")
            .Select(sql => new SqlTokens(sql[ListedPrefix.Length..]).Take().Text);
        List<string> tables = [.. listed.Where(table => !table.StartsWith(InternalSchema.Prefix, StringComparison.Ordinal))];
        var hasAny = tables.Count > 0 && StoredTables.HasStatistics(connection);
        return
        [
            .. tables.SelectMany(table =>
                hasAny && ReadAnalyzedRows(table) is { } rows
                    ? (HasOtherSize(table, rows) ? [table] : connection.ReadTexts(FindNewIndex, table))
                : rowsMin == 0 || HasRows(table, rowsMin) ? [table]
                : []
            ),
        ];
    }

    /// <summary>Analyzes tables and indexes within a write. The results depend only on rows, so all replicas get the same.</summary>
    /// <returns>Why one of them cannot be analyzed, or null.</returns>
    public Failure? Analyze(IEnumerable<string> names, EntryRules rules)
    {
        schema.OnChanging(isAnalyze: true);
        try
        {
            return names.Select(AnalyzeOne).FirstOrDefault(failure => failure is not null);
        }
        finally
        {
            connection.RunInternal("PRAGMA analysis_limit = 0");
        }

        Failure? AnalyzeOne(string name)
        {
            var rowCount = rules.HasGrowingSamples
                ? Math.Clamp(StoredTables.HasStatistics(connection) ? SampleOf(name) : 0, SampleMin, int.MaxValue)
                : FixedSample;
            connection.RunInternal($"PRAGMA analysis_limit = {rowCount}");
            return connection.RunForClient($"ANALYZE main.{SqlName.Quote(name)}");
        }
    }

    /// <summary>
    /// A sample of n rows never finds more than about n rows for one key, so it makes an index on a flag look selective. New statistics
    /// therefore rest on as many rows as the table had at its last analysis, which may have been a complete one.
    /// </summary>
    private long SampleOf(string name) =>
        connection.ReadTexts(FindTableOfIndex, name) is [var table]
            ? Math.Min(ReadAnalyzedRows(table) ?? 0, FirstSampleMax)
            : ReadAnalyzedRows(name) ?? 0;

    private long? ReadAnalyzedRows(string table) =>
        connection.ReadTexts(ReadAnalyzed, table) is [var rows] ? long.Parse(rows, CultureInfo.InvariantCulture) : null;

    /// <summary>
    /// Confirms SQLite's choice, which rests on an estimate. If the first rows of a table are much wider than the others, that estimate
    /// never matches the statistics, and all nodes would analyze the table again and again.
    /// </summary>
    private bool HasOtherSize(string table, double before)
    {
        var now = double.Parse(connection.ReadTexts($"SELECT count(*) FROM main.{SqlName.Quote(table)}")[0], CultureInfo.InvariantCulture);
        return now > 2 * before || before > 2 * now;
    }

    private bool HasRows(string table, long count) =>
        count < long.MaxValue
        && connection.ReadTexts(FormattableString.Invariant($"SELECT 1 FROM main.{SqlName.Quote(table)} LIMIT 1 OFFSET {count - 1}")).Count
            > 0;
}
