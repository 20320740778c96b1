using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>Writes request bodies without default values.</summary>
internal static class RequestJson
{
    private static readonly JsonWriterOptions _options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>The body of <c>POST /transactions/{id}</c> that only shows that the client is alive.</summary>
    public static ReadOnlyMemory<byte> KeepAlive { get; } = """{"keep_alive":true}"""u8.ToArray();

    /// <summary>
    /// Writes <c>POST /query</c> with one statement. Statements that may be read-only are sent as <c>run</c>, and the node decides. Known
    /// writes must be sent as <c>exec</c>: with <c>run</c>, the node checks the statement against the schema before the idempotency key,
    /// and an earlier attempt may already have changed the schema.
    /// </summary>
    public static ReadOnlyMemory<byte> Query(
        BoundStatement statement,
        SessionCounters? counters,
        string database,
        string? id,
        DistDbConsistency consistency,
        long minIndex,
        int timeoutMs,
        bool isOffline = false
    ) =>
        Write(json =>
        {
            json.WriteString(
                "command",
                statement.IsKnownRead ? "query"
                    : statement.MayRead ? "run"
                    : "exec"
            );
            WriteStatement(json, statement);
            SessionCountersJson.Write(json, counters);
            json.WriteString("database", database);
            if (id is not null)
            {
                json.WriteString("id", id);
            }

            if (consistency == DistDbConsistency.Strong || isOffline)
            {
                json.WriteString("consistency", consistency == DistDbConsistency.Strong ? "strong" : "tentative");
            }

            WriteOffline(json, isOffline && id is not null);
            WriteMinIndex(json, minIndex);
            WriteTimeout(json, timeoutMs);
        });

    /// <summary>Writes <c>POST /query</c> with several statements as one atomic write.</summary>
    public static ReadOnlyMemory<byte> Transaction(
        IReadOnlyList<BoundStatement> statements,
        SessionCounters? counters,
        string database,
        string id,
        int timeoutMs,
        bool withoutForeignKeys = false,
        bool isOffline = false
    ) =>
        Write(json =>
        {
            json.WriteString("command", "exec");
            WriteForeignKeys(json, !withoutForeignKeys);
            WriteStatements(json, "transaction", statements);
            SessionCountersJson.Write(json, counters);
            json.WriteString("database", database);
            json.WriteString("id", id);
            WriteOffline(json, isOffline);
            WriteTimeout(json, timeoutMs);
        });

    /// <summary>Writes <c>POST /transactions</c> with the first statements.</summary>
    public static ReadOnlyMemory<byte> Begin(
        string database,
        DistDbTransactionOptions options,
        long minIndex,
        IReadOnlyList<BoundStatement> statements,
        SessionCounters counters,
        int timeoutMs
    ) =>
        Write(json =>
        {
            json.WriteString("database", database);
            json.WriteString(
                "mode",
                options.Mode switch
                {
                    DistDbTransactionMode.ReadOnly => "read_only",
                    DistDbTransactionMode.Deferred => "deferred",
                    DistDbTransactionMode.Concurrent => "concurrent",
                    _ => "immediate",
                }
            );
            WriteForeignKeys(json, options.ForeignKeys);
            if (options.Schema)
            {
                json.WriteBoolean("schema", true);
            }

            if (options is { LocksAtFirstWrite: true, Mode: DistDbTransactionMode.Deferred })
            {
                json.WriteBoolean("lock_at_first_write", true);
            }

            if (options.IsStrong)
            {
                json.WriteString("consistency", "strong");
            }

            json.WriteBoolean("keep_alive", true);
            if (options.Duration is { } wanted)
            {
                json.WriteNumber("duration_ms", (long)wanted.TotalMilliseconds);
            }

            // Applications get ids only from queries.
            json.WriteBoolean("last_insert_id", false);
            WriteMinIndex(json, minIndex);
            WriteStatements(json, "statements", statements);
            SessionCountersJson.Write(json, counters);
            WriteTimeout(json, timeoutMs);
        });

    /// <summary>Writes <c>POST /transactions/{id}</c> with statements.</summary>
    public static ReadOnlyMemory<byte> Steps(IReadOnlyList<BoundStatement> statements, SessionCounters counters, int timeoutMs) =>
        Write(json =>
        {
            WriteStatements(json, "statements", statements);
            SessionCountersJson.Write(json, counters);
            WriteTimeout(json, timeoutMs);
        });

    /// <summary>Writes <c>POST /transactions/{id}</c> with <c>commit</c> or <c>rollback</c>.</summary>
    public static ReadOnlyMemory<byte> End(string end, string? id = null, SessionCounters? counters = null) =>
        Write(json =>
        {
            json.WriteBoolean(end, true);
            SessionCountersJson.Write(json, counters);
            if (id is not null)
            {
                json.WriteString("id", id);
            }
        });

    private static ReadOnlyMemory<byte> Write(Action<Utf8JsonWriter> fields)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(buffer, _options);
        json.WriteStartObject();
        fields(json);
        json.WriteEndObject();
        json.Flush();
        return buffer.WrittenMemory;
    }

    private static void WriteStatements(Utf8JsonWriter json, string name, IReadOnlyList<BoundStatement> statements)
    {
        json.WriteStartArray(name);
        foreach (var statement in statements)
        {
            json.WriteStartObject();
            WriteStatement(json, statement);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static void WriteStatement(Utf8JsonWriter json, BoundStatement statement)
    {
        json.WriteString("query", statement.Sql);
        if (statement.Values.Count > 0)
        {
            json.WriteStartArray("params");
            for (var i = 0; i < statement.Values.Count; i++)
            {
                if (statement.References?.GetValueOrDefault(i) is { } reference)
                {
                    json.WriteStartObject();
                    json.WriteNumber("statement", reference.Statement);
                    json.WriteNumber("column", reference.Column);
                    json.WriteEndObject();
                }
                else
                {
                    SqlValueJson.Write(json, statement.Values[i]);
                }
            }

            json.WriteEndArray();
        }

        if (statement.ExpectedRows is { } rows)
        {
            json.WriteNumber("expected_rows", rows);
        }
    }

    private static void WriteForeignKeys(Utf8JsonWriter json, bool areEnforced)
    {
        if (!areEnforced)
        {
            json.WriteBoolean("foreign_keys", false);
        }
    }

    private static void WriteOffline(Utf8JsonWriter json, bool isOffline)
    {
        if (isOffline)
        {
            json.WriteBoolean("offline", true);
        }
    }

    private static void WriteMinIndex(Utf8JsonWriter json, long minIndex)
    {
        if (minIndex > 0)
        {
            json.WriteNumber("min_index", minIndex);
        }
    }

    private static void WriteTimeout(Utf8JsonWriter json, int timeoutMs) => json.WriteNumber("timeout_ms", timeoutMs);
}
