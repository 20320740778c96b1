using System.Text.Json;

namespace DistDb.Data;

/// <summary>An offline write that is not committed.</summary>
public sealed class DistDbOutboxWrite
{
    /// <param name="json">An element of <c>GET /outbox</c>.</param>
    internal DistDbOutboxWrite(JsonElement json)
    {
        Json = json;
        Id = json.GetProperty("id").GetString()!;
        Time = json.GetProperty("time").GetDateTimeOffset();
        IsBlocked = json.GetProperty("state").ValueEquals("blocked");
        Sql = string.Join(";\n", json.GetProperty("statements").EnumerateArray().Select(s => s.GetProperty("query").GetString()));
        if (json.GetProperty("conflict") is { ValueKind: JsonValueKind.Object } conflict)
        {
            ConflictCode = conflict.GetProperty("code").GetString();
            ConflictMessage = conflict.GetProperty("detail").GetString();
            ConflictTime = conflict.GetProperty("time").GetDateTimeOffset();
        }
    }

    /// <summary>Its id, for <see cref="DistDbOutbox.RetryAsync"/> and <see cref="DistDbOutbox.DiscardAsync"/>.</summary>
    public string Id { get; }

    /// <summary>When the node accepted it.</summary>
    public DateTimeOffset Time { get; }

    /// <summary>Its statements, separated by semicolons.</summary>
    public string Sql { get; }

    /// <summary>Whether it waits behind a conflict.</summary>
    public bool IsBlocked { get; }

    /// <summary>Why the cluster has rejected it, like <see cref="DistDbException.Code"/>; null unless it is a conflict.</summary>
    public string? ConflictCode { get; }

    /// <summary>The message of that error; null unless it is a conflict.</summary>
    public string? ConflictMessage { get; }

    /// <summary>When the cluster rejected it; null unless it is a conflict.</summary>
    public DateTimeOffset? ConflictTime { get; }

    /// <summary>All details as in <c>GET /outbox</c>, including its parameters and tentative results.</summary>
    public JsonElement Json { get; }
}
