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

    /// <summary>One row per line, with a separator between the values and without quotes.</summary>
    List,

    /// <summary>A list whose separator is a tab.</summary>
    Tabs,

    /// <summary>A workbook with a sheet for each result. It is not text, so only an option can choose it.</summary>
    Xlsx,
}

/// <summary>Prints the rows of a result as they arrive. Call <see cref="End"/> after the last row.</summary>
internal abstract class RowsPrinter(TextWriter output)
{
    public long Count { get; private set; }

    protected IReadOnlyList<string> Columns { get; private set; } = [];

    protected TextWriter Output => output;

    /// <summary>Sets the columns, before the first row.</summary>
    public virtual void Begin(IReadOnlyList<string> columns) => Columns = columns;

    public void Add(SqlValue[] row)
    {
        Count++;
        Take(row);
    }

    /// <summary>Completes the output after the last row.</summary>
    public virtual void End() { }

    /// <summary>Prints a row, or keeps it for later.</summary>
    protected abstract void Take(SqlValue[] row);
}
