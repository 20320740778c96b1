using DistDb.Tests.Support;
using DistDb.Tests.Tools;
using DistDb.Tools;

namespace DistDb.Tests.Backups;

/// <summary>A single node with the extensions of <see cref="OddContent"/>, shared by all tests of a class.</summary>
public sealed class ExtendedNode : IAsyncLifetime
{
    private TestCluster? _cluster;

    /// <summary>The folder with the extensions.</summary>
    public string Extensions { get; } = Directory.CreateTempSubdirectory("distdb-extensions-").FullName;

    internal TestNode Node => _cluster!.Master;

    public async Task InitializeAsync()
    {
        await OddContent.CompileExtensionsAsync(Extensions);
        _cluster = await TestCluster.StartAsync(0, "--extensions", Extensions);
    }

    public async Task DisposeAsync()
    {
        await (_cluster?.DisposeAsync() ?? default);
        Directory.Delete(Extensions, recursive: true);
    }

    /// <summary>Runs a tool, which must succeed, and returns its standard error.</summary>
    internal static async Task<string> RunToolAsync(TestNode node, params string[] arguments)
    {
        var result = await FakeCluster.RunToolAsync([.. arguments, "--url", $"{node.Address}"]);
        result.ExitCode.Should().Be(ExitCode.Success, "{0}: {1}", string.Join(' ', arguments), result.Error);
        return result.Error;
    }

    /// <summary>Runs <c>CREATE DATABASE</c> or <c>DROP DATABASE</c>, which must succeed.</summary>
    internal static async Task ChangeAsync(TestNode node, string statement)
    {
        var answer = await node.ExecAsync(statement);
        answer.IsOk.Should().BeTrue(answer.Text);
    }
}
