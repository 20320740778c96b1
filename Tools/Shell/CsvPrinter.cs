using System.Buffers;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Api.Query;

namespace DistDb.Tools.Shell;

/// <summary>Prints rows as CSV in the nodes' format, or as a list, which has the same fields without quotes.</summary>
internal sealed class CsvPrinter(ShellOutput output) : RowsPrinter(output.Writer)
{
    private readonly ArrayBufferWriter<byte> _buffer = new();

    public override void Begin(IReadOnlyList<string> columns)
    {
        if (output.HasHeaders)
        {
            Take([.. columns.Select(SqlValue.From)]);
        }
    }

    protected override void Take(SqlValue[] row)
    {
        var separator = output.ColumnSeparator;
        var line =
            output.Mode != OutputMode.Csv ? string.Join(separator, row.Select(CsvRowsWriter.FieldOf))
            : separator == "," ? Format(row)
            : string.Join(separator, row.Select(Quote));
        output.Write(line + output.RowSeparator);
    }

    private string Quote(SqlValue value)
    {
        var field = value.Kind == SqlValueKind.Null ? "" : Format([value]);
        return field.Contains(output.ColumnSeparator, StringComparison.Ordinal) && field is not ['"', ..] ? $"\"{field}\"" : field;
    }

    /// <summary>Returns a line of CSV without its CRLF.</summary>
    private string Format(SqlValue[] row)
    {
        _buffer.ResetWrittenCount();
        new CsvRowsWriter(_buffer).Write(row);
        return Encoding.UTF8.GetString(_buffer.WrittenSpan[..^2]);
    }
}
