using System.Buffers;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Api.Query;
using Spectre.Console;
using Spectre.Console.Rendering;

namespace DistDb.Tools;

/// <summary>A cell of a <see cref="ToolTable"/>.</summary>
/// <param name="Color">The color on a terminal; null for the default.</param>
internal readonly record struct ToolCell(string Text, Color? Color = null, Decoration Decoration = Decoration.None)
{
    public Style Style => new(Color, decoration: Decoration);

    public static implicit operator ToolCell(string text) => new(text);
}

/// <summary>A tool's result table, printed with borders or as CSV.</summary>
internal sealed class ToolTable(params string[] columns)
{
    /// <summary>In a longer table, the terminal breaks the lines. Spectre.Console needs more than 40 s to wrap 200,000 rows.</summary>
    private const int WrappedRowsMax = 10_000;

    private readonly List<ToolCell[]> _rows = [];

    /// <summary>Whether a column, by its index, is aligned to the right.</summary>
    public Func<int, bool> IsNumeric { get; init; } = _ => false;

    /// <summary>The width without wrapping. Each column adds a border and two spaces, and the table one more border.</summary>
    public int Width => 1 + MeasureColumns().Sum(width => width + 3);

    private IEnumerable<ToolCell[]> Lines => _rows.Prepend(Array.ConvertAll(columns, name => new ToolCell(name, null, Decoration.Bold)));

    public void Add(params ToolCell[] cells) => _rows.Add(cells);

    public void Write(TextWriter output, bool isCsv)
    {
        if (!isCsv)
        {
            Write(ToolConsole.Create(output));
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

    /// <summary>Prints the table with borders. Values wrap only on a terminal that is too narrow.</summary>
    public void Write(IAnsiConsole console)
    {
        if (console.Profile.Out.IsTerminal && _rows.Count <= WrappedRowsMax && Width > console.Profile.Width)
        {
            console.Write(ToTable());
            return;
        }

        // Spectre.Console is much slower, because it lays out each cell as a paragraph.
        var (widths, text) = (MeasureColumns(), new StringBuilder());
        var (border, hasStyles) = (
            TableBorder.Rounded.GetSafeBorder(!console.Profile.Capabilities.Unicode),
            console.Profile.Out.IsTerminal
        );
        var (bar, numeric) = (
            border.GetPart(TableBorderPart.CellSeparator),
            Enumerable.Range(0, widths.Length).Select(IsNumeric).ToArray()
        );
        Rule(TableBorderPart.HeaderTopLeft, TableBorderPart.HeaderTopSeparator, TableBorderPart.HeaderTopRight);
        foreach (var (index, line) in Lines.Index())
        {
            for (var i = 0; i < line.Length; i++)
            {
                var shown = ToolConsole.Printable(line[i].Text);
                var padding = widths[i] - WidthOf(shown);
                text.Append(bar).Append(' ', numeric[i] ? padding + 1 : 1);
                if (hasStyles && line[i].Style != Style.Plain)
                {
                    Flush();
                    console.Write(new Text(shown, line[i].Style));
                }
                else
                {
                    text.Append(shown);
                }

                text.Append(' ', numeric[i] ? 1 : padding + 1);
            }

            text.AppendLine(bar);
            if (index == 0 && _rows.Count > 0)
            {
                Rule(TableBorderPart.HeaderBottomLeft, TableBorderPart.HeaderBottomSeparator, TableBorderPart.HeaderBottomRight);
            }
        }

        Rule(TableBorderPart.FooterBottomLeft, TableBorderPart.FooterBottomSeparator, TableBorderPart.FooterBottomRight);
        Flush();

        void Flush()
        {
            console.Profile.Out.Writer.Write(text.ToString());
            text.Clear();
        }

        void Rule(TableBorderPart left, TableBorderPart separator, TableBorderPart right) =>
            text.Append(border.GetPart(left))
                .AppendJoin(
                    border.GetPart(separator),
                    widths.Select(width => new string(border.GetPart(TableBorderPart.HeaderTop)[0], width + 2))
                )
                .AppendLine(border.GetPart(right));
    }

    /// <summary>Converts the table to one that Spectre.Console can wrap, or update in place.</summary>
    public Table ToTable()
    {
        var table = new Table { Border = TableBorder.Rounded };
        var lines = Lines.Select(line => Array.ConvertAll(line, cell => new Text(ToolConsole.Printable(cell.Text), cell.Style))).ToList();
        table.AddColumns([.. lines[0].Select((name, i) => new TableColumn(name) { Alignment = IsNumeric(i) ? Justify.Right : null })]);
        lines[1..].ForEach(line => table.AddRow(line));
        return table;
    }

    private static int WidthOf(string printable) => Ascii.IsValid(printable) ? printable.Length : printable.GetCellWidth();

    private int[] MeasureColumns() => [.. columns.Select((_, i) => Lines.Max(line => WidthOf(ToolConsole.Printable(line[i].Text))))];
}
