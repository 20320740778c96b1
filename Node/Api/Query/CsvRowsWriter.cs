using System.Buffers;
using System.Globalization;
using System.Text;
using DistDb.Data.Core;

namespace DistDb.Node.Api.Query;

/// <summary>
/// Writes CSV (RFC 4180): a line with the column names, then one for each row. NULL is an empty field, and an empty text a quoted one.
/// Numbers are written as in JSON, so that reading them returns the same values. Blobs are base64.
/// </summary>
internal sealed class CsvRowsWriter(IBufferWriter<byte> output)
{
    public const string ContentType = "text/csv; charset=utf-8; header=present";

    /// <summary>Characters that require quotes. Readers skip a byte order mark at the start of a file unless it is quoted.</summary>
    private static readonly SearchValues<char> _quoted = SearchValues.Create(",\"\r\n\ufeff");

    /// <summary>The text of a value's field, without quotes; null for NULL.</summary>
    public static string? TextOf(SqlValue value) =>
        value.Kind == SqlValueKind.Null ? null : FieldOf(value, stackalloc char[SqlValueJson.RealCharsMax]).ToString();

    /// <summary>The same without a new string, and empty for NULL.</summary>
    /// <param name="buffer">Has <see cref="SqlValueJson.RealCharsMax"/> characters, and may hold the result.</param>
    public static ReadOnlySpan<char> FieldOf(SqlValue value, Span<char> buffer) =>
        value.Kind switch
        {
            SqlValueKind.Null => "",
            SqlValueKind.Integer when value.Integer.TryFormat(buffer, out var length, provider: CultureInfo.InvariantCulture) => buffer[
                ..length
            ],
            SqlValueKind.Real => SqlValueJson.FormatReal(value.Real, buffer),
            SqlValueKind.Text => value.Text,
            _ => Convert.ToBase64String(value.Blob),
        };

    /// <summary>Returns the result of <see cref="FieldOf"/> as it stands in a file, with quotes if it needs them.</summary>
    public static ReadOnlySpan<char> Quote(SqlValue value, ReadOnlySpan<char> field) =>
        value.Kind is not (SqlValueKind.Text or SqlValueKind.Blob)
        // An import takes spaces around a name, or around a number, for padding.
        || (field is [var first, ..] && !char.IsWhiteSpace(first) && !char.IsWhiteSpace(field[^1]) && !field.ContainsAny(_quoted))
            ? field
            : $"\"{field.ToString().Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    /// <summary>Writes the line with the names of the columns.</summary>
    public void Begin(IReadOnlyList<string> columns) => Write([.. columns.Select(SqlValue.From)]);

    public void Write(SqlValue[] row)
    {
        Span<char> buffer = stackalloc char[SqlValueJson.RealCharsMax];
        for (var i = 0; i < row.Length; i++)
        {
            output.Write(i > 0 ? ","u8 : []);
            Encoding.UTF8.GetBytes(Quote(row[i], FieldOf(row[i], buffer)), output);
        }

        output.Write("\r\n"u8);
    }
}
