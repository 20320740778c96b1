using System.Text;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Api.Csv;

/// <summary>A kind of file that users mistake for CSV.</summary>
/// <param name="Name">A noun with its article.</param>
/// <param name="Advice">A sentence that says how to import its data.</param>
internal sealed record ForeignFile(string Name, string Advice)
{
    private const string AsDatabase = "Import it as a whole database, without a table.";
    private const string AsCsv = "Export each table as CSV there, and import those files.";

    /// <summary>Whether a file begins like a ZIP archive, which today's workbooks are, or like a workbook of Excel 97.</summary>
    public static bool IsWorkbook(byte[] start) => start is [0x50, 0x4b, 3, 4, ..] or [0xd0, 0xcf, 0x11, 0xe0, ..];

    /// <summary>Recognizes a file by its beginning; null for any other.</summary>
    public static ForeignFile? Describe(string path)
    {
        var bytes = new byte[512];
        using (var file = File.OpenRead(path))
        {
            _ = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        }

        var start = Encoding.UTF8.GetString(bytes).TrimStart('\ufeff');
        var isComment = Begins("--") || Begins("/*");
        return bytes switch
        {
            _ when IsWorkbook(bytes) => new("a workbook or a ZIP archive", "Save its sheet as \"CSV UTF-8\"."),
            [0x1f, 0x8b, ..] => new("a gzip archive", "Unpack it first."),
            _ when DatabaseFile.HasSignature(path) => new("a SQLite file", AsDatabase),
            _ when Begins("PRAGMA foreign_keys") || Begins("BEGIN TRANSACTION;") => new("an SQL dump", AsDatabase),
            _ when isComment && (Has("MySQL dump") || Has("MariaDB dump") || Has("phpMyAdmin")) => new("a MySQL dump", AsCsv),
            _ when Begins("PGDMP") || (isComment && Has("PostgreSQL database")) => new("a PostgreSQL dump", AsCsv),
            _ => null,
        };

        bool Begins(string text) => start.StartsWith(text, StringComparison.Ordinal);

        bool Has(string text) => start.Contains(text, StringComparison.Ordinal);
    }
}
