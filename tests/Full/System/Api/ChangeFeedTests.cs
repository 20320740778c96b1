using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>A change feed while nodes fail.</summary>
public sealed class ChangeFeedTests
{
    [Fact]
    public async Task A_feed_reports_while_its_node_reaches_no_majority()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        using var stream = await EventStream.OpenAsync(cluster[1].Address, "/changes", null);
        (await NextAsync()).Should().Be("start");

        cluster.Master.Kill();
        (await NextAsync()).Should().Be("disconnected");
        cluster.Master.Start();
        (await NextAsync()).Should().Be("connected");

        async Task<string?> NextAsync() => (await stream.NextAsync().WaitAsync(TimeSpan.FromMinutes(1)))?.Name;
    }

    [Theory]
    [InlineData("/changes")]
    [InlineData("/events")]
    public async Task A_temporary_refusal_makes_an_EventSource_reconnect(string path)
    {
        // Until the cluster has formed and stored its first token, the node refuses all clients.
        var environment = new Dictionary<string, string> { ["DISTDB_TOKEN"] = new('t', 40) };
        await using var cluster = ProcessCluster.Create(1, _ => [], _ => environment);
        cluster.Master.Start();
        await Wait.ForAsync(() => cluster.Master.Log.Should().Contain("node 0 of"));
        (await cluster.Master.GetAsync(path)).Code.Should().Be("not_ready");
        using var browser = new HttpClient { BaseAddress = cluster.Master.Address };
        browser.DefaultRequestHeaders.Add("Accept", "text/event-stream");

        using var refusal = await browser.GetAsync(new Uri(path, UriKind.Relative));
        using var other = await browser.GetAsync(new Uri("/status", UriKind.Relative));

        ((int)refusal.StatusCode, refusal.Content.Headers.ContentType?.MediaType).Should().Be((200, "text/event-stream"));
        (await refusal.Content.ReadAsStringAsync()).Should().StartWith("retry: 1000\n: not_ready: ").And.NotContain("\n\n");
        ((int)other.StatusCode).Should().Be(503);
    }

    [Fact]
    public async Task A_permanent_refusal_ends_an_EventSource()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0);

        var answer = await cluster.Master.SendAsync(
            new(HttpMethod.Get, "/changes?database=none") { Headers = { { "Accept", "text/event-stream" } } }
        );

        answer.Code.Should().Be("no_such_database");
    }
}
