using System.Collections.Concurrent;
using System.Diagnostics;
using DistDb.Node.Cluster;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Api;

/// <summary>The spans of a write belong to the client's trace, whichever node created them.</summary>
public sealed class TraceTests : IDisposable
{
    private const string TraceParent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    private readonly ConcurrentQueue<Activity> _ended = new();
    private readonly ActivityListener _listener;

    public TraceTests()
    {
        _listener = new()
        {
            ShouldListenTo = source => source.Name == NodeTracing.SourceName,
            Sample = (ref ActivityCreationOptions<ActivityContext> options) =>
                options.Parent.TraceFlags.HasFlag(ActivityTraceFlags.Recorded)
                    ? ActivitySamplingResult.AllDataAndRecorded
                    : ActivitySamplingResult.PropagationData,
            ActivityStopped = _ended.Enqueue,
        };
        ActivitySource.AddActivityListener(_listener);
    }

    public void Dispose() => _listener.Dispose();

    [Scenario]
    public async Task Traces_of_forwarded_writes_include_spans_of_the_leader()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using (var request = NodeTracing.StartRequest("POST", "/query", TraceParent, null))
        {
            (await cluster[1].WriteAsync("main", [ScenarioCluster.Sql("INSERT INTO w VALUES ('traced', 1)")], false, null, default))
                .Should()
                .BeOfType<WriteResult.Done>();
        }

        await cluster.UntilAsync(() => Spans().Count == 6, "all spans have ended");
        var spans = Spans();
        spans.Select(s => s.OperationName).Should().BeEquivalentTo("POST /query", "forward", "execute", "replicate", "apply", "apply");
        var (root, forward) = (spans.Single(s => s.OperationName == "POST /query"), spans.Single(s => s.OperationName == "forward"));
        root.ParentSpanId.ToHexString().Should().Be("b7ad6b7169203331");
        forward.ParentSpanId.Should().Be(root.SpanId);
        forward.GetTagItem("distdb.leader").Should().Be(0);
        spans
            .Where(s => s != root && s != forward)
            .Should()
            .OnlyContain(s => s.ParentSpanId == forward.SpanId && s.Duration >= TimeSpan.Zero);
        spans
            .Where(s => s.OperationName == "apply")
            .Select(s => s.GetTagItem("distdb.index"))
            .Distinct()
            .Should()
            .ContainSingle("it is the same entry at the leader and at the origin");
    }

    [Scenario]
    public async Task Traces_of_writes_at_the_leader_contain_no_forward_span()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        using (NodeTracing.StartRequest("POST", "/query", TraceParent.Replace("319c", "319d", StringComparison.Ordinal), null))
        {
            (await cluster[0].WriteAsync("main", [ScenarioCluster.Sql("INSERT INTO w VALUES ('traced', 1)")], false, null, default))
                .Should()
                .BeOfType<WriteResult.Done>();
            (await cluster[0].Reads.QueryAsync("main", ScenarioCluster.Sql("SELECT 1"), default, new(TimeSpan.FromSeconds(10)), default))
                .Should()
                .BeOfType<QueryResult.Done>();
        }

        await cluster.UntilAsync(() => Spans("319d").Count == 5, "all spans have ended");
        Spans("319d").Select(s => s.OperationName).Should().BeEquivalentTo("POST /query", "execute", "replicate", "apply", "query");
    }

    [Theory]
    [InlineData(null)]
    [InlineData("nonsense")]
    [InlineData("00-00000000000000000000000000000000-b7ad6b7169203331-01")]
    public void Requests_without_a_valid_trace_parent_start_a_new_trace(string? traceParent)
    {
        using var outer = new Activity("the web server's").Start();
        using var request = NodeTracing.StartRequest("POST", "/query", traceParent, null);
        request!.ParentSpanId.Should().Be(default(ActivitySpanId));
        request.TraceId.Should().NotBe(outer.TraceId);
    }

    private List<Activity> Spans(string end = "319c") =>
        [.. _ended.Where(s => s.TraceId.ToHexString().EndsWith(end, StringComparison.Ordinal))];
}
