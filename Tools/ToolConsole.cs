using System.Text.RegularExpressions;
using DistDb.Data.Core;
using Spectre.Console;

namespace DistDb.Tools;

/// <summary>The common text output of all tools.</summary>
internal static partial class ToolConsole
{
    /// <summary>Longer values are truncated, so that a row fits on one line. Comparisons use the full value.</summary>
    private const int ValueCharactersMax = 60;

    /// <summary>Width for files and pipes: lines never wrap, so they can be processed with <c>grep</c>.</summary>
    private const int UnlimitedWidth = 10_000;

    public static IAnsiConsole Create(TextWriter writer)
    {
        var output = new AnsiConsoleOutput(writer);
        if (output.IsTerminal)
        {
            return AnsiConsole.Create(new() { Out = output });
        }

        var console = AnsiConsole.Create(
            new()
            {
                Out = output,
                Ansi = AnsiSupport.No,
                ColorSystem = ColorSystemSupport.NoColors,
            }
        );
        console.Profile.Width = UnlimitedWidth;
        return console;
    }

    public static void Line(this IAnsiConsole console, string text, Style? style = null)
    {
        console.Write(new Text(Printable(text), style));
        console.WriteLine();
    }

    /// <summary>Formats a value like an SQL literal.</summary>
    /// <param name="quoted">Whether to quote text. Not necessary if the column shows the type.</param>
    /// <param name="cut">Whether to truncate long values.</param>
    public static string Show(SqlValue value, bool quoted, bool cut = true)
    {
        var text = value.Kind switch
        {
            SqlValueKind.Real => SqlValueJson.RealText(value.Real),
            SqlValueKind.Text => Printable(cut ? Cut(value.Text) : value.Text),
            SqlValueKind.Blob => cut ? Cut(value.ToString()) : value.ToString(),
            _ => value.ToString(),
        };
        return quoted && value.Kind == SqlValueKind.Text ? $"'{text}'" : text;
    }

    /// <summary>Whether <see cref="Show"/> truncates this value.</summary>
    public static bool IsTooLong(SqlValue value) =>
        (value.Kind == SqlValueKind.Text ? value.Text : value.ToString()).Length > ValueCharactersMax;

    private static string Cut(string text) => text.Length <= ValueCharactersMax ? text : text[..(ValueCharactersMax - 1)] + "…";

    /// <summary>Escapes control characters, so that data cannot control the terminal.</summary>
    public static string Printable(string text) => Control().Replace(text, Escape);

    /// <summary>Prints warnings whose text comes from a node or a file, and may therefore contain control characters.</summary>
    public static void Warn(TextWriter error, IEnumerable<string> warnings)
    {
        foreach (var warning in warnings)
        {
            error.WriteLine($"Warning: {Printable(warning)}");
        }
    }

    /// <summary>Like <see cref="Printable"/>, but keeps line breaks and tabs.</summary>
    public static string PrintableLines(string text) =>
        Control().Replace(text.Replace("\r\n", "\n"), control => control.Value is "\n" or "\t" ? control.Value : Escape(control));

    private static string Escape(Match control) =>
        control.Value switch
        {
            "\n" => @"\n",
            "\t" => @"\t",
            "\r" => @"\r",
            var other => $@"\u{(int)other[0]:x4}",
        };

    [GeneratedRegex(@"\p{Cc}")]
    private static partial Regex Control();
}
