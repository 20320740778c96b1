using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>Stopping nodes during startup.</summary>
public sealed class StopDuringStartupTests
{
    private const int SigTermExitCode = 128 + 15;

    [Fact]
    public async Task Stopping_a_node_during_startup_is_not_an_error()
    {
        // Stop at a different moment of the startup each time.
        for (var i = 0; i < 8; i++)
        {
            await using var cluster = ProcessCluster.Create(0, _ => []);
            var node = cluster.Master;
            node.Start();
            await cluster.WaitUntilAsync("it has opened its database", () => File.Exists(node.DatabasePath));
            await Task.Delay(i * 20);

            // Before the signal handler is installed, SIGTERM kills the process.
            (await node.StopAsync()).Should().BeOneOf([0, SigTermExitCode], node.Log);
        }
    }
}
