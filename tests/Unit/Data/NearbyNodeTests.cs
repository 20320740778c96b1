using DistDb.Data;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Data;

/// <summary>Which server a client prefers because it is on its machine. Nothing is sent to these addresses.</summary>
public sealed class NearbyNodeTests
{
    private readonly FakeTimeProvider _time = new();
    private bool _isReady = true;

    [Theory]
    [InlineData("203.0.113.1,localhost,203.0.113.2", 1)]
    [InlineData("203.0.113.1,203.0.113.2,[::1]", 2)]
    [InlineData("203.0.113.1,203.0.113.2", null)]
    [InlineData("127.0.0.1:1,127.0.0.1:2", null)]
    public async Task Server_on_this_machine_is_preferred_unless_all_are(string hosts, int? expected) =>
        (await FindAsync(Create(hosts))).Should().Be(expected);

    [Fact]
    public async Task Server_that_has_failed_is_preferred_again_when_it_is_ready()
    {
        var nearby = Create("203.0.113.1,127.0.0.1");
        nearby.Forget((await FindAsync(nearby))!.Value);
        (await FindAsync(nearby)).Should().BeNull();

        foreach (var isReady in (bool[])[false, true])
        {
            _isReady = isReady;
            _time.Advance(TimeSpan.FromSeconds(10));
            (await FindAsync(nearby)).Should().Be(isReady ? 1 : null);
        }
    }

    private static async Task<int?> FindAsync(NearbyNode nearby)
    {
        _ = nearby.Find();
        await nearby.Search;
        return nearby.Find();
    }

    private NearbyNode Create(string hosts) =>
        new([.. hosts.Split(',').Select(host => new Uri($"http://{host}"))], _ => Task.FromResult(_isReady), _time);
}
