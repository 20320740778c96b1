using System.Collections.Concurrent;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>
/// Sends offline writes to every node during the faults, and checks that each accepted one is applied once and in order. Between the
/// rounds, it cuts two nodes off and provokes a conflict.
/// </summary>
internal sealed class OfflineClients(SoakContext context)
{
    /// <summary>The clients' database.</summary>
    public const string Database = "offline";

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan _rest = TimeSpan.FromMilliseconds(50);

    // By number. True if the node has accepted it, false if it has certainly not executed it.
    private readonly ConcurrentDictionary<long, (int Node, bool IsAccepted)> _answers = [];
    private int _tentativeCount;

    /// <summary>Creates their tables. Sales have no key, so that one can be applied twice.</summary>
    public static IReadOnlyList<string> Schema { get; } =
    ["CREATE TABLE sales (number)", "CREATE TABLE account AS SELECT 0 AS balance", "CREATE TABLE names (name TEXT PRIMARY KEY)"];

    private ProcessCluster Cluster => context.Arena.Cluster;

    /// <summary>Writes through all nodes until cancelled.</summary>
    public Task RunAsync(CancellationToken end) => Task.WhenAll(Cluster.Nodes.Select(node => SellAsync(node.Id, end)));

    /// <summary>Waits until all outboxes are empty, and checks the writes. There must be no faults.</summary>
    public async Task CheckAsync()
    {
        await WaitForOutboxesAsync(conflictCount: 0);
        var rows = (await ReadAsync("SELECT number FROM sales ORDER BY rowid")).Json.GetProperty("rows");
        long[] applied = [.. rows.EnumerateArray().Select(row => row[0].GetInt64())];
        var counts = applied.CountBy(number => number).ToDictionary();
        Report(FindingKind.Doubled, "applied twice", counts.Where(count => count.Value > 1).Select(count => count.Key));
        Report(FindingKind.Lost, "lost", _answers.Where(a => a.Value.IsAccepted && !counts.ContainsKey(a.Key)).Select(a => a.Key));
        Report(
            FindingKind.Phantom,
            "applied after an error",
            _answers.Where(a => !a.Value.IsAccepted && counts.ContainsKey(a.Key)).Select(a => a.Key)
        );
        foreach (var own in applied.Where(_answers.ContainsKey).GroupBy(number => _answers[number].Node))
        {
            Report(FindingKind.NotLinearizable, "overtaken", own.Zip(own.Skip(1)).Where(p => p.First > p.Second).Select(p => p.Second));
        }

        context.Arena.Log($"{applied.Length} offline writes were applied; {_tentativeCount} were accepted tentatively");
        if (context.Findings.IsEmpty && Cluster.Nodes.Count >= 3)
        {
            await ProvokeConflictAsync(Cluster[1], Cluster[2]);
        }
    }

    private static byte[] Body(string sql, object value, string? id = null) =>
        new SqlRequest(false, (sql, [value])) { Database = Database, IsOffline = true }.Body(id, isStrong: false);

    /// <summary>Never repeats a write: any duplicate is the node's.</summary>
    private async Task SellAsync(int node, CancellationToken end)
    {
        using var connection = new NodeConnection(context.Arena.PortOf(node, isLossy: false));
        while (!end.IsCancellationRequested)
        {
            var number = context.NextNumber();
            var reply = await connection.PostAsync(Body("INSERT INTO sales VALUES (?)", number), _timeout);
            if (reply.Answer is { Code: not "outcome_unknown" } answer)
            {
                _answers[number] = (node, answer.Code is null);
                Interlocked.Add(ref _tentativeCount, answer.Status == 202 ? 1 : 0);
                if (answer.Code is "internal")
                {
                    context.Findings.Add(FindingKind.Unexpected, $"An offline write to node {node} got {answer.Text}");
                }
            }

            await Task.Delay(_rest, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Two nodes that are cut off each add 100 to a balance, and create the same unique name.</summary>
    private async Task ProvokeConflictAsync(params ProcessNode[] nodes)
    {
        var name = $"name-{context.NextNumber()}";
        var before = (await ReadAsync("SELECT balance FROM account")).Scalar.GetInt64();
        List<IDisposable> cuts =
        [
            .. from node in nodes
            from other in Cluster.Nodes
            where other != node
            from link in new[] { context.Arena.Link(node.Id, other.Id), context.Arena.Link(other.Id, node.Id) }
            select link.Begin(new LinkFaultKind.Cut()),
        ];
        foreach (var node in nodes)
        {
            foreach (
                var body in new[]
                {
                    Body("UPDATE account SET balance = balance + ?", 100),
                    Body("INSERT INTO names VALUES (?)", name, name + node.Id),
                }
            )
            {
                var answer = await node.PostAsync(body);
                answer.Status.Should().Be(202, answer.Text);
            }
        }

        cuts.ForEach(cut => cut.Dispose());
        var outboxes = await WaitForOutboxesAsync(conflictCount: 1);
        (await ReadAsync($"SELECT balance, (SELECT count(*) FROM names WHERE name = '{name}') FROM account"))
            .Rows.Should()
            .Be($"[[{before + 200},1]]");
        var loser = Cluster[outboxes.Single(outbox => outbox.GetProperty("conflicts").GetInt32() == 1).GetProperty("node").GetInt32()];
        (await loser.PostAsync($"/outbox/discard?database={Database}&id={name}{loser.Id}", "")).Status.Should().Be(204);
    }

    private async Task<JsonElement[]> WaitForOutboxesAsync(int conflictCount)
    {
        JsonElement[] outboxes = [];
        await Wait.UntilAsync(
            $"the outboxes have only {conflictCount} conflicts",
            async () =>
            {
                outboxes = await Task.WhenAll(Cluster.Nodes.Select(async node => (await node.GetAsync("/outbox?limit=2")).Json));
                return (Sum("waiting"), Sum("conflicts")) == (0, conflictCount);
            },
            () => string.Join('\n', outboxes)
        );
        return outboxes;

        int Sum(string name) => outboxes.Sum(outbox => outbox.GetProperty(name).GetInt32());
    }

    private async Task<Answer> ReadAsync(string sql)
    {
        Answer answer = null!;
        var body = new SqlRequest(true, (sql, [])) { Database = Database }.Body(id: null, isStrong: true);
        await Wait.UntilAsync("the master reads", async () => (answer = await Cluster.Master.PostAsync(body)).IsOk, () => answer.Text);
        return answer;
    }

    private void Report(FindingKind kind, string what, IEnumerable<long> numbers)
    {
        if (numbers.Order().ToList() is [_, ..] found)
        {
            context.Findings.Add(kind, $"{found.Count} offline writes were {what}: {string.Join(", ", found.Take(20))}");
        }
    }
}
