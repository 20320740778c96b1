using System.Text;
using DistDb.Node.Api.Query;
using Spectre.Console;

namespace DistDb.Tools.Shell;

/// <summary>Where the shell prints, and in which format. Its methods throw <see cref="IOException"/> if the output is full.</summary>
/// <param name="standard">The standard output. For workbooks, it must be a <see cref="StreamWriter"/>.</param>
internal sealed class ShellOutput(TextWriter standard)
{
    private readonly bool _isTerminal = new AnsiConsoleOutput(standard).IsTerminal;
    private StreamWriter? _file;
    private XlsxRowsWriter? _workbook;

    /// <summary>The number of commands after which the file of <c>.once</c> is closed; null for <c>.output</c>.</summary>
    private int? _commandsLeft;

    /// <summary>The format. As in sqlite3, choosing one also resets the separators.</summary>
    public OutputMode Mode
    {
        get;
        set
        {
            field = value;
            ColumnSeparator = value switch
            {
                OutputMode.Csv => ",",
                OutputMode.Tabs => "\t",
                _ => "|",
            };
            RowSeparator = value == OutputMode.Csv ? "\r\n" : "\n";
        }
    }

    /// <summary>Whether CSV and lists begin with the names of the columns. The other formats always have them.</summary>
    public bool HasHeaders { get; set; }

    public string ColumnSeparator { get; set; } = "|";

    public string RowSeparator { get; set; } = "\n";

    /// <summary>The current output, for text whose control characters are already escaped.</summary>
    public TextWriter Writer => _file ?? standard;

    private bool IsTerminal => _file is null && _isTerminal;

    public RowsPrinter CreatePrinter() =>
        Mode switch
        {
            OutputMode.Auto or OutputMode.Table => new TablePrinter(Writer, IsTerminal, wraps: Mode == OutputMode.Table),
            OutputMode.Json => new JsonPrinter(Writer),
            OutputMode.Line => new LinePrinter(Writer, cuts: false),
            OutputMode.Xlsx => new XlsxPrinter((StreamWriter)Writer, _workbook ??= new()),
            _ => new CsvPrinter(this),
        };

    /// <summary>Prints text exactly, except that it cannot control a terminal.</summary>
    /// <exception cref="ShellException">The output is a workbook.</exception>
    public void Write(string text)
    {
        if (Mode == OutputMode.Xlsx)
        {
            throw new ShellException("This command prints text, which cannot be part of a workbook. Run it without --xlsx.");
        }

        Writer.Write(IsTerminal ? ToolConsole.PrintableLines(text) : text);
    }

    /// <summary>Prints a builder's text like <see cref="Write"/>, and clears the builder. For a file, no string is created.</summary>
    public void Take(StringBuilder text)
    {
        if (IsTerminal || Mode == OutputMode.Xlsx)
        {
            Write(text.ToString());
        }
        else
        {
            Writer.Write(text);
        }

        text.Clear();
    }

    /// <inheritdoc cref="Write"/>
    public void WriteLine(string text) => Write(text + "\n");

    /// <summary>Prints to a file from now on. It is opened and not replaced, so that it can be a pipe, a device or a link.</summary>
    /// <param name="isOnce">Whether only the line after the current command prints to it.</param>
    public void Open(string path, bool isOnce)
    {
        Close();
        (_file, _commandsLeft) = (new(path), isOnce ? 2 : null);
    }

    /// <summary>Call this after each statement or command.</summary>
    public void EndCommand()
    {
        _commandsLeft--;
        Writer.Flush();
    }

    /// <summary>Call this after all statements of a line.</summary>
    public void EndLine()
    {
        if (_commandsLeft <= 0)
        {
            Close();
        }
    }

    /// <summary>Completes the current output, and returns to the standard output.</summary>
    public void Close()
    {
        using var file = _file;
        using var workbook = _workbook;
        var writer = Writer;
        (_file, _workbook, _commandsLeft) = (null, null, null);
        if (workbook is not null)
        {
            workbook.End();
            ((StreamWriter)writer).BaseStream.Write(workbook.Take());
        }

        writer.Flush();
    }
}
