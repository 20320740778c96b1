using System.Text.RegularExpressions;
using DistDb.Data.Core;

namespace DistDb.Node.Api.Csv;

/// <summary>How the fields of a column are read.</summary>
internal enum CsvKind
{
    /// <summary>The values decide.</summary>
    Unknown,
    Text,

    /// <summary>In base64, as an export writes them.</summary>
    Blob,
    Number,
    Boolean,
    Date,

    /// <summary>A type such as JSON or UUID, for which SQLite's own conversion applies.</summary>
    Other,
}

/// <summary>The declaration of a column that gets a CSV file's values.</summary>
/// <param name="Type">The declared type; empty for none.</param>
/// <param name="IsExact">Whether the column stores values without conversion, like ANY in a STRICT table.</param>
/// <param name="IsGenerated">Whether the table computes the column, so that the file's values are not stored.</param>
internal sealed partial record CsvTarget(string Name, string Type, bool IsNotNull = false, bool IsExact = false, bool IsGenerated = false)
{
    /// <summary>Whether the user has chosen <see cref="Type"/> for this import.</summary>
    public bool IsChosen { get; init; }

    public CsvKind Kind =>
        Type.Length == 0 || IsExact ? CsvKind.Unknown
        : Affinities.Of(Type) is Affinity.Text ? CsvKind.Text
        : Affinities.Of(Type) is Affinity.Blob ? CsvKind.Blob
        : Has("BOOL") || Type.Equals("BIT", StringComparison.OrdinalIgnoreCase) ? CsvKind.Boolean
        : Has("DATE") || Has("TIMESTAMP") ? CsvKind.Date
        : NumberType().IsMatch(Type) ? CsvKind.Number
        : CsvKind.Other;

    private bool Has(string part) => Type.Contains(part, StringComparison.OrdinalIgnoreCase);

    /// <summary>Affinities would not do, because SQLite takes POINT and INTERVAL for integers, and JSON for a number.</summary>
    [GeneratedRegex(
        @"\b((TINY|SMALL|MEDIUM|BIG|U)?INT(EGER)?|REAL|FLOAT|DOUBLE|NUMERIC|NUMBER|DEC(IMAL)?|MONEY|CURRENCY)\d*\b",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex NumberType();
}
