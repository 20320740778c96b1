using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>
/// A client with one request at a time. It usually uses the same node. From each response, it determines whether a write was executed, was
/// not executed, or has an unknown outcome. It retries writes with an idempotency key on any node until the outcome is known.
/// </summary>
/// <param name="name">The name for reports.</param>
/// <param name="context">The state shared by all clients.</param>
/// <param name="isLossy">Whether to connect through links that lose replies.</param>
/// <param name="random">Determines the nodes and requests.</param>
internal sealed class SoakClient(string name, SoakContext context, bool isLossy, Random random) : IDisposable
{
    private const double OtherNodeProbability = 0.3;

    // Slightly longer than a node's own timeout.
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _retryTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromMilliseconds(50);

    private readonly Dictionary<int, NodeConnection> _connections = [];
    private readonly int _home = random.Next(context.Arena.NodeCount);

    public string Name => name;

    public Random Random => random;

    /// <summary>Chooses the node for the next request.</summary>
    public int DrawNode() => random.NextDouble() < OtherNodeProbability ? random.Next(context.Arena.NodeCount) : _home;

    /// <summary>Reads from an existing table.</summary>
    /// <param name="node">The node.</param>
    /// <param name="request">The query.</param>
    /// <param name="knowingLife">For a local read, the process of the node that is known to have the table; after a restart, the node may
    /// not have it yet. Null for a linearizable read.</param>
    /// <returns>The response, or null if there was none.</returns>
    public async Task<Answer?> ReadAsync(int node, SqlRequest request, int? knowingLife = null)
    {
        var isStrong = knowingLife is null;
        var reply = await SendAsync(node, request, id: null, isStrong);
        if (reply.Answer is { IsOk: true } answer)
        {
            return answer;
        }

        if (reply.Answer is { Code: "no_such_database" or "sql_error" } missing)
        {
            context.Statistics.Refused(missing.Code!);
            if (isStrong || context.Arena.IncarnationOf(node) == knowingLife)
            {
                context.Findings.Add(
                    isStrong ? FindingKind.NotLinearizable : FindingKind.LocalRead,
                    $"Node {node} does not find what is in the database {request.Database} for "
                        + $"{request.Statements[0].Query}: {missing.Text}"
                );
            }
        }
        else
        {
            Classify(reply, request);
        }

        await Task.Delay(_pauseAfterFailure);
        return null;
    }

    /// <summary>Returns whether a database exists. Retries on any node until the result is known.</summary>
    public async Task<bool> FindDatabaseAsync(string database, CancellationToken giveUp)
    {
        var request = new SqlRequest(true, ("SELECT 1", [])) { Database = database };
        while (true)
        {
            giveUp.ThrowIfCancellationRequested();
            var reply = await SendAsync(random.Next(context.Arena.NodeCount), request, id: null, isStrong: true);
            if (reply.Answer is { IsOk: true })
            {
                return true;
            }

            if (reply.Answer is { Code: "no_such_database" })
            {
                return false;
            }

            await FailAsync(reply, request);
        }
    }

    /// <summary>Reads a table. Retries on any node until successful.</summary>
    public async Task<Answer> ReadUntilDoneAsync(SqlRequest request, CancellationToken giveUp)
    {
        while (true)
        {
            giveUp.ThrowIfCancellationRequested();
            if (await ReadAsync(random.Next(context.Arena.NodeCount), request) is { } answer)
            {
                return answer;
            }
        }
    }

