using System.Collections.Concurrent;
using System.Globalization;
using System.Text.RegularExpressions;

namespace DistDb.Node.Api.Csv;

/// <summary>Reads the dates of one column as people write them, and converts them to the form that SQLite's functions need.</summary>
/// <param name="hasShortYears">Whether a year can have two digits. Such a date needs an order from the user.</param>
internal sealed partial class CsvDates(DateOrder order, bool hasShortYears)
{
    private static readonly string[] _times =
    [
        "",
        " H:mm",
        " H:mm:ss.FFFFFFF",
        " h:mm tt",
        " h:mm:ss tt",
        ", h:mm:ss tt",
        " H:mm:ss.FFFFFFFzz",
        " H:mm:ss.FFFFFFF 'UTC'",
    ];

    private static readonly ConcurrentDictionary<(DateOrder, bool), string[]> _known = [];

    private readonly string[] _formats = _known.GetOrAdd((order, hasShortYears), ListFormats);

    /// <summary>The format of the previous date, which nearly always fits the next one too.</summary>
    private int _last;

    /// <summary>Whether a field is a date that SQLite understands as it is.</summary>
    public static bool IsStandard(ReadOnlySpan<char> text) =>
        text is [_, _, _, _, '-', _, _, '-', _, _, .. var time]
        && int.TryParse(text[..4], NumberStyles.None, CultureInfo.InvariantCulture, out var year)
        && int.TryParse(text[5..7], NumberStyles.None, CultureInfo.InvariantCulture, out var month)
        && int.TryParse(text[8..10], NumberStyles.None, CultureInfo.InvariantCulture, out var day)
        && (year, month, day) is (> 0, >= 1 and <= 12, > 0)
        && day <= DateTime.DaysInMonth(year, month)
        && (time.IsEmpty || StandardTime().IsMatch(time));

    /// <summary>Converts a date in another form; returns null if the field is none.</summary>
    public string? Convert(ReadOnlySpan<char> text)
    {
        for (var i = 0; i < _formats.Length; i++)
        {
            var at = (_last + i) % _formats.Length;
            if (DateTime.TryParseExact(text, _formats[at], CultureInfo.InvariantCulture, DateTimeStyles.AdjustToUniversal, out var date))
            {
                _last = at;
                return date.ToString(
                    _formats[at].Contains('m') ? "yyyy-MM-dd HH:mm:ss.FFFFFFF" : "yyyy-MM-dd",
                    CultureInfo.InvariantCulture
                );
            }
        }

        return null;
    }

    private static string[] ListFormats((DateOrder Order, bool HasShortYears) style)
    {
        string[] years = style.HasShortYears ? ["yyyy", "yy"] : ["yyyy"];
        var days = style.Order == DateOrder.DayFirst ? "d/M" : "M/d";
        string[] starts = [$"{days}/", $"{days.Replace('/', '-')}-", "d.M.", "d MMM ", "d MMMM ", "d-MMM-", "MMM d, ", "MMMM d, "];
        var dates = years.SelectMany(year => starts.Select(start => start + year)).Concat(["yyyy/M/d", "yyyy-M-d", "yyyy.M.d"]);
        return [.. dates.SelectMany(date => _times.Select(time => date + time)), "yyyyMMdd", "yyyyMMddHHmmss"];
    }

    [GeneratedRegex(@"^[T ]([01][0-9]|2[0-4]):[0-5][0-9](:[0-5][0-9](\.[0-9]+)?)? ?(Z|[+-][0-9][0-9]:[0-9][0-9])?\z")]
    private static partial Regex StandardTime();
}
