using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes a <see cref="StatisticsUpdate"/> on <c>sqlite_stat1</c>. Each method throws a <see cref="StorageFailedException"/> if the
/// storage fails.
/// </summary>
internal sealed class StatisticsTable(Connection connection, WriterSchema schema)
{
    /// <summary>The number of rows to examine in each index, as in <c>PRAGMA optimize</c>. The remaining rows are only counted.</summary>
    private const int AnalysisLimit = 2000;

    /// <summary>Returns the number of rows that a table had when it was analyzed; nothing if it never was.</summary>
    private const string ReadAnalyzed = "SELECT ifnull(max(CAST(stat AS INTEGER)), 0) FROM main.sqlite_stat1 WHERE tbl = ?1 GROUP BY tbl";

    private const string FindNewIndex = """
        SELECT name FROM main.sqlite_schema WHERE type = 'index' AND tbl_name = ?1 COLLATE NOCASE
        EXCEPT SELECT idx FROM main.sqlite_stat1 WHERE tbl = ?1
        """;

    private const string ListedPrefix = "ANALYZE \"main\".";

    /// <summary>Whether a database was ever analyzed.</summary>
    public static bool Exists(Connection connection) =>
        connection.ReadTexts("SELECT name FROM main.sqlite_schema WHERE name = 'sqlite_stat1'").Count > 0;

    /// <summary>
    /// Asks SQLite which tables it would analyze: those that lack statistics for an index, or have grown or shrunk tenfold. That needs the
    /// writer, although it changes nothing (findings/sqlite-optimize-debug-needs-writer.sh).
    /// </summary>
    /// <inheritdoc cref="StatisticsUpdate.Request" path="/param"/>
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
        var hasAny = tables.Count > 0 && Exists(connection);
        return tables.FindAll(table =>
            hasAny && connection.ReadTexts(ReadAnalyzed, table) is [var rows]
                ? IsOutdated(table, rows)
                : rowsMin == 0 || HasRows(table, rowsMin)
        );
    }

    /// <summary>Analyzes tables within a write. The results depend only on their rows, so they are the same on all replicas.</summary>
    /// <returns>Why a table cannot be analyzed, or null.</returns>
    public Failure? Analyze(IEnumerable<string> tables)
    {
        schema.OnChanging(isAnalyze: true);
        connection.RunInternal($"PRAGMA analysis_limit = {AnalysisLimit}");
        try
        {
            return tables
                .Select(table => connection.RunForClient($"ANALYZE main.{SqlName.Quote(table)}"))
                .FirstOrDefault(f => f is not null);
        }
        finally
        {
            connection.RunInternal("PRAGMA analysis_limit = 0");
        }
    }

    /// <summary>
    /// Confirms SQLite's choice, which rests on an estimate. If the first rows of a table are much wider than the others, that estimate
    /// never matches the statistics, and all nodes would analyze the table again and again.
    /// </summary>
    private bool IsOutdated(string table, string analyzedRows)
    {
        if (connection.ReadTexts(FindNewIndex, table).Count > 0)
        {
            return true;
        }

        var before = double.Parse(analyzedRows, CultureInfo.InvariantCulture);
        var now = double.Parse(connection.ReadTexts($"SELECT count(*) FROM main.{SqlName.Quote(table)}")[0], CultureInfo.InvariantCulture);
        return now > 2 * before || before > 2 * now;
    }

    private bool HasRows(string table, long count) =>
        count < long.MaxValue
        && connection.ReadTexts(FormattableString.Invariant($"SELECT 1 FROM main.{SqlName.Quote(table)} LIMIT 1 OFFSET {count - 1}")).Count
            > 0;
}
