using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Backups;

/// <summary>A single node with the extensions of <see cref="OddContent"/>, shared by all tests of a class.</summary>
public sealed class ExtendedNode : IAsyncLifetime
{
    private ProcessCluster? _cluster;

    /// <summary>The folder with the extensions.</summary>
    public string Extensions { get; } = Directory.CreateTempSubdirectory("distdb-extensions-").FullName;

    internal ProcessNode Node => _cluster!.Master;

    public async ValueTask InitializeAsync()
    {
        await OddContent.CompileExtensionsAsync(Extensions);
        _cluster = await ProcessCluster.StartAsync(0, "--extensions", Extensions);
    }

    public async ValueTask DisposeAsync()
    {
        await (_cluster?.DisposeAsync() ?? default);
        Directory.Delete(Extensions, recursive: true);
    }

    /// <summary>Runs a tool, which must succeed, and returns its standard error.</summary>
    internal static async Task<string> RunToolAsync(ProcessNode node, params string[] arguments)
    {
        var result = await FakeCluster.RunToolAsync([.. arguments, "--url", $"{node.Address}"]);
        result.ExitCode.Should().Be(ExitCode.Success, "{0}: {1}", string.Join(' ', arguments), result.Error);
        return result.Error;
    }

    /// <summary>Runs <c>CREATE DATABASE</c> or <c>DROP DATABASE</c>, which must succeed.</summary>
    internal static async Task ChangeAsync(ProcessNode node, string statement)
    {
        var answer = await node.ExecAsync(statement);
        answer.IsOk.Should().BeTrue(answer.Text);
    }
}
