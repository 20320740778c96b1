using System.Collections.Concurrent;
using System.Diagnostics;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>
/// Clients that write continuously through all nodes, never retry, and record the responses. They alternately insert a row with a unique
/// key and increment a shared counter. At the end, the replicas must contain every acknowledged write exactly once and no rejected one.
/// </summary>
internal sealed class ClusterWriters : IAsyncDisposable
{
    private const int WritersPerNode = 3;

    private readonly ProcessCluster _cluster;
    private readonly string _rows;
    private readonly string _counter;
    private readonly ConcurrentQueue<Write> _writes = [];
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private int _acknowledgedCount;

    private ClusterWriters(ProcessCluster cluster, string name)
    {
        _cluster = cluster;
        _rows = "rows_" + name;
        _counter = "counter_" + name;
    }

    private enum Outcome
    {
        Acknowledged,
        Refused,
        Unknown,
    }

    public int AcknowledgedCount => Volatile.Read(ref _acknowledgedCount);

    /// <summary>All responses with a status other than 200.</summary>
    public IReadOnlyList<(int Node, string Answer)> Failures =>
        [.. _writes.Where(w => w.Answer is not null).Select(w => (w.Node, w.Answer!))];

    /// <summary>Creates the tables and starts writing. Returns when writes have succeeded through each node.</summary>
    public static async Task<ClusterWriters> StartAsync(ProcessCluster cluster, string name)
    {
        var writers = new ClusterWriters(cluster, name);
        foreach (
            var sql in (string[])
                [
                    $"CREATE TABLE {writers._rows} (key TEXT, node INTEGER)",
                    $"CREATE TABLE {writers._counter} (n INTEGER)",
                    $"INSERT INTO {writers._counter} VALUES (0)",
                ]
        )
        {
            var answer = await cluster.Master.ExecAsync(sql);
            answer.IsOk.Should().BeTrue(answer.Text);
        }

        await cluster.ConvergeAsync();
        writers._running = Task.WhenAll(
            from node in cluster.Nodes
            from i in Enumerable.Range(0, WritersPerNode)
            select Task.Run(() => writers.RunAsync(node, i))
        );
        await writers.WaitForProgressAsync(50);
        return writers;
    }

    /// <summary>Waits until each running node has acknowledged this many writes that were sent after the call.</summary>
    public async Task WaitForProgressAsync(int count)
    {
        var now = Stopwatch.GetTimestamp();
        await _cluster.WaitUntilAsync($"each node has done {count} more writes", () =>
        {
            EnsureRunning();
            var counts = _writes.Where(w => w.Outcome == Outcome.Acknowledged && w.Sent >= now).CountBy(w => w.Node).ToDictionary();
            return _cluster.Nodes.Where(n => n.IsRunning).All(n => counts.GetValueOrDefault(n.Id) >= count);
        });
    }

    /// <summary>Waits until the cluster has acknowledged this many further writes.</summary>
    public Task WaitForTotalAsync(int count)
    {
        var wanted = AcknowledgedCount + count;
        return _cluster.WaitUntilAsync($"{count} more writes are done", () =>
        {
            EnsureRunning();
            return AcknowledgedCount >= wanted;
        });
    }

    /// <summary>Waits until each of the nodes has acknowledged a write that was sent after the given time.</summary>
    /// <returns>The time until the last node had done so.</returns>
    public async Task<TimeSpan> WaitForServiceAsync(long since, params IReadOnlyList<ProcessNode> nodes)
    {
        var recovery = TimeSpan.Zero;
        await _cluster.WaitUntilAsync(
            "writes go on",
            () =>
            {
                EnsureRunning();
                var first = nodes
                    .Select(n =>
                        _writes.Where(w => w.Node == n.Id && w.Outcome == Outcome.Acknowledged && w.Sent >= since).MinBy(w => w.Answered)
                    )
                    .ToList();
                if (first.Contains(null))
                {
                    return false;
                }

                recovery = first.Max(w => Stopwatch.GetElapsedTime(since, w!.Answered));
                return true;
            },
            TimeSpan.FromSeconds(15)
        );
        return recovery;
    }

    /// <summary>The highest latency of writes that these nodes acknowledged after the given time.</summary>
    public TimeSpan LongestWrite(long since, params IReadOnlyList<ProcessNode> nodes) =>
        _writes
            .Where(w => w.Outcome == Outcome.Acknowledged && w.Answered >= since && nodes.Any(n => n.Id == w.Node))
            .Max(w => Stopwatch.GetElapsedTime(w.Sent, w.Answered));

