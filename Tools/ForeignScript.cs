using System.Text.RegularExpressions;
using DistDb.Data.Core;
using DistDb.Node.Api.Csv;

namespace DistDb.Tools;

/// <summary>
/// Recognizes the files of other programs by their beginning, before any statement runs. A MySQL dump begins by dropping tables, which
/// SQLite would do before it fails at the first statement that it does not know.
/// </summary>
internal static partial class ForeignScript
{
    /// <summary>Returns why a file cannot run as a script, or null.</summary>
    /// <param name="start">The first bytes of the file.</param>
    public static string? FindRefusal(byte[] start)
    {
        if (ForeignFile.IsWorkbook(start))
        {
            return "This is a workbook or a ZIP archive, not an SQL script. Unpack an archive first. Save each sheet of a workbook as "
                + "CSV, and load it with \"distdb import --table\".";
        }

        using var text = new StreamReader(new MemoryStream(start));
        foreach (var (sql, line) in StatementSplitter.Split(text.ReadToEnd()))
        {
            if (Dialect().Match(sql) is { Success: true } match)
            {
                return $"line {line}: This is a {(match.Groups["mysql"].Success ? "MySQL" : "PostgreSQL")} dump or script, which SQLite "
                    + "cannot run. Rewrite it for SQLite, or export each table as CSV, and load it with \"distdb import --table\".";
            }
        }

        return null;
    }

    /// <summary>Statements that SQLite rejects. The comments of a dump prove nothing, because they survive its conversion.</summary>
    [GeneratedRegex(
        """
            ^( (?<mysql> USE\s+[`\w] | LOCK\s+TABLES\b | SET\s+(@|NAMES\b|SQL_MODE\b|FOREIGN_KEY_CHECKS\b)
                   | CREATE\s+TABLE\b('[^']*'|[^'])*\)\s*ENGINE\s*= )
             | PGDMP | \\(c|connect|restrict)\s | SET\s+(statement_timeout|client_encoding|default_transaction_read_only|search_path)\b
             | SELECT\s+pg_catalog\. | COPY\s[^;]*\bFROM\s+stdin )
            """,
        RegexOptions.IgnoreCase | RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Dialect();
}
