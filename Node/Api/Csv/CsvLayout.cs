using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Csv;

/// <summary>The separator and the columns of a CSV file, found from its first records.</summary>
/// <param name="Columns">The target of each field.</param>
/// <param name="Header">The header's fields as they are written; null if the file has no header.</param>
/// <param name="IsPadded">Whether the header has spaces around its names, so that those around the values are padding too.</param>
/// <param name="HeaderAdvice">What to do if the line that was taken for the header is something else.</param>
internal sealed record CsvLayout(char Separator, IReadOnlyList<CsvTarget> Columns, string[]? Header, bool IsPadded, string HeaderAdvice)
{
    /// <summary>SQLite's limit.</summary>
    private const int ColumnsMax = 2000;

    private const int SampleRecords = 20;

    /// <param name="table">The columns of the target table; empty if the import creates it.</param>
    /// <exception cref="RequestRejectedException">The layout is not valid, or is ambiguous.</exception>
    public static CsvLayout Find(CsvSource source, IReadOnlyList<CsvTarget> table)
    {
        var options = source.Options;
        var separator = options.Separator ?? FindSeparator(source, table);
        var sample = Sample(source, separator) is [_, ..] records ? records : throw CsvFile.Refusal("The file is empty.");
        var (first, hasHeader) = (sample[0], options.HasHeader != false);
        var names = hasHeader ? first.Names : NamesByPosition(table, sample.Max(record => record.Names.Length), options.Key);
        if (names.Length > ColumnsMax)
        {
            throw CsvFile.Refusal($"Line {first.Line} has {names.Length} columns, but a table can have only {ColumnsMax}.");
        }

        if (hasHeader)
        {
            CheckHeader(sample, table, isCertain: options.HasHeader == true);
        }

        if (options.Types.Keys.Except(names, StringComparer.OrdinalIgnoreCase).FirstOrDefault() is { } unknown)
        {
            throw CsvFile.Refusal($"The file has no column {SqlName.Quote(unknown)}; it has {NameList.Abbreviate(names)}.");
        }

        if (table.Count > 0 && options.Key is { } key && Find(table, key) is null)
        {
            throw CsvFile.Refusal($"The table exists, and has no column {SqlName.Quote(key)} as its key.");
        }

        var columns = names.Select(name => Find(table, name) ?? new(name, Type: ""));
        return new(
            separator,
            [
                .. columns.Select(c =>
                    options.Types.TryGetValue(c.Name, out var type) ? c with { Type = type, IsExact = false, IsChosen = true } : c
                ),
            ],
            hasHeader ? first.Fields : null,
            hasHeader && first.IsPadded,
            AdviseOnHeader(sample, table)
        );
    }

    /// <summary>Advises to skip lines only if a later one looks like the header, because that would otherwise lose rows.</summary>
    private static string AdviseOnHeader(List<Record> sample, IReadOnlyList<CsvTarget> table)
    {
        var widest = sample.Skip(1).MaxBy(record => record.Names.Length);
        var header =
            table.Count > 0 ? sample.Skip(1).FirstOrDefault(record => record.Names.All(name => Find(table, name) is not null))
            : widest is null || widest.Names.Any(name => CsvValues.IsData(name)) ? null
            : widest.Names.Length >= 2 * sample[0].Names.Length || FindDoubt(sample) is not null ? widest
            : null;
        return (header is null ? "" : $"If the lines above line {header.Line} are only a title, use `skip={header.Line - 1}`. ")
            + "If the file has no header, use `header=false`.";
    }

    private static CsvTarget? Find(IReadOnlyList<CsvTarget> table, string name) =>
        table.FirstOrDefault(column => column.Name == name)
        ?? table.FirstOrDefault(column => column.Name.Equals(name, StringComparison.OrdinalIgnoreCase));

    /// <summary>A file with fewer fields than the table has columns lacks the generated ones, and the key that numbers the rows.</summary>
    private static string[] NamesByPosition(IReadOnlyList<CsvTarget> table, int count, string? key)
    {
        var stored = table.Where(column => !column.IsGenerated).ToList();
        var columns = count > stored.Count ? table : stored.Where(column => count == stored.Count || column != Find(table, key ?? ""));
        return [.. table.Count == 0 ? Enumerable.Range(1, count).Select(n => $"column{n}") : columns.Select(column => column.Name)];
    }

