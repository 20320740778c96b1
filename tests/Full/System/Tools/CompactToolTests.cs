using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Tools;

public sealed class CompactToolTests
{
    [Fact]
    public async Task Unused_space_is_reported_and_released()
    {
        await using var cluster = await ProcessCluster.StartAsync(0, "--compact-when", "100%", "--changes-bytes", "0");
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT zeroblob(200000) AS a")).IsOk.Should().BeTrue();
        (await cluster.Master.ExecAsync("DELETE FROM t")).IsOk.Should().BeTrue();
        using var output = new StringWriter();

        var exitCode = await ToolRunner.InvokeAsync(
            DistDb.Program.CreateRoot(),
            ["compact", "--url", $"{cluster.Master.Address}"],
            new() { Output = output, Error = output }
        );

        exitCode.Should().Be(ExitCode.Success, $"{output}");
        $"{output}".Should().Match("main: each node releases * KiB in the background.*");
        await cluster.WaitUntilAsync("no page is free", async () =>
            (await cluster.Master.QueryAsync("PRAGMA freelist_count")).Rows == "[[0]]"
        );
    }
}
