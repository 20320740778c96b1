using DistDb.Data;

namespace DistDb.Tests.Unit.Data;

/// <summary>What the provider concludes from the responses to writes.</summary>
public sealed class LeaderFinderTests
{
    [Fact]
    public void Server_is_preferred_until_it_names_another_leader_or_fails()
    {
        // No server responds to the search.
        var finder = new LeaderFinder(3, _ => new TaskCompletionSource<int?>().Task);

        finder.OnResponse(place: 2, node: 7, leader: 7);
        finder.OnResponse(place: 0, node: 5, leader: 7);
        finder.Forget(1);
        finder.Place.Should().Be(2);

        finder.OnResponse(place: 2, node: 7, leader: 5);
        finder.Place.Should().BeNull();

        finder.OnResponse(place: 0, node: 5, leader: 5);
        finder.Forget(0);
        finder.Place.Should().BeNull();
    }

    [Fact]
    public void Leader_outside_of_the_servers_is_not_preferred()
    {
        var finder = new LeaderFinder(2, _ => Task.FromResult<int?>(null));

        finder.OnResponse(place: -1, node: 0, leader: 0);

        finder.Place.Should().BeNull();
    }
}
