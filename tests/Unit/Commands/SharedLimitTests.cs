using DistDb.Node.Commands;

namespace DistDb.Tests.Unit.Commands;

public sealed class SharedLimitTests
{
    [Fact]
    public void Token_gets_half_of_what_the_others_leave_and_an_admin_all_of_it()
    {
        var limit = new SharedLimit(100);
        ((string?[])["a", "b", "c", null, "d"]).Select(Fill).Should().Equal(50, 25, 12, 13, 0);
        limit.GiveBack("a", 50);
        Fill("a").Should().Be(25);

        int Fill(string? share) => Enumerable.Range(0, 200).Count(_ => limit.TryTake(share));
    }

    [Fact]
    public void First_request_of_a_token_only_has_to_fit()
    {
        var limit = new SharedLimit(100);
        limit.TryTake("a", 101).Should().BeFalse();
        limit.TryTake("a", 90).Should().BeTrue();
        limit.TryTake("a").Should().BeFalse();
        limit.Taken.Should().Be(90);
    }
}
