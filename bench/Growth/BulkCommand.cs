using System.CommandLine;
using DistDb.Bench.Compare;
using DistDb.Data;
using DistDb.Tools;
using DistDb.Tools.Client;
using Microsoft.Data.Sqlite;

namespace DistDb.Bench.Growth;

/// <summary><c>distdb-bench bulk</c>: measures the processor time and memory of statements that process a large table.</summary>
internal static class BulkCommand
{
    private const string UpdateAll = "UPDATE grown SET client = client + 1";

    /// <summary>Fails for every row of the table.</summary>
    private const string Overflow = "abs(id - id - 9223372036854775807 - 1)";

    private const string Failing = $"SELECT {Overflow} FROM (SELECT 1 AS id)";

    private static readonly TimeSpan _limit = TimeSpan.FromHours(1);
    private static readonly TimeSpan _sampleInterval = TimeSpan.FromMilliseconds(20);

    public static Command Create()
    {
        var megabytes = new Option<int>("--megabytes") { Description = "Size of the table, in MB", DefaultValueFactory = _ => 2000 };
        var command = new Command("bulk", "Start a node on this machine, and compare statements on a large table with plain SQLite")
        {
            megabytes,
        };
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var folder = Directory.CreateTempSubdirectory("distdb-bulk-");
                try
                {
                    await RunAsync(folder.FullName, parsed.GetValue(megabytes), cancellation).ConfigureAwait(false);
                    return ExitCode.Success;
                }
                finally
                {
                    folder.Delete(recursive: true);
                }
            }
        );
        return command;
    }

    /// <summary>The cases in their order. Each is one transaction.</summary>
    private static (string Name, string[] Statements)[] CasesOf(int megabytes) =>
        [
            ("INSERT", [GrowthTable.FillMegabytes(megabytes)]),
            ("UPDATE of 1 row in 8", [$"{UpdateAll} WHERE id % 8 = 0"]),
            ("UPDATE of all rows", [UpdateAll]),
            ("UPDATE, rolled back", [UpdateAll, Failing]),
            ("UPDATE that fails at its end", [$"{UpdateAll} + iif(id = (SELECT max(id) FROM grown), {Overflow}, 0)"]),
            ("DELETE, rolled back", ["DELETE FROM grown WHERE id > 0", Failing]),
            ("DROP TABLE, rolled back", ["DROP TABLE grown", Failing]),
            ("CREATE INDEX", ["CREATE INDEX by_client ON grown (client)"]),
            ("DROP TABLE", ["DROP TABLE grown"]),
        ];

    private static async Task RunAsync(string folder, int megabytes, CancellationToken cancellation)
    {
        var cases = CasesOf(megabytes);
        var (plain, overwriting) = (MeasureAlone(folder, cases, "OFF"), MeasureAlone(folder, cases, "ON"));
        var table = new ToolTable("case", "DistDb s", "SQLite s", "ratio", "with secure_delete s", "ratio", "DistDb MiB");

        // The read after a write waits for its commit, which the response does not. Compaction would overlap with the next case.
        var peer = new DistDbPeer(folder, nodeCount: 1) { Options = ["--timeout", "1h", "--compact-when", "100%"] };
        await using (peer.ConfigureAwait(false))
        {
            await peer.StartAsync(cancellation).ConfigureAwait(false);
            await peer.ExecuteAsync(NodeRequest.Exec(GrowthTable.Create), cancellation).ConfigureAwait(false);
            var node = peer.ProcessOf(0);
            foreach (var (i, (name, statements)) in cases.Index())
            {
                var (before, peak) = (node.ProcessorTime, 0L);
                var run = ExecuteAsync(peer, statements, cancellation);
                while (await Task.WhenAny(run, Task.Delay(_sampleInterval, cancellation)).ConfigureAwait(false) != run)
                {
                    cancellation.ThrowIfCancellationRequested();
                    peak = Math.Max(peak, node.ResidentBytes);
                }

                await run.ConfigureAwait(false);
                var seconds = (node.ProcessorTime - before).TotalSeconds;
                table.Add(
                    name,
                    Report.Number(seconds, "0.00"),
                    Report.Number(plain[i], "0.00"),
                    Report.Number(seconds / plain[i], "0.0"),
                    Report.Number(overwriting[i], "0.00"),
                    Report.Number(seconds / overwriting[i], "0.0"),
                    Report.Number(Math.Max(peak, node.ResidentBytes) >> 20, "N0")
                );
            }
        }

        table.Write(Console.Out, isCsv: false);
    }

    private static async Task ExecuteAsync(DistDbPeer peer, string[] statements, CancellationToken cancellation)
    {
        try
        {
            await peer.ExecuteAsync(NodeRequest.All(statements) with { Timeout = _limit }, cancellation).ConfigureAwait(false);
        }
        catch (NodeFailure e) when (e.Statement is { } position && statements[position].Contains(Overflow, StringComparison.Ordinal))
        {
            // The case measures the rollback.
        }
    }

    /// <summary>The processor seconds of each case in plain SQLite.</summary>
    private static double[] MeasureAlone(string folder, (string Name, string[] Statements)[] cases, string secureDelete)
    {
        using var alone = new SqliteAlone(folder, GrowthTable.Create);
        alone.Execute($"PRAGMA secure_delete = {secureDelete}", []);
        return Array.ConvertAll(cases, one =>
        {
            var before = Environment.CpuUsage.TotalTime;
            try
            {
                alone.Execute($"BEGIN; {string.Join("; ", one.Statements)}; COMMIT", []);
            }
            catch (SqliteException) when (one.Statements[^1].Contains(Overflow, StringComparison.Ordinal))
            {
                alone.Execute("ROLLBACK", []);
            }

            return (Environment.CpuUsage.TotalTime - before).TotalSeconds;
        });
    }
}
