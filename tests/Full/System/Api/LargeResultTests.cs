using System.Globalization;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Results are streamed: the node's memory could not hold them.</summary>
public sealed class LargeResultTests(ITestOutputHelper output) : IAsyncLifetime
{
    /// <summary>Limit for the node's managed heap; much too small for a result of 300 MB and its copies.</summary>
    private const long HeapBytesMax = 160 << 20;

    /// <summary>Limit for the whole process, including code and SQLite.</summary>
    private const long MemoryBytesMax = 320 << 20;

    private const string Numbers = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c)";

    private ProcessCluster _cluster = null!;

    private ProcessNode Node => _cluster.Master;

    public async ValueTask InitializeAsync()
    {
        var heap = HeapBytesMax.ToString("X", CultureInfo.InvariantCulture);
        _cluster = ProcessCluster.Create(
            0,
            _ => ["--timeout", "120s", "--readers", "2"],
            _ => new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = heap }
        );
        _cluster.StartAll();
        await _cluster.WaitUntilReadyAsync();
    }

    public async ValueTask DisposeAsync()
    {
        output.WriteLine(_cluster.Logs);
        await _cluster.DisposeAsync();
    }

    [Theory]
    [InlineData(1_000_000, 20, Traits = ["Suite", "large"])]
    [InlineData(300, 1_000_000)]
    public async Task Large_results_are_streamed_with_bounded_memory(int rowCount, int textLength)
    {
        using var response = await Node.BeginAsync(Query($"SELECT n, printf('%.*c', {textLength}, 'x') AS t FROM c LIMIT {rowCount}"));
        response.IsSuccessStatusCode.Should().BeTrue();
        var bytes = await DrainAsync(response);
        bytes.Should().BeGreaterThan((long)rowCount * textLength);
        output.WriteLine($"{bytes >> 20} MiB; peak memory {Node.PeakMemoryBytes >> 20} MiB");
        Node.PeakMemoryBytes.Should().BeLessThan(MemoryBytesMax);
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Streamed_and_small_results_have_the_same_JSON_format()
    {
        var answer = await Node.PostAsync(Query("SELECT n, 'text' AS t FROM c LIMIT 100000"));
        answer.Json.EnumerateObject().Select(p => p.Name).Should().Equal("columns", "types", "rows", "index", "node", "elapsed_ms");
        answer.Json.GetProperty("types").GetRawText().Should().Be("""["INTEGER","TEXT"]""");
        answer.Json.GetProperty("rows").EnumerateArray().Select(r => r[0].GetInt32()).Should().Equal(Enumerable.Range(1, 100_000));

        var request = new HttpRequestMessage(HttpMethod.Post, "/query?objects&pretty")
        {
            Content = new StringContent(Query("SELECT n FROM c LIMIT 100000")),
        };
        var objects = await Node.SendAsync(request);
        objects.Text.Should().Contain("\n    {\n      \"n\": 100000\n    }");
        objects.Json.GetProperty("rows").GetArrayLength().Should().Be(100_000);
    }

    [Fact]
    public async Task CSV_response_has_index_and_node_headers()
    {
        using var response = await Node.BeginAsync(Query("SELECT n, NULL AS e FROM c LIMIT 100000"), "text/csv");
        response.Content.Headers.ContentType!.MediaType.Should().Be("text/csv");
        response.Headers.GetValues("X-DistDb-Node").Should().Equal("0");
        response.Headers.GetValues("X-DistDb-Index").Should().ContainSingle(i => long.Parse(i, CultureInfo.InvariantCulture) > 0);
        var lines = (await response.Content.ReadAsStringAsync()).Split("\r\n");
        lines.Should().HaveCount(100_002);
        (lines[0], lines[1], lines[100_000], lines[100_001]).Should().Be(("n,e", "1,", "100000,", ""));
    }

    /// <summary>The lengths of these results include those of Kestrel's first buffers.</summary>
    [Fact]
    [Trait("Suite", "large")]
    public async Task Small_results_of_any_length_are_sent_as_CSV()
    {
        foreach (var length in Enumerable.Range(1, 300).Concat(Enumerable.Range(3_800, 400)))
        {
            var text = new string('x', length);
            using var response = await Node.BeginAsync(Query($"SELECT '{text}' AS a, 2 AS b"), "text/csv");
            (await response.Content.ReadAsStringAsync()).Should().Be($"a,b\r\n{text},2\r\n");
        }
    }

    [Fact]
    public async Task Error_while_streaming_aborts_the_response()
    {
        using var response = await Node.BeginAsync(Query("SELECT iif(n = 500000, abs(-9223372036854775808), n) FROM c LIMIT 1000000"));
        response.IsSuccessStatusCode.Should().BeTrue("the first rows are on their way");
        await FluentActions.Awaiting(() => DrainAsync(response)).Should().ThrowAsync<Exception>("a part must not look like the whole");
        await _cluster.WaitUntilAsync("the node's log says why", () => Node.Log.Contains("SQLite's code 1;", StringComparison.Ordinal));

        var small = await Node.PostAsync(Query("SELECT iif(n = 500, abs(-9223372036854775808), n) FROM c LIMIT 1000"));
        (small.Status, small.Code).Should().Be((400, "sql_error"));
    }

    [Fact]
    public async Task Stalled_clients_release_their_readers_after_the_timeout()
    {
        var slow = new List<HttpResponseMessage>();
        for (var i = 0; i < 2; i++)
        {
            slow.Add(await Node.BeginAsync(Query("SELECT n, zeroblob(1000) FROM c", """, "timeout_ms": 2000""")));
        }

        (await Node.QueryAsync("SELECT 1")).IsOk.Should().BeTrue("it waits for its turn");
        foreach (var response in slow)
        {
            await FluentActions.Awaiting(() => DrainAsync(response)).Should().ThrowAsync<Exception>();
            response.Dispose();
        }
    }

    [Fact]
    public async Task Disconnected_clients_release_their_readers_immediately()
    {
        for (var i = 0; i < 10; i++)
        {
            (await Node.BeginAsync(Query("SELECT n, zeroblob(1000) FROM c"))).Dispose();
        }

        (await Node.QueryAsync("SELECT 1")).IsOk.Should().BeTrue();
    }

    [Fact]
    public async Task Result_exceeding_max_rows_is_rejected()
    {
        (await Node.PostAsync(Query("SELECT n FROM c LIMIT 20000", """, "max_rows": 20000""")))
            .Json.GetProperty("rows")
            .GetArrayLength()
            .Should()
            .Be(20_000);
        var answer = await Node.PostAsync(Query("SELECT n FROM c", """, "max_rows": 20000"""));
        (answer.Status, answer.Code).Should().Be((413, "too_large"));
        answer.Detail.Should().Contain("20000").And.Contain("LIMIT");
    }

    [Fact]
    public async Task Requests_can_have_their_own_timeout()
    {
        var read = await Node.PostAsync(Query("SELECT count(*) FROM c", """, "timeout_ms": 50"""));
        (read.Status, read.Code).Should().Be((408, "timeout"));
        var write = await Node.PostAsync(
            Json("exec", $"CREATE TABLE long AS {Numbers} SELECT n FROM c WHERE n < 0", """, "timeout_ms": 50""")
        );
        (write.Status, write.Code).Should().Be((408, "timeout"));
        foreach (
            var (field, detail) in ((string, string)[])
                [
                    ("\"timeout_ms\": 0", "timeout_ms"),
                    ("\"timeout_ms\": \"1\"", "timeout_ms"),
                    ("\"max_rows\": 0", "max_rows"),
                    ("\"max_rows\": 1.5", "max_rows"),
                ]
        )
        {
            var answer = await Node.PostAsync(Query("SELECT n FROM c LIMIT 1", ", " + field));
            (answer.Status, answer.Code).Should().Be((400, "bad_request"), field);
            answer.Detail.Should().Contain(detail);
        }

        (await Node.PostAsync(Json("exec", "CREATE TABLE x (a)", """, "max_rows": 1"""))).Code.Should().Be("bad_request");
    }

    private static string Query(string select, string more = "") => Json("query", $"{Numbers} {select}", more);

    private static string Json(string command, string sql, string more) =>
        $$"""{"command": "{{command}}", "query": {{JsonSerializer.Serialize(sql)}}{{more}}}""";

    private static async Task<long> DrainAsync(HttpResponseMessage response)
    {
        await using var body = await response.Content.ReadAsStreamAsync();
        var buffer = new byte[1 << 16];
        long total = 0;
        for (int count; (count = await body.ReadAsync(buffer)) > 0; total += count) { }

        return total;
    }
}
