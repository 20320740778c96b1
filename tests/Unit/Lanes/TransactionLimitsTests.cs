using DistDb.Node.Cluster;

namespace DistDb.Tests.Unit.Lanes;

public sealed class TransactionLimitsTests
{
    [Theory]
    [InlineData(1, 3)]
    [InlineData(8, 8)]
    [InlineData(64, 16)]
    public void A_larger_request_limit_raises_the_size_of_transactions_on_a_small_node(long requestMiB, long expectedMiB) =>
        new TransactionLimits { BytesMax = 3 << 20 }
            .FitTo(requestMiB << 20)
            .BytesMax.Should()
            .Be(expectedMiB << 20);
}
