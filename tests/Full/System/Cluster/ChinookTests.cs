using System.Collections.Concurrent;
using System.Diagnostics;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>A third-party database: Chinook, a music shop with 11 tables and 15,607 rows (see Fixtures/Chinook_LICENSE.md).</summary>
public sealed class ChinookTests(ITestOutputHelper output)
{
    private const int RequestsAtOncePerNode = 32;

    private static readonly string _script = File.ReadAllText(Repository.Fixture("Chinook_Sqlite.sql"));

    [Fact]
    public async Task Chinook_script_gives_the_same_result_as_sqlite3()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var nextNode = 0;
        foreach (var statement in SqlText.SplitStatements(_script))
        {
            var node = IsSchema(statement) ? cluster.Master : cluster[nextNode++ % 3];
            var answer = await node.ExecAsync(statement);
            answer.IsOk.Should().BeTrue($"{answer.Text}\n{statement[..Math.Min(200, statement.Length)]}");
        }

        await cluster.ConvergeAsync();
        await ShouldEqualWhatSqliteMakesAsync(cluster);
    }

    [Fact]
    public async Task Chinook_rows_are_inserted_once_while_nodes_fail()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var statements = SqlText.SplitStatements(_script);
        var rowCount = statements.SelectMany(SqlText.SplitRows).Count(s => !IsSchema(s));
        var written = 0;
        var outage = Task.CompletedTask;
        var started = Stopwatch.GetTimestamp();

        // Insert table by table, because rows refer to earlier tables and, in Employee, to earlier rows.
        foreach (var statement in statements)
        {
            if (IsSchema(statement))
            {
                // Schema changes require the master, which may be down.
                await WriteOnceAsync(cluster, [cluster.Master], statement);
                continue;
            }

            var rows = new ConcurrentQueue<string>(SqlText.SplitRows(statement));
            var workers = statement.StartsWith("INSERT INTO [Employee]", StringComparison.Ordinal) ? 1 : 3 * RequestsAtOncePerNode;
            await Task.WhenAll(
                Enumerable
                    .Range(0, workers)
                    .Select(async worker =>
                    {
                        // Each worker has its own node and switches to the others while that one is down.
                        ProcessNode[] nodes = [cluster[worker % 3], cluster[(worker + 1) % 3], cluster[(worker + 2) % 3]];
                        while (rows.TryDequeue(out var row))
                        {
                            await WriteOnceAsync(cluster, nodes, row);
                            switch (Interlocked.Increment(ref written))
                            {
                                case var n when n == rowCount / 3:
                                    outage = OutageAsync(cluster, outage, ofLeader: false);
                                    break;
                                case var n when n == rowCount * 2 / 3:
                                    outage = OutageAsync(cluster, outage, ofLeader: true);
                                    break;
                            }
                        }
                    })
            );
        }

        await outage;
        var elapsed = Stopwatch.GetElapsedTime(started);
        output.WriteLine($"{rowCount} rows in {elapsed.TotalSeconds:F1} s, {rowCount / elapsed.TotalSeconds:F0}/s, with two nodes killed");
        rowCount.Should().Be(15_607);
        await cluster.ConvergeAsync();
        await ShouldEqualWhatSqliteMakesAsync(cluster);
    }

    /// <summary>After the previous outage, kills a node and restarts it.</summary>
    private static async Task OutageAsync(ProcessCluster cluster, Task before, bool ofLeader)
    {
        await before;
        var leader = await cluster.FindLeaderAsync();
        var victim = ofLeader ? leader : cluster.Nodes.First(n => n != leader && n != cluster.Master);
        victim.Kill();
        await cluster.RestartAsync(victim);
    }

    private static bool IsSchema(string statement) => !statement.StartsWith("INSERT ", StringComparison.Ordinal);

    /// <summary>Retries a write until it succeeds, with an idempotency key so that it is applied once.</summary>
    private static async Task WriteOnceAsync(ProcessCluster cluster, ProcessNode[] nodes, string statement)
    {
        var id = Guid.NewGuid().ToString("N");
        var attempt = 0;
        await cluster.WaitUntilAsync("a row is written", async () =>
        {
            try
            {
                var answer = await nodes[attempt++ % nodes.Length].ExecOnceAsync(id, statement);
                answer.IsOk.Should().BeTrue(answer.Text);
                return true;
            }
            catch (HttpRequestException)
            {
                // The node is down; it may have executed the write.
                return false;
            }
        });
    }

    private static async Task ShouldEqualWhatSqliteMakesAsync(ProcessCluster cluster)
    {
        var folder = Directory.CreateTempSubdirectory("distdb-chinook-");
        try
        {
            var expectedPath = Path.Combine(folder.FullName, "expected.db");
            await SqliteProgram.RunAsync(expectedPath, "BEGIN;\n" + _script + "\nCOMMIT;");
            var expected = await SqliteProgram.DumpSortedAsync(expectedPath);
            expected.Count.Should().BeGreaterThan(15_607);
            foreach (var node in cluster.Nodes)
            {
                var actual = await SqliteProgram.DumpSortedAsync(node.DatabasePath);
                actual
                    .SequenceEqual(expected)
                    .Should()
                    .BeTrue(
                        $"node {node.Id} has what sqlite3 has, but for: "
                            + $"{string.Join("\n", actual.Except(expected).Concat(expected.Except(actual)).Take(10))}"
                    );
            }
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }
}
