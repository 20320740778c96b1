using System.CommandLine;
using System.Diagnostics;
using System.Net.NetworkInformation;
using DistDb.Bench.Compare;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Tools;
using DistDb.Tools.Client;

namespace DistDb.Bench.Growth;

/// <summary>
/// <c>distdb-bench catch-up</c>: measures the return of a follower that has missed writes to two of many databases, and a node that starts
/// without data. The nodes have the default settings. Nothing else may use the loopback interface meanwhile.
/// </summary>
internal static class CatchUpCommand
{
    private const int RowBytes = 10_000;
    private const int LargeWriteBytes = 1 << 20;

    private static readonly string[] _written = [NameOf(0), NameOf(1)];
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(50);

    private static long LoopbackBytes =>
        NetworkInterface
            .GetAllNetworkInterfaces()
            .Where(network => network.NetworkInterfaceType == NetworkInterfaceType.Loopback)
            .Sum(network => network.GetIPStatistics().BytesReceived);

    public static Command Create()
    {
        var databases = new Option<int>("--databases") { Description = "Number of databases, at least 2", DefaultValueFactory = _ => 200 };
        var kilobytes = new Option<int>("--kilobytes") { Description = "Rows of each database, in kB", DefaultValueFactory = _ => 10_000 };
        var entries = new Option<int>("--entries") { Description = "Small writes that are missed", DefaultValueFactory = _ => 30_000 };
        var command = new Command("catch-up", "Start a cluster on this machine, and measure how a node catches up")
        {
            databases,
            kilobytes,
            entries,
        };
        command.SetTool(
            async (parsed, cancellation) =>
            {
                await DistDbPeer.UseTemporaryAsync(RunAsync, cancellation).ConfigureAwait(false);
                return ExitCode.Success;

                async Task RunAsync(DistDbPeer peer)
                {
                    using var client = new ClusterClient(TimeSpan.FromMinutes(1));
                    await FillAsync(client, peer, parsed.GetValue(databases), parsed.GetValue(kilobytes), cancellation)
                        .ConfigureAwait(false);
                    await MeasureAsync(client, peer, parsed.GetValue(entries), cancellation).ConfigureAwait(false);
                }
            }
        );
        return command;
    }

    private static string NameOf(int number) => FormattableString.Invariant($"tenant{number}");

    private static async Task FillAsync(ClusterClient client, DistDbPeer peer, int count, int kilobytes, CancellationToken cancellation)
    {
        var fill = FormattableString.Invariant(
            $"""
            CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {kilobytes * 1000L / RowBytes})
            SELECT i, zeroblob({RowBytes}) AS value FROM n
            """
        );
        foreach (var name in Enumerable.Range(0, count).Select(NameOf))
        {
            await client.RunAsync(peer.AddressOf(0), NodeRequest.Exec($"CREATE DATABASE {name}"), cancellation).ConfigureAwait(false);
            await client.RunAsync(peer.AddressOf(0), NodeRequest.Exec(fill) with { Database = name }, cancellation).ConfigureAwait(false);
        }
    }

