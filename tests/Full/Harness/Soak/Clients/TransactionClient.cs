using System.Diagnostics;
using System.Text.Json;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Checkers.Serializability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>Runs transactions on lists, one at a time, and records what it saw. Each request may go to another node.</summary>
/// <param name="client">Sends the requests.</param>
/// <param name="context">The state shared by all clients.</param>
/// <param name="database">The database with the table of <see cref="ListSql"/>.</param>
internal sealed class TransactionClient(SoakClient client, SoakContext context, string database)
{
    private const double SingleWriteProbability = 0.2;
    private const double StrongReadProbability = 0.1;
    private const double RollbackProbability = 0.05;

    private static readonly string[] _modes = ["deferred", "concurrent", "immediate", "read_only"];

    /// <summary>Runs a random transaction.</summary>
    /// <param name="keys">The lists to use.</param>
    /// <param name="minIndex">A log index at which the table exists.</param>
    public async Task<Operation<ListTransaction>> RunAsync(long[] keys, long minIndex)
    {
        var invoked = Stopwatch.GetTimestamp();
        var node = client.DrawNode();
        var mode = _modes[client.Random.Next(_modes.Length)];
        var (kind, (outcome, transaction)) = client.Random.NextDouble() switch
        {
            < SingleWriteProbability => ("transaction in one request", await WriteAsync(node, keys)),
            < SingleWriteProbability + StrongReadProbability => ("strong read", await ReadAsync(node, keys)),
            _ => ($"transaction, {mode}", await InteractAsync(node, mode, keys, minIndex)),
        };
        context.Statistics.Count(kind, outcome);
        return new($"{client.Name} at node {node} ({kind})", transaction, outcome, invoked, Stopwatch.GetTimestamp());
    }

    /// <summary>Reads lists with one strong read. Retries on any node until successful.</summary>
    /// <returns>The read, and its log index.</returns>
    public async Task<(Operation<ListTransaction> Read, long Index)> ReadUntilDoneAsync(long[] keys)
    {
        var invoked = Stopwatch.GetTimestamp();
        var answer = await client.ReadUntilDoneAsync(ReadRequest(keys), context.Findings.Any);
        return (new("last look", new(ReadsOf(keys, answer.Json)), Outcome.Done, invoked, Stopwatch.GetTimestamp()), answer.Index);
    }

    private static ListStep[] ReadsOf(long[] keys, JsonElement result) =>
        [.. keys.Zip(result.GetProperty("rows")[0].EnumerateArray(), (key, column) => ListSql.Parse(key, column.GetString()!))];

    private static object[] StatementsOf(ListStep step) => [new { query = ListSql.Of(step) }];

    private static string? StateOf(Answer? answer) =>
        answer is { IsOk: true } or { Code: not null } && answer.Json.TryGetProperty("state", out var state) ? state.GetString() : null;

    private SqlRequest ReadRequest(long[] keys) => new(true, (ListSql.Read(keys), [])) { Database = database };

    private async Task<(Outcome, ListTransaction)> ReadAsync(int node, long[] keys) =>
        await client.ReadAsync(node, ReadRequest(keys)) is { } answer
            ? (Outcome.Done, new(ReadsOf(keys, answer.Json)))
            : (Outcome.NotDone, new());

    private async Task<(Outcome, ListTransaction)> WriteAsync(int node, long[] keys)
    {
        var steps = ListSql.Draw(client.Random, keys, appendProbability: 1, context.NextNumber);
        var request = new SqlRequest(false, [.. steps.Select(step => (ListSql.Of(step), Array.Empty<object>()))]) { Database = database };
        var id = client.Random.Next(2) == 0 ? $"write-{context.NextNumber()}" : null;
        return ((await client.WriteAsync(node, request, id)).Outcome, new(steps));
    }

    private async Task<(Outcome, ListTransaction)> InteractAsync(int node, string mode, long[] keys, long minIndex)
    {
        var plan = ListSql.Draw(client.Random, keys, appendProbability: mode == "read_only" ? 0 : 0.5, context.NextNumber);
        List<ListStep> steps = [];
        var begin = new
        {
            database,
            mode,
            min_index = minIndex,
        };
        var outcome = (await PostAsync(node, "/transactions", begin, mode)).Answer is { IsOk: true } begun
            ? await ContinueAsync($"/transactions/{begun.Json.GetProperty("id").GetString()}", node, mode, plan, steps)
            : Outcome.NotDone;

        // Without a write, no majority confirms that the snapshot was current.
        return (outcome, new(steps) { IsStrict = steps.Any(step => step is ListStep.Append) });
    }

    /// <summary>Sends the planned steps to an open transaction, adds them to <paramref name="steps"/>, and ends it.</summary>
    private async Task<Outcome> ContinueAsync(string path, int owner, string mode, ListStep[] plan, List<ListStep> steps)
    {
        // Only an append may share the commit's request: a read would have no result if the response were lost.
        var withCommit = plan[^1] is ListStep.Append && client.Random.Next(2) == 0 ? plan[^1..] : [];
        foreach (var step in plan[..^withCommit.Length])
        {
            steps.AddRange(step is ListStep.Append ? [step] : []);
            var request = new { statements = StatementsOf(step) };
            if ((await PostAsync(client.DrawNode(), path, request, mode)).Answer is not { IsOk: true } answer)
            {
                return await RollBackAsync(Outcome.NotDone);
            }

            steps.AddRange(step is ListStep.Read ? ReadsOf([step.Key], answer.Json.GetProperty("results")[0]) : []);
        }

        if (client.Random.NextDouble() < RollbackProbability)
        {
            return await RollBackAsync(Outcome.NotDone);
        }

        steps.AddRange(withCommit);
        object commit = withCommit is [var last] ? new { statements = StatementsOf(last), commit = true } : new { commit = true };
        var reply = await PostAsync(client.DrawNode(), path, commit, mode);
        return StateOf(reply.Answer) switch
        {
            "committed" => Outcome.Done,
            "rolled_back" => Outcome.NotDone,
            "open" => await RollBackAsync(Outcome.NotDone),
            _ => await RollBackAsync(reply.WasSent ? Outcome.Unknown : Outcome.NotDone),
        };

        // An open transaction could block the other clients until its timeout.
        async Task<Outcome> RollBackAsync(Outcome outcome)
        {
            await PostAsync(owner, path, new { rollback = true }, mode);
            return outcome;
        }
    }

    private async Task<Reply> PostAsync(int node, string path, object body, string mode)
    {
        var reply = await client.PostAsync(node, path, JsonSerializer.SerializeToUtf8Bytes(body));
        switch (reply.Answer)
        {
            case { IsOk: true }:
                break;
            case { Code: "busy" } when mode is "deferred" or "concurrent":
            case { Code: "transaction_lost" or "transaction_timeout" or "no_such_transaction" }:
                context.Statistics.Refused(reply.Answer.Code!);
                break;
            default:
                await client.FailAsync(
                    reply,
                    new(false, ($"{mode} transaction {JsonSerializer.Serialize(body)}", [])) { Database = database }
                );
                break;
        }

        return reply;
    }
}
