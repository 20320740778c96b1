using DistDb.Tools;

namespace DistDb.Tests.Unit.Tools;

/// <summary>The result tables of tools.</summary>
public sealed class ToolTableTests
{
    [Theory]
    [InlineData(false, "id\tname", "\t[a]\\tb\\nc")]
    [InlineData(true, "id,name", ",\"[a]\tb\nc\"")]
    public void A_long_table_has_one_plain_line_for_each_row_unless_it_is_csv(bool isCsv, string header, string rest)
    {
        var ids = Enumerable.Range(1, 10_001).ToList();
        var table = new ToolTable("id", "name");
        ids.ForEach(id => table.Add($"{id}", "[a]\tb\nc"));
        using var output = new StringWriter();

        table.Write(output, isCsv);

        output.ToString().ReplaceLineEndings("\n").Should().Be($"{header}\n{string.Concat(ids.Select(id => $"{id}{rest}\n"))}");
    }
}
