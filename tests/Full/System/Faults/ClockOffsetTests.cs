using System.Globalization;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Faults;

/// <summary>The option that shifts a node's clock for tests.</summary>
public sealed class ClockOffsetTests
{
    [Fact]
    public async Task Clock_offset_changes_at_runtime_but_time_never_goes_back()
    {
        var file = Path.GetTempFileName();
        try
        {
            await using var cluster = await ProcessCluster.StartAsync(0, "--clock-offset-file", file);
            var before = await NowAsync(cluster);
            before.Should().BeCloseTo(DateTime.UtcNow, TimeSpan.FromMinutes(1), "an empty file moves nothing");

            await File.WriteAllTextAsync(file, "7200000");
            var moved = default(DateTime);
            await cluster.WaitUntilAsync("the clock has jumped", async () =>
                (moved = await NowAsync(cluster)) - before > TimeSpan.FromHours(1)
            );
            moved.Should().BeCloseTo(DateTime.UtcNow.AddHours(2), TimeSpan.FromMinutes(1));

            await File.WriteAllTextAsync(file, "-3600000");
            using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(150));
            await timer.WaitForNextTickAsync();
            (await NowAsync(cluster)).Should().BeOnOrAfter(moved, "replicated time never goes back");
        }
        finally
        {
            File.Delete(file);
        }
    }

    /// <summary>Correct from the first write on, whichever node has the wrong clock and whichever node is the leader.</summary>
    [Theory]
    [InlineData(30)]
    [InlineData(-30)]
    [Trait("Suite", "large")]
    public async Task One_wrong_clock_does_not_affect_the_cluster_time(int days)
    {
        var wrong = ((long)TimeSpan.FromDays(days).TotalMilliseconds).ToString(CultureInfo.InvariantCulture);
        var files = Enumerable.Range(0, 3).Select(_ => Path.GetTempFileName()).ToArray();
        try
        {
            await File.WriteAllTextAsync(files[0], wrong);
            await using var cluster = ProcessCluster.Create(2, id => ["--clock-offset-file", files[id]]);
            cluster.StartAll();
            await cluster.WaitUntilReadyAsync();
            await ShouldBeRightAsync(cluster);
            for (var i = 0; i < cluster.Nodes.Count; i++)
            {
                // Shift the leader's clock while it leads, then let another node take over.
                var leader = await cluster.FindLeaderAsync();
                await File.WriteAllTextAsync(files[0], "0");
                await ShouldBeRightAsync(cluster);
                await File.WriteAllTextAsync(files[leader.Id], wrong);
                await ShouldBeRightAsync(cluster);
                await leader.StopAsync();
                await ShouldBeRightAsync(cluster, cluster.Nodes.First(n => n != leader));
                await cluster.RestartAsync(leader);
                await ShouldBeRightAsync(cluster);
                await File.WriteAllTextAsync(files[leader.Id], "0");
                await ShouldBeRightAsync(cluster);
            }
        }
        finally
        {
            Array.ForEach(files, File.Delete);
        }
    }

    /// <summary>Checks the time for longer than a node needs to notice the new offset.</summary>
    private static async Task ShouldBeRightAsync(ProcessCluster cluster, ProcessNode? node = null)
    {
        // One second, and another one for a busy machine.
        var tolerance = TimeSpan.FromSeconds(2);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        for (var i = 0; i < 10; i++)
        {
            var before = DateTime.UtcNow;
            (await NowAsync(cluster, node)).Should().BeAfter(before - tolerance).And.BeBefore(DateTime.UtcNow + tolerance);
            await timer.WaitForNextTickAsync();
        }
    }

    private static async Task<DateTime> NowAsync(ProcessCluster cluster, ProcessNode? node = null)
    {
        if (node is null)
        {
            const string Table = "CREATE TABLE IF NOT EXISTS moments(at TEXT DEFAULT (strftime('%Y-%m-%d %H:%M:%f')))";
            (await cluster.Master.ExecAsync(Table)).Status.Should().Be(200);
        }

        var answer = await (node ?? cluster.Master).ExecAsync("INSERT INTO moments DEFAULT VALUES RETURNING at");
        return DateTime.Parse(
            answer.Scalar.GetString()!,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal
        );
    }
}
