using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

/// <summary>The statements in docs/sql.md return what the table there says for the library in use.</summary>
public sealed class SqliteDifferencesTests
{
    /// <summary>
    /// A version; a statement, or several of which the last returns the result; and the expected value with that version.
    /// </summary>
    public static TheoryData<string, string, string> Documented
    {
        get
        {
            var lines = File.ReadLines(Repository.PathOf("docs/sql.md"))
                .SkipWhile(line => !line.StartsWith("| statement |", StringComparison.Ordinal))
                .TakeWhile(line => line.StartsWith('|'));
            var table = lines.Where(line => line.StartsWith("| ", StringComparison.Ordinal)).Select(Cells).ToList();
            var data = new TheoryData<string, string, string>();
            foreach (var column in (int[])[1, 2])
            {
                foreach (var row in table.Skip(1))
                {
                    data.Add(table[0][column], row[0].Trim('`'), row[column].Trim('`'));
                }
            }

            return data;
        }
    }

    [Theory]
    [MemberData(nameof(Documented))]
    public void Documented_differences_between_SQLite_versions_are_correct(string version, string sql, string expected)
    {
        var library = version == "3.40" ? Prerequisites.InstalledSqlite : SqliteLibrary.Bundled;
        if (library != SqliteLibrary.Bundled && !library.Version.StartsWith(version, StringComparison.Ordinal))
        {
            throw Prerequisites.Missing($"SQLite {version}");
        }

        library.Version.Should().StartWith(version);
        using var database = new TestDatabase(new() { Library = library });
        var statements = sql.Split("; ");
        foreach (var write in statements[..^1])
        {
            if (database.Execute(write) is WriteOutcome.Failed)
            {
                expected.Should().Be("error", write);
                return;
            }
        }

        Literal(database.Query(statements[^1])).Should().Be(expected);
    }

    private static string Literal(ReadOutcome outcome) =>
        outcome is ReadOutcome.RowsRead { Rows.Rows: [[var value]] }
            ? value.Kind switch
            {
                SqlValueKind.Null => "NULL",
                SqlValueKind.Text => $"'{value.Text}'",
                SqlValueKind.Real when double.IsInteger(value.Real) => value.Real.ToString("F1", CultureInfo.InvariantCulture),
                _ => value.ToString(),
            }
            : "error";

    private static List<string> Cells(string line) => [.. line.Split('|')[1..^1].Select(cell => cell.Trim())];
}
