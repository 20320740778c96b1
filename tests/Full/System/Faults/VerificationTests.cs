using System.Collections.Concurrent;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Faults;

/// <summary>Damaged or modified files of real nodes are detected, reported and repaired, while clients read on all nodes.</summary>
public sealed class VerificationTests(ITestOutputHelper output)
{
    private const int Rows = 3000;
    private const string Sum = "SELECT count(*), sum(v), count(DISTINCT name), min(name), max(name) FROM t NOT INDEXED";

    private enum Harm
    {
        ChangedRow,
        DroppedTable,
        OverwrittenPage,
        TruncatedFile,
        OlderCopy,
        DeletedFile,
        NoDatabase,
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Damaged_files_are_detected_reported_and_repaired()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--log-tail", "20");
        var victim = cluster[2];
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, v INTEGER, name TEXT)")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        (await victim.StopAsync()).Should().Be(0);
        File.Copy(victim.DatabasePath, OlderCopyIn(cluster));
        await cluster.RestartAsync(victim);
        (
            await cluster.Master.ExecAsync(
                $"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {Rows}) INSERT INTO t "
                    + "SELECT n, n * 2, 'row ' || n FROM c"
            )
        )
            .Status.Should()
            .Be(200);
        await WriteUntilCutAsync(cluster, victim);

        await FindAndHealAsync(cluster, victim, Harm.ChangedRow, "table t:", "different values on node 2");
        await FindAndHealAsync(cluster, victim, Harm.DroppedTable, "wrong checksum", "Repair: requesting a copy");
        await FindAndHealAsync(cluster, victim, Harm.OverwrittenPage, "wrong checksum", "Repair: requesting a copy");
        await FindAndHealAsync(cluster, victim, Harm.TruncatedFile, "damaged", "Repair: requesting a copy");

