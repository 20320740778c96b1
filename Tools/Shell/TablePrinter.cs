using DistDb.Data.Core;
using Spectre.Console;

namespace DistDb.Tools.Shell;

/// <summary>
/// Prints tables with borders. Column widths depend on the rows in memory, so a long result is split into several tables.
/// </summary>
internal sealed class TablePrinter(TextWriter output, bool isTerminal) : RowsPrinter(output)
{
    /// <summary>Rows per table. More would delay the output and use more memory.</summary>
    private const int RowsOfTable = 1000;

    private static readonly Style _null = new(Color.Grey, decoration: Decoration.Italic);
    private static readonly Style _blob = new(Color.Blue);

    private readonly List<SqlValue[]> _rows = [];
    private readonly IAnsiConsole _console = ToolConsole.Create(output);

    public override void End()
    {
        if (_rows.Count > 0)
        {
            Show();
        }
    }

    protected override void Take(SqlValue[] row)
    {
        _rows.Add(row);
        if (_rows.Count == RowsOfTable)
        {
            Show();
        }
    }

    private void Show()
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
        _rows.Clear();
    }
}
