using DistDb.Data.Core;

namespace DistDb.Tools.Shell;

/// <summary>Prints each value as <c>name = value</c>, with an empty line between rows.</summary>
/// <param name="cuts">Whether to truncate long values.</param>
internal sealed class LinePrinter(TextWriter output, bool cuts) : RowsPrinter(output)
{
    protected override void Take(SqlValue[] row)
    {
        if (Count > 1)
        {
            Output.WriteLine();
        }

        var width = Columns.Max(column => column.Length);
        for (var i = 0; i < row.Length; i++)
        {
            Output.WriteLine($"{ToolConsole.Printable(Columns[i]).PadLeft(width)} = {ToolConsole.Show(row[i], quoted: false, cuts)}");
        }
    }
}