        // The node's checkpoint reveals this. If it was killed before it had one, the next entry does.
        await FindAndHealAsync(cluster, victim, Harm.OlderCopy, "older copy|replaced by another copy", "Repair: requesting a copy");
        await FindAndHealAsync(cluster, victim, Harm.DeletedFile, "is missing", "Repair: requesting a copy");
        await FindAndHealAsync(cluster, victim, Harm.NoDatabase, "not a database", "is damaged");
    }

    [Fact]
    public async Task Files_of_a_running_node_are_read_only_for_sqlite3()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")).Status.Should().Be(200);
        (await cluster.Master.ExecAsync("INSERT INTO t VALUES (1, 'right')")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        foreach (var node in cluster.Nodes)
        {
            (await SqliteProgram.RunAsync(node.DatabasePath, "SELECT v FROM t")).Trim().Should().Be("right");
            await this.Awaiting(_ => SqliteProgram.RunAsync(node.DatabasePath, "UPDATE t SET v = 'wrong'"))
                .Should()
                .ThrowAsync<Exception>()
                .WithMessage("*database is locked*");
        }

        (await cluster[1].StrongQueryAsync("SELECT v FROM t")).Rows.Should().Be("""[["right"]]""");
        (await cluster[1].VerifyAsync(repair: false)).Json.GetProperty("outcome").GetString().Should().Be("equal");
    }

    [Fact]
    public async Task Overwritten_page_is_detected_and_repaired_without_a_restart()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var victim = cluster[1];
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, v INTEGER, name TEXT)")).Status.Should().Be(200);
        (
            await cluster.Master.ExecAsync(
                $"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {Rows}) INSERT INTO t "
                    + "SELECT n, n * 2, 'row ' || n FROM c"
            )
        )
            .Status.Should()
            .Be(200);
        await cluster.ConvergeAsync();
        await SqliteProgram.RunAsync(victim.DatabasePath, "PRAGMA wal_checkpoint(PASSIVE)");
        FilePages.Overwrite(victim.DatabasePath, "row 2345");
        var found = (await cluster.Master.VerifyAsync(repair: true)).Json;
        found.GetProperty("outcome").GetString().Should().Be("differs");
        found.GetProperty("nodes")[1].GetProperty("health").GetString().Should().Be("damaged");

        // A wrong checksum starts the repair at once, so the second comparison, which would name the table, may already see the copy.
        found.GetProperty("nodes")[1].GetProperty("damage").GetString().Should().Contain("checksum");
        await cluster.WaitUntilAsync("the node is healed", async () => victim.QuarantineFiles.Any() && await victim.IsReadyAsync());
        var count = await victim.StrongQueryAsync("SELECT count(*) FROM t");
        count.Status.Should().Be(200, "{0}\n{1}", count.Text, victim.Log);
        count.Scalar.GetInt32().Should().Be(Rows);
        await cluster.ConvergeAsync();
        victim.IsRunning.Should().BeTrue();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Leader_with_a_damaged_file_is_repaired_from_the_other_nodes()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, v INTEGER, name TEXT)")).Status.Should().Be(200);
        (
            await cluster.Master.ExecAsync(
                $"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {Rows}) INSERT INTO t "
                    + "SELECT n, n * 2, 'row ' || n FROM c"
            )
        )
            .Status.Should()
            .Be(200);
        await cluster.ConvergeAsync();

        // A graceful stop writes all pages to the file; the restart clears SQLite's page cache.
        foreach (var node in cluster.Nodes)
        {
            (await node.StopAsync()).Should().Be(0);
        }

        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        foreach (var node in cluster.Nodes)
        {
            await cluster.WaitUntilAsync(
                "the comparison after the start is over, so that a client finds the damage",
                node.HasVerifiedAsync
            );
        }

        var leader = await cluster.FindLeaderAsync();
        ProcessNode[] others = [.. cluster.Nodes.Where(n => n != leader)];
        FilePages.Replace(leader.DatabasePath, "row 2345", "row 2O45");

        // A client that meets the damage in .NET repeats its query, and sees no error.
        await using (var client = new DistDb.Data.DistDbConnection($"Servers={leader.Address}"))
        {
            await client.OpenAsync();
            await using var command = client.CreateCommand();
            command.CommandText = "SELECT count(*) FROM t WHERE name = 'row 2345'";
            (await command.ExecuteScalarAsync()).Should().Be(1L);
        }

        var written = await others[0].ExecAsync("UPDATE t SET v = -1 WHERE name = 'row 2345'");
        written.Status.Should().Be(200);
        written.Json.GetProperty("rows_affected").GetInt64().Should().Be(1);
        await cluster.WaitUntilAsync("the leader is healed", async () => leader.QuarantineFiles.Any() && await leader.IsReadyAsync());
        foreach (var node in cluster.Nodes)
        {
            (await node.StrongQueryAsync("SELECT v FROM t WHERE name = 'row 2345'")).Scalar.GetInt32().Should().Be(-1);
            (await node.ExecAsync("INSERT INTO t VALUES (?, 0, 'more')", Rows + 1 + node.Id)).Status.Should().Be(200);
        }

        await Wait.ForAsync(() => cluster.Logs.Should().Contain("has a wrong checksum"));
        others.Should().OnlyContain(n => !n.QuarantineFiles.Any());
        cluster.Nodes.Should().OnlyContain(n => n.IsRunning);
        await cluster.ConvergeAsync();
        (await leader.VerifyAsync(repair: false)).Json.GetProperty("outcome").GetString().Should().Be("equal");
    }

    /// <param name="cluster">The cluster. No node's log may still contain the start of the table.</param>
    /// <param name="victim">The node whose file is damaged while it is stopped.</param>
    /// <param name="harm">The type of damage.</param>
    /// <param name="finding">A text that some node must log about the damage.</param>
    /// <param name="key">Another text that must be in the log.</param>
    private async Task FindAndHealAsync(ProcessCluster cluster, ProcessNode victim, Harm harm, string finding, string key)
    {
        var told = cluster.Nodes.ToDictionary(node => node, node => node.Log.Length);
        var quarantined = victim.QuarantineFiles.ToHashSet();
        var expected = (await cluster.Master.StrongQueryAsync(Sum)).Rows;

        // Only a comparison can find a changed row with a valid checksum, and reads do not wait for one.
        await using var readers = new Readers(cluster, expected, mayBeWrong: harm == Harm.ChangedRow ? victim : null);
        await readers.WaitForProgressAsync(cluster, cluster.Nodes);
        victim.Kill();
        await DoAsync(harm, cluster, victim);
        victim.Start();
        await cluster.WaitUntilAsync($"the bad file is kept aside: {harm}", () =>
            victim.QuarantineFiles.Any(file => !quarantined.Contains(file)) || harm == Harm.DeletedFile
        );
        await cluster.WaitUntilAsync($"the node is healed, and verified: {harm}", async () =>
            await victim.StatusAsync() is { } status
            && status.GetProperty("repair").ValueKind == JsonValueKind.Null
            && status.GetProperty("ready").GetBoolean()
            && status.GetProperty("verification") is { ValueKind: JsonValueKind.Object } verification
            && verification.GetProperty("outcome").GetString() == "equal"
        );
        await readers.WaitForProgressAsync(cluster, [victim]);
        output.WriteLine($"{harm}: {await readers.StopAsync()}");

        string.Concat(cluster.Nodes.Select(node => node.Log[told[node]..]))
            .Should()
            .MatchRegex(finding)
            .And.Contain(key)
            .And.Contain("the copy is installed");
        (await victim.StrongQueryAsync(Sum)).Rows.Should().Be(expected);
        (await victim.ExecAsync("INSERT INTO t(v, name) VALUES (0, 'after ' || ?)", harm.ToString())).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        (await victim.VerifyAsync(repair: false)).Json.GetProperty("outcome").GetString().Should().Be("equal");
    }

    /// <summary>Writes until the log has been compacted beyond the start of the table.</summary>
    private static async Task WriteUntilCutAsync(ProcessCluster cluster, ProcessNode node)
    {
        await cluster.WaitUntilAsync("the log is cut", async () =>
        {
            for (var i = 0; i < 10; i++)
            {
                (await cluster.Master.ExecAsync("UPDATE t SET v = v WHERE id = 1")).Status.Should().Be(200);
            }

            return await node.StatusAsync() is { } status && status.GetProperty("first_log_index").GetInt64() > 20;
        });
        await cluster.ConvergeAsync();
    }

    /// <summary>Outside of the nodes' folders, because the node would quarantine a file among its databases.</summary>
    private static string OlderCopyIn(ProcessCluster cluster) => Path.Combine(cluster.Folder, "older.db");

    private static async Task DoAsync(Harm harm, ProcessCluster cluster, ProcessNode node)
    {
        var path = node.DatabasePath;
        switch (harm)
        {
            case Harm.ChangedRow:
                FilePages.ChangeWithChecksums(path, "UPDATE t SET v = v + 1 WHERE id = 77");
                break;
            case Harm.DroppedTable:
                await SqliteProgram.RunAsync(path, "DROP TABLE t");
                break;
            case Harm.OverwrittenPage:
                await SqliteProgram.RunAsync(path, "PRAGMA wal_checkpoint(TRUNCATE)");
                FilePages.Overwrite(path, "row 2345");
                break;
            case Harm.TruncatedFile:
                await SqliteProgram.RunAsync(path, "PRAGMA wal_checkpoint(TRUNCATE)");
                using (var file = File.OpenWrite(path))
                {
                    file.SetLength(file.Length / 2);
                }

                break;
            case Harm.OlderCopy:
                File.Delete(path + "-wal");
                File.Delete(path + "-shm");
                File.Copy(OlderCopyIn(cluster), path, overwrite: true);
                break;
            case Harm.DeletedFile:
                File.Delete(path);
                break;
            default:
                File.Delete(path + "-wal");
                await File.WriteAllTextAsync(path, string.Concat(Enumerable.Repeat("this is not a database ", 1000)));
                break;
        }
    }

    /// <summary>Clients that continuously read on all nodes and check the results.</summary>
    private sealed class Readers : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly ConcurrentDictionary<int, int> _right = [];
        private readonly ConcurrentQueue<string> _wrong = [];
        private readonly Task _running;
        private int _refused;

        public Readers(ProcessCluster cluster, string expected, ProcessNode? mayBeWrong) =>
            _running = Task.WhenAll(cluster.Nodes.Select(node => Task.Run(() => RunAsync(node, expected, node == mayBeWrong))));

        public async Task WaitForProgressAsync(ProcessCluster cluster, IEnumerable<ProcessNode> nodes)
        {
            var wanted = nodes.Select(n => (n.Id, Count: _right.GetValueOrDefault(n.Id) + 5)).ToList();
            await cluster.WaitUntilAsync("strong reads are answered", () => wanted.All(w => _right.GetValueOrDefault(w.Id) >= w.Count));
        }

        public async Task<string> StopAsync()
        {
            await _stop.CancelAsync();
            await _running;
            _wrong.Should().BeEmpty("a strong read is right or refused");
            return $"{_right.Values.Sum()} strong reads were right, {_refused} were refused or not answered";
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await _running;
            _stop.Dispose();
        }

        private async Task RunAsync(ProcessNode node, string expected, bool mayBeWrong)
        {
            using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(5));
            while (!_stop.IsCancellationRequested)
            {
                await pace.WaitForNextTickAsync();
                try
                {
                    var answer = await node.StrongQueryAsync(Sum);
                    if (!answer.IsOk)
                    {
                        Interlocked.Increment(ref _refused);
                    }
                    else if (answer.Rows == expected)
                    {
                        _right.AddOrUpdate(node.Id, 1, (_, count) => count + 1);
                    }
                    else if (!mayBeWrong)
                    {
                        _wrong.Enqueue($"node {node.Id}: {answer.Rows}");
                    }
                }
                catch (HttpRequestException)
                {
                    // The node is being killed or started.
                    Interlocked.Increment(ref _refused);
                }
            }
        }
    }
}