    /// <summary>Stops writing and compares the recorded responses with the content of each replica.</summary>
    /// <returns>Statistics for the test output.</returns>
    public async Task<string> StopAndCheckAsync()
    {
        await StopAsync();
        await _cluster.ConvergeAsync();

        var inserts = _writes.Where(w => w.Key is not null).ToLookup(w => w.Outcome, w => w.Key!);
        var answer = await _cluster[0].QueryAsync($"SELECT key FROM {_rows}");
        var stored = answer.Json.GetProperty("rows").EnumerateArray().Select(r => r[0].GetString()!).ToList();
        stored.Should().OnlyHaveUniqueItems("no write is applied twice");
        inserts[Outcome.Acknowledged].Except(stored).Should().BeEmpty("what was acknowledged is kept");
        stored.Except(inserts[Outcome.Acknowledged]).Except(inserts[Outcome.Unknown]).Should().BeEmpty("what was refused is not done");

        var updates = _writes.Where(w => w.Key is null).CountBy(w => w.Outcome).ToDictionary();
        var (acknowledged, unknown) = (updates.GetValueOrDefault(Outcome.Acknowledged), updates.GetValueOrDefault(Outcome.Unknown));
        var counter = (await _cluster[0].QueryAsync($"SELECT n FROM {_counter}")).Scalar.GetInt32();
        counter.Should().BeInRange(acknowledged, acknowledged + unknown, "each update is applied once");

        var refused = _writes.Count(w => w.Outcome == Outcome.Refused);
        return $"{AcknowledgedCount} writes acknowledged, {inserts[Outcome.Unknown].Count() + unknown} of unknown fate, {refused} refused";
    }

    /// <summary>Stops the clients after a failed test.</summary>
    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    private async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }

    private async Task RunAsync(ProcessNode node, int writer)
    {
        for (var i = 0; !_stop.IsCancellationRequested; i++)
        {
            var key = i % 2 == 0 ? $"{node.Id}-{writer}-{i}" : null;
            var sent = Stopwatch.GetTimestamp();
            var (fate, text) = await SendAsync(node, key);
            _writes.Enqueue(new(node.Id, key, fate, text, sent, Stopwatch.GetTimestamp()));
            if (fate == Outcome.Acknowledged)
            {
                Interlocked.Increment(ref _acknowledgedCount);
            }
            else
            {
                await _cluster.WaitUntilAsync($"node {node.Id} serves", async () =>
                    _stop.IsCancellationRequested || await node.IsReadyAsync()
                );
            }
        }
    }

    private async Task<(Outcome Outcome, string? Answer)> SendAsync(ProcessNode node, string? key)
    {
        try
        {
            var answer = await (
                key is null
                    ? node.ExecAsync($"UPDATE {_counter} SET n = n + 1")
                    : node.ExecAsync($"INSERT INTO {_rows} VALUES (?, ?)", key, node.Id)
            );
            return answer switch
            {
                { IsOk: true } => (Outcome.Acknowledged, null),
                { Status: 504 or 500 } => (Outcome.Unknown, answer.Text),
                _ => (Outcome.Refused, answer.Text),
            };
        }
        catch (HttpRequestException e) when (e.HttpRequestError == HttpRequestError.ConnectionError)
        {
            // The request was not sent.
            return (Outcome.Refused, null);
        }
        catch (HttpRequestException)
        {
            // The connection was lost; the write may have been executed.
            return (Outcome.Unknown, null);
        }
    }

    /// <summary>Throws the exception of a writer that has failed.</summary>
    private void EnsureRunning()
    {
        if (_running.IsFaulted)
        {
            _running.GetAwaiter().GetResult();
        }
    }

    /// <param name="Node">The node that received the write.</param>
    /// <param name="Key">The inserted key; null for an increment of the counter.</param>
    /// <param name="Outcome">The outcome as known to the client.</param>
    /// <param name="Answer">The response, if its status was not 200.</param>
    /// <param name="Sent">Stopwatch timestamp of the request.</param>
    /// <param name="Answered">Stopwatch timestamp of the response.</param>
    private sealed record Write(int Node, string? Key, Outcome Outcome, string? Answer, long Sent, long Answered);
}
