using DistDb.Node.Commands;
using DistDb.Node.Lanes;

namespace DistDb.Tests.Unit.Lanes;

public sealed class WriteLimitsTests
{
    private readonly WriteLimits _waiting = new(countMax: 10, bytesMax: 1000);

    [Theory]
    [InlineData(501)]
    [InlineData(1000)]
    [InlineData(5000)]
    public void One_large_write_of_a_token_leaves_half_of_the_limit_to_others(long bytes)
    {
        _waiting.Allows(Of("a"), bytes).Should().BeTrue();
        _waiting.Add(Of("a"), bytes);

        _waiting.Bytes.Should().Be(bytes);
        _waiting.Allows(Of("a"), 1).Should().BeFalse();
        _waiting.Allows(Of("b"), 500).Should().BeTrue();
        _waiting.Allows(Of("b"), 501).Should().BeFalse();

        _waiting.Add(Of("b"), 100);
        _waiting.Remove(Of("a"), bytes);
        _waiting.Bytes.Should().Be(100);
        _waiting.Allows(Of("a"), 900).Should().BeTrue();
        _waiting.Allows(Of("a"), 901).Should().BeFalse();
    }

    [Fact]
    public void A_client_without_a_share_may_use_the_whole_limit()
    {
        _waiting.Add(new(), 900);

        _waiting.Allows(new(), 100).Should().BeTrue();
        _waiting.Allows(Of("a"), 101).Should().BeFalse();
    }

    private static WriteCommand Of(string token) => new() { TokenId = token, Role = TokenRole.Write };
}
