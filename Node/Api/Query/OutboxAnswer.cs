using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Offline;

namespace DistDb.Node.Api.Query;

/// <summary>The response of <c>GET /outbox</c>.</summary>
/// <param name="Node">The node that responds. Each node has its own outbox.</param>
/// <param name="Waiting">The number of writes in the selected databases that are no conflicts.</param>
/// <param name="Writes">The first of the selected writes: conflicts first, and then in the order in which they were accepted.</param>
internal sealed record OutboxAnswer(int Node, int Waiting, int Conflicts, IReadOnlyList<OutboxWrite> Writes);

/// <summary>A write in the outbox.</summary>
/// <param name="State"><c>waiting</c>, <c>blocked</c> behind a conflict, or <c>conflict</c>.</param>
/// <param name="Time">When it was accepted.</param>
/// <param name="Token">The name of its client's token, or null.</param>
/// <param name="Statements">Its statements, as in a <c>transaction</c>.</param>
/// <param name="TentativeResults">The result of each statement, as its client has received it.</param>
/// <param name="Conflict">Its result in the cluster; null unless it is a conflict.</param>
/// <param name="Obstacle">Why the last attempt to submit it has failed; null if there was none, or it is a conflict.</param>
internal sealed record OutboxWrite(
    string Id,
    string Database,
    string State,
    DateTimeOffset Time,
    string? Client,
    string? Token,
    JsonElement Statements,
    JsonElement TentativeResults,
    OutboxConflict? Conflict,
    string? Obstacle
)
{
    /// <summary>The values of <see cref="State"/>.</summary>
    public static IReadOnlyList<string> States { get; } = ["waiting", "blocked", "conflict"];

    public static string StateOf(OfflineWrite write, OutboxQueue queue) =>
        write.Conflict is not null ? "conflict"
        : queue.IsBlocked ? "blocked"
        : "waiting";

    public static OutboxWrite Of(OfflineWrite write, OutboxQueue queue) =>
        new(
            write.Id,
            write.Database,
            StateOf(write, queue),
            write.Time,
            write.Command.Client,
            write.Command.Token,
            JsonOutput.ToElement(output =>
            {
                WriteStatements(output.Json, write.Command.Statements);
                return default;
            }),
            JsonOutput.ToElement(output => ResultJson.WriteResultsAsync(output, write.Results, asObjects: false)),
            write.Conflict is var (failure, time) ? new(Problem.Of(failure.Code).Code, failure.Detail, failure.StatementIndex, time) : null,
            write.Conflict is null ? queue.Obstacle?.Detail : null
        );

    private static void WriteStatements(Utf8JsonWriter json, IReadOnlyList<Statement> statements)
    {
        json.WriteStartArray();
        foreach (var statement in statements)
        {
            json.WriteStartObject();
            json.WriteString("query"u8, statement.Sql);
            WriteParameters(json, statement);
            if (statement.ExpectedRows is { } rows)
            {
                json.WriteNumber("expected_rows"u8, rows);
            }

            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static void WriteParameters(Utf8JsonWriter json, Statement statement)
    {
        var references = statement.References.ToDictionary(reference => reference.Parameter);
        if (statement.Parameters.Named is { } named)
        {
            json.WriteStartObject("params"u8);
            foreach (var (i, (name, value)) in named.Index())
            {
                json.WritePropertyName(name);
                WriteParameter(json, value, references.GetValueOrDefault(i));
            }

            json.WriteEndObject();
        }
        else if (statement.Parameters.Positional is [_, ..] values)
        {
            json.WriteStartArray("params"u8);
            foreach (var (i, value) in values.Index())
            {
                WriteParameter(json, value, references.GetValueOrDefault(i));
            }

            json.WriteEndArray();
        }
    }

    private static void WriteParameter(Utf8JsonWriter json, SqlValue value, ParameterReference? reference)
    {
        if (reference is null)
        {
            SqlValueJson.Write(json, value);
            return;
        }

        json.WriteStartObject();
        json.WriteNumber("statement"u8, reference.Statement);
        json.WritePropertyName("column"u8);
        SqlValueJson.Write(json, reference.ColumnName is { } name ? SqlValue.From(name) : SqlValue.From((long)reference.Column));
        json.WriteEndObject();
    }
}

/// <summary>Why the cluster has rejected a write from the outbox.</summary>
/// <param name="Code">The error's code, such as <c>constraint</c>.</param>
/// <param name="Statement">The position of the failed statement in a transaction, from 0; otherwise null.</param>
/// <param name="Time">When it was rejected.</param>
internal sealed record OutboxConflict(string Code, string Detail, int? Statement, DateTimeOffset Time);
