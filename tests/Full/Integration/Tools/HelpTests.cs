using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Tools;

/// <summary><c>--help</c>.</summary>
public sealed class HelpTests
{
    [Fact]
    public async Task Connection_options_have_their_own_group()
    {
        var help = (await FakeCluster.RunToolAsync("show-all", "--help")).Output;

        var groups = help.Split("\n\n").Where(part => part.Contains("  --", StringComparison.Ordinal)).ToArray();
        groups.Should().HaveCount(2, help);
        groups[0].Should().StartWith("Options:\n").And.Contain("--table").And.Contain("--json").And.NotContain("--url");
        groups[1].Should().StartWith("Connection:\n").And.Contain("--url <url>").And.Contain("--timeout").And.NotContain("--help");
        help.TrimEnd().Should().EndWith("--rows 20", "examples are last");
    }
}
