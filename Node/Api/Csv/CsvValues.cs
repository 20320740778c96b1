using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using DistDb.Data.Core;

namespace DistDb.Node.Api.Csv;

/// <summary>A field that an error can quote.</summary>
internal sealed record CsvField(long Line, string Text);

/// <summary>
/// Collects what all fields of a column could mean. For each way to read them, it keeps the first field that does not fit, and then stops
/// trying that way, so ordinary text costs almost nothing. <see cref="CsvColumn"/> draws the conclusions.
/// </summary>
internal sealed class CsvValues(CsvOptions options)
{
    /// <summary>Enough to recognize versions, whose numbers repeat.</summary>
    private const int DecimalsMax = 1000;

    /// <summary>Below this, a number in a date column is a spreadsheet's count of days, which SQLite would take for another date.</summary>
    private const int DateNumberMin = 1_000_000;

    private static readonly HashSet<string>.AlternateLookup<ReadOnlySpan<char>> _placeholders = new HashSet<string>(
        ["n/a", "#n/a", "na", "nan", "null", "none", "nil", @"\n", "-", "--", "\u2013", "\u2014", "?", "#value!", "#div/0!", "#ref!"],
        StringComparer.OrdinalIgnoreCase
    ).GetAlternateLookup<ReadOnlySpan<char>>();

    private static readonly SearchValues<char> _hexadecimal = SearchValues.Create("0123456789abcdefABCDEF/");

    private readonly CsvDates _dayFirst = new(DateOrder.DayFirst, hasShortYears: options.Dates is not null);
    private readonly CsvDates _monthFirst = new(DateOrder.MonthFirst, hasShortYears: options.Dates is not null);

    // Decimals such as 1.1, and those such as 1.10.
    private readonly HashSet<double> _short = [];
    private readonly HashSet<double> _padded = [];
    private bool _isAllBase64 = true;

    /// <summary>The fields as numbers with a decimal point.</summary>
    public Numbers WithPoint { get; } = new('.', options);

    /// <summary>The fields as numbers with a decimal comma.</summary>
    public Numbers WithComma { get; } = new(',', options);

    /// <summary>The decimal separator, if the fields are numbers with only one of the two; otherwise null.</summary>
    public char? ProvedPoint =>
        (WithPoint.Misfit is null ? WithPoint : WithComma) is { Misfit: null, HasDecimals: true, HasCode: false } numbers
        && (WithPoint.Misfit ?? WithComma.Misfit) is not null
            ? numbers.Point
            : null;

    /// <summary>Whether there is a field other than empty ones and placeholders.</summary>
    public bool HasValue { get; private set; }

    /// <summary>The first field such as <c>n/a</c>, which probably stands for a missing value.</summary>
    public CsvField? Placeholder { get; private set; }

    /// <summary>The first field such as <c>1.200</c>, whose value depends on the decimal separator.</summary>
    public CsvField? TwoNumbers { get; private set; }

    /// <summary>The first field such as <c>1.10</c>.</summary>
    public CsvField? Padded { get; private set; }

    /// <summary>Whether there are fields such as <c>1.1</c> and <c>1.10</c>, which are different versions but the same number.</summary>
    public bool HasVersions => !HasCents && _short.Overlaps(_padded);

    /// <summary>Whether there are fields such as <c>1.9</c> and <c>1.10</c>, whose order depends on what they are.</summary>
    public bool MayHaveVersions => !HasCents && _short.Select(Math.Truncate).Intersect(_padded.Select(Math.Truncate)).Any();

    public CsvField? NoBoolean { get; private set; }

    /// <summary>Whether a field is <c>true</c> or <c>false</c>, which a column for numbers stores as 1 or 0.</summary>
    public bool HasBoolean { get; private set; }

    /// <summary>Whether all fields are <c>true</c> or <c>false</c>.</summary>
    public bool IsTrueOrFalse { get; private set; } = true;

    public CsvField? NoDayFirst { get; private set; }

    public CsvField? NoMonthFirst { get; private set; }

    /// <summary>The first field such as <c>01/02/2026</c>.</summary>
    public CsvField? TwoDates { get; private set; }

    /// <summary>Whether there is a date that must be converted.</summary>
    public bool HasLocalDate { get; private set; }

    /// <summary>The number of such dates before the first field that is none.</summary>
    public long LocalDateCount { get; private set; }

    /// <summary>Whether a field is a plain number. In a date column, that is a Unix time or a Julian day.</summary>
    public bool HasNumber { get; private set; }

    /// <summary>Whether all fields are base64, and one ends in its padding. Many words are valid base64 too.</summary>
    public bool HasPaddedBase64 => _isAllBase64 && HasPadding;

    /// <summary>Whether all fields are base64, and one is not a number, a hexadecimal id or a keyword.</summary>
    public bool HasBase64 => _isAllBase64 && HasWord;

