using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes a <see cref="StatisticsUpdate"/> on <c>sqlite_stat1</c>. Each method throws a <see cref="StorageFailedException"/> if the
/// storage fails.
/// </summary>
internal sealed class StatisticsTable(Connection connection, WriterSchema schema)
{
    /// <summary>The rows of each index that are examined, as in <c>PRAGMA optimize</c>. The others are only counted.</summary>
    private const int AnalysisLimit = 2000;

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

        // The flags select all tables, not only those that this connection has queried, and only list them.
        var listed = connection
            .ReadTexts("PRAGMA main.optimize(0x10003)")
            .Select(sql => new SqlTokens(sql[ListedPrefix.Length..]).Take().Text);
        List<string> tables = [.. listed.Where(table => !table.StartsWith(InternalSchema.Prefix, StringComparison.Ordinal))];
        if (rowsMin > 0 && tables.Count > 0)
        {
            var known = (Exists(connection) ? connection.ReadTexts("SELECT tbl FROM main.sqlite_stat1") : []).ToHashSet(
                StringComparer.OrdinalIgnoreCase
            );
            tables.RemoveAll(table => !known.Contains(table) && !HasRows(table, rowsMin));
        }

        return tables;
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

    private bool HasRows(string table, long count) =>
        count < long.MaxValue
        && connection.ReadTexts(FormattableString.Invariant($"SELECT 1 FROM main.{SqlName.Quote(table)} LIMIT 1 OFFSET {count - 1}")).Count
            > 0;
}
