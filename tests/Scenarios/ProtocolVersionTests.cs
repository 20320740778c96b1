using DistDb.Node.Commands;
using DistDb.Node.Replication.Writes;

namespace DistDb.Tests.Scenarios;

public sealed class ProtocolVersionTests
{
    [Scenario]
    public async Task Operations_are_rejected_until_all_members_support_them()
    {
        await using var cluster = await ScenarioCluster.StartAsync();

        var result = await cluster[0]
            .Writes.WriteAsync(new() { Operation = new FutureOperation() }, TimeSpan.FromMinutes(1), null, default);

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain("node 1 is older");
    }

    [Fact]
    public void New_operations_declare_their_protocol_version() =>
        typeof(Operation)
            .Assembly.GetTypes()
            .Where(t => t.IsSubclassOf(typeof(Operation)) && t.GetProperty(nameof(Operation.Protocol))!.DeclaringType != t)
            .Should()
            .HaveCount(14, "the first version has these, and older nodes would stop at any other");

    private sealed record FutureOperation : Operation
    {
        public override int Protocol => ProtocolVersion.Current + 1;
    }
}
