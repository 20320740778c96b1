using DistDb.Tests.Harness.Overload;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Harness;

/// <summary>
/// Excess load is rejected with <c>overloaded</c> and has no other effect. <c>tests/run.sh overload</c> runs a longer version.
/// </summary>
public sealed class OverloadTests(ITestOutputHelper output)
{
    [Fact]
    [Trait("Suite", "large")]
    public async Task Full_queues_reject_writes_without_losing_acknowledged_ones()
    {
        var report = await RunAsync(
            new()
            {
                ConnectionCount = 150,
                Duration = TimeSpan.FromSeconds(4),
                NodeOptions = ["--max-pending", "10"],
            }
        );
        report.Answers.Should().ContainKey("overloaded");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Large_request_bodies_do_not_exhaust_memory()
    {
        const long MemoryBytesMax = 640 << 20;
        var report = await RunAsync(
            new()
            {
                ConnectionCount = 120,
                Duration = TimeSpan.FromSeconds(4),
                WriteBytes = 1_000_000,
                NodeOptions = ["--max-body", "2000000", "--request-memory", "16000000", "--max-pending-bytes", "16000000"],
            }
        );
        report.Answers.Should().ContainKey("overloaded");
        report.PeakMemoryBytes.Should().OnlyContain(bytes => bytes < MemoryBytesMax);
    }

    [Fact]
    public async Task Requests_over_the_limit_are_rejected()
    {
        await using var cluster = await ProcessCluster.StartAsync(0, "--max-requests", "1");
        const string Endless =
            """{"command":"query","timeout_ms":5000,"query":"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c"}""";
        var first = cluster.Master.PostAsync(Endless);
        await cluster.WaitUntilAsync("a second request is refused", async () =>
        {
            var second = await cluster.Master.QueryAsync("SELECT 1");
            return second.Code == "overloaded"
                ? second.Detail.Contains("--max-requests", StringComparison.Ordinal)
                : second.IsOk && first.IsCompleted;
        });
        (await first).Code.Should().BeOneOf("timeout", "overloaded");
        (await cluster.Master.QueryAsync("SELECT 1")).IsOk.Should().BeTrue();
    }

    private async Task<OverloadReport> RunAsync(OverloadOptions options)
    {
        var report = await OverloadRun.RunAsync(options, output.WriteLine);
        output.WriteLine(report.ToString());
        report.IsClean.Should().BeTrue(report.ToString());
        report.Answers.Keys.Should().NotContain(["broken", "no Retry-After", "internal"]);
        return report;
    }
}
