using System.IO.Compression;
using DistDb.Data.Core;
using DistDb.Node.Api.Query;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Api;

public sealed class XlsxRowsWriterTests
{
    [Fact]
    public void A_number_that_a_spreadsheet_would_change_is_text()
    {
        long[] integers = [999_999_999_999_999, -1_000_000_000_000_001, long.MinValue];
        double[] reals = [0.1 + 0.2, 0, 1e300, 5e-324, double.NegativeInfinity];

        var file = Write([
            [.. integers.Select(SqlValue.From), .. reals.Select(SqlValue.From), SqlValue.From([0, 255])],
        ]);

        Workbook
            .Read(file)[0][1]
            .Should()
            .Equal(999_999_999_999_999.0, "-1000000000000001", "-9223372036854775808", 0.1 + 0.2, 0.0, 1e300, "5E-324", "-9e999", "AP8=");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Every_text_is_read_back_exactly(int seed)
    {
        string[] parts = ["=", "_", "x", "_x0041", "0", " ", "\r", "\n", "\t", "\0", "\e", "\uffff", "<", "&", "é", "😀"];
        var random = new Random(seed);
        var texts = Enumerable.Range(0, 5000).Select(_ => string.Concat(random.GetItems(parts, random.Next(8)))).ToList();
        texts.Add(new('a', 32_767));

        var file = Write(texts.Select(text => new[] { SqlValue.From(text) }));

        Workbook.Read(file)[0].Skip(1).Select(row => row[0]).Should().Equal(texts);
    }

    [Fact]
    public void Rows_beyond_a_full_sheet_continue_on_the_next()
    {
        var file = Write(Enumerable.Range(1, 1_048_577).Select(i => new[] { SqlValue.From(i) }));

        // Parsing the full sheet would take long.
        using var archive = new MemoryStream();
        archive.Write(file);
        using (var zip = new ZipArchive(archive, ZipArchiveMode.Update, leaveOpen: true))
        {
            zip.GetEntry("xl/worksheets/sheet1.xml")!.Delete();
        }

        Workbook.Read(archive.ToArray()).Single().Select(row => row[0]).Should().Equal("a", 1_048_576.0, 1_048_577.0);
    }

    private static byte[] Write(IEnumerable<SqlValue[]> rows)
    {
        using var writer = new XlsxRowsWriter();
        using var file = new MemoryStream();
        writer.Begin([.. Enumerable.Repeat("a", rows.First().Length)]);
        foreach (var row in rows)
        {
            writer.Write(row);
            file.Write(writer.Take());
        }

        writer.End();
        return [.. file.ToArray(), .. writer.Take()];
    }
}
