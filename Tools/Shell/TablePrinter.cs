using DistDb.Data.Core;
using Spectre.Console;

namespace DistDb.Tools.Shell;

/// <summary>
/// Prints tables with borders. Column widths depend on the rows in memory, so a long result is split into several tables.
/// </summary>
/// <param name="output">Receives the tables.</param>
/// <param name="isTerminal">Whether the output is a terminal; long values are then truncated.</param>
/// <param name="wraps">
/// Whether a table that is wider than the terminal wraps its values. Otherwise its rows and all later ones get one line for each value,
/// as with <c>\x auto</c> in psql.
/// </param>
internal sealed class TablePrinter(TextWriter output, bool isTerminal, bool wraps) : RowsPrinter(output)
{
    /// <summary>Rows per table. More would delay the output and use more memory.</summary>
    private const int RowsOfTable = 1000;

    private static readonly Style _null = new(Color.Grey, decoration: Decoration.Italic);
    private static readonly Style _blob = new(Color.Blue);

    private readonly List<SqlValue[]> _rows = [];
    private readonly IAnsiConsole _console = ToolConsole.Create(output);
    private LinePrinter? _lines;
    private bool _hasCutValues;

    public override void End()
    {
        if (_rows.Count > 0)
        {
            Show();
        }

        if (_hasCutValues)
        {
            _console.Line("Long values were shortened. To see them in full, use --json, --csv or .mode line.", new(Color.Grey));
        }
    }

    protected override void Take(SqlValue[] row)
    {
        _hasCutValues = _hasCutValues || (isTerminal && row.Any(ToolConsole.IsTooLong));
        _rows.Add(row);
        if (_rows.Count == RowsOfTable)
        {
            Show();
        }
    }

    private void Show()
    {
        if (_lines is null && isTerminal && !wraps && MeasureTable() > _console.Profile.Width)
        {
            _lines = new(Output, cuts: true);
            _lines.Begin(Columns);
        }

        if (_lines is null)
        {
            ShowTable();
        }
        else
        {
            _rows.ForEach(_lines.Add);
        }

        _rows.Clear();
    }

    /// <summary>The width of the table without wrapping. Each column adds a border and two spaces, and the table one more border.</summary>
    private int MeasureTable() =>
        1
        + Columns
            .Select(
                (name, i) =>
                    _rows
                        .Select(row => ToolConsole.Show(row[i], quoted: false))
                        .Append(ToolConsole.Printable(name))
                        .Max(text => text.GetCellWidth())
            )
            .Sum(width => width + 3);

    private void ShowTable()
    {
        var table = ToolConsole.NewTable(Columns);
        for (var i = 0; i < Columns.Count; i++)
        {
            table.Columns[i].NoWrap = !isTerminal;
            if (_rows.TrueForAll(row => row[i].Kind is SqlValueKind.Integer or SqlValueKind.Real or SqlValueKind.Null))
            {
                table.Columns[i].Alignment = Justify.Right;
            }
        }

        foreach (var row in _rows)
        {
            table.AddRow(
                row.Select(value => new Text(
                    ToolConsole.Show(value, quoted: false, cut: isTerminal),
                    value.Kind switch
                    {
                        SqlValueKind.Null => _null,
                        SqlValueKind.Blob => _blob,
                        _ => Style.Plain,
                    }
                ))
            );
        }

        _console.Write(table);
    }
}
