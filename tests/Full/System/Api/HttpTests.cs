using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using DistDb.Node.Api;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Addresses, methods, headers and body sizes.</summary>
[Collection(nameof(ApiTests))]
public sealed class HttpTests(ApiCluster api)
{
    /// <summary>The default of <c>--max-body</c>.</summary>
    private const int BodyBytesMax = 16 << 20;

    private ProcessCluster Cluster => api.Cluster;

    [Theory]
    [InlineData("GET", "/query", 405, "method_not_allowed")]
    [InlineData("PUT", "/query", 405, "method_not_allowed")]
    [InlineData("DELETE", "/query", 405, "method_not_allowed")]
    [InlineData("POST", "/status", 405, "method_not_allowed")]
    [InlineData("POST", "/health/live", 405, "method_not_allowed")]
    [InlineData("DELETE", "/", 405, "method_not_allowed")]
    [InlineData("GET", "/nowhere", 404, "not_found")]
    [InlineData("POST", "/queries", 404, "not_found")]
    [InlineData("GET", "/../etc/passwd", 404, "not_found")]
    public async Task Unknown_routes_and_methods_are_rejected(string method, string path, int status, string code) =>
        await api.ShouldRefuseAsync(() => Cluster[1].SendAsync(new(new(method), path)), status, code);

    [Theory]
    [InlineData("application/json")]
    [InlineData("application/x-www-form-urlencoded")]
    [InlineData("text/plain; charset=utf-16")]
    [InlineData("multipart/form-data")]
    public async Task Content_type_of_requests_is_ignored(string contentType)
    {
        var content = new ByteArrayContent(Encoding.UTF8.GetBytes("""{"command":"query","query":"SELECT 'ż'"}"""));
        content.Headers.ContentType = MediaTypeHeaderValue.Parse(contentType);
        var answer = await Cluster[1].SendAsync(new(HttpMethod.Post, "/query") { Content = content });
        answer.Rows.Should().Be("""[["ż"]]""");
        answer.ContentType.Should().Be("application/json");
    }

    [Theory]
    [InlineData("/query", """{"command":"query","query":"SELECT 1"}""")]
    [InlineData("/query?pretty", """{"command":"query","query":"SELECT 1"}""")]
    [InlineData("/query", """{"command":"query","query":"SELECT hex(zeroblob(200000))"}""")]
    [InlineData("/query", """{"command":"exec","transaction":[{"query":"SELECT 1"}]}""")]
    [InlineData("/query", "no JSON")]
    [InlineData("/v2/pipeline", """{"requests":[{"type":"execute","stmt":{"sql":"SELECT 1"}}]}""")]
    [InlineData("/v2/pipeline", """{"requests":[{"type":"execute","stmt":{"sql":"SELECT hex(zeroblob(200000))"}}]}""")]
    [InlineData("/v3/cursor", """{"batch":{"steps":[{"stmt":{"sql":"SELECT 1"}}]}}""")]
    [InlineData("/status", null)]
    [InlineData("/cluster", null)]
    [InlineData("/health/ready", null)]
    [InlineData("/openapi/v1.json", null)]
    [InlineData("/nowhere", null)]
    public async Task Json_responses_end_with_one_newline(string path, string? body) =>
        (await (body is null ? Cluster[1].GetAsync(path) : Cluster[1].PostAsync(path, body))).Text.Should().EndWith("}\n");

    [Fact]
    public async Task A_forwarded_response_ends_with_one_newline()
    {
        var begun = await Cluster[1].PostAsync("/transactions", """{"mode":"read_only"}""");

        var ended = await Cluster[2].PostAsync($"/transactions/{begun.Json.GetProperty("id")}", """{"rollback":true}""");

        ended.IsOk.Should().BeTrue(ended.Text);
        begun.Text.Should().EndWith("}\n");
        ended.Text.Should().EndWith("}\n");
    }

