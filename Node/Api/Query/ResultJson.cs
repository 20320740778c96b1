using System.Text.Json;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Query;

/// <summary>Writes results as JSON.</summary>
internal static class ResultJson
{
    /// <summary>Writes the fields of a statement's result into an open object.</summary>
    public static ValueTask WriteResultAsync(JsonOutput output, StatementResult result, bool asObjects, bool hidesId = false)
    {
        output.Json.WriteNumber("rows_affected"u8, result.RowsAffected);
        if (!hidesId)
        {
            output.Json.WriteNumber("last_insert_id"u8, result.LastInsertId);
        }

        return result.Rows is { } rows ? WriteRowsAsync(output, rows, asObjects) : output.SendIfFullAsync();
    }

    /// <summary>Writes an array with the results of statements.</summary>
    public static async ValueTask WriteResultsAsync(
        JsonOutput output,
        IReadOnlyList<StatementResult> results,
        bool asObjects,
        bool hidesIds = false
    )
    {
        output.Json.WriteStartArray();
        foreach (var result in results)
        {
            output.Json.WriteStartObject();
            await WriteResultAsync(output, result, asObjects, hidesIds);
            output.Json.WriteEndObject();
        }

        output.Json.WriteEndArray();
    }

    /// <summary>Writes the fields of a table of values into an open object.</summary>
    public static async ValueTask WriteRowsAsync(JsonOutput output, RowSet rows, bool asObjects)
    {
        var keys = await BeginRowsAsync(output, rows, asObjects);
        await output.WriteRowsAsync(rows.Rows, ValueFormat.Plain, keys);
        output.Json.WriteEndArray();
    }

    /// <summary>
    /// The keys of rows as objects. Parsers drop the values of repeated keys, so <c>id, id</c> becomes <c>id, id_2</c>. Names that occur
    /// once are kept.
    /// </summary>
    public static IReadOnlyList<string> KeysOf(IReadOnlyList<string> columns)
    {
        HashSet<string> taken = [.. columns];
        Dictionary<string, int> lastNumbers = [];
        return taken.Count == columns.Count ? columns : [.. columns.Select(name => lastNumbers.TryAdd(name, 1) ? name : Rename(name))];

        string Rename(string name)
        {
            var number = Enumerable.Range(lastNumbers[name] + 1, columns.Count).First(number => taken.Add($"{name}_{number}"));
            lastNumbers[name] = number;
            return $"{name}_{number}";
        }
    }

    /// <summary>Writes the fields before the rows, and begins the array of rows.</summary>
    /// <returns>The keys of rows as objects; null for arrays.</returns>
    public static async ValueTask<IReadOnlyList<string>?> BeginRowsAsync(JsonOutput output, RowSet rows, bool asObjects)
    {
        var keys = asObjects ? KeysOf(rows.Columns) : null;
        output.Json.WritePropertyName("columns"u8);
        await output.WriteAsync(keys ?? rows.Columns);
        output.Json.WritePropertyName("types"u8);
        await output.WriteAsync(rows.Types);
        output.Json.WriteStartArray("rows"u8);
        return keys;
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
}
