using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Query;

/// <summary>Writes results as JSON.</summary>
internal static class ResultJson
{
    /// <summary>
    /// Options for responses. Characters such as emoji are not escaped, because the response is not embedded in a web page.
    /// </summary>
    public static JsonWriterOptions Options(bool isPretty) => new() { Encoder = MinimalJsonEncoder.Instance, Indented = isPretty };

    /// <summary>Writes the fields of a statement's result into an open object.</summary>
    public static void WriteResult(Utf8JsonWriter json, StatementResult result, bool asObjects, bool hidesId = false)
    {
        json.WriteNumber("rows_affected"u8, result.RowsAffected);
        if (!hidesId)
        {
            json.WriteNumber("last_insert_id"u8, result.LastInsertId);
        }

        if (result.Rows is { } rows)
        {
            WriteRows(json, rows, asObjects);
        }
    }

    /// <summary>Writes an array with the results of statements.</summary>
    public static void WriteResults(Utf8JsonWriter json, IReadOnlyList<StatementResult> results, bool asObjects)
    {
        json.WriteStartArray();
        foreach (var result in results)
        {
            json.WriteStartObject();
            WriteResult(json, result, asObjects);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    /// <summary>Writes the fields of a table of values into an open object.</summary>
    public static void WriteRows(Utf8JsonWriter json, RowSet rows, bool asObjects)
    {
        var columns = asObjects ? KeysOf(rows.Columns) : rows.Columns;
        BeginRows(json, columns, rows.Types);
        foreach (var row in rows.Rows)
        {
            WriteRow(json, columns, row, asObjects);
        }

        json.WriteEndArray();
    }

    /// <summary>
    /// The keys of rows as objects. Parsers drop the values of repeated keys, so <c>id, id</c> becomes <c>id, id_2</c>. Names that occur
    /// once are kept.
    /// </summary>
    public static IReadOnlyList<string> KeysOf(IReadOnlyList<string> columns)
    {
        HashSet<string> taken = [.. columns];
        HashSet<string> seen = [];
        return taken.Count == columns.Count ? columns : [.. columns.Select(name => seen.Add(name) ? name : Rename(name))];

        string Rename(string name) => Enumerable.Range(2, columns.Count).Select(number => $"{name}_{number}").First(taken.Add);
    }

    /// <summary>Writes the fields before the rows, and begins the array of rows.</summary>
    public static void BeginRows(Utf8JsonWriter json, IReadOnlyList<string> columns, IReadOnlyList<string> types)
    {
        WriteTexts(json, "columns", columns);
        WriteTexts(json, "types", types);
        json.WriteStartArray("rows"u8);
    }

    public static void WriteRow(Utf8JsonWriter json, IReadOnlyList<string> columns, SqlValue[] row, bool asObjects)
    {
        if (asObjects)
        {
            json.WriteStartObject();
            for (var i = 0; i < row.Length; i++)
            {
                json.WritePropertyName(columns[i]);
                SqlValueJson.Write(json, row[i]);
            }

            json.WriteEndObject();
        }
        else
        {
            json.WriteStartArray();
            foreach (var value in row)
            {
                SqlValueJson.Write(json, value);
            }

            json.WriteEndArray();
        }
    }

    /// <summary>
    /// Writes the last fields of every response: the log index that it reflects, the node that responds, and the duration in milliseconds.
    /// </summary>
    public static void WriteOrigin(Utf8JsonWriter json, long index, int node, double elapsedMs)
    {
        json.WriteNumber("index"u8, index);
        json.WriteNumber("node"u8, node);
        json.WriteNumber("elapsed_ms"u8, Math.Round(elapsedMs, 3));
    }

    private static void WriteTexts(Utf8JsonWriter json, string name, IReadOnlyList<string> texts)
    {
        json.WriteStartArray(name);
        foreach (var text in texts)
        {
            json.WriteStringValue(text);
        }

        json.WriteEndArray();
    }
}
