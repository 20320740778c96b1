using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Sessions;

/// <summary>The next steps of an interactive transaction.</summary>
/// <param name="Statements">Statements to execute in order, up to the first that fails; may be empty.</param>
/// <param name="EndsWithCommit">Whether to commit after them.</param>
/// <param name="EndsWithRollback">Whether to roll back after them.</param>
/// <param name="Id">The commit's idempotency key, or null.</param>
/// <param name="Counters">The counters of the client's connection; null to continue with those of the transaction.</param>
/// <param name="Timeout">The time limit for each statement and for the commit; null for the node's default.</param>
internal sealed record TransactionSteps(
    IReadOnlyList<Statement> Statements,
    bool EndsWithCommit,
    bool EndsWithRollback,
    string? Id,
    SessionCounters? Counters,
    TimeSpan? Timeout
);

/// <summary>Parses the body of <c>POST /transactions/{id}</c>, as strictly as <see cref="QueryRequestParser"/>.</summary>
internal static class TransactionStepsParser
{
    /// <exception cref="RequestRejectedException">The request is invalid.</exception>
    public static TransactionSteps Parse(ReadOnlySpan<byte> body) => StrictJson.ReadBody(body, Read);

    private static TransactionSteps Read(ReadOnlySpan<byte> body)
    {
        var reader = new Utf8JsonReader(body, StrictJson.Options);
        reader.Read();
        StrictJson.Expect(
            ref reader,
            JsonTokenType.StartObject,
            "The body",
            "an object such as {\"statements\":[{\"query\":\"SELECT 1\"}],\"commit\":true}"
        );
        IReadOnlyList<Statement>? statements = null;
        string? id = null;
        SessionCounters? counters = null;
        long? timeoutMs = null;
        bool? commit = null,
            rollback = null;
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var name = reader.GetString()!;
            reader.Read();
            switch (name)
            {
                case "statements" when statements is null:
                    statements = QueryRequestParser.ReadStatements(ref reader, name);
                    break;
                case "commit" when commit is null:
                    commit = StrictJson.ReadFlag(ref reader, name);
                    break;
                case "rollback" when rollback is null:
                    rollback = StrictJson.ReadFlag(ref reader, name);
                    break;
                case "id" when id is null:
                    id = StrictJson.ReadOptionalText(ref reader, name);
                    break;
                case SessionCountersJson.Name when counters is null:
                    counters = QueryRequestParser.ReadCounters(ref reader);
                    break;
                case "timeout_ms" when timeoutMs is null:
                    timeoutMs = StrictJson.ReadPositive(ref reader, name, int.MaxValue, "milliseconds");
                    break;
                case "statements" or "commit" or "rollback" or "id" or "timeout_ms" or SessionCountersJson.Name:
                    throw StrictJson.Bad($"The field \"{name}\" is given twice.");
                default:
                    throw StrictJson.Bad(
                        $"Unknown field \"{name}\". Known fields: statements, commit, rollback, id, counters, timeout_ms."
                    );
            }
        }

        StrictJson.RequireEnd(ref reader);
        return (statements, commit, rollback) switch
        {
            (_, true, true) => throw StrictJson.Bad("\"commit\" and \"rollback\" cannot both be true."),
            (null, not true, not true) => throw StrictJson.Bad(
                "The body must contain \"statements\", \"commit\": true or \"rollback\": true."
            ),
            (_, not true, _) when id is not null => throw StrictJson.Bad("\"id\" is valid only with \"commit\": true."),
            _ when id is { Length: 0 or > WriteCommand.IdempotencyKeyLengthMax } => throw StrictJson.Bad(
                $"\"id\" must have 1 to {WriteCommand.IdempotencyKeyLengthMax} characters."
            ),
            _ => new(
                statements ?? [],
                commit is true,
                rollback is true,
                id,
                counters,
                timeoutMs is { } ms ? TimeSpan.FromMilliseconds(ms) : null
            ),
        };
    }
}
