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
    public static string? FieldOf(SqlValue value) =>
        value.Kind switch
        {
            SqlValueKind.Null => null,
            SqlValueKind.Integer => value.Integer.ToString(CultureInfo.InvariantCulture),
            SqlValueKind.Real => SqlValueJson.RealText(value.Real),
            SqlValueKind.Text => value.Text,
            SqlValueKind.Blob => Convert.ToBase64String(value.Blob),
            _ => throw new ArgumentOutOfRangeException(nameof(value), value.Kind, null),
        };

    /// <summary>Returns the result of <see cref="FieldOf"/> as it stands in a file, with quotes if it needs them.</summary>
    public static string Quote(string? field) =>
        field switch
        {
            null => "",

            // An import takes spaces around a name, or around a number, for padding.
            [var first, ..] when !char.IsWhiteSpace(first) && !char.IsWhiteSpace(field[^1]) && !field.AsSpan().ContainsAny(_quoted) =>
                field,
            _ => $"\"{field.Replace("\"", "\"\"", StringComparison.Ordinal)}\"",
        };

    /// <summary>Writes the line with the names of the columns.</summary>
    public void Begin(IReadOnlyList<string> columns) => Write([.. columns.Select(SqlValue.From)]);

    public void Write(SqlValue[] row)
    {
        for (var i = 0; i < row.Length; i++)
        {
            output.Write(i > 0 ? ","u8 : []);
            Encoding.UTF8.GetBytes(Quote(FieldOf(row[i])), output);
        }

        output.Write("\r\n"u8);
    }
}
