using System.CommandLine;

namespace DistDb.Tools.Backup;

/// <summary>The options of <c>distdb import</c> for CSV files. They are the node's parameters, and the node checks them.</summary>
internal sealed class CsvOptionGroup
{
    private readonly Option<string[]>[] _values =
    [
        Create("separator", "character", @"the separator, such as ';', or \t for a tab [default: detected]"),
        Create("encoding", "name", "the encoding, such as windows-1252 [default: UTF-8]"),
        Create("skip", "lines", "the number of lines before the header"),
        Create("header", "true|false", "whether the first line has the names of the columns"),
        Create("decimal", ".|,", "the decimal separator [default: detected]"),
        Create("dates", "dmy|mdy", "the order of day and month [default: detected]"),
        Create("empty-rows", "true|false", "whether rows without any value are imported [default: false]"),
        Create("key", "column", "the primary key of a new table; added as a row number if the file lacks it"),
        Create("null", "text", "a field that means NULL, such as n/a; can be repeated"),
        Create("type", "column=type", "the SQL type by which a column is read or created; can be repeated"),
        Create("base64", "column", "short for --type column=BLOB"),
        Create("text", "column", "short for --type column=TEXT"),
    ];

    private readonly Option<bool> _preview = new("--preview")
    {
        Description = "For CSV: show the columns and first rows, and import nothing",
    };

    public void AddTo(Command command)
    {
        foreach (var option in _values.Append<Option>(_preview))
        {
            command.Add(option);
        }
    }

    public CsvImportOptions Read(ParseResult parsed) =>
        new(
            [
                .. from option in _values
                from value in parsed.GetValue(option) ?? []
                select option.Name switch
                {
                    "--base64" => ("type", $"{value}=BLOB"),
                    "--text" => ("type", $"{value}=TEXT"),
                    _ => (option.Name[2..], value),
                },
            ],
            parsed.GetValue(_preview)
        );

    private static Option<string[]> Create(string name, string value, string description) =>
        new($"--{name}") { Description = $"For CSV: {description}", HelpName = value };
}

/// <param name="Parameters">The node's parameters that describe the file.</param>
/// <param name="IsPreview">Whether the node only shows what it would import.</param>
internal sealed record CsvImportOptions(List<(string Name, string Value)> Parameters, bool IsPreview);
