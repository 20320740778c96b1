using DistDb.Data.Core;

namespace DistDb.Tools.Shell;

/// <summary>Output formats of the shell.</summary>
internal enum OutputMode
{
    /// <summary>Like <see cref="Table"/>, but like <see cref="Line"/> for rows that are wider than the terminal.</summary>
    Auto,

    /// <summary>Tables with borders.</summary>
    Table,

    /// <summary>An array of objects, one per line.</summary>
    Json,

    /// <summary>CSV (RFC 4180).</summary>
    Csv,

    /// <summary>One value per line, for wide rows.</summary>
    Line,
}

/// <summary>Prints the rows of a result as they arrive. Call <see cref="End"/> after the last row.</summary>
internal abstract class RowsPrinter(TextWriter output)
{
    /// <summary>Number of rows received.</summary>
    public long Count { get; private set; }

    protected IReadOnlyList<string> Columns { get; private set; } = [];

    protected TextWriter Output => output;

    /// <param name="isTerminal">Whether the output is a terminal; long values are then truncated.</param>
    public static RowsPrinter Create(OutputMode mode, TextWriter output, bool isTerminal) =>
        mode switch
        {
            OutputMode.Auto or OutputMode.Table => new TablePrinter(output, isTerminal, wraps: mode == OutputMode.Table),
            OutputMode.Json => new JsonPrinter(output),
            OutputMode.Csv => new CsvPrinter(output),
            OutputMode.Line => new LinePrinter(output, cuts: false),
            _ => throw new ArgumentOutOfRangeException(nameof(mode), mode, null),
        };

    /// <summary>Sets the columns, before the first row.</summary>
    public void Begin(IReadOnlyList<string> columns) => Columns = columns;

    public void Add(SqlValue[] row)
    {
        Count++;
        Take(row);
    }

    /// <summary>Completes the output after the last row.</summary>
    public abstract void End();

    /// <summary>Prints a row, or keeps it for later.</summary>
    protected abstract void Take(SqlValue[] row);
}
