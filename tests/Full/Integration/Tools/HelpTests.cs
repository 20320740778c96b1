using DistDb.Tests.Support;
using DistDb.Tools;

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

    [Theory]
    [InlineData("help", "--help")]
    [InlineData("help shell", "shell --help")]
    [InlineData("help token create", "token create --help")]
    [InlineData("token help", "token --help")]
    [InlineData("token help create", "token create --help")]
    [InlineData("version", "--version")]
    [InlineData("-v", "--version")]
    public async Task The_forms_of_other_programs_are_accepted(string typed, string meant)
    {
        var result = await FakeCluster.RunToolAsync(typed.Split(' '));

        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
        result.Output.Should().NotBeEmpty().And.Be((await FakeCluster.RunToolAsync(meant.Split(' '))).Output);
    }

    [Theory]
    [InlineData("statsu", "status")]
    [InlineData("help statsu", "status")]
    [InlineData("Backups", "backup")]
    [InlineData("mig", "migrate")]
    [InlineData("token lst", "list")]
    [InlineData("--verison", "--version")]
    [InlineData("status --jsno", "--json")]
    [InlineData("shell --jsno", "--json")]
    [InlineData("shell --databse shop", "--database")]
    [InlineData("shell --databse=shop", "--database")]
    [InlineData("compact --jsno", "--json")]
    [InlineData("import --replcae shop shop.db", "--replace")]
    [InlineData("init db3.example.org --ad", "--add")]
    [InlineData("cluster 2 --frsh", "--fresh")]
    [InlineData("run --fiel app.db -- true", "--file")]
    [InlineData("frobnicate", null)]
    public async Task A_typo_gets_the_nearest_name_as_a_suggestion(string typed, string? nearest)
    {
        var result = await FakeCluster.RunToolAsync(typed.Split(' '));

        result.ExitCode.Should().Be(ExitCode.WrongUsage);
        result.Error.Should().Match(error => error.Contains("Did you mean") == (nearest != null));
        result.Error.Should().Contain(nearest is null ? typed : $"Did you mean \"{nearest}\"?");
    }

    [Theory]
    [InlineData("run no-such-program --urls", "was not found")]
    [InlineData("init -- --a/b", "not a valid host")]
    [InlineData("init db0.example.org --backup-to --a", "absolute path")]
    public async Task A_value_may_look_like_an_option(string typed, string error) =>
        (await FakeCluster.RunToolAsync(typed.Split(' '))).Error.Should().Contain(error);

    [Fact]
    public async Task Connection_options_have_their_own_group()
    {
        var help = (await FakeCluster.RunToolAsync("show-all", "--help")).Output;

        var groups = help.Split("\n\n").Where(part => part.Contains("  --", StringComparison.Ordinal)).ToArray();
        groups.Should().HaveCount(2, help);
        groups[0].Should().StartWith("Options:\n").And.Contain("--table").And.Contain("--json").And.NotContain("--url");
        groups[1].Should().StartWith("Connection:\n").And.Contain("--url <url>").And.Contain("--timeout").And.NotContain("--help");
        help.TrimEnd().Should().EndWith("--rows 100", "examples are last");
    }
}
