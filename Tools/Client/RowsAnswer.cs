using System.Runtime.InteropServices;
using System.Text.Json;
using DistDb.Data.Core;

namespace DistDb.Tools.Client;

/// <summary>A node's response to a query.</summary>
/// <param name="Columns">Column names; they may contain duplicates.</param>
/// <param name="Rows">The rows, with one value per column.</param>
/// <param name="Index">The rows include at least all log entries up to this index, and possibly later ones.</param>
internal sealed record RowsAnswer(IReadOnlyList<string> Columns, IReadOnlyList<SqlValue[]> Rows, long Index)
{
    /// <exception cref="FormatException">The response has an unexpected format.</exception>
    public static RowsAnswer Read(JsonElement json)
    {
        try
        {
            var columns = json.GetProperty("columns").EnumerateArray().Select(column => column.GetString()!).ToArray();
            var rows = json.GetProperty("rows").EnumerateArray().Select(row => row.EnumerateArray().Select(ReadValue).ToArray()).ToArray();
            return new(columns, rows, json.GetProperty("index").GetInt64());
        }
        catch (Exception e) when (e is KeyNotFoundException or InvalidOperationException)
        {
            throw new FormatException("Columns, rows and index are expected.", e);
        }
    }

    /// <summary>Whether both have the same columns, and the same values with the same storage classes in the same order.</summary>
    public bool HasSameContent(RowsAnswer other)
    {
        if (Rows.Count != other.Rows.Count || !Columns.SequenceEqual(other.Columns))
        {
            return false;
        }

        for (var i = 0; i < Rows.Count; i++)
        {
            if (!Rows[i].AsSpan().SequenceEqual(other.Rows[i]))
            {
                return false;
            }
        }

        return true;
    }

    internal static SqlValue ReadValue(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Null => SqlValue.Null,
            JsonValueKind.String => SqlValue.From(value.GetString()!),
            JsonValueKind.Object => SqlValue.From(value.GetProperty("base64").GetBytesFromBase64()),
            JsonValueKind.Number => SqlValueJson.ReadNumber(JsonMarshal.GetRawUtf8Value(value)),
            _ => throw new FormatException($"A row holds a JSON {value.ValueKind}."),
        };
}
