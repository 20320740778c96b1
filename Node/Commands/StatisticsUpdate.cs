using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>
/// The write that does for a database what <c>PRAGMA optimize</c> does for a file (docs/design/determinism.md). Only nodes can send it:
/// from a client, its texts are unknown PRAGMAs. The request does not enter the log. The leader replaces it with the tables that need an
/// analysis, because SQLite decides that from the layout of the pages, which differs between replicas.
/// </summary>
internal static class StatisticsUpdate
{
    private const string RequestSql = "PRAGMA find_outdated_statistics";
    private const string AnalysisSql = "PRAGMA analyze_tables";

    /// <summary>Creates the request.</summary>
    /// <param name="rowsMin">Tables without statistics get none unless they have this many rows.</param>
    public static WriteCommand Request(string database, long rowsMin) =>
        new() { Database = database, Statements = [new(RequestSql, StatementParameters.FromPositional([SqlValue.From(rowsMin)]))] };

    /// <summary>Returns the number that was passed to <see cref="Request"/>; null for any other write.</summary>
    public static long? FindRowsMin(WriteCommand write) =>
        write is { Client: null, Statements: [{ Sql: RequestSql } request] } ? request.Parameters.Positional![0].Integer : null;

    /// <summary>The statement that enters the log instead of a request.</summary>
    public static Statement AnalysisOf(IEnumerable<string> tables) =>
        new(AnalysisSql, StatementParameters.FromPositional([.. tables.Select(table => SqlValue.From(table))]));

    /// <summary>Returns the tables that were passed to <see cref="AnalysisOf"/>; null for any other write.</summary>
    public static List<string>? FindTables(WriteCommand write) =>
        write is { Client: null, Statements: [{ Sql: AnalysisSql } analysis] }
            ? [.. analysis.Parameters.Positional!.Select(t => t.Text)]
            : null;
}