    /// <summary>Executes a write.</summary>
    /// <param name="node">The node for the first attempt.</param>
    /// <param name="request">The write.</param>
    /// <param name="id">The idempotency key. If set, the write is retried until its outcome is known.</param>
    /// <returns>The outcome, the last response if any, and the node that sent it. A constraint violation counts as done, because it reveals
    /// something about the state.</returns>
    public async Task<(Outcome Outcome, Answer? Answer, int Node)> WriteAsync(int node, SqlRequest request, string? id)
    {
        if (context.Options.Sabotage == SoakSabotage.InventedWrites && !request.IsSchema && random.Next(100) == 0)
        {
            return (Outcome.Done, new(200, "application/json", """{"rows_affected":1}"""), node);
        }

        var deadline = Environment.TickCount64 + (long)_retryTimeout.TotalMilliseconds;
        for (var mayBeDone = false; ; node = random.Next(context.Arena.NodeCount))
        {
            var reply = await SendAsync(node, request, id, isStrong: false);
            if (reply.Answer is { IsOk: true } done)
            {
                context.Statistics.WriteDone();
                return (Outcome.Done, done, node);
            }

            if (reply.Answer is { Code: "constraint" } refused)
            {
                // If an earlier attempt may still be executed, the result of a later one does not determine the outcome.
                return (mayBeDone ? Outcome.Unknown : Outcome.Done, refused, node);
            }

            mayBeDone |= Classify(reply, request) == Outcome.Unknown;
            await Task.Delay(_pauseAfterFailure);
            if (!mayBeDone)
            {
                return (Outcome.NotDone, reply.Answer, node);
            }

            if (id is null || Environment.TickCount64 > deadline || context.Findings.Any.IsCancellationRequested)
            {
                return (Outcome.Unknown, reply.Answer, node);
            }
        }
    }

    /// <summary>Sends a JSON body to an endpoint, once.</summary>
    public Task<Reply> PostAsync(int node, string path, byte[] body)
    {
        if (!_connections.TryGetValue(node, out var connection))
        {
            _connections[node] = connection = new(context.Arena.PortOf(node, isLossy));
        }

        return connection.PostAsync(body, _timeout, path);
    }

    /// <summary>Counts a failed request, reports it unless faults explain it, and pauses.</summary>
    public Task FailAsync(Reply reply, SqlRequest request)
    {
        Classify(reply, request);
        return Task.Delay(_pauseAfterFailure);
    }

    public void Dispose()
    {
        foreach (var connection in _connections.Values)
        {
            connection.Dispose();
        }
    }

    private async Task<Reply> SendAsync(int node, SqlRequest request, string? id, bool isStrong)
    {
        // Creating or dropping a database is not a write to the one that the request names.
        var database = request.Statements[0].Query.Contains(" DATABASE ", StringComparison.Ordinal) ? "" : request.Database;
        var begin = context.Watch.Begin(node, database);
        var body = request.Body(
            context.Options.Sabotage == SoakSabotage.RetriesWithoutId && !request.IsSchema ? null : id,
            isStrong && context.Options.Sabotage != SoakSabotage.LocalReads
        );
        var reply = await PostAsync(node, "/query", body);
        if (reply.Answer is { IsOk: true } answer && !context.Watch.End(node, database, begin, answer.Index, request.IsRead))
        {
            context.Findings.Add(
                FindingKind.LocalRead,
                $"Node {node} read at index {answer.Index}, after it had answered at index {begin.Index}: {request.Statements[0].Query}"
            );
        }

        return reply;
    }

    /// <summary>Determines the outcome of a request from a response other than 200.</summary>
    private Outcome Classify(Reply reply, SqlRequest request)
    {
        var code =
            reply.Answer is { } answer ? answer.Code ?? $"status {answer.Status}"
            : reply.WasSent ? "no answer"
            : "no connection";
        context.Statistics.Refused(code);
        switch (code)
        {
            case "no_quorum" or "overloaded" or "timeout" or "repairing" or "not_ready" or "no connection":
            case "not_master" when request.IsSchema:
                return Outcome.NotDone;
            case "outcome_unknown" or "no answer":
                return Outcome.Unknown;
            default:
                context.Findings.Add(
                    FindingKind.Unexpected,
                    $"{code} for {request.Statements[0].Query} in the database {request.Database}: {reply.Answer?.Text}"
                );
                return Outcome.Unknown;
        }
    }
}
