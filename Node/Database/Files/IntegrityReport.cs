using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>The problems that SQLite's integrity check finds in a file's ordinary tables.</summary>
/// <param name="Damage">Problems of the file's structure.</param>
/// <param name="InvalidRows">Rows that violate a constraint, or for which an expression fails. Statements can cause these.</param>
internal sealed record IntegrityReport(List<string> Damage, List<string> InvalidRows)
{
    /// <summary>Enough that violated constraints, which are listed too, do not hide damage.</summary>
    public const int LinesMax = 10_000;

    /// <summary>Checks a file. The connection cannot use virtual tables afterwards.</summary>
    /// <param name="budget">Ends the check early.</param>
    /// <exception cref="SqliteException">The file cannot be read.</exception>
    public static IntegrityReport Of(SqliteConnection connection, bool checksIndexEntries, FileBudget budget)
    {
        VirtualTableModules.RemoveAll(SqliteLibrary.Bundled.Api, connection.Handle!.DangerousGetHandle());
        PlainSqlite.DeclareMissingFunctions(connection);
        IntegrityReport report = new([], []);
        try
        {
            var check = $"PRAGMA {(checksIndexEntries ? "integrity_check" : "quick_check")}({LinesMax})";
            budget.TryRun(connection, () =>
            {
                foreach (var line in PlainSqlite.Read(connection, check, row => row.GetString(0)).Where(line => line != "ok").Distinct())
                {
                    (IsAboutRules(line) ? report.InvalidRows : report.Damage).Add(line);
                }
            });
        }
        catch (SqliteException e) when (e.SqliteErrorCode is SqliteErrors.Error or SqliteErrors.TooBig)
        {
            // SQLite checks all pages before it evaluates the first expression.
            report.InvalidRows.Add(e.Message.TrimEnd('.'));
        }

        return report;
    }

    /// <summary>
    /// Whether a problem is a row that violates a constraint, which statements can cause (a CHECK that uses random()). All replicas have
    /// such rows, and the file is not damaged.
    /// </summary>
    public static bool IsAboutRules(string line) =>
        line.StartsWith("CHECK constraint failed in ", StringComparison.Ordinal)
        || line.StartsWith("NULL value in ", StringComparison.Ordinal)
        || line.StartsWith("TEXT value in ", StringComparison.Ordinal)
        || line.StartsWith("NUMERIC value in ", StringComparison.Ordinal)
        || (line.StartsWith("non-", StringComparison.Ordinal) && line.Contains(" value in ", StringComparison.Ordinal));
}
