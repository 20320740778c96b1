using System.Diagnostics;
using Dapper;
using DistDb.Sqlite;

namespace DistDb.Tests.System.Sqlite;

/// <summary>An application whose thread pool is blocked still gets its answers, and keeps its transaction.</summary>
public sealed class BlockedThreadPoolTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    [Fact]
    public async Task Calls_and_signs_of_life_get_through_a_blocked_thread_pool()
    {
        // In a process of its own, without the many threads that the tests have.
        using var process = Process.Start(
            new ProcessStartInfo("dotnet", [typeof(Program).Assembly.Location, "blocked-pool", $"Servers={shared.Cluster.Master.Address}"])
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                WorkingDirectory = shared.Cluster.Folder,
                Environment = { ["DOTNET_ThreadPool_ForceMinWorkerThreads"] = "0" },
            }
        )!;

        var output = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());

        output[0].Trim().Should().Be("holder waiter; the minimum is restored", output[1]);
    }

    /// <summary>The entry point of the process. By itself, the pool would need minutes to get past the blocked tasks.</summary>
    /// <returns>The exit code.</returns>
    internal static int Run(string connectionString)
    {
        DistDbSqlite.Replicate("pool.db", connectionString);
        ThreadPool.GetMinThreads(out var original, out _);
        using var release = new ManualResetEventSlim();
        using var holder = ReplicatedFile.Open("pool.db");
        Block();
        holder.Execute("CREATE TABLE t (a); BEGIN IMMEDIATE; INSERT INTO t VALUES ('holder')");

        // Another process waits, so no call of this one makes the pool grow.
        var servers = connectionString.Split('=')[1];
        using var other = Process.Start(
            "curl",
            [
                "-so",
                "/dev/null",
                $"{servers}query",
                "-d",
                """{"command":"exec","timeout_ms":60000,"query":"INSERT INTO t VALUES ('waiter')"}""",
            ]
        );
        Block();
        while (!other.HasExited && !IsWriterBlocked(servers))
        {
            Thread.Sleep(100);
        }

        // Longer than a transaction may be idle while a writer waits.
        Thread.Sleep(TimeSpan.FromSeconds(7));
        holder.Execute("COMMIT;");
        release.Set();
        other.WaitForExit();
        SpinWait.SpinUntil(() => ThreadPool.PendingWorkItemCount == 0);
        var rows = holder.Query<string>("SELECT a FROM t");

        // The minimum is restored by a call that ends while nothing is queued.
        var min = 0;
        for (var i = 0; i < 100 && min != original; i++)
        {
            holder.Execute("SELECT 1");
            ThreadPool.GetMinThreads(out min, out _);
        }

        Console.WriteLine($"{string.Join(' ', rows)}; the minimum is {(min == original ? "restored" : min)}");
        return 0;

        void Block()
        {
            for (var i = 0; i < 150; i++)
            {
                ThreadPool.QueueUserWorkItem(_ => release.Wait());
            }
        }
    }

    /// <summary>Uses curl, because an <c>HttpClient</c> needs the thread pool.</summary>
    private static bool IsWriterBlocked(string server)
    {
        using var curl = Process.Start(new ProcessStartInfo("curl", ["-s", $"{server}activity"]) { RedirectStandardOutput = true })!;
        return curl.StandardOutput.ReadToEnd().Contains("blocked_by\":\"", StringComparison.Ordinal);
    }
}
