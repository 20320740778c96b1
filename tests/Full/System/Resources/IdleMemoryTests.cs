using DistDb.Tests.Support;

namespace DistDb.Tests.System.Resources;

public sealed class IdleMemoryTests
{
    [Fact]
    public async Task Idle_node_releases_the_memory_of_large_requests()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        (await cluster.Master.ExecAsync("CREATE TABLE large (v)")).IsOk.Should().BeTrue();
        for (var i = 0; i < 5; i++)
        {
            (await cluster.Master.ExecAsync("INSERT INTO large VALUES (?)", new string('x', 8 << 20))).IsOk.Should().BeTrue();
        }

        var busy = cluster.Master.MemoryBytes;
        await cluster.WaitUntilAsync("memory is given back", () => Task.FromResult(cluster.Master.MemoryBytes < busy - (64 << 20)));
    }
}
