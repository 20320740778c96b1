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

    /// <summary>Writes the line with the names of the columns.</summary>
    public void Begin(IReadOnlyList<string> columns)
    {
        for (var i = 0; i < columns.Count; i++)
        {
            Separate(i);
            WriteText(columns[i]);
        }

        output.Write("\r\n"u8);
    }

    public void Write(SqlValue[] row)
    {
        for (var i = 0; i < row.Length; i++)
        {
            Separate(i);
            if (FieldOf(row[i]) is { } field)
            {
                WriteText(field);
            }
        }

        output.Write("\r\n"u8);
    }

    private void Separate(int column)
    {
        if (column > 0)
        {
            output.Write(","u8);
        }
    }

    private void WriteText(string text)
    {
        // An import takes spaces around a name, or around a number, for padding.
        if (text.Length == 0 || text.AsSpan().ContainsAny(_quoted) || text.AsSpan().Trim().Length < text.Length)
        {
            WritePlain($"\"{text.Replace("\"", "\"\"", StringComparison.Ordinal)}\"");
        }
        else
        {
            WritePlain(text);
        }
    }

    private void WritePlain(string text) => Encoding.UTF8.GetBytes(text, output);
}
