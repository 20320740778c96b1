using System.Text.Json;
using System.Text.Json.Nodes;
using DistDb.Tests.Harness.Soak;

namespace DistDb.Tests.Integration.Harness;

/// <summary>Which nodes a soak run expects to commit writes.</summary>
[Trait("Suite", "large")]
public sealed class NodeHealthTests
{
    private readonly NodeHealth _health = new();

    [Theory]
    [InlineData("{}", true)]
    [InlineData("""{"last_log_index":499}""", true)]
    [InlineData("""{"last_log_index":498}""", false)]
    [InlineData("""{"last_log_index":498,"leader":null}""", true)]
    [InlineData("""{"snapshot":{"arrived_bytes":0,"total_bytes":4096},"leader":null}""", false)]
    [InlineData("""{"suffrage":"learner"}""", false)]
    [InlineData("""{"cluster_id":null}""", false)]
    [InlineData("""{"repair":{}}""", false)]
    public void A_follower_is_healthy_if_it_votes_and_can_append_the_leaders_entries(string changes, bool isHealthy)
    {
        _health.Observe(Status("""{"id":0,"first_log_index":500}""")).Should().BeTrue();

        _health.Observe(Status(changes)).Should().Be(isHealthy);
    }

    private static JsonElement Status(string changes)
    {
        var status = JsonNode.Parse(
            """{"id":1,"suffrage":"voter","cluster_id":"a","leader":0,"first_log_index":1,"last_log_index":800}"""
        )!;
        foreach (var (name, value) in JsonNode.Parse(changes)!.AsObject())
        {
            status[name] = value?.DeepClone();
        }

        return JsonElement.Parse(status.ToJsonString());
    }
}
