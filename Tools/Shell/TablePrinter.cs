using DistDb.Data.Core;
using Spectre.Console;

namespace DistDb.Tools.Shell;

/// <summary>
/// Prints tables with borders. Column widths depend on the rows in memory, so a long result is split into several tables.
/// </summary>
/// <param name="isTerminal">Whether the output is a terminal; long values are then truncated.</param>
/// <param name="wraps">
/// Whether a table that is wider than the terminal wraps its values. Otherwise its rows and all later ones get one line for each value,
/// as with <c>\x auto</c> in psql.
/// </param>
internal sealed class TablePrinter(TextWriter output, bool isTerminal, bool wraps) : RowsPrinter(output)
{
    /// <summary>Rows per table. More would delay the output and use more memory.</summary>
    private const int RowsOfTable = 1000;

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
        var table = _lines is null ? ToTable() : null;
        if (table is not null && isTerminal && !wraps && table.Width > _console.Profile.Width)
        {
            _lines = new(Output, cuts: true);
            _lines.Begin(Columns);
        }

        if (_lines is null)
        {
            table!.Write(_console);
        }
        else
        {
            _rows.ForEach(_lines.Add);
        }

        _rows.Clear();
    }

    private ToolTable ToTable()
    {
        var table = new ToolTable([.. Columns])
        {
            IsNumeric = i => _rows.TrueForAll(row => row[i].Kind is SqlValueKind.Integer or SqlValueKind.Real or SqlValueKind.Null),
        };
        _rows.ForEach(row => table.Add(Array.ConvertAll(row, CellOf)));
        return table;
    }

    private ToolCell CellOf(SqlValue value)
    {
        var text = ToolConsole.Show(value, quoted: false, cut: isTerminal);
        return value.Kind switch
        {
            SqlValueKind.Null => new ToolCell(text, Color.Grey, Decoration.Italic),
            SqlValueKind.Blob => new ToolCell(text, Color.Blue),
            _ => text,
        };
    }
}