    /// <summary>Whether the fields can only be text, so that further ones need not be added.</summary>
    public bool IsSettled => !MayBeNumber && !MayBeDate && NoBoolean is not null && !_isAllBase64;

    private bool MayBeNumber => WithPoint.IsOpen || WithComma.IsOpen;

    private bool MayBeDate => NoDayFirst is null || NoMonthFirst is null;

    private bool HasPadding { get; set; }

    private bool HasWord { get; set; }

    /// <summary>Whether there is a field such as <c>1.05</c> or <c>$1.5</c>, which is no version.</summary>
    private bool HasCents { get; set; }

    /// <summary>Returns 1 or 0 for a word such as <c>TRUE</c> or <c>no</c>; otherwise null.</summary>
    public static int? ReadBoolean(ReadOnlySpan<char> text)
    {
        Span<char> lower = stackalloc char[5];
        return lower[..Math.Max(0, text.ToLowerInvariant(lower))] switch
        {
            "true" or "t" or "yes" or "y" => 1,
            "false" or "f" or "no" or "n" => 0,
            _ => null,
        };
    }

    /// <summary>Whether a field such as <c>n/a</c> probably stands for a missing value.</summary>
    public static bool IsPlaceholder(ReadOnlySpan<char> text) =>
        text is { Length: <= 7 } and [< '0' or > '9', ..] && _placeholders.Contains(text);

    /// <summary>Whether a field is a number or a date, which a header rarely is.</summary>
    public static bool IsData(ReadOnlySpan<char> text)
    {
        CsvValues values = new(new());
        values.Add(text, line: 0);
        return values is { HasValue: true, IsTrueOrFalse: false }
            && values is { WithPoint.Misfit: null } or { WithComma.Misfit: null } or { NoDayFirst: null } or { NoMonthFirst: null };
    }

    /// <summary>Includes a field that is not NULL.</summary>
    public void Add(ReadOnlySpan<char> field, long line)
    {
        // Most fields are plain integers. Once a column is neither dates nor base64, only their count matters.
        if (!MayBeDate && !_isAllBase64 && field is { Length: < 19 } and [not '0', ..] && !field.ContainsAnyExceptInRange('0', '9'))
        {
            (HasValue, IsTrueOrFalse) = (true, false);
            HasNumber |= WithPoint.AddInteger() | WithComma.AddInteger();
            return;
        }

        var text = field.Trim();
        _isAllBase64 = _isAllBase64 && Base64.IsValid(field) && !field.ContainsAny(" \t\r\n");
        if (text.IsEmpty)
        {
            return;
        }

        if (IsPlaceholder(text))
        {
            Placeholder ??= new(line, text.ToString());
            return;
        }

        HasValue = true;
        var boolean = char.IsAsciiDigit(text[0]) ? null : ReadBoolean(text);
        var isTrueOrFalse = boolean is not null && text.Length > "yes".Length;
        (IsTrueOrFalse, HasBoolean) = (IsTrueOrFalse && isTrueOrFalse, HasBoolean || isTrueOrFalse);
        var isNumber = MayBeNumber && !isTrueOrFalse && AddNumber(text, line);
        HasNumber |= isNumber;
        HasPadding |= text[^1] == '=';
        HasWord = HasWord || (_isAllBase64 && !isNumber && !isTrueOrFalse && text.ContainsAnyExcept(_hexadecimal));
        if (NoBoolean is null && boolean is null && !long.TryParse(text, CultureInfo.InvariantCulture, out _))
        {
            NoBoolean = new(line, text.ToString());
        }

        if (MayBeDate)
        {
            AddDate(text, line);
        }
    }

    /// <summary>Whether a field is a number that SQLite's date functions can use.</summary>
    public static bool IsTimeNumber(ReadOnlySpan<char> text, out SqlValue value)
    {
        var isNumber =
            CsvNumber.TryRead(text, '.', stackalloc char[CsvNumber.CharsMax], out var number) && number.Plain.SequenceEqual(text);
        value = isNumber ? number.Value : default;

        // Eight or fourteen digits are rather a date like 20260131.
        return isNumber
            && number is not { IsInteger: true, Whole.Length: 8 or 14 }
            && Math.Abs(number.IsInteger && !number.IsTooLarge ? value.Integer : value.Real) is 0 or >= DateNumberMin;
    }

