using System.Buffers;
using System.Text.Json;
using DistDb.Data.Core;

namespace DistDb.Tools.Client;

/// <summary>The body of <c>POST /query</c>, limited to the fields that the load generators use.</summary>
/// <param name="Command"><c>query</c> for reads, <c>exec</c> for writes.</param>
internal sealed record NodeRequest(string Command, string Sql)
{
    /// <summary>Values for the <c>?</c> parameters, in order.</summary>
    public IReadOnlyList<SqlValue> Parameters { get; init; } = [];

    /// <summary>The statements of a transaction, used instead of <see cref="Sql"/>; null for a single statement.</summary>
    public IReadOnlyList<string>? Transaction { get; init; }

    public string Database { get; init; } = "main";

    /// <summary>Idempotency key: a repeated write is applied once.</summary>
    public string? Id { get; init; }

    /// <summary>The consistency of a read; null for the default.</summary>
    public string? Consistency { get; init; }

    /// <summary>The time limit to ask for; null for the node's default.</summary>
    public TimeSpan? Timeout { get; init; }

    public static NodeRequest Query(string sql, params SqlValue[] parameters) => new("query", sql) { Parameters = parameters };

    /// <summary>Creates a request for a transaction.</summary>
    public static NodeRequest All(IReadOnlyList<string> statements) => new("exec", "") { Transaction = statements };

    public static NodeRequest Exec(string sql, params SqlValue[] parameters) => new("exec", sql) { Parameters = parameters };

    /// <summary>Serializes the request as UTF-8 JSON without default values.</summary>
    public ReadOnlyMemory<byte> ToJson()
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(buffer);
        json.WriteStartObject();
        json.WriteString("command", Command);
        if (Transaction is null)
        {
            json.WriteString("query", Sql);
        }
        else
        {
            json.WriteStartArray("transaction");
            foreach (var statement in Transaction)
            {
                json.WriteStartObject();
                json.WriteString("query", statement);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        }

        if (Parameters.Count > 0)
        {
            json.WriteStartArray("params");
            foreach (var value in Parameters)
            {
                SqlValueJson.Write(json, value);
            }

            json.WriteEndArray();
        }

        if (Database != "main")
        {
            json.WriteString("database", Database);
        }

        if (Id is not null)
        {
            json.WriteString("id", Id);
        }

        if (Consistency is not null)
        {
            json.WriteString("consistency", Consistency);
        }

        if (Timeout is { } timeout)
        {
            json.WriteNumber("timeout_ms", (long)timeout.TotalMilliseconds);
        }

        json.WriteEndObject();
        json.Flush();
        return buffer.WrittenMemory;
    }
}
