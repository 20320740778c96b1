using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Machine;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// libSQL's older API, in which each request has its own stream: <c>POST /</c> with <c>statements</c>, <c>POST /v1/execute</c>,
/// <c>POST /v1/batch</c> and <c>GET /version</c>.
/// </summary>
internal static class StatelessEndpoints
{
    /// <summary>The values of <c>statements</c>: as in DistDb's own API, but without the padding of base64.</summary>
    private static readonly ValueFormat _values = ValueFormat.Plain with { Write = WriteValue, PadsBase64 = false };

    /// <summary>Adds the routes of one database.</summary>
    /// <param name="prefix">Empty for <c>main</c>. Then the endpoint for queries receives <c>POST /</c>, and calls this class.</param>
    public static void Map(IEndpointRouteBuilder routes, string prefix)
    {
        // The JDBC driver sends no token here, and expects a name, a version and more text.
        routes
            .MapGet($"{prefix}/version", context => context.Response.WriteAsync($"DistDb {BuildVersion.Current} (SQLite)\n"))
            .IsOpenToAll();
        MapPost($"{prefix}/v1/execute", ExecuteAsync);
        MapPost($"{prefix}/v1/batch", BatchAsync);
        if (prefix.Length > 0)
        {
            MapPost(prefix, StatementsAsync);
        }

        void MapPost(string pattern, Runner run) =>
            routes
                .MapPost(pattern, context => HranaEndpoints.ReceiveAsync(context, InNewStream(context, run)))
                .Accepts(RequestNames.KeyHeader, RequestNames.NamespaceHeader)
                .Needs(TokenRole.Read);
    }

