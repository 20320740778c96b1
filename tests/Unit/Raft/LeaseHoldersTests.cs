using DistDb.Node.Raft;

namespace DistDb.Tests.Unit.Raft;

/// <summary>The rules of leases that random clusters reach too rarely (docs/design/transactions.md).</summary>
public sealed class LeaseHoldersTests
{
    private readonly LeaseHolders _holders = new(earlierEndAt: TimeSpan.Zero);
    private readonly Dictionary<NodeId, Progress> _noMembers = [];

    [Fact]
    public void Holder_that_was_removed_delays_commits_until_its_lease_is_over_on_a_slower_clock()
    {
        _holders.TryGrant(new(1), lag: 0, TimeSpan.Zero).Should().BeTrue();

        _holders.Limit(new(5), _noMembers, 1.25 * LeaseHolders.LeaseTime).Should().Be(LogIndex.Zero);
        _holders.Limit(new(5), _noMembers, LeaseHolders.HoldTime).Should().Be(new LogIndex(5));
    }

    [Fact]
    public void Distant_holder_delays_few_of_rare_writes()
    {
        var delayedCount = 0;
        for (var write = 1; write <= 200; write++)
        {
            var now = TimeSpan.FromSeconds(3 * write);
            _ = _holders.TryGrant(new(1), lag: 0, now);
            delayedCount += _holders.Limit(new(write), _noMembers, now).Value < write ? 1 : 0;
            _ = _holders.Limit(new(write), _noMembers, now + LeaseHolders.HoldTime);
        }

        delayedCount.Should().BeInRange(5, 20);
    }

    [Fact]
    public void Delays_after_a_refusal_do_not_cause_the_next_one()
    {
        Dictionary<NodeId, Progress> followers = new() { [new(1)] = new(LogIndex.Zero) };
        var (now, index) = (TimeSpan.Zero, LogIndex.Zero);
        while (_holders.TryGrant(new(1), lag: 0, now))
        {
            Commit(delayMs: 20);
        }

        Commit(delayMs: 20);
        now += TimeSpan.FromSeconds(1);
        _holders.TryGrant(new(1), lag: 0, now).Should().BeTrue();
        Commit(delayMs: 0);

        _holders.TryGrant(new(1), lag: 0, now).Should().BeTrue();

        void Commit(int delayMs)
        {
            _ = _holders.Limit(index = index.Next, followers, now);
            followers[new(1)].Accepted(index);
            _ = _holders.Limit(index, followers, now += TimeSpan.FromMilliseconds(delayMs));
        }
    }
}
