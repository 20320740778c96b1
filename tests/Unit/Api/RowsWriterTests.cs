using System.Buffers;
using System.Text;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Query;
using DistDb.Node.Commands;

namespace DistDb.Tests.Unit.Api;

/// <summary>Output formats for rows, and content negotiation.</summary>
public sealed class RowsWriterTests
{
    private static readonly RowSet _rows = new(
        ["id", "a \"b\", c"],
        ["INTEGER", "TEXT"],
        [
            [SqlValue.From(long.MaxValue), SqlValue.From("plain")],
            [SqlValue.Null, SqlValue.From("")],
            [SqlValue.From(-1.5), SqlValue.From("comma, \"quote\"\r\nline")],
            [SqlValue.From(double.PositiveInfinity), SqlValue.From([0, 255])],
            [SqlValue.From(3.0), SqlValue.From("ż😀 ")],
        ]
    );

    [Fact]
    public void CSV_distinguishes_null_from_empty_text_and_keeps_numbers_exact() =>
        Written(output => new CsvRowsWriter(output))
            .Should()
            .Be(
                "id,\"a \"\"b\"\", c\"\r\n"
                    + "9223372036854775807,plain\r\n"
                    + ",\"\"\r\n"
                    + "-1.5,\"comma, \"\"quote\"\"\r\nline\"\r\n"
                    + "9e999,AP8=\r\n"
                    + "3.0,ż😀 \r\n"
            );

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public void Streamed_JSON_equals_buffered_JSON(bool isPretty, bool asObjects)
    {
        var atOnce = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(atOnce, ResultJson.Options(isPretty)))
        {
            json.WriteStartObject();
            ResultJson.WriteRows(json, _rows, asObjects);
            ResultJson.WriteOrigin(json, 7, 1, 0.25);
            json.WriteEndObject();
        }

        Written(output => new JsonRowsWriter(output, isPretty, asObjects)).Should().Be(Encoding.UTF8.GetString(atOnce.WrittenSpan));
    }

    /// <summary>.NET 10.0.12 prints 2^-25 and 2^-958 as their neighbours (findings/dotnet-double-text-does-not-round-trip.sh).</summary>
    [Fact]
    public void Powers_of_two_are_written_exactly()
    {
        var powers = Enumerable.Range(-1074, 2098).SelectMany(exponent => (double[])[Math.ScaleB(1, exponent), Math.ScaleB(-1, exponent)]);
        powers.Where(x => SqlValueJson.ReadNumber(Encoding.UTF8.GetBytes(SqlValueJson.RealText(x))).Real != x).Should().BeEmpty();
    }

    [Theory]
    [InlineData("id id", "id id_2")]
    [InlineData("id ID id id", "id ID id_2 id_3")]
    [InlineData("id id id_2 id_2", "id id_3 id_2 id_2_2")]
    public void Objects_have_unique_keys(string columns, string keys)
    {
        var names = columns.Split(' ');
        RowSet rows = new(
            names,
            names,
            [
                [.. names.Select((_, i) => SqlValue.From(i))],
            ]
        );
        var output = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(output))
        {
            json.WriteStartObject();
            ResultJson.WriteRows(json, rows, asObjects: true);
            json.WriteEndObject();
        }

        var streamed = new ArrayBufferWriter<byte>();
        using (var writer = new JsonRowsWriter(streamed, isPretty: false, asObjects: true))
        {
            writer.Begin(names, names);
            writer.Write(rows.Rows[0]);
            writer.End(index: 1, node: 0, elapsedMs: 0);
        }

        foreach (var response in (JsonElement[])[JsonElement.Parse(output.WrittenSpan), JsonElement.Parse(streamed.WrittenSpan)])
        {
            response.GetProperty("rows")[0].EnumerateObject().Select(p => p.Name).Should().Equal(keys.Split(' '));
            response.GetProperty("columns").EnumerateArray().Select(c => c.GetString()).Should().Equal(keys.Split(' '));
        }
    }

    [Theory]
    [InlineData("", false)]
    [InlineData("*/*", false)]
    [InlineData("application/json", false)]
    [InlineData("text/csv", true)]
    [InlineData("TEXT/CSV; charset=utf-8", true)]
    [InlineData("text/*", true)]
    [InlineData("text/csv, application/json", false)]
    [InlineData("text/csv, application/json;q=0.9", true)]
    [InlineData("text/csv;q=0.5, */*;q=0.1", true)]
    [InlineData("text/csv;q=0, */*", false)]
    [InlineData("text/csv, */*", false)]
    [InlineData("text/html, application/xml;q=0.9, */*;q=0.8", false)]
    [InlineData("application/xml", false)]
    public void CSV_is_returned_if_the_client_prefers_it(string accept, bool isCsv) => AnswerFormat.IsCsv(accept).Should().Be(isCsv);

    private static string Written(Func<IBufferWriter<byte>, IRowsWriter> create)
    {
        var output = new ArrayBufferWriter<byte>();
        using (var writer = create(output))
        {
            writer.Begin(_rows.Columns, _rows.Types);
            foreach (var row in _rows.Rows)
            {
                writer.Write(row);
                writer.Commit();
            }

            writer.End(7, 1, 0.25);
            writer.Commit();
        }

        return Encoding.UTF8.GetString(output.WrittenSpan);
    }
}
