using System.Buffers.Text;
using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Csv;

/// <summary>What a whole file says about the spelling of its values.</summary>
/// <param name="Point">The decimal separator that the user has named or a column has proved; null if there is none.</param>
internal readonly record struct CsvStyle(char Separator, char? Point, DateOrder? Dates);

/// <summary>
/// Decides how the fields of a column are read, and converts them. CSV has no types, so the declared type decides, or else all values of
/// the column. A field is converted only if it has one meaning. Otherwise the file is refused, with the option that settles the question.
/// </summary>
internal sealed class CsvColumn
{
    private readonly CsvValues _values;
    private readonly char _point = '.';
    private readonly CsvDates? _dates;

    /// <param name="target">The column's declaration. It has no type if the table is new and the user has given none.</param>
    /// <param name="isNew">Whether the import creates the table.</param>
    /// <exception cref="RequestRejectedException">A value does not fit, or is ambiguous.</exception>
    public CsvColumn(CsvTarget target, CsvValues values, CsvStyle style, bool isNew)
    {
        (Target, _values) = (target, values);
        Kind = target switch
        {
            { IsGenerated: true } => CsvKind.Text,
            { Kind: CsvKind.Unknown } => Infer(style, isNew),
            _ => target.Kind,
        };
        if (Kind is CsvKind.Number or CsvKind.Boolean or CsvKind.Date && values.Placeholder is { } placeholder)
        {
            throw Refusal(placeholder, $"is not a {Noun}", $"If it stands for a missing value, use `null={placeholder.Text}`.");
        }

        var numbers = Kind == CsvKind.Number ? ChooseNumbers(style) : null;
        _point = numbers?.Point ?? '.';
        _dates = Kind == CsvKind.Date ? new(ChooseOrder(style), hasShortYears: style.Dates is not null) : null;
        if (Kind == CsvKind.Boolean && values.NoBoolean is { } misfit)
        {
            throw Refusal(misfit, "is not a boolean", "Write true or false, or 1 or 0.");
        }

        // CSV has no types, so the exported blobs of a column such as JSONB would silently come back as text.
        if (Kind == CsvKind.Other ? values.HasBase64 : !isNew && target.Kind == CsvKind.Unknown && Warning is not null)
        {
            throw CsvFile.Refusal($"The values of the column {SqlName.Quote(Name)} look like blobs in base64.", BlobAdvice);
        }

        // NUMERIC keeps integers and reals apart, where REAL would round large integers.
        Type =
            target.Type.Length > 0 || !isNew ? target.Type
            : numbers is null ? Kind.ToString().ToUpperInvariant()
            : numbers.Real is null ? "INTEGER"
            : numbers.HasInteger ? "NUMERIC"
            : "REAL";
    }

    public CsvTarget Target { get; }

    public string Name => Target.Name;

    /// <summary>The declared type, or the one that a new table gets.</summary>
    public string Type { get; }

    public CsvKind Kind { get; }

    /// <summary>A doubt about fields that are imported exactly as they are written; null if there is none.</summary>
    public string? Warning =>
        Kind == CsvKind.Text && _values.HasPaddedBase64 && Target is { IsGenerated: false, IsChosen: false }
            ? $"The column {SqlName.Quote(Name)} was read as text, although its values look like blobs in base64. {BlobAdvice}"
            : null;

    private string BlobAdvice => $"For blobs, use `type={Name}=BLOB`. For text, use `type={Name}=TEXT`.";

    private string Noun => Kind.ToString().ToLowerInvariant();

    /// <summary>Converts a field that is not NULL and not text.</summary>
    /// <exception cref="RequestRejectedException">The field must be base64, but is not.</exception>
    public SqlValue Convert(ReadOnlySpan<char> field, long line)
    {
        var text = field.Trim();
        Span<char> buffer = stackalloc char[CsvNumber.CharsMax];
        return Kind switch
        {
            CsvKind.Blob => Base64.IsValid(field)
                ? SqlValue.From(System.Convert.FromBase64String(field.ToString()))
                : throw Refusal(new(line, field.ToString()), "is not a blob in base64", "Encode it as DistDb's export does."),

            // SQLite converts the rest. Some of its versions round one decimal fraction in ten thousand to the adjacent double.
            CsvKind.Other => CsvNumber.TryRead(field, '.', buffer, out var real) && !real.IsInteger && real.Plain.SequenceEqual(field)
                ? real.Value
                : SqlValue.From(field.ToString()),
            _ when text.IsEmpty => SqlValue.Null,
            CsvKind.Date => CsvDates.IsStandard(text) ? SqlValue.From(text.ToString())
            : CsvValues.IsTimeNumber(text, out var time) ? time
            : SqlValue.From(_dates!.Convert(text)!),
            _ when CsvNumber.TryRead(text, _point, buffer, out var number) => number.Value,
            _ => SqlValue.From(CsvValues.ReadBoolean(text) ?? throw new UnreachableException("The first pass has checked all fields.")),
        };
    }