    private static async Task MeasureAsync(ClusterClient client, DistDbPeer peer, int entries, CancellationToken cancellation)
    {
        var table = new ToolTable("case", "sent MB", "ready after s", "pause s", "sender's extra MB");
        foreach (var isTruncated in (bool[])[false, true])
        {
            var (_, follower) = await MissAsync(isTruncated).ConfigureAwait(false);
            var (sent, seconds, _) = await ReturnAsync(follower).ConfigureAwait(false);

            (var leader, follower) = await MissAsync(isTruncated).ConfigureAwait(false);
            peer.Restart([follower]);
            await Task.Delay(TimeSpan.FromSeconds(1), cancellation).ConfigureAwait(false);
            var probe = new WriteProbe(Enumerable.Range(0, Peer.ComparedNodeCount).Where(id => id != leader).Select(peer.AddressOf));
            TimeSpan pause;
            await using (probe.ConfigureAwait(false))
            {
                peer.ProcessOf(leader).Kill();
                pause = await probe.MeasureAsync(cancellation).ConfigureAwait(false);
            }

            await ReturnAsync(leader).ConfigureAwait(false);
            table.Add(isTruncated ? "log truncated" : $"{entries:N0} entries", sent, seconds, Report.Number(pause.TotalSeconds, "0.0"), "");
        }

        var (_, emptied) = await StopFollowerAsync().ConfigureAwait(false);
        peer.DeleteFilesOf(emptied);
        var joined = await ReturnAsync(emptied).ConfigureAwait(false);
        table.Add("new node", joined.Sent, joined.Seconds, "", joined.Extra);
        table.Write(Console.Out, isCsv: false);

        async Task<(int Leader, int Follower)> StopFollowerAsync()
        {
            for (var id = 0; id < Peer.ComparedNodeCount; id++)
            {
                while (!await IsReadyAsync(client, peer.AddressOf(id), cancellation).ConfigureAwait(false))
                {
                    await Task.Delay(_interval, cancellation).ConfigureAwait(false);
                }
            }

            var leader = (await client.GetClusterAsync(peer.AddressOf(0), cancellation).ConfigureAwait(false)).Leader!.Value;
            var follower = (leader + 1) % Peer.ComparedNodeCount;
            peer.ProcessOf(follower).Kill();
            return (leader, follower);
        }

        // Each database has one client, so each write is an entry.
        async Task<(int Leader, int Follower)> MissAsync(bool untilTruncated)
        {
            var (leader, follower) = await StopFollowerAsync().ConfigureAwait(false);
            var address = peer.AddressOf(leader);
            var missed = (await client.GetStatusAsync(address, cancellation).ConfigureAwait(false)).LastLogIndex;
            var value = SqlValue.From(new string('v', untilTruncated ? LargeWriteBytes : 100));
            var update = NodeRequest.Exec("UPDATE t SET i = i + 1, value = ?1 WHERE rowid = 1", value);
            await Task.WhenAll(_written.Select(WriteAsync)).ConfigureAwait(false);
            return (leader, follower);

            async Task WriteAsync(string database)
            {
                for (var count = 0; untilTruncated ? await IsKeptAsync().ConfigureAwait(false) : count < entries / _written.Length; count++)
                {
                    await client.RunAsync(address, update with { Database = database }, cancellation).ConfigureAwait(false);
                }
            }

            async Task<bool> IsKeptAsync()
            {
                var cluster = await client.GetClusterAsync(address, cancellation).ConfigureAwait(false);
                return cluster.Nodes.Any(node => node.Id != follower && !(node.Status?.FirstLogIndex > missed + 1));
            }
        }

        async Task<(string Sent, string Seconds, string Extra)> ReturnAsync(int node)
        {
            int[] others = [.. Enumerable.Range(0, Peer.ComparedNodeCount).Except([node])];
            long UsedBytes(Func<string, bool> counts) => others.SelectMany(peer.FilesOf).Where(f => counts(f.Key)).Sum(f => f.Value);

            // A copy from the last case may still be there, and be used again.
            var used = UsedBytes(path => !path.StartsWith("snapshots", StringComparison.Ordinal));
            var (sent, started) = (LoopbackBytes, Stopwatch.GetTimestamp());
            var peak = used;
            peer.Restart([node]);
            while (!await IsReadyAsync(client, peer.AddressOf(node), cancellation).ConfigureAwait(false))
            {
                peak = Math.Max(peak, UsedBytes(_ => true));
                await Task.Delay(_interval, cancellation).ConfigureAwait(false);
            }

            var seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
            return (Megabytes(LoopbackBytes - sent), Report.Number(seconds, "0.0"), Megabytes(peak - used));
        }

        static string Megabytes(long bytes) => Report.Number(bytes / 1e6, "N1");
    }

    /// <summary>Whether a node says that it is ready, and has all writes.</summary>
    private static async Task<bool> IsReadyAsync(ClusterClient client, Uri node, CancellationToken cancellation)
    {
        try
        {
            foreach (var database in _written)
            {
                var read = NodeRequest.Query("SELECT 1") with { Database = database, Consistency = "strong" };
                await client.RunAsync(node, read, cancellation).ConfigureAwait(false);
            }

            using var http = new HttpClient();
            using var health = await http.GetAsync(new Uri(node, "/health/ready"), cancellation).ConfigureAwait(false);
            return health.IsSuccessStatusCode;
        }
        catch (NodeFailure)
        {
            // It is starting, or catching up.
            return false;
        }
    }
}
