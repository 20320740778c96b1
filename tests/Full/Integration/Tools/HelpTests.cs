using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Tools;

/// <summary><c>--help</c>.</summary>
public sealed class HelpTests
{
    [Fact]
    public async Task Each_command_is_listed_under_a_task()
    {
        var help = (await FakeCluster.RunToolAsync("--help")).Output;

        var groups = help.TrimEnd().Split("\n\n")[2..];
        groups[0].Should().StartWith("Start a cluster:\n").And.Contain("  node <id> <n>  ");
        help.Should().NotContain("Commands:", "that is the heading of commands without a task");
        groups
            .SelectMany(group => group.Split('\n')[1..])
            .Select(line => line.Trim().Split(' ')[0])
            .Should()
            .Equal(DistDb.Program.CreateRoot().Subcommands.Select(command => command.Name));
    }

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
