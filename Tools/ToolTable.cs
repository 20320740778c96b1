using System.Buffers;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Api.Query;
using Spectre.Console;

namespace DistDb.Tools;

/// <summary>A cell of a <see cref="ToolTable"/>.</summary>
/// <param name="Color">The color on a terminal; null for the default.</param>
internal readonly record struct ToolCell(string Text, Color? Color = null)
{
    public static implicit operator ToolCell(string text) => new(text);
}

/// <summary>A tool's result table, printed with borders or as CSV.</summary>
internal sealed class ToolTable(params string[] columns)
{
    /// <summary>Longer tables are printed as plain lines. Spectre.Console needs more than 40 s for 200,000 rows.</summary>
    private const int BorderedRowsMax = 10_000;

    private readonly List<ToolCell[]> _rows = [];

    /// <param name="cells">One cell per column.</param>
    public void Add(params ToolCell[] cells) => _rows.Add(cells);

    public void Write(TextWriter output, bool isCsv)
    {
        if (!isCsv && _rows.Count > BorderedRowsMax)
        {
            var lines = _rows.Select(row => row.Select(cell => cell.Text)).Prepend(columns);
            output.WriteLine(string.Join(output.NewLine, lines.Select(line => string.Join('\t', line.Select(ToolConsole.Printable)))));
            return;
        }

        if (!isCsv)
        {
            ToolConsole.Create(output).Write(ToTable());
            return;
        }

        var buffer = new ArrayBufferWriter<byte>();
        var csv = new CsvRowsWriter(buffer);
        csv.Begin(columns);
        foreach (var row in _rows)
        {
            csv.Write(Array.ConvertAll(row, cell => SqlValue.From(cell.Text)));
        }

        output.Write(Encoding.UTF8.GetString(buffer.WrittenSpan));
    }

    /// <summary>Converts the table for printing with borders.</summary>
    public Table ToTable()
    {
        var table = ToolConsole.NewTable(columns);
        foreach (var row in _rows)
        {
            table.AddRow(
                row.Select(cell => new Text(ToolConsole.Printable(cell.Text), cell.Color is { } color ? new(color) : Style.Plain))
            );
        }

        return table;
    }
}
