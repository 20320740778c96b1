using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Query;

/// <summary>
/// Parses the bodies of <c>POST /transactions</c> and <c>/transactions/{id}</c>, as strictly as <see cref="QueryRequestParser"/>.
/// </summary>
internal static class TransactionStepsParser
{
    /// <exception cref="RequestRejectedException">The request is invalid.</exception>
    public static TransactionSteps Parse(ReadOnlySpan<byte> body) => StrictJson.ReadBody(body, json => Read(json, begin: null));

    /// <summary>Parses the request that begins a transaction. It may be empty.</summary>
    /// <exception cref="RequestRejectedException">The request is invalid.</exception>
    public static TransactionSteps ParseBegin(ReadOnlySpan<byte> body) =>
        StrictJson.ReadBody(body.IsEmpty ? "{}"u8 : body, json => Read(json, With(new(), ReadConsistency.Leased)));

    private static TransactionSteps Read(ReadOnlySpan<byte> body, TransactionOptions? begin)
    {
        var reader = new Utf8JsonReader(body, StrictJson.Options);
        reader.Read();
        StrictJson.Expect(
            ref reader,
            JsonTokenType.StartObject,
            "The body",
            begin is null
                ? "an object such as {\"statements\":[{\"query\":\"SELECT 1\"}],\"commit\":true}"
                : "an object such as {\"database\":\"main\",\"mode\":\"immediate\"}"
        );
        IReadOnlyList<Statement>? statements = null;
        string? id = null;
        SessionCounters? counters = null;
        TimeSpan? timeout = null;
        HashSet<string> names = [];
        bool? commit = null,
            rollback = null,
            keepAlive = null;
        while (StrictJson.ReadName(ref reader) is { } name)
        {
            switch (name)
            {
                case var _ when !names.Add(name):
                    throw StrictJson.Bad($"The field \"{name}\" is given twice.");
                case "statements":
                    statements = QueryRequestParser.ReadStatements(ref reader, name);
                    QueryRequestParser.CheckTypedSql(statements);
                    break;
                case SessionCountersJson.Name:
                    counters = QueryRequestParser.ReadCounters(ref reader);
                    break;
                case "timeout_ms":
                    timeout = ReadTime(ref reader, name);
                    break;
                case var _ when begin is not null:
                    begin = ReadOption(ref reader, name, begin);
                    break;
                case "commit":
                    commit = StrictJson.ReadFlag(ref reader, name);
                    break;
                case "rollback":
                    rollback = StrictJson.ReadFlag(ref reader, name);
                    break;
                case "keep_alive":
                    keepAlive = StrictJson.ReadFlag(ref reader, name);
                    break;
                case "id":
                    id = StrictJson.ReadOptionalText(ref reader, name);
                    break;
                default:
                    throw StrictJson.Bad(
                        $"Unknown field \"{name}\". Known fields: statements, commit, rollback, keep_alive, id, counters, timeout_ms."
                    );
            }
        }

        StrictJson.RequireEnd(ref reader);
        return (statements, commit, rollback) switch
        {
            (_, true, true) => throw StrictJson.Bad("\"commit\" and \"rollback\" cannot both be true."),
            (null, not true, not true) when begin is null && keepAlive is not true => throw StrictJson.Bad(
                "The body must contain \"statements\", \"commit\": true, \"rollback\": true or \"keep_alive\": true."
            ),
            (_, not true, _) when id is not null => throw StrictJson.Bad("\"id\" is valid only with \"commit\": true."),
            _ => new(statements ?? [], commit is true, rollback is true, RequestFields.RequireValidId(id), counters, timeout)
            {
                Begin = begin,
            },
        };
    }

    private static TransactionOptions ReadOption(ref Utf8JsonReader reader, string name, TransactionOptions begin) =>
        name switch
        {
            "database" => begin with { Database = StrictJson.ReadOptionalText(ref reader, name) ?? begin.Database },
            "mode" => StrictJson.ReadOptionalText(ref reader, name) switch
            {
                null or "deferred" => begin,
                "concurrent" => begin with { Mode = TransactionMode.Concurrent },
                "immediate" => begin with { Mode = TransactionMode.Immediate },
                "read_only" => begin with { Mode = TransactionMode.ReadOnly },
                var other => throw StrictJson.Bad(
                    $"Unknown mode \"{other}\"; use deferred, concurrent, immediate or read_only. Nothing was done."
                ),
            },
            "foreign_keys" => begin with { WithoutForeignKeys = IsOff(ref reader, name) },
            "last_insert_id" => begin with { HidesIds = IsOff(ref reader, name) },
            "schema" => begin with { NeedsMaster = StrictJson.ReadFlag(ref reader, name) },
            "commit" => throw StrictJson.Bad(
                "A transaction cannot begin and commit in one request here. Send its statements as \"transaction\" to /query."
            ),
            "duration_ms" => begin with { Duration = ReadTime(ref reader, name) },
            "keep_alive" => begin with { KeepsAlive = StrictJson.ReadFlag(ref reader, name) },
            "lock_at_first_write" => begin with { LocksAtFirstWrite = StrictJson.ReadFlag(ref reader, name) },
            "consistency" => With(begin, ConsistencyParameter.Parse(StrictJson.ReadOptionalText(ref reader, name))),
            "min_index" => begin with { MinIndex = new(StrictJson.ReadCount(ref reader, name, "a log index") ?? 0) },
            _ => throw StrictJson.Bad(
                $"Unknown field \"{name}\". Known fields: database, mode, foreign_keys, last_insert_id, schema, min_index, consistency, "
                    + "lock_at_first_write, keep_alive, duration_ms, statements, counters, timeout_ms."
            ),
        };

    private static TransactionOptions With(TransactionOptions begin, ReadConsistency consistency) =>
        begin with
        {
            IsStrong = consistency.IsStrong,
            MayUseLease = consistency.MayUseLease,
        };

    private static TimeSpan? ReadTime(ref Utf8JsonReader reader, string name) =>
        StrictJson.ReadPositive(ref reader, name, int.MaxValue, "milliseconds") is { } ms ? TimeSpan.FromMilliseconds(ms) : null;

    /// <summary>Reads a flag whose default is true, and returns whether it is false.</summary>
    private static bool IsOff(ref Utf8JsonReader reader, string name) =>
        reader.TokenType != JsonTokenType.Null && !StrictJson.ReadFlag(ref reader, name);
}
