using System.Buffers.Text;
using System.Globalization;
using DistDb.Data.Core;

namespace DistDb.Tools.Backup;

/// <summary>The declaration of a column in an existing target table.</summary>
/// <param name="Type">The declared type; empty for none.</param>
/// <param name="IsNotNull">Whether the column is NOT NULL.</param>
/// <param name="IsExact">Whether the column stores values without conversion, like ANY in a STRICT table.</param>
/// <param name="IsGenerated">Whether the table computes the column, so that the file's values are not stored.</param>
internal sealed record CsvTarget(string Type, bool IsNotNull, bool IsExact, bool IsGenerated)
{
    /// <summary>Whether the declaration says nothing about the types of the values.</summary>
    public bool IsUntyped => Type.Length == 0 || IsExact;

    /// <summary>The affinity of the declared type; null if the column is untyped.</summary>
    public Affinity? Affinity => IsUntyped ? null : Affinities.Of(Type);
}

/// <summary>
/// A column of a CSV file. CSV has no types: the target table's declaration determines the type. For a new table, the type is inferred from
/// all values of the column. A column is numeric only if every value converts back to the same text, so <c>007</c>, <c>1.10</c> and
/// <c>1e3</c> stay text.
/// </summary>
internal sealed class CsvColumn(string name)
{
    private const NumberStyles RealStyle = NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;

    private bool _hasValue;
    private bool _isInteger = true;
    private bool _isReal = true;
    private bool _isNumeric = true;
    private bool _isAllBase64 = true;
    private bool _hasPadding;
    private bool _hasWord;

    public string Name { get; } = name;

    /// <summary>The declaration in the target table; null if the table is new.</summary>
    public CsvTarget? Target { get; set; }

    /// <summary>The user's choice: true for blobs in base64, false for text, and null to decide by the declared type.</summary>
    public bool? HasBlobs { get; set; }

    /// <summary>Whether the fields are decoded from base64.</summary>
    public bool IsBase64 => HasBlobs ?? Target?.Affinity == Affinity.Blob;

    /// <summary>
    /// Whether the fields would be stored as text, although they look like the blobs of an export. Many words are valid base64 too, so in a
    /// column that is meant for text or anything, one of the fields must end in the padding of base64.
    /// </summary>
    public bool LooksLikeBlobs =>
        HasBlobs is null
        && !IsBase64
        && Target is not { IsGenerated: true }
        && _isAllBase64
        && (Target?.Affinity is null or Affinity.Text ? _hasPadding : _hasWord);

    /// <summary>Whether the user must choose, because the declared type, such as JSONB, does not ask for text either.</summary>
    public bool IsAmbiguous => LooksLikeBlobs && Target is { Affinity: not Affinity.Text };

    /// <summary>
    /// The column type for a new table. A mix of integers and reals gives NUMERIC, because a REAL column would convert the integers.
    /// </summary>
    public string InferredType =>
        HasBlobs == true ? "BLOB"
        : !_hasValue || HasBlobs == false ? "TEXT"
        : _isInteger ? "INTEGER"
        : _isReal ? "REAL"
        : _isNumeric ? "NUMERIC"
        : "TEXT";

    /// <summary>Includes a value in <see cref="InferredType"/> and <see cref="LooksLikeBlobs"/>.</summary>
    public void Observe(string? value)
    {
        if (value is not null)
        {
            var number = ReadNumber(value);
            _hasValue = true;
            _isAllBase64 = _isAllBase64 && Base64.IsValid(value) && !value.AsSpan().ContainsAny(" \t\r\n");
            _hasPadding |= value.EndsWith('=');
            _hasWord = _hasWord || (_isAllBase64 && !IsUsualText(value));
            _isInteger &= number.Kind == SqlValueKind.Integer;
            _isReal &= number.Kind == SqlValueKind.Real;

            // NUMERIC stores 2.0 as 2.
            _isNumeric &=
                number.Kind == SqlValueKind.Integer || (number.Kind == SqlValueKind.Real && Math.Truncate(number.Real) != number.Real);
        }
    }

    /// <summary>Converts a field to a database value.</summary>
    /// <exception cref="InvalidDataException">The field must be base64, but is not.</exception>
    public SqlValue Convert(string? value) =>
        Target?.Affinity switch
        {
            // Spreadsheets do not distinguish an empty text from a missing value.
            Affinity.Text when value is null && Target.IsNotNull => SqlValue.From(""),
            _ when value is null => SqlValue.Null,
            _ when IsBase64 => ReadBlob(value),
            null => InferredType == "TEXT" ? SqlValue.From(value) : ReadNumber(value),
            Affinity.Text or Affinity.Blob => SqlValue.From(value),

            // SQLite converts the rest. Reals are parsed here because some SQLite versions round one decimal fraction in ten thousand to
            // the adjacent double.
            _ => value.AsSpan().IndexOfAny('.', 'e', 'E') >= 0 && ReadReal(value) is { } real ? SqlValue.From(real) : SqlValue.From(value),
        };

    /// <summary>The clause that tells the user to pass an option for this column, quoted for a shell.</summary>
    public string Advise(string option) =>
        $"run distdb import with {option}"
        + (
            Name.Length > 0 && Name.All(c => char.IsLetterOrDigit(c) || c == '_')
                ? $" {Name}"
                : $"='{Name.Replace("'", @"'\''", StringComparison.Ordinal)}'"
        );

    /// <summary>Whether a field is a number, a hexadecimal id, a date such as 12/31/99 or a keyword, which can be base64 too.</summary>
    private static bool IsUsualText(string text) =>
        ReadReal(text) is not null
        || text.All(c => char.IsAsciiHexDigit(c) || c == '/')
        || text.ToLowerInvariant() is "true" or "null" or "none";

    /// <summary>Unlike SQLite, .NET would ignore NUL characters at the end.</summary>
    private static double? ReadReal(string text) =>
        !text.EndsWith('\0') && double.TryParse(text, RealStyle, CultureInfo.InvariantCulture, out var real) ? real : null;

    /// <summary>Parses a number; returns NULL if it would not convert back to the same text.</summary>
    private static SqlValue ReadNumber(string text) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var integer)
        && integer.ToString(CultureInfo.InvariantCulture) == text
            ? SqlValue.From(integer)
        : ReadReal(text) is { } real && SqlValueJson.RealText(real) == text ? SqlValue.From(real)
        : SqlValue.Null;

    private SqlValue ReadBlob(string text)
    {
        var bytes = new byte[text.Length];
        return System.Convert.TryFromBase64String(text, bytes, out var length)
            ? SqlValue.From(bytes[..length])
            : throw new InvalidDataException(
                HasBlobs is null
                    ? $"the column \"{Name}\" is declared as {Target!.Type}, whose values must be base64, as in distdb's own CSV; "
                        + $"to import them as text, {Advise("--text")}"
                    : $"the value of the column \"{Name}\" is not base64"
            );
    }
}
