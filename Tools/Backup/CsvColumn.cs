using System.Globalization;
using DistDb.Data.Core;

namespace DistDb.Tools.Backup;

/// <summary>The declaration of a column in an existing target table.</summary>
/// <param name="Type">The declared type; empty for none.</param>
/// <param name="IsNotNull">Whether the column is NOT NULL.</param>
/// <param name="IsExact">Whether the column stores values without conversion, like ANY in a STRICT table.</param>
/// <param name="IsGenerated">Whether the table computes the column, so that the file's values are not stored.</param>
internal sealed record CsvTarget(string Type, bool IsNotNull, bool IsExact, bool IsGenerated);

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

    public string Name { get; } = name;

    /// <summary>The declaration in the target table; null if the table is new.</summary>
    public CsvTarget? Target { get; set; }

    /// <summary>
    /// The column type for a new table. A mix of integers and reals gives NUMERIC, because a REAL column would convert the integers.
    /// </summary>
    public string InferredType =>
        !_hasValue ? "TEXT"
        : _isInteger ? "INTEGER"
        : _isReal ? "REAL"
        : _isNumeric ? "NUMERIC"
        : "TEXT";

    /// <summary>Includes a value in <see cref="InferredType"/>.</summary>
    public void Observe(string? value)
    {
        if (value is not null)
        {
            var number = ReadNumber(value);
            _hasValue = true;
            _isInteger &= number.Kind == SqlValueKind.Integer;
            _isReal &= number.Kind == SqlValueKind.Real;

            // NUMERIC stores 2.0 as 2.
            _isNumeric &=
                number.Kind == SqlValueKind.Integer || (number.Kind == SqlValueKind.Real && Math.Truncate(number.Real) != number.Real);
        }
    }

    /// <summary>Converts a field to a database value.</summary>
    /// <exception cref="InvalidDataException">The declared type is BLOB, and the field is not base64.</exception>
    public SqlValue Convert(string? value) =>
        Target switch
        {
            // Spreadsheets do not distinguish an empty text from a missing value.
            { IsNotNull: true } when value is null && AffinityOf(Target) == Affinity.Text => SqlValue.From(""),
            _ when value is null => SqlValue.Null,
            null or { Type: "" } or { IsExact: true } => InferredType == "TEXT" ? SqlValue.From(value) : ReadNumber(value),
            _ => AffinityOf(Target) switch
            {
                Affinity.Text => SqlValue.From(value),
                Affinity.Blob => ReadBlob(value),

                // SQLite converts the rest. Reals are parsed here because some SQLite versions round one decimal fraction in ten thousand
                // to the adjacent double.
                _ => value.AsSpan().IndexOfAny('.', 'e', 'E') >= 0
                && double.TryParse(value, RealStyle, CultureInfo.InvariantCulture, out var real)
                    ? SqlValue.From(real)
                    : SqlValue.From(value),
            },
        };

    private static Affinity AffinityOf(CsvTarget target) => Affinities.Of(target.Type);

    /// <summary>Parses a number; returns NULL if it would not convert back to the same text.</summary>
    private static SqlValue ReadNumber(string text) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var integer)
        && integer.ToString(CultureInfo.InvariantCulture) == text
            ? SqlValue.From(integer)
        : double.TryParse(text, RealStyle, CultureInfo.InvariantCulture, out var real) && SqlValueJson.RealText(real) == text
            ? SqlValue.From(real)
        : SqlValue.Null;

    private SqlValue ReadBlob(string text)
    {
        var bytes = new byte[text.Length];
        return System.Convert.TryFromBase64String(text, bytes, out var length)
            ? SqlValue.From(bytes[..length])
            : throw new InvalidDataException(
                $"the column \"{Name}\" is declared as {Target!.Type}, whose values must be base64, as in distdb's own CSV; "
                    + $"to import text, declare the column as TEXT or without a type"
            );
    }
}
