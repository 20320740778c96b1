using DistDb.Data.Core;
using DistDb.Node.Api.Query;

namespace DistDb.Tools.Shell;

/// <summary>Prints rows as CSV in the nodes' format, or as a list, which has the same fields without quotes.</summary>
internal sealed class CsvPrinter(ShellOutput output) : RowsPrinter(output.Writer)
{
    private string?[] _fields = [];

    /// <summary>Also receives the rows, with the fields that were made of them; null if nothing does.</summary>
    public CsvDifferences? Differences { get; set; }

    public override void Begin(IReadOnlyList<string> columns)
    {
        _fields = [.. columns];
        if (output.HasHeaders)
        {
            PrintFields();
        }
    }

    protected override void Take(SqlValue[] row)
    {
        for (var i = 0; i < row.Length; i++)
        {
            _fields[i] = CsvRowsWriter.FieldOf(row[i]);
        }

        Differences?.Add(row, _fields);
        PrintFields();
    }

    private void PrintFields()
    {
        for (var i = 0; output.Mode == OutputMode.Csv && i < _fields.Length; i++)
        {
            var field = CsvRowsWriter.Quote(_fields[i]);
            var hasSeparator = output.ColumnSeparator != "," && field.Contains(output.ColumnSeparator, StringComparison.Ordinal);
            _fields[i] = hasSeparator && field is not ['"', ..] ? $"\"{field}\"" : field;
        }

        output.Write(string.Join(output.ColumnSeparator, _fields) + output.RowSeparator);
    }
}
