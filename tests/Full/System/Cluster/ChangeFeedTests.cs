using System.Net;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>A change feed has no missing or duplicate changes, whichever nodes fail.</summary>
public sealed class ChangeFeedTests
{
    private const int Kills = 4;
    private const int Keys = 40;

    [Fact]
    public async Task A_feed_reports_while_its_node_reaches_no_majority()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        using var stream = await EventStream.OpenAsync(cluster[1].Address, "/changes", null);
        (await NextAsync()).Should().Be("start");

        cluster.Master.Kill();
        (await NextAsync()).Should().Be("disconnected");
        cluster.Master.Start();
        (await NextAsync()).Should().Be("connected");

        async Task<string?> NextAsync() => (await stream.NextAsync().WaitAsync(TimeSpan.FromMinutes(1)))?.Name;
    }

    [Fact]
    public async Task Change_feed_is_complete_after_leader_crashes()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)")).IsOk.Should().BeTrue();
        await cluster.ConvergeAsync();
        using var stop = new CancellationTokenSource();
        var model = new Model();
        var following = Task.Run(() => FollowAsync(cluster, model, stop.Token));
        using var enough = new CancellationTokenSource();
        var writing = cluster.Nodes.Select(n => Task.Run(() => WriteAsync(n, enough.Token))).ToList();
        for (var kill = 0; kill < Kills; kill++)
        {
            var told = model.EntryCount;
            await cluster.WaitUntilAsync("the follower has been told of more", () =>
                model.EntryCount >= told + 100 || following.IsCompleted
            );
            following.IsCompleted.Should().BeFalse(following.Exception?.ToString());
            var leader = await cluster.FindLeaderAsync();
            leader.Kill();
            told = model.EntryCount;
            await cluster.WaitUntilAsync("and again without that node", () => model.EntryCount >= told + 20 || following.IsCompleted);
            leader.Start();
            await cluster.WaitUntilReadyAsync();
        }

        await enough.CancelAsync();
        await Task.WhenAll(writing);
        await cluster.ConvergeAsync();
        var rows = await cluster[1].QueryAsync("SELECT id, v FROM t ORDER BY id");
        await cluster.WaitUntilAsync(
            "the follower has been told of all",
            () => model.ToString() == rows.Rows || following.IsCompleted,
            TimeSpan.FromSeconds(20)
        );
        await stop.CancelAsync();
        await following;
        model.ToString().Should().Be(rows.Rows);
        (await cluster[2].VerifyAsync(repair: false)).Text.Should().Contain("\"outcome\":\"equal\"");
    }

    private static async Task WriteAsync(ProcessNode node, CancellationToken enough)
    {
        var random = new Random(node.Id);
        while (!enough.IsCancellationRequested)
        {
            try
            {
                var key = random.Next(Keys);
                await (
                    random.Next(4) switch
                    {
                        0 => node.ExecAsync("DELETE FROM t WHERE id = ?", key),
                        1 => node.ExecAsync("UPDATE OR REPLACE t SET id = ?, v = random() WHERE id = ?", random.Next(Keys), key),
                        2 => node.ExecAsync("UPDATE t SET v = v || 'x' WHERE id % 7 = ?", key % 7),
                        _ => node.ExecAsync("INSERT INTO t VALUES (?, random()) ON CONFLICT DO UPDATE SET v = excluded.v", key),
                    }
                );
            }
            catch (Exception e) when (e is HttpRequestException or IOException)
            {
                // The node was killed and the write's outcome is unknown, but the table and the subscriber must agree.
                await Task.Delay(20, CancellationToken.None);
            }
        }
    }

    /// <summary>Reconnects like a browser, but to a different node each time.</summary>
    private static async Task FollowAsync(ProcessCluster cluster, Model model, CancellationToken stop)
    {
        string? lastId = null;
        for (var i = 0; !stop.IsCancellationRequested; i++)
        {
            try
            {
                using var stream = await EventStream.OpenAsync(
                    cluster[i % cluster.Nodes.Count].Address,
                    "/changes?from=0&table=t",
                    lastId,
                    cancellationToken: stop
                );
                using var turn = CancellationTokenSource.CreateLinkedTokenSource(stop);

                // Switch nodes regularly, even if none has failed.
                turn.CancelAfter(TimeSpan.FromMilliseconds(700));
                try
                {
                    while (await stream.NextAsync(turn.Token) is var (name, data))
                    {
                        lastId = stream.LastId;
                        name.Should().Be("change");
                        model.Apply(data);
                    }
                }
                finally
                {
                    lastId = stream.LastId;
                }
            }
            catch (Exception e)
                when (e
                        is HttpRequestException { StatusCode: null or HttpStatusCode.ServiceUnavailable }
                            or IOException
                            or OperationCanceledException
                )
            {
                await Task.Delay(20, CancellationToken.None);
            }
        }
    }

    private sealed class Model
    {
        private readonly Lock _lock = new();
        private readonly SortedDictionary<long, string?> _rows = [];
        private long _index;
        private int _entryCount;

        public int EntryCount => Volatile.Read(ref _entryCount);

        public void Apply(JsonElement entry)
        {
            lock (_lock)
            {
                var index = entry.GetProperty("index").GetInt64();
                index.Should().BeGreaterThan(_index, "no entry is reported twice");
                _index = index;
                foreach (var change in entry.GetProperty("changes").EnumerateArray())
                {
                    var operation = change.GetProperty("operation").GetString();
                    if (operation == "schema")
                    {
                        continue;
                    }

                    var key = KeyOf(change, "key");
                    switch (operation)
                    {
                        case "insert":
                            _rows.Should().NotContainKey(key, "nothing was missed");
                            _rows.Add(key, ValueOf(change));
                            break;
                        case "update":
                            var old = change.TryGetProperty("old_key", out _) ? KeyOf(change, "old_key") : key;
                            _rows.Remove(old).Should().BeTrue("nothing was missed");
                            _rows.Should().NotContainKey(key);
                            _rows.Add(key, ValueOf(change));
                            break;
                        case "delete":
                            _rows.Remove(key).Should().BeTrue("nothing was missed");
                            break;
                    }
                }
            }

            Interlocked.Increment(ref _entryCount);
        }

        /// <summary>Returns the rows in the format of a query response.</summary>
        public override string ToString()
        {
            lock (_lock)
            {
                return JsonSerializer.Serialize(_rows.Select(r => new object?[] { r.Key, r.Value }));
            }
        }

        private static long KeyOf(JsonElement change, string name) => change.GetProperty(name).GetProperty("id").GetInt64();

        private static string? ValueOf(JsonElement change) => change.GetProperty("values").GetProperty("v").GetString();
    }
}
