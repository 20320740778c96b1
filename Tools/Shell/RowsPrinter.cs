using DistDb.Data.Core;
using DistDb.Tools.Client;

namespace DistDb.Tools.Shell;

/// <summary>Output formats of the shell.</summary>
internal enum OutputMode
{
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
internal abstract class RowsPrinter(TextWriter output) : IRowsSink
{
    /// <summary>Number of rows received.</summary>
    public long Count { get; private set; }

    /// <summary>Whether output has been written, so that the query cannot be repeated.</summary>
    public bool HasShown { get; private set; }

    protected IReadOnlyList<string> Columns { get; private set; } = [];

    protected TextWriter Output => output;

    /// <param name="isTerminal">Whether the output is a terminal; long values are then truncated.</param>
    public static RowsPrinter Create(OutputMode mode, TextWriter output, bool isTerminal) =>
        mode switch
        {
            OutputMode.Table => new TablePrinter(output, isTerminal),
            OutputMode.Json => new JsonPrinter(output),
            OutputMode.Csv => new CsvPrinter(output),
            OutputMode.Line => new LinePrinter(output),
            _ => throw new ArgumentOutOfRangeException(nameof(mode), mode, null),
        };

    public void Begin(IReadOnlyList<string> columns)
    {
        // Called again if the first attempt failed before any output.
        Columns = columns;
        Count = 0;
        Clear();
    }

    public void Add(SqlValue[] row)
    {
        Count++;
        HasShown |= Take(row);
    }

    /// <summary>Completes the output after the last row.</summary>
    public abstract void End();

    /// <summary>Discards rows that have not been printed.</summary>
    protected abstract void Clear();

    /// <returns>Whether output was written.</returns>
    protected abstract bool Take(SqlValue[] row);
}
