using System.Globalization;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Support;

/// <summary>
/// All user data in a database file as text lines, to compare two files: the schema, every row with its rowid and exact values, and what
/// full-text searches find. Unlike <see cref="ContentHash"/>, this reads virtual tables through their modules, because the same index can
/// be stored in different ways.
/// </summary>
internal static class DatabaseContent
{
    private const string Tables = """
        SELECT list.name, list.type, list.wr, coalesce((SELECT sql FROM sqlite_master WHERE name = list.name AND type = 'table'), '') FROM pragma_table_list AS list
        WHERE schema = 'main' AND (type IN ('table', 'virtual') OR name LIKE '%\_config' ESCAPE '\') AND name NOT LIKE '\_distdb\_%' ESCAPE '\'
            AND (name NOT LIKE 'sqlite\_%' ESCAPE '\' OR name = 'sqlite_sequence')
        """;

    private const string Definitions = """
        SELECT type, name, tbl_name, rtrim(sql, char(9, 10, 12, 13, 32)) FROM sqlite_master WHERE sql IS NOT NULL AND tbl_name NOT LIKE '\_distdb\_%' ESCAPE '\' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
            AND tbl_name NOT IN (SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'shadow')
        """;

    private static readonly string[] _rowidNames = ["rowid", "_rowid_", "oid"];

    public static IReadOnlyList<string> Of(string path)
    {
        SqliteLibrary.Initialize();
        using var connection = PlainSqlite.Open(path, SqliteOpenMode.ReadOnly);
        var lines = Rows(connection, Definitions).ToList();
        lines.AddRange(Rows(connection, "SELECT 'header', * FROM pragma_user_version, pragma_application_id"));
        foreach (var table in ContentHash.Rows(connection, Tables).ToList())
        {
            var name = (string)table[0];
            if ((string)table[1] == "virtual" && VirtualTableDefinition.Parse((string)table[3]) is { IsFullText: true } index)
            {
                lines.AddRange(Search(connection, name, index.Module).Select(found => $"{name} finds: {found}"));
                if (index.Content is not null)
                {
                    // Its rows are those of another table, or are not stored.
                    continue;
                }
            }

            var columns = ContentHash
                .Rows(connection, $"SELECT name, hidden FROM pragma_table_xinfo('{name.Replace("'", "''", StringComparison.Ordinal)}')")
                .ToList();
            var values = columns
                .Where(column => (long)column[1] != 1 || (string)column[0] == "lid")
                .Select(column => SqlName.Quote((string)column[0]))
                .Select(column => $"iif(typeof({column}) = 'text', 'text ' || hex({column}), {column})");
            var rowid = _rowidNames.Except(columns.Select(column => (string)column[0]), StringComparer.OrdinalIgnoreCase).FirstOrDefault();
            var hasRowid =
                (long)table[2] == 0
                && name != "sqlite_sequence"
                && rowid is not null
                && !((string)table[1] == "virtual" && !HasRows(connection, name));

            // The number of columns in a SELECT is limited.
            foreach (var (part, some) in values.Chunk(1000).Index())
            {
                lines.AddRange(
                    Rows(connection, $"SELECT {(hasRowid ? $"{rowid}, " : "")}{string.Join(", ", some)} FROM {SqlName.Quote(name)}")
                        .Select(row => $"{name} {part}: {row}")
                );
            }
        }

        lines.Sort(StringComparer.Ordinal);
        return lines;
    }

    /// <summary>The words of a full-text index, with the rows in which a search finds them.</summary>
    private static List<string> Search(SqliteConnection connection, string table, string module)
    {
        var name = SqlName.Quote(table);
        if (module == "fts5")
        {
            PlainSqlite.Run(
                connection,
                $"DROP TABLE IF EXISTS temp.words; CREATE VIRTUAL TABLE temp.words USING fts5vocab(main, {name}, instance)"
            );
            return [.. Rows(connection, "SELECT hex(term), doc, col, offset FROM temp.words")];
        }

        // The words cannot be listed (findings/sqlite-fts4aux-reports-false-damage.sh), so this searches for their first characters.
        return
        [
            .. "abcdefghijklmnopqrstuvwxyz0123456789".SelectMany(first =>
                Rows(connection, $"SELECT '{first}', docid, matchinfo({name}, 'x') FROM {name} WHERE {name} MATCH '{first}*'")
            ),
        ];
    }

    /// <summary>Whether rows can be read by rowid. Some virtual tables, such as fts5vocab, have none.</summary>
    private static bool HasRows(SqliteConnection connection, string table)
    {
        try
        {
            return ContentHash.Rows(connection, $"SELECT rowid FROM {SqlName.Quote(table)} LIMIT 1").Any();
        }
        catch (SqliteException)
        {
            return false;
        }
    }

    private static IEnumerable<string> Rows(SqliteConnection connection, string sql) =>
        ContentHash.Rows(connection, sql).Select(row => string.Join(" | ", row.Select(Text)));

    private static string Text(object value) =>
        value switch
        {
            DBNull => "NULL",
            long integer => integer.ToString(CultureInfo.InvariantCulture),

            // The bits distinguish -0.0 from 0.0.
            double real => $"{real.ToString("R", CultureInfo.InvariantCulture)}#{BitConverter.DoubleToInt64Bits(real):x}",
            string text => JsonSerializer.Serialize(text),
            byte[] blob => $"x'{Convert.ToHexString(blob)}'",
            _ => throw new InvalidOperationException($"A value of {value.GetType()}."),
        };
}
