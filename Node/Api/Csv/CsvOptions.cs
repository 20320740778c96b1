using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using DistDb.Node.Api.Pipeline;

namespace DistDb.Node.Api.Csv;

/// <summary>The order of day and month in dates that do not begin with the year.</summary>
internal enum DateOrder
{
    DayFirst,
    MonthFirst,
}

/// <summary>What the user has said about a CSV file. Where a property is null, the file decides, and an ambiguous one is refused.</summary>
internal sealed partial record CsvOptions
{
    /// <summary>The parameters in the URL. Errors name them in backquotes, and <c>distdb import</c> has an option for each.</summary>
    public static string[] Names { get; } =
    ["separator", "encoding", "skip", "header", "decimal", "dates", "empty-rows", "key", "null[]", "type[]"];

    public char? Separator { get; init; }

    /// <summary>Applies unless the file has a byte order mark. Invalid bytes throw.</summary>
    public Encoding Encoding { get; init; } = new UTF8Encoding(encoderShouldEmitUTF8Identifier: true, throwOnInvalidBytes: true);

    /// <summary>The number of lines before the header.</summary>
    public int SkippedLines { get; init; }

    public bool? HasHeader { get; init; }

    /// <summary>The decimal separator: a point or a comma.</summary>
    public char? Point { get; init; }

    public DateOrder? Dates { get; init; }

    /// <summary>Whether a line without any value is a row of NULLs. Spreadsheets write such lines for unused rows.</summary>
    public bool KeepsEmptyRows { get; init; }

    /// <summary>The primary key of a new table. If the file has no such column, it is added, and numbers the rows.</summary>
    public string? Key { get; init; }

    /// <summary>The fields that mean NULL, in addition to an empty one.</summary>
    public string[] Nulls { get; init; } = [];

    /// <summary>The SQL types by which columns are read, and with which a new table declares them.</summary>
    public Dictionary<string, string> Types { get; init; } = new(StringComparer.OrdinalIgnoreCase);

    /// <exception cref="RequestRejectedException">A value is not valid.</exception>
    public static CsvOptions Read(HttpRequest request)
    {
        var options = new CsvOptions
        {
            Separator = Value("separator") switch
            {
                null => null,
                @"\t" => '\t',
                [var one] when char.IsAscii(one) && !char.IsLetterOrDigit(one) && one is not ('"' or '\r' or '\n' or '\0') => one,
                _ => throw Invalid("separator", @"a single character such as ;, or \t for a tab"),
            },
            SkippedLines = int.TryParse(Value("skip") ?? "0", NumberStyles.None, CultureInfo.InvariantCulture, out var lines)
                ? lines
                : throw Invalid("skip", "a number of lines"),
            HasHeader = QueryFlag.Read(request, "header"),
            Point = Value("decimal") switch
            {
                null => null,
                [('.' or ',') and var point] => point,
                _ => throw Invalid("decimal", "a point or a comma"),
            },
            Dates = Value("dates") switch
            {
                null => null,
                "dmy" => DateOrder.DayFirst,
                "mdy" => DateOrder.MonthFirst,
                _ => throw Invalid("dates", "dmy or mdy"),
            },
            KeepsEmptyRows = QueryFlag.Read(request, "empty-rows") ?? false,
            Key = Value("key") is "" ? throw Invalid("key", "the name of a column") : Value("key"),
            Nulls = [.. request.Query["null"].OfType<string>()],
        };
        foreach (var text in request.Query["type"])
        {
            var match = ColumnType().Match(text ?? "");
            if (!match.Success || !options.Types.TryAdd(match.Groups["name"].Value, match.Groups["type"].Value))
            {
                throw Invalid("type", "a column and a type such as zip=TEXT, and each column can have only one type", text);
            }
        }

        try
        {
            var (encoder, decoder) = (EncoderFallback.ExceptionFallback, DecoderFallback.ExceptionFallback);
            return Value("encoding") is { } name
                ? options with
                {
                    Encoding = CodePagesEncodingProvider.Instance.GetEncoding(name, encoder, decoder)
                        ?? Encoding.GetEncoding(name, encoder, decoder),
                }
                : options;
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            throw Invalid("encoding", "a name such as windows-1252");
        }

        string? Value(string name) => request.Query[name];

        RequestRejectedException Invalid(string name, string expected, string? value = null) =>
            CsvFile.Refusal($"\"{value ?? Value(name)}\" is not a valid {name} option; it must be {expected}.");
    }

    [GeneratedRegex(@"^(?<name>.+)=(?<type>[A-Za-z][A-Za-z0-9 ]*(\(\d+(, ?\d+)?\))?)\z", RegexOptions.Singleline)]
    private static partial Regex ColumnType();
}
