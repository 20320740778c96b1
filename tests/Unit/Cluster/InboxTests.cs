using DistDb.Node.Cluster.Consensus;

namespace DistDb.Tests.Unit.Cluster;

public sealed class InboxTests
{
    [Fact]
    public void All_waiting_items_are_drained_in_order()
    {
        var inbox = new Inbox<int>(10);
        inbox.TryPost(1).Should().BeTrue();
        inbox.Post(2);
        inbox.TryPost(3).Should().BeTrue();
        var items = inbox.Drain([]);
        items.Should().Equal(1, 2, 3);
        items.Clear();
        inbox.Drain(items).Should().BeEmpty();
    }

    [Fact]
    public void A_full_inbox_rejects_only_optional_items()
    {
        var inbox = new Inbox<int>(2);
        inbox.TryPost(1).Should().BeTrue();
        inbox.TryPost(2).Should().BeTrue();
        inbox.TryPost(3).Should().BeFalse();
        inbox.Post(4);
        inbox.Drain([]).Should().Equal(1, 2, 4);
        inbox.TryPost(5).Should().BeTrue();
    }
}
