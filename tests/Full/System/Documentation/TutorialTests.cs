using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Documentation;

/// <summary>
/// Runs the commands of each tutorial in one shell, and compares their output with the tutorial's. The first block only makes a folder and
/// builds a program. That takes minutes, so these tests use programs that are already built, and the suite <c>install</c> runs that block.
/// </summary>
public sealed partial class TutorialTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-tutorial-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("first-cluster")]
    [InlineData("existing-application", Traits = ["Suite", "large"])]
    [InlineData("new-application", Traits = ["Suite", "large"])]
    public async Task Tutorial_works_as_written(string name)
    {
        // TodoSampleTests runs the part with the load balancer.
        var document = Repository.Read($"docs/tutorials/{name}.md").Split("\n## Add a load balancer")[0];
        Prerequisites.Program("curl");
        var nodePort = FreePorts.Find(3);
        var webPort = FreePorts.Find(3);
        var script = string.Concat(Markdown.CodeBlocks("sh", document).Skip(1));
        script = Ports()
            .Replace(script, port =>
                $"{(port.Value[0] == '8' ? nodePort : webPort) + int.Parse(port.Groups[1].Value, CultureInfo.InvariantCulture)}"
            );
        script = Programs().Replace(script, program => $"'{AppContext.BaseDirectory}{Path.GetFileName(program.Value)}'");

        // "timeout" gives the shell its own process group, so the trap stops only what the tutorial has started.
        var (exitCode, output) = await BashCommand.RunAsync(
            _folder.FullName,
            """timeout 300 bash -eo pipefail -c "$SCRIPT" || { tail -n 20 ./*.log; exit 1; }""",
            ("SCRIPT", "trap 'kill 0' ERR\n" + script),
            ("DISTDB_BASE_PORT", $"{nodePort}"),
            ("TODO_NODE_PORT", $"{nodePort}"),
            ("TODO_PORT", $"{webPort}")
        );

        exitCode.Should().Be(0, output);
        script.Should().Contain("kill -9");
        var expected = Markdown.CodeBlocks("text", document).SelectMany(block => block.Trim().Split("...")).Select(Regex.Escape).ToList();
        expected.Should().NotBeEmpty();
        output.Should().MatchRegex("(?s)" + string.Join(".*?", expected));
    }

    [GeneratedRegex(@"\b(?:808|500)(\d)\b")]
    private static partial Regex Ports();

    [GeneratedRegex(@"\S+\.dll")]
    private static partial Regex Programs();
}