    [Fact]
    public async Task Nodes_report_health_status_and_cluster_members()
    {
        foreach (var node in Cluster.Nodes)
        {
            (await node.GetAsync("/health/live")).Status.Should().Be(200);
            (await node.GetAsync("/health/ready")).Status.Should().Be(200);
            var answer = await node.GetAsync("/status");
            JsonSerializer
                .Serialize(JsonSerializer.Deserialize(answer.Text, ApiJsonContext.Default.NodeStatus), ApiJsonContext.Default.NodeStatus)
                .Should()
                .Be(answer.Text.TrimEnd(), "a node writes its own status by a context of its own, and everybody reads it by this one");
            var status = answer.Json;
            status.GetProperty("id").GetInt32().Should().Be(node.Id);
            status.GetProperty("role").GetString().Should().Be(node == Cluster.Master ? "master" : "node");
            status.GetProperty("peers").GetArrayLength().Should().Be(2);
            await Cluster.WaitUntilAsync("all nodes are reachable", async () =>
                (await node.GetAsync("/cluster"))
                    .Json.GetProperty("nodes")
                    .EnumerateArray()
                    .All(n => n.GetProperty("reachable").GetBoolean())
            );
            (await node.GetAsync("/")).Text.Should().Contain($"node {node.Id}");
        }
    }

    [Fact]
    public async Task Request_body_of_the_maximum_size_is_replicated()
    {
        (await Cluster.Master.ExecAsync("CREATE TABLE IF NOT EXISTS big (v)")).IsOk.Should().BeTrue();

        // A follower also has to forward the body.
        var leader = await Cluster.FindLeaderAsync();
        var receivers = Cluster.Nodes.OrderBy(node => node == leader).Take(TestSize.Of(small: 1, large: 3)).ToList();
        foreach (var node in receivers)
        {
            var body = Body(BodyBytesMax, $"big {node.Id}");
            body.Length.Should().Be(BodyBytesMax);

            // On a slow machine the request may time out. It has an idempotency key, so it is safe to retry.
            await Cluster.WaitUntilAsync(
                "it is stored",
                async () =>
                {
                    var answer = await node.PostAsync(body);
                    answer.Code.Should().BeOneOf(null, "timeout", "outcome_unknown", "no_quorum");
                    return answer.IsOk;
                },
                TimeSpan.FromMinutes(3)
            );
        }

        await Cluster.ConvergeAsync();
        foreach (var node in Cluster.Nodes)
        {
            (await node.QueryAsync("SELECT count(*), min(length(v)) > 16000000 FROM big")).Rows.Should().Be($"[[{receivers.Count},1]]");
        }

        // A value of this size can also be read.
        (await Cluster[1].QueryAsync("SELECT v FROM big LIMIT 1")).Scalar.GetString()!.Length.Should().BeGreaterThan(16_000_000);
        (await Cluster.Master.ExecAsync("DROP TABLE big")).IsOk.Should().BeTrue();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Oversized_request_body_is_rejected_with_413(bool isChunked)
    {
        var answer = await api.ShouldRefuseAsync(
            async () =>
            {
                using var request = new HttpRequestMessage(HttpMethod.Post, "/query")
                {
                    Content = new ByteArrayContent(Body(BodyBytesMax + 1, "too big")),
                };
                request.Headers.TransferEncodingChunked = isChunked;
                request.Headers.ExpectContinue = true;
                return await Cluster[1].SendAsync(request);
            },
            413,
            "too_large"
        );
        answer.Detail.Should().Contain("--max-body");
    }

    [Fact]
    public async Task Transaction_with_too_many_statements_is_rejected_with_413()
    {
        var statements = string.Join(',', Enumerable.Repeat("""{"query":"SELECT 1"}""", 10_001));
        await api.ShouldRefuseAsync(
            () => Cluster[1].PostAsync($$"""{"command":"exec","transaction":[{{statements}}]}"""),
            413,
            "too_large"
        );
    }

    [Fact]
    public async Task Oversized_row_is_rejected_with_413()
    {
        var answer = await api.ShouldRefuseAsync(
            () => Cluster[1].QueryAsync("SELECT zeroblob(50000000), zeroblob(50000000)"),
            413,
            "too_large"
        );
        answer.Detail.Should().Contain("--max-result").And.Contain("substr()");
    }

    /// <summary>An insert with a body of the given size.</summary>
    private static byte[] Body(int bytes, string id)
    {
        var head = Encoding.UTF8.GetBytes($$"""{"command":"exec","id":"{{id}}","query":"INSERT INTO big VALUES (?)","params":[" """);
        var tail = Encoding.UTF8.GetBytes("\"]}");
        return [.. head, .. Enumerable.Repeat((byte)'x', bytes - head.Length - tail.Length), .. tail];
    }
}
