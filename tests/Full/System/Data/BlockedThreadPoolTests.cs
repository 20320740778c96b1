using System.Diagnostics;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary>
/// A blocking call never needs the thread pool (docs/design/dotnet.md). Each test runs a <see cref="BlockedApplication"/>.
/// </summary>
public sealed class BlockedThreadPoolTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-blocked-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task Blocking_calls_connect_with_TLS_and_fail_over_without_the_thread_pool()
    {
        using var authority = new TestAuthority();
        authority.Issue("localhost", "127.0.0.1");
        await using var cluster = ProcessCluster.Create(
            2,
            _ => [.. authority.Options, "--slow-elections", "--transaction-idle", $"{BlockedApplication.IdleSeconds}s"],
            trust: authority.Trust
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        var servers = string.Join(',', cluster.Nodes.Select(node => $"https://localhost:{node.Address.Port}"));

        // A frozen node closes no connection, so the application has to notice its silence.
        await RunAsync(["remote", $"Servers={servers};Ca={authority.CaPath}"], freezeFirstNode: cluster.Master.Pause);
    }

    [Theory]
    [Trait("Suite", "large")]
    [InlineData(1)]
    [InlineData(3)]
    public Task Blocking_calls_to_an_embedded_node_do_not_need_the_thread_pool(int nodeCount) =>
        RunAsync(["embedded", $"{nodeCount}", $"{FreePorts.Find(nodeCount)}"]);

    private async Task RunAsync(string[] arguments, Action? freezeFirstNode = null)
    {
        using var process = Process.Start(
            new ProcessStartInfo("dotnet", [typeof(Program).Assembly.Location, "blocked-pool", .. arguments])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                WorkingDirectory = _folder.FullName,
                Environment = { ["DOTNET_ThreadPool_ForceMinWorkerThreads"] = "0" },
            }
        )!;
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(3));
        using var killing = limit.Token.Register(process.Kill);
        var errors = process.StandardError.ReadToEndAsync();
        List<string> steps = [];
        while (await process.StandardOutput.ReadLineAsync() is { } step)
        {
            steps.Add(step);
            if (step == BlockedApplication.FreezeRequest)
            {
                freezeFirstNode!();
                await process.StandardInput.WriteLineAsync();
            }
        }

        steps.Should().EndWith("done", await errors);
    }
}