    private bool AddNumber(ReadOnlySpan<char> text, long line)
    {
        var withPoint = WithPoint.Add(text, line, stackalloc char[CsvNumber.CharsMax], out var number);
        if (withPoint && number is { IsInteger: true, Group: '\0' })
        {
            // It is the same number with either separator.
            _ = WithComma.IsOpen && WithComma.Add(number, text, line);
            return true;
        }

        var withComma = WithComma.Add(text, line, stackalloc char[CsvNumber.CharsMax], out var other);
        if (withPoint && withComma && !number.Plain.SequenceEqual(other.Plain))
        {
            TwoNumbers ??= new(line, text.ToString());
        }

        HasCents |= withPoint && (number.Fraction is ['0', _, ..] || number.Currency != 0);
        if (
            withPoint
            && !HasCents
            && number.Fraction is [_] or [_, .., '0']
            && (number.Fraction is [_] ? _short : _padded) is { Count: < DecimalsMax } seen
        )
        {
            seen.Add(number.Value.Real);
            Padded ??= seen == _padded ? new(line, text.ToString()) : null;
        }

        return withPoint || withComma;
    }

    private void AddDate(ReadOnlySpan<char> text, long line)
    {
        if (CsvDates.IsStandard(text) || IsTimeNumber(text, out _))
        {
            return;
        }

        var dayFirst = NoDayFirst is null ? _dayFirst.Convert(text) : null;
        var monthFirst = NoMonthFirst is null ? _monthFirst.Convert(text) : null;
        NoDayFirst ??= dayFirst is null ? new(line, text.ToString()) : null;
        NoMonthFirst ??= monthFirst is null ? new(line, text.ToString()) : null;
        TwoDates ??= dayFirst != monthFirst ? new(line, text.ToString()) : null;
        HasLocalDate = true;
        LocalDateCount += (dayFirst ?? monthFirst) is null ? 0 : 1;
    }

    /// <summary>What the fields are as numbers with one decimal separator.</summary>
    internal sealed class Numbers(char point, CsvOptions options)
    {
        /// <summary>A column that has this many more other fields than numbers is text, and is not examined further.</summary>
        private const int LeadMin = -100;

        private long _lead = (options.Point ?? point) == point ? 0 : LeadMin - 1;
        private char _currency;
        private CsvField? _code;
        private long _codeCount;

        public char Point => point;

        /// <summary>The first field that is no such number, or has another currency than the earlier ones.</summary>
        public CsvField? Misfit { get; private set; } = (options.Point ?? point) == point ? null : new(0, "");

        /// <summary>
        /// The first misfit, if it is probably a remark among numbers. Among integers, <c>12a</c> is rather a house number.
        /// </summary>
        public CsvField? Stray => _lead > 0 && !HasCode && (HasDecimals || Misfit?.Text.Any(char.IsAsciiDigit) == false) ? Misfit : null;

        /// <summary>The first integer that SQLite would round.</summary>
        public CsvField? TooLarge { get; private set; }

        /// <summary>The first field with decimals.</summary>
        public CsvField? Real { get; private set; }

        public bool HasInteger { get; private set; }

        /// <summary>Whether a field has several decimals, unlike the number of a chapter or a version.</summary>
        public bool HasDecimals { get; private set; }

        /// <inheritdoc cref="CsvNumber.IsCode"/>
        public bool HasCode => _code is not null;

        /// <summary>The first code, if most fields are ordinary numbers and some have decimals.</summary>
        public CsvField? StrayCode => Misfit is null && HasDecimals && 2 * _codeCount < _lead ? _code : null;

        /// <summary>Whether further fields are examined.</summary>
        internal bool IsOpen => _lead >= LeadMin;

        internal bool Add(ReadOnlySpan<char> text, long line, Span<char> buffer, out CsvNumber number)
        {
            number = default;
            return IsOpen && (CsvNumber.TryRead(text, point, buffer, out number) ? Add(number, text, line) : AddMisfit(text, line));
        }

        internal bool Add(scoped in CsvNumber number, ReadOnlySpan<char> text, long line)
        {
            if (number.Currency != 0 && _currency != 0 && number.Currency != _currency)
            {
                return AddMisfit(text, line);
            }

            _lead++;
            _currency = number.Currency == 0 ? _currency : number.Currency;
            TooLarge ??= number.IsTooLarge ? new(line, text.ToString()) : null;
            Real ??= number.IsInteger ? null : new(line, text.ToString());
            HasInteger |= number.IsInteger;
            HasDecimals |= number.Fraction.Length > 1;
            _code ??= number.IsCode ? new(line, text.ToString()) : null;
            _codeCount += number.IsCode ? 1 : 0;
            return true;
        }

        /// <summary>Adds an integer that is neither a code nor too large, and has no currency.</summary>
        internal bool AddInteger()
        {
            (_lead, HasInteger) = IsOpen ? (_lead + 1, true) : (_lead, HasInteger);
            return IsOpen;
        }

        private bool AddMisfit(ReadOnlySpan<char> text, long line)
        {
            (Misfit, _lead) = (Misfit ?? new(line, text.ToString()), _lead - 1);
            return false;
        }
    }
}
