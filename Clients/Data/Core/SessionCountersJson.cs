using System.Text.Json;

namespace DistDb.Data.Core;

/// <summary>The field <c>counters</c> of requests and responses.</summary>
internal static class SessionCountersJson
{
    /// <summary>The field's name.</summary>
    public const string Name = "counters";

    /// <summary>Writes the field into an open object; nothing for null.</summary>
    public static void Write(Utf8JsonWriter json, SessionCounters? counters)
    {
        if (counters is null)
        {
            return;
        }

        json.WriteStartObject(Name);
        if (counters.LastInsertRowid is { } rowid)
        {
            json.WriteNumber("last_insert_rowid"u8, rowid);
        }

        if (counters.Changes is { } changes)
        {
            json.WriteNumber("changes"u8, changes);
        }

        json.WriteEndObject();
    }

    /// <summary>Reads the field of a node's response; null if it has none.</summary>
    public static SessionCounters? Read(JsonElement response)
    {
        return response.TryGetProperty(Name, out var counters) ? new(Number("last_insert_rowid"), Number("changes")) : null;

        long? Number(string name) =>
            counters.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.Number ? value.GetInt64() : null;
    }

    /// <summary>Adds a number of the field, for a response that is read token by token.</summary>
    public static SessionCounters With(SessionCounters counters, string name, long value) =>
        name switch
        {
            "last_insert_rowid" => counters with { LastInsertRowid = value },
            "changes" => counters with { Changes = value },
            _ => counters,
        };
}
