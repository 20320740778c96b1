using System.Text.Json;

namespace DistDb.Data.Core;

/// <summary>The field <c>counters</c> of requests and responses.</summary>
internal static class SessionCountersJson
{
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
}
