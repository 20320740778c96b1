using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Pipeline;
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
        ToCsv()
            .Should()
            .Be(
                "id,\"a \"\"b\"\", c\"\r\n"
                    + "9223372036854775807,plain\r\n"
                    + ",\"\"\r\n"
                    + "-1.5,\"comma, \"\"quote\"\"\r\nline\"\r\n"
                    + "9e999,AP8=\r\n"
                    + "3.0,\"ż😀 \"\r\n"
            );

    [Fact]
    public void The_longest_numbers_fit_the_JSON_of_libSQL()
    {
        SqlValue[] row = [SqlValue.From(long.MinValue), SqlValue.From(-2.2250738585072014E-308), SqlValue.From(double.NegativeInfinity)];
        JsonOutput
            .ToElement(output => output.WriteRowsAsync([row], HranaJson.Values))
            .GetRawText()
            .Should()
            .Be(
                """[{"type":"integer","value":"-9223372036854775808"},{"type":"float","value":-2.2250738585072014E-308},"""
                    + """{"type":"float","value":null}]"""
            );
    }

    /// <param name="length">Values of more than 12,288 characters or bytes are written in pieces.</param>
    [Theory]
    [InlineData(12_288)]
    [InlineData(12_289)]
    [InlineData(24_576)]
    [InlineData(100_001)]
    public void Long_values_have_the_same_JSON_as_short_ones(int length)
    {
        // An emoji spans the end of the first piece.
        var text = "a" + string.Concat(Enumerable.Repeat("\"\u0001😀", length))[..(length / 4 * 4)];
        var blob = Enumerable.Range(0, length).Select(i => (byte)(i * 31)).ToArray();
        foreach (var format in (ValueFormat[])[ValueFormat.Plain, HranaJson.Values])
        {
            foreach (var value in (SqlValue[])[SqlValue.From(text), SqlValue.From(blob)])
            {
                var whole = JsonOutput.ToElement(output =>
                {
                    format.Write(output.Json, value);
                    return default;
                });
                JsonOutput.ToElement(output => output.WriteAsync(value, format)).GetRawText().Should().Be(whole.GetRawText());
            }
        }
    }

    /// <summary>.NET 10.0.12 prints 2^-25 and 2^-958 as their neighbours (findings/dotnet-double-text-does-not-round-trip.sh).</summary>
    [Fact]
    public void Powers_of_two_are_written_exactly()
    {
        var powers = Enumerable.Range(-1074, 2098).SelectMany(exponent => (double[])[Math.ScaleB(1, exponent), Math.ScaleB(-1, exponent)]);
        powers.Where(x => JsonElement.Parse(SqlValueJson.RealText(x)).GetDouble() != x).Should().BeEmpty();
    }

    [Fact]
    public void Reals_with_few_decimals_have_their_shortest_text()
    {
        var random = new Random(1);
        var reals =
            from digits in Enumerable.Range(1, 17)
            from decimals in Enumerable.Range(0, 9)
            from whole in Enumerable.Range(0, 50).Select(i => i == 0 ? 1 : random.NextInt64((long)Math.Pow(10, digits)))
            let real = whole / Math.Pow(10, decimals)
            from near in (double[])[real, -real, Math.BitIncrement(real)]
            select near;
        foreach (var real in reals)
        {
            var shortest = real.ToString("R", CultureInfo.InvariantCulture);
            SqlValueJson.RealText(real).Should().Be(shortest.ContainsAny('.', 'E') ? shortest : $"{shortest}.0");
        }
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
        var response = JsonOutput.ToElement(output => ResultJson.WriteResultsAsync(output, [new(0, 0, rows)], asObjects: true))[0];
        response.GetProperty("rows")[0].EnumerateObject().Select(p => p.Name).Should().Equal(keys.Split(' '));
        response.GetProperty("columns").EnumerateArray().Select(c => c.GetString()).Should().Equal(keys.Split(' '));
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
    public void CSV_is_returned_if_the_client_prefers_it(string accept, bool isCsv) =>
        AnswerFormat.Choose(accept).Should().Be(isCsv ? "text/csv" : "application/json");

    private static string ToCsv()
    {
        var output = new ArrayBufferWriter<byte>();
        var writer = new CsvRowsWriter(output);
        writer.Begin(_rows.Columns);
        foreach (var row in _rows.Rows)
        {
            writer.Write(row);
        }

        return Encoding.UTF8.GetString(output.WrittenSpan);
    }
}
