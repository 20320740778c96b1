using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Api.Query;

namespace DistDb.Tools.Shell;

/// <summary>Prints rows as CSV in the nodes' format, or as a list, which has the same fields without quotes.</summary>
internal sealed class CsvPrinter(ShellOutput output) : RowsPrinter(output.Writer)
{
    private readonly StringBuilder _line = new();

    /// <summary>Also receives the rows; null if nothing does.</summary>
    public CsvDifferences? Differences { get; set; }

    public override void Begin(IReadOnlyList<string> columns)
    {
        if (output.HasHeaders)
        {
            Print([.. columns.Select(SqlValue.From)], differences: null);
        }
    }

    protected override void Take(SqlValue[] row) => Print(row, Differences);

    private void Print(SqlValue[] row, CsvDifferences? differences)
    {
        Span<char> buffer = stackalloc char[SqlValueJson.RealCharsMax];
        var separator = output.ColumnSeparator;
        for (var i = 0; i < row.Length; i++)
        {
            var field = CsvRowsWriter.FieldOf(row[i], buffer);
            differences?.Add(row, i, field);
            if (output.Mode == OutputMode.Csv)
            {
                field = CsvRowsWriter.Quote(row[i], field);
                field =
                    separator != "," && field is not ['"', ..] && field.Contains(separator, StringComparison.Ordinal)
                        ? $"\"{field}\""
                        : field;
            }

            _line.Append(field).Append(i < row.Length - 1 ? separator : output.RowSeparator);
        }

        output.Take(_line);
    }
}
