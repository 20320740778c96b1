using DistDb.Tools;

namespace DistDb.Tests.Unit.Tools;

/// <summary>The result tables of tools.</summary>
public sealed class ToolTableTests
{
    [Fact]
    public void A_long_table_has_the_same_form_as_a_short_one()
    {
        var ids = Enumerable.Range(1, 10_001).ToList();
        var table = new ToolTable("id", "name");
        ids.ForEach(id => table.Add($"{id}", "[a]\tb\nc"));
        using StringWriter csv = new(),
            text = new();

        table.Write(csv, isCsv: true);
        table.Write(text, isCsv: false);

        csv.ToString().ReplaceLineEndings("\n").Should().Be($"id,name\n{string.Concat(ids.Select(id => $"{id},\"[a]\tb\nc\"\n"))}");
        text.ToString().ReplaceLineEndings("\n").Split('\n')[3..^2].Should().Equal(ids.Select(id => $"│ {id, -5} │ [a]\\tb\\nc │"));
    }

    [Theory]
    [InlineData]
    [InlineData("lamp", "")]
    [InlineData("静岡", "Đà Lạt", "e\u0301", "[red]x[/]")]
    [InlineData("two\nlines", "\u001b[31m", "a b")]
    public void A_table_looks_the_same_as_one_that_can_wrap(params string[] names)
    {
        var table = new ToolTable("name", "n") { IsNumeric = i => i == 1 };
        Array.ForEach(names, name => table.Add(name, $"{name.Length * 37}"));
        using StringWriter actual = new(),
            expected = new();

        table.Write(actual, isCsv: false);
        ToolConsole.Create(expected).Write(table.ToTable());

        actual.ToString().Should().Be(expected.ToString());
    }

    [Fact]
    public void A_file_gets_each_value_in_full_and_in_one_line()
    {
        var (table, value) = (new ToolTable("text"), string.Join(' ', Enumerable.Range(0, 5000)));
        table.Add(value);
        using var output = new StringWriter();

        table.Write(output, isCsv: false);

        output.ToString().Should().Contain($" {value} ");
    }
}