    private static char FindSeparator(CsvSource source, IReadOnlyList<CsvTarget> table)
    {
        using (var file = new CsvFile(source, separator: null))
        {
            if (file.Declared is { } declared)
            {
                return declared;
            }
        }

        var tries = ",;\t|".Select(separator => (Separator: separator, Records: Sample(source, separator, mayFail: true))).ToList();
        var inHeader = tries.FindAll(one => one.Records is [{ Fields.Length: > 1 }, ..]);
        var fitting = inHeader.FindAll(one =>
            one.Records.All(r => r.Fields.Length >= one.Records[0].Names.Length && r.Names.Length <= one.Records[0].Fields.Length)
        );
        var known = tries.FindAll(one => one.Records is [var header, ..] && header.Names.All(name => Find(table, name) is not null));
        if (known.Count == 0 && fitting is [var (one, _), var (other, _), ..])
        {
            throw CsvFile.Refusal(
                $"The separator of the file may be {Name(one)} or {Name(other)}.",
                $"Use `separator={Name(one)}` or `separator={Name(other)}`."
            );
        }

        // A file with a single column shows no separator, so its commas belong to the values, as in 9,50. Integers have no such commas.
        var hasIntegers =
            known is [{ Records: [{ Names: [var only] }, ..] }, ..] && Affinities.Of(Find(table, only)!.Type) is Affinity.Integer;

        // If none fits, the likeliest one leads to the most helpful error. Below a title, most records have it.
        var candidates = known
            .OrderBy(one => hasIntegers ? 0 : Splits(one.Records))
            .Concat(fitting)
            .Concat(inHeader.OrderByDescending(one => Splits(one.Records)));
        var belowTitle = tries.Where(one => Splits(one.Records) > Math.Max(1, one.Records.Count / 2));
        return candidates.Concat(belowTitle).Append(tries[0]).First().Separator;

        static string Name(char separator) => separator == '\t' ? @"\t" : $"{separator}";

        static int Splits(List<Record> records) => records.Count(record => record.Fields.Length > 1);
    }

    /// <summary>Reads the first records that are not empty.</summary>
    /// <param name="mayFail">Whether to end at an error, because the separator is only a guess. The real pass reports that error.</param>
    private static List<Record> Sample(CsvSource source, char separator, bool mayFail = false)
    {
        List<Record> records = [];
        try
        {
            // Long rows would take more memory than the import has reserved.
            using var file = new CsvFile(source, separator);
            while (records.Count < SampleRecords && (records.Count < 2 || file.Position < 1 << 20) && file.Read())
            {
                var all = Enumerable.Range(0, Math.Min(file.FieldCount, 2 * ColumnsMax));
                string[] fields = [.. all.Select(i => file[i].ToString())];
                string[] names = [.. all.Take(file.UsedCount).Select(i => file.IsQuoted(i) ? fields[i] : fields[i].Trim())];
                records.AddRange(names.Length == 0 ? [] : [new(file.Line, fields, names)]);
            }
        }
        catch (RequestRejectedException e) when (mayFail && e.Failure.Code == FailureCode.BadRequest) { }

        return records;
    }

    /// <param name="isCertain">Whether the user has said that the first record is the header.</param>
    private static void CheckHeader(List<Record> sample, IReadOnlyList<CsvTarget> table, bool isCertain)
    {
        var (line, _, names) = sample[0];
        var advice = AdviseOnHeader(sample, table);
        if (names.Any(name => name.Contains('\0')))
        {
            throw CsvFile.Refusal($"Line {line} contains NUL characters.", "If the file is text in UTF-16, use `encoding=utf-16`.");
        }

        if (Array.IndexOf(names, "") is >= 0 and var unnamed)
        {
            throw CsvFile.Refusal($"Column {unnamed + 1} has no name in the header, line {line}.", $"Give it a name. {advice}");
        }

        if (names.CountBy(name => name, StringComparer.OrdinalIgnoreCase).FirstOrDefault(one => one.Value > 1).Key is { } twice)
        {
            throw CsvFile.Refusal($"The header in line {line} has the name {SqlName.Quote(twice)} twice.", $"Rename one. {advice}");
        }

        if (table.Count > 0 && names.FirstOrDefault(name => Find(table, name) is null) is { } missing)
        {
            var existing = NameList.Abbreviate([.. table.Select(column => column.Name)]);
            throw CsvFile.Refusal($"The table has no column {Statement.Quote(missing)}; it has {existing}.", advice);
        }

        if (table.Count == 0 && !isCertain && FindDoubt(sample) is { } doubt)
        {
            throw CsvFile.Refusal(
                $"Line {line} may not be the header, because {doubt}.",
                $"If it is the header, use `header=true`. {advice}"
            );
        }
    }

    /// <summary>A wrong header would cost a new table its first row, or turn its numbers into text.</summary>
    private static string? FindDoubt(List<Record> sample)
    {
        if (sample[0].Names.FirstOrDefault(name => CsvValues.IsData(name)) is { } value)
        {
            return $"it contains the value {Statement.Quote(value)}";
        }

        if (
            sample is not [var first, var second, _, ..]
            || second.Names.Length < 2
            || second.Names.Any(name => name is "" || char.IsAsciiDigit(name[0]) || CsvValues.IsData(name))
        )
        {
            return null;
        }

        var isAboveData = Enumerable
            .Range(0, second.Names.Length)
            .Any(i =>
                !CsvValues.IsPlaceholder(second.Names[i]) && sample.Skip(2).All(row => CsvValues.IsData(row.Names.ElementAtOrDefault(i)))
            );
        return isAboveData || (first.IsPadded && !second.IsPadded) ? $"line {second.Line} looks like one" : null;
    }

    /// <param name="Names">The fields without padding, and without the empty ones at the end.</param>
    private sealed record Record(long Line, string[] Fields, string[] Names)
    {
        public bool IsPadded => !Fields.Take(Names.Length).SequenceEqual(Names);
    }
}