    private CsvKind Infer(CsvStyle style, bool isNew)
    {
        // Without a decimal comma, 192.168.100.200 is an address.
        var (point, comma) = (_values.WithPoint, _values.WithComma);
        var numbers = style.Point == ',' && comma.Misfit is null || (point.Misfit is not null && comma.Real is not null) ? comma : point;
        var isNumber = numbers is { Misfit: null, HasCode: false, TooLarge: null } && !_values.HasBoolean;
        if (isNumber && numbers == point && !_values.HasVersions && _values.MayHaveVersions)
        {
            throw Refusal(_values.Padded!, "may be a number or a version", $"For numbers, use `type={Name}=REAL`.");
        }

        // As text, the numbers would be compared and sorted letter by letter.
        if (point.Misfit is not null && comma.Misfit is not null && (point.Stray ?? comma.Stray) is { } stray)
        {
            throw Refusal(stray, "is not a number, unlike most of its column", "Correct it.");
        }

        // Lists such as "1,2" are more common than decimal commas in a file whose separator is a comma.
        if (isNumber && numbers == comma && style is { Separator: ',', Point: null })
        {
            throw Refusal(comma.Real!, "may be a number or a list", "For numbers, use `decimal=,`.");
        }

        return _values switch
        {
            { HasValue: false } => CsvKind.Text,
            { HasVersions: false } when isNumber => CsvKind.Number,
            { IsTrueOrFalse: true } when isNew => CsvKind.Boolean,
            { HasLocalDate: true, HasNumber: false } and ({ NoDayFirst: null } or { NoMonthFirst: null }) when isNew => CsvKind.Date,
            _ => CsvKind.Text,
        };
    }

    private CsvValues.Numbers ChooseNumbers(CsvStyle style)
    {
        var (point, comma, isInteger) = (_values.WithPoint, _values.WithComma, Affinities.Of(Target.Type) == Affinity.Integer);
        var isOpen = point.Misfit is null && comma.Misfit is null;

        // A file with decimal commas has another separator. But if the column is for integers, 1.200 is hardly a fraction.
        if (
            isOpen
            && _values.TwoNumbers is { } two
            && style.Point is null
            && (style.Separator != ',' || isInteger || two.Text.Contains(','))
        )
        {
            throw Refusal(two, "has two meanings", "Name the decimal separator with `decimal=.` or `decimal=,`.");
        }

        var chosen = isOpen ? (style.Point == ',' ? comma : point) : Furthest(point, point.Misfit, comma, comma.Misfit);
        var misfit = chosen.Misfit ?? (Affinities.Of(Target.Type) == Affinity.Real ? null : chosen.TooLarge);
        return misfit is null ? chosen
            : misfit == chosen.TooLarge ? throw Refusal(misfit, "is too large for an integer", "Correct it.")
            : throw Refusal(misfit, "is not a number, or has another format or currency than the earlier ones", "Correct it.");
    }

    private DateOrder ChooseOrder(CsvStyle style)
    {
        if (style.Dates is null && _values is { NoDayFirst: null, NoMonthFirst: null, TwoDates: { } two })
        {
            throw Refusal(two, "has two meanings", "If the day comes first, use `dates=dmy`. If the month does, use `dates=mdy`.");
        }

        var order = style.Dates ?? Furthest(DateOrder.DayFirst, _values.NoDayFirst, DateOrder.MonthFirst, _values.NoMonthFirst);
        return (order == DateOrder.DayFirst ? _values.NoDayFirst : _values.NoMonthFirst) is { } misfit
            ? throw Refusal(misfit, "is not a date", "Write it like 2026-01-31. A year of two digits needs `dates=dmy` or `dates=mdy`.")
            : order;
    }

    /// <summary>The reading that fits more of the first fields, so that an error names the field that stands out.</summary>
    private static T Furthest<T>(T first, CsvField? firstMisfit, T second, CsvField? secondMisfit) =>
        (secondMisfit?.Line ?? long.MaxValue) > (firstMisfit?.Line ?? long.MaxValue) ? second : first;

    private RequestRejectedException Refusal(CsvField field, string problem, string advice) =>
        CsvFile.Refusal(
            $"Line {field.Line}, column {SqlName.Quote(Name)}: {Statement.Quote(field.Text)} {problem}.",
            $"{advice} To read the column as it is written, use `type={Name}=TEXT`."
        );
}
