using System.Collections.Concurrent;
using System.Data.Common;
using System.Text.RegularExpressions;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;
using DistDb.Tests.System.Sqlite;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.System.Data;

/// <summary>
/// Counts the exceptions of an application that never retries, while nodes restart, crash and freeze. Each of its instances has eight
/// callers, and knows either only the node next to it, or all nodes. The large form has 20 rounds of each event.
/// <para>These tests run alone, because the load of other tests can stall a client for longer than the leader waits for it after a
/// crash. The counts would then include a failure that the test has not caused.</para>
/// </summary>
[Collection(nameof(AloneInProcess))]
public sealed class ContinuityTests(ITestOutputHelper output)
{
    private const int CallerCount = 8;

    private static readonly int _roundCount = TestSize.Of(small: 1, large: 2, longest: 20);

    // Whether each save has taken effect, as far as its caller was told.
    private readonly ConcurrentDictionary<long, bool?> _saves = [];
    private long _lastNumber;

    [Theory]
    [InlineData(false, 1, Traits = ["Suite", "large"])]
    [InlineData(true, 1, Traits = ["Suite", "large"])]
    [InlineData(false, 3, Traits = ["Suite", "large"])]
    [InlineData(true, 3)]
    public async Task An_application_does_not_notice_restarts_and_new_leaders(bool usesBridge, int instanceCount)
    {
        await using var cluster = await StartAsync();
        var instances = cluster.Nodes.Select(node => new Instance([node], usesBridge)).ToList();
        List<string> restarts = [];
        List<string> failovers = [];
        for (var round = 0; round < _roundCount; round++)
        {
            restarts.AddRange(await CountAsync(Choose(cluster[round % 3]), null, RestartAllAsync));
            foreach (var freezes in (bool[])[false, true])
            {
                var leader = await cluster.FindLeaderAsync();
                var errors = await CountAsync(Choose(cluster[(leader.Id + 1) % 3]), leader, () => FailAsync(cluster, leader, freezes));
                failovers.AddRange(errors.Take(1));
            }

            // Its callers have no other node. They may lose their transactions, but must not be told a wrong outcome.
            var own = cluster[round % 3];
            var lost = await CountAsync(Choose(own), null, () => FailAsync(cluster, own, freezes: false));
            lost.Should().HaveCountLessThanOrEqualTo(CallerCount);
        }

        output.WriteLine($"{_saves.Count} saves; {restarts.Count} exceptions in restarts, {failovers.Count} failovers with exceptions.");
        restarts.Concat(failovers).ToList().ForEach(output.WriteLine);
        instances.ForEach(instance => instance.Dispose());
        restarts.Should().BeEmpty();
        failovers.Should().HaveCountLessThanOrEqualTo(instanceCount == 1 ? 0 : 2 * _roundCount / 10);
        await RequireToldOutcomesAsync(cluster);

        List<Instance> Choose(ProcessNode only) => instanceCount == 1 ? [instances[only.Id]] : instances;

        async Task RestartAllAsync()
        {
            foreach (var node in cluster.Nodes)
            {
                (await node.StopAsync()).Should().Be(0);
                await cluster.RestartAsync(node);
                await cluster.WaitUntilReadyAsync();
                await WaitForSavesAsync();
            }
        }
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 1, Traits = ["Suite", "large"])]
    [InlineData(false, 3, Traits = ["Suite", "large"])]
    [InlineData(true, 3, Traits = ["Suite", "large"])]
    public async Task An_application_that_knows_all_nodes_does_not_notice_the_crash_of_any(bool usesBridge, int instanceCount)
    {
        await using var cluster = await StartAsync();

        // Another order of the addresses gives each instance its own connections.
        var instances = Enumerable
            .Range(0, instanceCount)
            .Select(first => new Instance([.. cluster.Nodes.Skip(first), .. cluster.Nodes.Take(first)], usesBridge))
            .ToList();
        var crashCount = Math.Max(3, _roundCount);
        List<string> firstErrors = [];
        for (var round = 0; round < crashCount; round++)
        {
            firstErrors.AddRange((await CountAsync(instances, null, () => FailAsync(cluster, cluster[round % 3], freezes: false))).Take(1));
        }

        output.WriteLine($"{_saves.Count} saves; {firstErrors.Count} of {crashCount} crashes with exceptions.");
        firstErrors.ForEach(output.WriteLine);
        instances.ForEach(instance => instance.Dispose());
        firstErrors.Should().HaveCountLessThanOrEqualTo(instanceCount == 1 ? 0 : crashCount / 10);
        await RequireToldOutcomesAsync(cluster);
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Metrics_show_granted_locks_and_resumed_transactions()
    {
        await using var cluster = await ProcessCluster.StartAsync(2);
        (await cluster.Master.ExecAsync("CREATE TABLE t(n)")).Status.Should().Be(200);
        var leader = await cluster.FindLeaderAsync();
        var others = cluster.Nodes.Except([leader]).ToList();
        await using var connection = new DistDbConnection($"Servers={others[0].Address}");
        await connection.OpenAsync();
        await using var transaction = await connection.BeginTransactionAsync();
        await connection.ExecuteAsync("INSERT INTO t VALUES (1)", transaction: transaction);

        leader.Kill();

        // Only the leader counts, when it answers the request for the lock. A commit does not wait for that answer, so it comes last.
        await cluster.WaitUntilAsync("the metrics count both", async () =>
        {
            var metrics = string.Concat((await Task.WhenAll(others.Select(node => node.GetAsync("/metrics")))).Select(page => page.Text));
            return metrics.Contains("distdb_transaction_resumptions_total{outcome=\"resumed\"} 1")
                && Regex.IsMatch(metrics, "distdb_transaction_delegated_locks_total [1-9]");
        });
        await transaction.CommitAsync();
    }

    private static async Task<ProcessCluster> StartAsync()
    {
        var cluster = await ProcessCluster.StartAsync(2, "--schema-changes", "forward");
        var schema = "CREATE TABLE Saves (Id INTEGER PRIMARY KEY, Number INTEGER NOT NULL, At TEXT DEFAULT (strftime('%f')))";
        (await cluster.Master.ExecAsync(schema)).Status.Should().Be(200);
        return cluster;
    }

    private static async Task FailAsync(ProcessCluster cluster, ProcessNode node, bool freezes)
    {
        var others = cluster.Nodes.Except([node]).ToList();
        (freezes ? (Action)node.Pause : node.Kill)();
        await cluster.WaitUntilAsync("the others write", async () => (await others[0].ExecAsync("DELETE FROM Saves WHERE 0")).IsOk);
        if (freezes)
        {
            node.Resume();
        }
        else
        {
            await cluster.RestartAsync(node);
        }

        await cluster.WaitUntilReadyAsync();
    }

    private async Task RequireToldOutcomesAsync(ProcessCluster cluster)
    {
        await using var check = new DistDbConnection($"Servers={cluster[0].Address}");
        var counts = (await check.QueryAsync<long>("SELECT Number FROM Saves")).CountBy(number => number).ToDictionary();
        counts.Values.Should().AllBeEquivalentTo(2, "each save has two rows");
        _saves.Where(save => save.Value is { } isDone && isDone != counts.ContainsKey(save.Key)).Should().BeEmpty();
    }

    private Task WaitForSavesAsync()
    {
        var wanted = Interlocked.Read(ref _lastNumber) + (6 * CallerCount);
        return Wait.UntilAsync("the application saves", () => Task.FromResult(Interlocked.Read(ref _lastNumber) >= wanted));
    }

    /// <summary>Runs the application during an event, and returns its exceptions.</summary>
    /// <param name="instances">The instances that write.</param>
    /// <param name="failed">A node whose instance's exceptions do not count, because the event hits that node itself; or null.</param>
    /// <param name="happen">The event.</param>
    private async Task<List<string>> CountAsync(List<Instance> instances, ProcessNode? failed, Func<Task> happen)
    {
        ConcurrentQueue<string> errors = [];
        using var stop = new CancellationTokenSource();
        var callers = Task.WhenAll(
            from instance in instances
            from _ in Enumerable.Range(0, CallerCount)
            select Task.Factory.StartNew(
                () => Call(instance),
                CancellationToken.None,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default
            )
        );
        try
        {
            await WaitForSavesAsync();
            await happen();
            await WaitForSavesAsync();
        }
        finally
        {
            await stop.CancelAsync();
            await callers;
        }

        return [.. errors];

        void Call(Instance instance)
        {
            while (!stop.IsCancellationRequested)
            {
                var number = Interlocked.Increment(ref _lastNumber);
                try
                {
                    instance.Save(number);
                    _saves[number] = true;
                }
                catch (Exception e) when (e is DbException or DbUpdateException or InvalidOperationException { InnerException: not null })
                {
                    _saves[number] = e.ToString().Contains("unknown", StringComparison.OrdinalIgnoreCase) ? null : false;
                    if (instance.Node != failed)
                    {
                        errors.Enqueue(
                            $"{DateTime.UtcNow:HH:mm:ss.fff}, next to node {instance.Node.Id}: {e.Message} {e.InnerException?.Message}"
                        );
                    }
                }
            }
        }
    }

    /// <summary>An instance of the application, which uses either the .NET provider or Microsoft.Data.Sqlite with the bridge.</summary>
    private sealed class Instance(IReadOnlyList<ProcessNode> nodes, bool usesBridge) : IDisposable
    {
        private readonly ReplicatedFile _file = new(nodes, database: "main");

        public ProcessNode Node => nodes[0];

        /// <summary>
        /// Stores two rows, alternately with EF Core and in an ADO.NET transaction that depends on the id of its first row.
        /// </summary>
        public void Save(long number)
        {
            if (number % 2 == 0)
            {
                var options = new DbContextOptionsBuilder();
                using var context = new Context(
                    (usesBridge ? options.UseSqlite($"Data Source={_file.Path}") : options.UseDistDb(_file.ConnectionString)).Options
                );
                context.Saves.AddRange(new Save { Number = number }, new Save { Number = number });
                context.SaveChanges();
                return;
            }

            using DbConnection connection = usesBridge ? _file.Open() : new DistDbConnection(_file.ConnectionString);
            connection.Open();
            if (number % 8 == 1)
            {
                connection.ExecuteScalar("SELECT max(Id) FROM Saves");
            }

            using var transaction = connection.BeginTransaction();
            var (id, _) = connection.QuerySingle<(long, string)>(
                "INSERT INTO Saves (Number) VALUES (@number) RETURNING Id, At",
                new { number },
                transaction
            );
            Thread.Sleep(2);
            connection.Execute("INSERT INTO Saves (Id, Number) VALUES (@id + 1, @number)", new { id, number }, transaction);
            transaction.Commit();
        }

        public void Dispose() => _file.Dispose();
    }

    private sealed class Context(DbContextOptions options) : DbContext(options)
    {
        public DbSet<Save> Saves => Set<Save>();
    }

    private sealed class Save
    {
        public long Id { get; set; }

        public long Number { get; set; }
    }
}
