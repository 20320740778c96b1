using System.Buffers;
using System.Globalization;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Api.Csv;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using Microsoft.AspNetCore.Http;

namespace DistDb.Tests.Unit.Api;

/// <summary>A CSV file as people save it gives the result of a clean one, or a message that names the cause.</summary>
public sealed class CsvTableTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();

    public void Dispose() => File.Delete(_path);

    [Theory]
    [InlineData("name,n\nAnn,1\n")]
    [InlineData("name;n\r\nAnn;1")]
    [InlineData("name\tn\rAnn\t1\r")]
    [InlineData("name|n\nAnn|1\n")]
    [InlineData("\ufeffsep=;\r\nname;n\r\nAnn;1\r\n")]
    [InlineData("\n,,\nname,n,,\n\nAnn,1,,\n,,,\n \n")]
    [InlineData(" name , n \n Ann , 1\n")]
    [InlineData("\"name\",\"n\"\n\"Ann\",\"1\"\n")]
    [InlineData("A \"title\n\nname;n\nAnn;1\n", "skip=1")]
    public void Layouts_give_the_same_table(string csv, string options = "") =>
        Import(csv, options).Should().Be("name TEXT, n INTEGER: 'Ann', 1");

    [Theory]
    [InlineData("a,b\n#1,\"\"\n x ,\n", "", "a TEXT, b TEXT: '#1', ''; ' x ', NULL")]
    [InlineData("1,Ann\n2,Bob\n", "header=false", "column1 INTEGER, column2 TEXT: 1, 'Ann'; 2, 'Bob'")]
    [InlineData("land,2026\nx,1\n", "header=true", "land TEXT, 2026 INTEGER: 'x', 1")]
    [InlineData("a\n1\n\n2\n\n\n", "", "a INTEGER: 1; NULL; 2")]
    [InlineData("\"a\",\"b\"\n\"1\",\"x\"\n\"\",\"\"\n", "", "a INTEGER, b TEXT: 1, 'x'")]
    [InlineData("a;b\n1,25;192.168.100.200\n", "", "a REAL, b TEXT: 1.25, '192.168.100.200'")]
    [InlineData("a,b\n1,2\n,\n", "empty-rows", "a INTEGER, b INTEGER: 1, 2; NULL, NULL")]
    [InlineData("a;b\n1.200;9,50\n", "", "a INTEGER, b REAL: 1200, 9.5")]
    [InlineData("a,b\n1,x\nn/a,n/a\n", "null=n/a", "a INTEGER, b TEXT: 1, 'x'; NULL, NULL")]
    [InlineData("item,n\nTotal,1\n", "", "item TEXT, n INTEGER: 'Total', 1")]
    [InlineData("item,n\ntea,1\nTotal,1\n", "type=item=TEXT", "item TEXT, n INTEGER: 'tea', 1; 'Total', 1")]
    [InlineData("a,b\n1,2\n", "type=A=VARCHAR(9)", "a VARCHAR(9), b INTEGER: '1', 2")]
    public void Options_and_other_columns_settle_the_meaning(string csv, string options, string table) =>
        Import(csv, options).Should().Be(table);

    [Theory]
    [InlineData("9.50|120.00|1.25", "REAL: 9.5; 120.0; 1.25")]
    [InlineData("9.5|19.90|19.05", "REAL: 9.5; 19.9; 19.05")]
    [InlineData("3|3.5|", "NUMERIC: 3; 3.5; NULL")]
    [InlineData("1|\"\"|-9223372036854775808", "INTEGER: 1; NULL; -9223372036854775808")]
    [InlineData("9,50|1.200", "NUMERIC: 9.5; 1200")]
    [InlineData("$1,200.00|($3.75)|-$1.50", "REAL: 1200.0; -3.75; -1.5")]
    [InlineData("1\u00a0200,50 €|\u22122,00 €", "REAL: 1200.5; -2.0")]
    [InlineData("1,20,000.50|1.5e-07", "REAL: 120000.5; 1.5E-07")]
    [InlineData("+5.25|-120.10|1.0E10", "REAL: 5.25; -120.1; 10000000000.0")]
    [InlineData("$9.5|$9.50|\" $(3.00) \"", "REAL: 9.5; 9.5; -3.0")]
    [InlineData("1 200,50|2 000|(5)", "NUMERIC: 1200.5; 2000; -5")]
    [InlineData("TRUE|false", "BOOLEAN: 1; 0")]
    [InlineData("31/01/2026|01/02/2026 9:05", "DATE: '2026-01-31'; '2026-02-01 09:05:00'")]
    [InlineData("1/31/2026 1:05 PM|Feb 1, 2026", "DATE: '2026-01-31 13:05:00'; '2026-02-01'")]
    [InlineData("01.02.2026|2026-01-31", "DATE: '2026-02-01'; '2026-01-31'")]
    public void Values_with_one_meaning_are_converted_for_a_new_table(string fields, string column) =>
        Import(Column(fields)).Should().Be($"v {column}");

    [Theory]
    [InlineData("3|00601")]
    [InlineData("3|-0")]
    [InlineData("1|12345678901234567890")]
    [InlineData("0.1000000000000000055511151231257827")]
    [InlineData("+4930123")]
    [InlineData("555 123 456")]
    [InlineData("555-1234|(030) 12")]
    [InlineData("1.1|1.10")]
    [InlineData("1.2.3|192.168.100.200")]
    [InlineData("192.168.100.200")]
    [InlineData("3|314e59")]
    [InlineData("$5|€5")]
    [InlineData("5%")]
    [InlineData("1|true")]
    [InlineData("1|2|12a")]
    [InlineData("yes|no|n/a")]
    [InlineData("2026-01-31T10:00:00Z")]
    public void Values_that_only_look_like_numbers_stay_as_they_are(string fields) =>
        Import(Column(fields)).Should().Be($"v TEXT: {string.Join("; ", fields.Split('|').Select(field => $"'{field}'"))}");

    [Theory]
    [InlineData("REAL", "9,50|1.200", "9.5; 1200")]
    [InlineData("INTEGER", "007| 5 |TRUE|\"\"|1 200", "7; 5; 1; NULL; 1200")]
    [InlineData("BOOLEAN", "TRUE|no|1|f", "1; 0; 1; 0")]
    [InlineData("DATE", "31/01/2026|01/02/2026|1767225600|2026-01-31 10:00", "'2026-01-31'; '2026-02-01'; 1767225600; '2026-01-31 10:00'")]
    [InlineData(
        "DATE",
        "20260131|2026-01-31 10:00:00+01|1/31/2026, 9:05:00 PM",
        "'2026-01-31'; '2026-01-31 09:00:00'; '2026-01-31 21:05:00'"
    )]
    [InlineData("BIT", "TRUE", "1")]
    [InlineData("DATE", "01/02/26", "'2026-01-02'", "dates=mdy")]
    [InlineData("REAL", "1.200", "1200", "decimal=,")]
    [InlineData("REAL", "n/a", "'n/a'", "type=v=TEXT")]
    [InlineData("POINT", "1 2", "'1 2'")]
    public void Values_are_converted_to_the_declared_type(string type, string fields, string values, string options = "") =>
        Import(Column(fields), options, [new("v", type), new("other", "")]).Split(": ", 2)[1].Should().Be(values);

    [Theory]
    [InlineData("REAL", "1|n/a", "Line 3, column \"v\": \"n/a\" is not a number*`null=n/a`")]
    [InlineData("REAL", "1.5|2.5|9,50", "Line 4, column \"v\": \"9,50\" is not a number")]
    [InlineData("REAL", "1.200", "Line 2, column \"v\": \"1.200\" has two meanings*`decimal=,`")]
    [InlineData("REAL", "9.50", "\"9.50\" is not a number", "decimal=,")]
    [InlineData("REAL", "$1|£1", "\"£1\" is not a number, or has another format or currency")]
    [InlineData("INTEGER", "12345678901234567890", "too large for an integer*`type=v=TEXT`")]
    [InlineData("BOOLEAN", "1|maybe", "Line 3, column \"v\": \"maybe\" is not a boolean")]
    [InlineData("DATE", "01/02/2026", "has two meanings*`dates=dmy`")]
    [InlineData("DATE", "31/01/2026|01/31/2026", "Line 3*is not a date")]
    [InlineData("DATE", "2026-02-30", "is not a date")]
    [InlineData("DATE", "46053", "is not a date")]
    [InlineData(null, "9.50|#N/A", "Line 3*`null=#N/A`")]
    [InlineData(null, "9.50|about 3.00|1.25", "Line 3, column \"v\": \"about 3.00\" is not a number")]
    [InlineData(null, "1|2|unknown", "Line 4, column \"v\": \"unknown\" is not a number")]
    [InlineData(null, "tbd|tbd|tbd|tbd|1.25|2.25|3.25|4.25|5.25", "\"tbd\" is not a number")]
    [InlineData(null, "33.3333333333333333|120.55|9", "Line 2*may be a number or a code*`type=v=REAL`")]
    [InlineData(null, "1.200.000|3|900", "`decimal=,`")]
    [InlineData(null, "29/01/2026|30/01/2026|31/02/2026", "Line 4*is not a date")]
    [InlineData(null, "007", "unknown type", "type=v=string")]
    [InlineData(null, "1.9|1.10", "\"1.10\" may be a number or a version")]
    [InlineData(null, "01/02/2026", "has two meanings")]
    public void A_value_that_does_not_fit_is_named(string? type, string fields, string error, string options = "") =>
        Refusal(() => Import(Column(fields), options, type is null ? [] : [new("v", type), new("other", "")])).Should().Match($"*{error}*");

    [Theory]
    [InlineData("a;b, c\nx;9,50\n", "may be , or ;")]
    [InlineData("Sales,,\nname,city,n\nAnn,Bonn,1\n", "`skip=1`")]
    [InlineData("Sales\nname;n\nAnn;1\n", "`skip=1`")]
    [InlineData("Customers, March\nname,city\nAnn,Bonn\n", "line 2 looks like one*`skip=1`")]
    [InlineData("Shop,Bonn\nname,n\nAnn,1\n", "line 2 looks like one")]
    [InlineData("1,Ann\n2,Bob\n", "contains the value \"1\"*`header=false`")]
    [InlineData("Sales\nMarch\n\nname,n\nAnn,1\nBob,2\n", "`skip=3`")]
    [InlineData("item,n\ntea,1\nTotal,1\n", "Line 3 looks like a row of totals")]
    [InlineData("item,n\ntea,1\ncake,2\nTotal,3\n", "Line 4 looks like a row of totals")]
    [InlineData("id,item,n\n1,tea,1\n2,cake,2\n,Total,3\n", "Line 4 looks like a row of totals")]
    [InlineData("a,A\n1,2\n", "the name \"a\" twice")]
    [InlineData("a,b\n1,2\na,b\n", "Line 3 repeats the header")]
    [InlineData("a,b\n\"x\ny\",2\n\n1\n", "Line 5 has 1 fields")]
    [InlineData("a,b\n1,2\n3,\"x\n4,y\n", "Line 3, column 2: the closing quote")]
    [InlineData("a, b\n1, \"x\"\n", "Line 2, column 2: there is a space before the opening quote")]
    [InlineData("a,b\nx,\"1,2\"\n", "may be a number or a list")]
    [InlineData("Age,b\n47,x\n,y\n", "Line 3 has no value for the key", "key=age")]
    [InlineData("a\n1\n", "not a valid type option", "type=a=TEXT); DROP")]
    [InlineData("a\n1\n", "not a valid encoding option", "encoding=excel")]
    public void A_layout_that_is_wrong_or_ambiguous_is_named(string csv, string error, string options = "") =>
        Refusal(() => Import(csv, options)).Should().Match($"*{error}*");

    [Fact]
    public void A_row_that_is_too_long_is_not_taken_for_the_header() =>
        Refusal(() => Import("name,city\nAnn,Bonn\nCy,Paris,TX\nDi,Oslo,NO\n")).Should().Contain("Line 3 has 3").And.NotContain("skip");

    [Fact]
    public void The_columns_of_an_existing_table_settle_the_layout()
    {
        Import("price\n9,50\n", "", [new("price", "REAL")]).Should().Be("price REAL: 9.5");
        Import("x,2\n", "header=false&key=id", [new("id", "INTEGER"), new("a", "TEXT"), new("b", "INT")])
            .Should()
            .Be("a TEXT, b INT: 'x', 2");
        Refusal(() => Import("a\nx\n", "key=id", [new("a", "TEXT")])).Should().Contain("no column \"id\"");
    }

    [Fact]
    public void Another_encoding_needs_a_mark_or_the_option()
    {
        var csv = $"name\n{string.Concat(Enumerable.Repeat("Ann\n", 30_000))}José\n";
        File.WriteAllText(_path, csv, Encoding.Latin1);
        Refusal(() => Import(csv: null)).Should().Match("Line 30002 is not valid utf-8*`encoding=windows-1252`*");
        Import(csv: null, "encoding=windows-1252").Should().EndWith("'José'");

        File.WriteAllText(_path, csv, Encoding.Unicode);
        Import(csv: null).Should().EndWith("'José'");
    }

    [Fact]
    public void A_missing_quote_ends_at_the_size_of_a_row() =>
        Refusal(() => Import($"a,b\n1,\"x\n{string.Concat(Enumerable.Repeat("2,y\n", 100_000))}"))
            .Should()
            .Match("The row that begins in line 2 has more than 100000 characters*closing quote*");

    [Fact]
    public void Exported_values_return_unchanged()
    {
        CsvTarget[] table = [new("t", "TEXT"), new("i", "INTEGER"), new("r", "REAL"), new("b", "BLOB")];
        string[] parts = ["\"", ",", ";", "\t", "\n", "\r", "\r\n", " ", "#", "\ufeff", "é", "😀", "\0", "n/a", "1", ".", "007", "t"];
        for (var seed = 0; seed < 200; seed++)
        {
            var random = new Random(seed);
            var rows = Enumerable
                .Range(0, seed == 0 ? 20_000 : random.Next(1, 30))
                .Select(_ =>
                    (SqlValue[])
                        [
                            OrNull(SqlValue.From(string.Concat(random.GetItems(parts, random.Next(5))))),
                            SqlValue.From(random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64)),
                            OrNull(
                                SqlValue.From(
                                    random.Next(2) == 0
                                        ? random.Next(9999) / 1000.0
                                        : Math.ScaleB(random.NextDouble() - 0.5, random.Next(-999, 999))
                                )
                            ),
                            OrNull(SqlValue.From(random.GetItems<byte>([0, 34, 255], random.Next(5)))),
                        ]
                )
                .ToList();
            var output = new ArrayBufferWriter<byte>();
            var writer = new CsvRowsWriter(output);
            writer.Begin([.. table.Select(column => column.Name)]);
            rows.ForEach(writer.Write);
            File.WriteAllBytes(_path, output.WrittenSpan);

            Import(csv: null, "", table).Split(": ", 2)[1].Should().Be(Describe(rows), $"of seed {seed}");

            SqlValue OrNull(SqlValue value) => random.Next(5) == 0 ? SqlValue.Null : value;
        }
    }

    [Theory]
    [InlineData(".", ",")]
    [InlineData(",", ".")]
    [InlineData(",", "\u202f")]
    [InlineData(".", "'")]
    public void Prices_in_any_regional_format_become_their_numbers(string point, string group)
    {
        var format = new NumberFormatInfo { NumberDecimalSeparator = point, NumberGroupSeparator = group };
        for (var seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            var prices = Enumerable
                .Range(0, random.Next(1, 20))
                .Select(_ => (random.Next(-999_999_999, 999_999_999) >> random.Next(30)) / 100.0)
                .ToList();
            var fields = string.Join('|', prices.Select(price => price.ToString(seed % 2 == 0 ? "N2" : "F2", format)));

            Import(Column(fields))
                .Should()
                .Be($"v REAL: {Describe(prices.Select(price => (SqlValue[])[SqlValue.From(price)]))}", $"of seed {seed}");
        }
    }

    /// <summary>A file with semicolons, whose last column is left out of the description.</summary>
    private static string Column(string fields) => $"v;other\n{string.Concat(fields.Split('|').Select(field => $"{field};x\n"))}";

    private static string Refusal(Action import) => import.Should().Throw<RequestRejectedException>().Which.Message;

    private static string Describe(IEnumerable<IEnumerable<SqlValue>> rows) =>
        string.Join("; ", rows.Select(row => string.Join(", ", row.Select(Describe))));

    private static string Describe(SqlValue value) =>
        value.Kind == SqlValueKind.Text ? $"'{value.Text}'" : CsvRowsWriter.TextOf(value) ?? "NULL";

    private string Import(string? csv, string options = "", CsvTarget[]? table = null)
    {
        if (csv is not null)
        {
            File.WriteAllText(_path, csv);
        }

        var request = new DefaultHttpContext { Request = { QueryString = new($"?{options}") } }.Request;
        var file = new CsvTable(new(_path, CsvOptions.Read(request), RowCharsMax: 100_000, _ => true), table ?? [], _ => { });
        var columns = file.Columns.Where(column => column.Name != "other").ToList();
        List<SqlValue[]> values = [];
        using var rows = file.Open();
        while (rows.Read())
        {
            var writer = new WireWriter();
            file.Write(rows, writer);
            values.Add(new WireReader(writer.Written.Span).ReadValues(columns.Count));
        }

        file.RowCount.Should().Be(values.Count);
        return $"{string.Join(", ", columns.Select(column => $"{column.Name} {column.Type}"))}: {Describe(values)}";
    }
}