    /// <summary>Whether the body of <c>POST /</c> is for this API: it has <c>statements</c>, and no <c>command</c> before it.</summary>
    /// <exception cref="RequestRejectedException">It is not valid JSON.</exception>
    public static bool HasStatements(ReadOnlySpan<byte> body) => StrictJson.ReadBody(body, static json =>
        {
            var reader = new Utf8JsonReader(json, StrictJson.Options);
            reader.Read();
            while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName && !reader.ValueTextEquals("command"u8))
            {
                if (reader.ValueTextEquals("statements"u8))
                {
                    return true;
                }

                reader.Skip();
            }

            return false;
        });

    /// <summary>Executes a body with <c>statements</c>, and sends the response.</summary>
    public static Task ServeStatementsAsync(HttpContext context, byte[] body, MemoryReservation memory) =>
        HranaEndpoints.HandleAsync(context, body, memory, InNewStream(context, StatementsAsync));

    private static HranaEndpoints.Handler InNewStream(HttpContext context, Runner run) =>
        async (_, body, database, request) =>
        {
            var started = Stopwatch.GetTimestamp();
            Writer write;
            var (backend, store) = (HranaEndpoints.Get<HranaBackend>(context), HranaEndpoints.Get<StreamStore>(context));
            using (var stream = new HranaStream(backend, store, database, request.Access.Token, Baton.Initial))
            {
                write = await run(body, stream, request with { EndsStream = true, HasLevels = false });
            }

            await HranaEndpoints.AnswerAsync(context, output => write(output, Stopwatch.GetElapsedTime(started).TotalMilliseconds));
        };

    private static async Task<Writer> ExecuteAsync(JsonElement body, HranaStream stream, HranaRequest request)
    {
        var statement = HranaJson.ReadStatement(HranaJson.Member(body, "stmt"), stream);
        var (result, failure) = await stream.ExecuteAsync(statement, request);
        failure ??= stream.FindAbandonedTransaction(request);
        await stream.SettleAsync(request);
        return failure is null
            ? AsResult((output, elapsedMs) => HranaJson.WriteResultAsync(output, result!, statement.WantRows, elapsedMs))
            : throw new HranaException(failure);
    }

    private static async Task<Writer> BatchAsync(JsonElement body, HranaStream stream, HranaRequest request)
    {
        var steps = HranaJson.ReadBatch(HranaJson.Member(body, "batch"), stream);
        var outcomes = await stream.ExecuteAsync(steps, request);
        var abandoned = stream.FindAbandonedTransaction(request, outcomes);
        await stream.SettleAsync(request);
        return abandoned is null
            ? AsResult((output, elapsedMs) => HranaJson.WriteBatchAsync(output, steps, outcomes, elapsedMs))
            : throw new HranaException(abandoned);
    }

    private static Writer AsResult(Writer write) =>
        async (output, elapsedMs) =>
        {
            output.Json.WriteStartObject();
            output.Json.WritePropertyName("result"u8);
            await write(output, elapsedMs);
            output.Json.WriteEndObject();
        };

    /// <summary>Executes all statements or none.</summary>
    private static async Task<Writer> StatementsAsync(JsonElement body, HranaStream stream, HranaRequest request)
    {
        if (HranaJson.Member(body, "statements") is null)
        {
            throw new HranaException("\"statements\" is missing.");
        }

        List<Statement> statements = [.. HranaJson.Items(body, "statements").Select(ReadStatement)];
        var verbs = statements.ConvertAll(s => TransactionControl.Parse(s.Sql)?.Verb);
        var isEnclosed = verbs is [TransactionVerb.Begin, .., TransactionVerb.Commit];
        if (verbs.Count(verb => verb is not null) > (isEnclosed ? 2 : 0))
        {
            throw new HranaException(
                "The statements of a request are one transaction, which cannot continue in another request. Nothing was done; "
                    + "send all its statements at once, without savepoints."
            );
        }

        var addsTransaction = !isEnclosed && statements.Count > 1;
        List<Statement> all = addsTransaction
            ? [new("BEGIN", StatementParameters.None), .. statements, new("COMMIT", StatementParameters.None)]
            : statements;
        List<HranaStep> steps =
        [
            .. all.Select((s, i) => new HranaStep(i == 0 ? null : new HranaCondition.Ok(i - 1), new(s, WantRows: true))),
        ];
        var outcomes = await stream.ExecuteAsync(steps, request);
        await stream.SettleAsync(request);
        if (outcomes.FirstOrDefault(o => o.Failure is not null).Failure is { } failure)
        {
            throw new HranaException(failure);
        }

        return async (output, elapsedMs) =>
        {
            output.Json.WriteStartArray();
            foreach (var outcome in outcomes.Skip(addsTransaction ? 1 : 0).Take(statements.Count))
            {
                await WriteResultAsync(output, outcome.Result!, elapsedMs);
            }

            output.Json.WriteEndArray();
        };
    }

    private static Statement ReadStatement(JsonElement element)
    {
        if (element.ValueKind == JsonValueKind.String)
        {
            return new(element.GetString()!, StatementParameters.None);
        }

        var sql = HranaJson.Text(HranaJson.Member(element, "q"), "q");
        try
        {
            return NumberedParameters.Arrange(
                new(
                    sql,
                    HranaJson.Member(element, "params") is { ValueKind: JsonValueKind.Object } named
                        ? StatementParameters.FromNamed([
                            .. named.EnumerateObject().Select(p => KeyValuePair.Create(p.Name, ReadValue(p.Value))),
                        ])
                        : StatementParameters.FromPositional([.. HranaJson.Items(element, "params").Select(ReadValue)])
                )
            );
        }
        catch (ArgumentException e)
        {
            throw new HranaException(new HranaFailure("ARGS_INVALID", e.Message));
        }
    }

    /// <summary>Reads a value as in DistDb's own API, except that base64 needs no padding.</summary>
    private static SqlValue ReadValue(JsonElement element)
    {
        if (element.ValueKind == JsonValueKind.Object)
        {
            return SqlValue.From(HranaJson.ReadBase64(HranaJson.Text(HranaJson.Member(element, "base64"), "base64")));
        }

        var reader = new Utf8JsonReader(JsonMarshal.GetRawUtf8Value(element));
        reader.Read();
        return StrictJson.ReadValue(ref reader, "params");
    }

    private static async ValueTask WriteResultAsync(JsonOutput output, StatementResult result, double elapsedMs)
    {
        var json = output.Json;
        json.WriteStartObject();
        json.WriteStartObject("results"u8);
        json.WritePropertyName("columns"u8);
        await output.WriteAsync(result.Rows?.Columns ?? []);
        json.WriteStartArray("rows"u8);
        await output.WriteRowsAsync(result.Rows?.Rows ?? [], _values);
        json.WriteEndArray();
        HranaJson.WriteStatistics(json, result, elapsedMs);
        json.WriteEndObject();
        json.WriteEndObject();
        await output.SendIfFullAsync();
    }

    private static void WriteValue(Utf8JsonWriter json, SqlValue value)
    {
        if (value.Kind != SqlValueKind.Blob)
        {
            SqlValueJson.Write(json, value);
            return;
        }

        json.WriteStartObject();
        json.WriteString("base64"u8, HranaJson.Base64Of(value));
        json.WriteEndObject();
    }

    /// <summary>Executes the body of a request.</summary>
    private delegate Task<Writer> Runner(JsonElement body, HranaStream stream, HranaRequest request);

    private delegate ValueTask Writer(JsonOutput output, double elapsedMs);
}
