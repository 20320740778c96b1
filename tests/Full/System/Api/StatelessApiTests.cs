using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>libSQL's older API, which its JDBC driver uses.</summary>
public sealed class StatelessApiTests(ApiCluster api) : IClassFixture<ApiCluster>
{
    private ProcessNode Node => api.Cluster[1];

    [Theory]
    [InlineData("/")]
    [InlineData("/db/main")]
    [InlineData("/db/main/")]
    public async Task Statements_return_plain_values(string path)
    {
        var answer = await Node.PostAsync(
            path,
            """
            {"replication_index":null,"statements":["SELECT 1 AS one",
            {"q":"SELECT ?, ?, ?, ?, ?, ?","params":[9223372036854775807,1.0,"ä",null,true,{"base64":"AQI"}]},
            {"q":"SELECT :a, @b","params":{"a":1,"@b":2}}]}
            """
        );

        var results = answer.Json.EnumerateArray().Select(r => r.GetProperty("results")).ToList();
        results[0].GetProperty("columns").GetRawText().Should().Be("""["one"]""");
        results
            .Select(r => r.GetProperty("rows").GetRawText())
            .Should()
            .Equal("[[1]]", """[[9223372036854775807,1.0,"ä",null,1,{"base64":"AQI"}]]""", "[[1,2]]");
    }

    [Fact]
    public async Task Statements_are_one_transaction()
    {
        const string Insert = "\"INSERT INTO t (id, a) VALUES (800, 800)\"";
        var failed = await Node.PostAsync("/", $$"""{"statements":[{{Insert}},{{Insert}}]}""");
        failed.Status.Should().Be(400);
        failed.Json.GetProperty("error").GetString().Should().Contain("UNIQUE constraint failed");

        var done = await Node.PostAsync("/", $$"""{"statements":["BEGIN",{{Insert}},"COMMIT"]}""");
        done.Json.EnumerateArray().Select(r => r.GetProperty("results").GetProperty("rows_written").GetInt32()).Should().Equal(0, 1, 0);
    }

    [Theory]
    [InlineData("/", """{"statements":["BEGIN"]}""", 400, "one transaction")]
    [InlineData("/", """{"statements":["DELETE FROM t","COMMIT","SELECT 1"]}""", 400, "one transaction")]
    [InlineData("/", """{"statements":"SELECT 1"}""", 400, "must be an array")]
    [InlineData("/", """{"statements":[1]}""", 400, "must be a string")]
    [InlineData("/", """{"statements":["\ud800"]}""", 400, "not valid Unicode")]
    [InlineData("/", """{"statements":[{"q":"SELECT ?","params":[[]]}]}""", 400, "a value must be")]
    [InlineData("/", """{"statements":[{"q":"SELECT :a","params":{"a":{}}}]}""", 400, "base64")]
    [InlineData("/", """{"statements":["CREATE TABLE no (a)"]}""", 403, "Only the master")]
    [InlineData("/", "{", 400, "not valid JSON")]
    [InlineData("/db/main", "{}", 400, "is missing")]
    [InlineData("/db/nowhere", """{"statements":["SELECT 1"]}""", 404, "nowhere")]
    [InlineData("/v1/execute", """{"stmt":{"sql":"SELECT absent"}}""", 400, "no such column")]
    [InlineData("/v1/execute", """{"stmt":{"sql_id":1}}""", 400, "Unknown sql_id")]
    [InlineData("/v1/batch", "[]", 400, "a JSON object")]
    [InlineData("/v1/batch", "", 400, "is empty")]
    public async Task Errors_have_the_format_of_libSQL(string path, string body, int status, string message)
    {
        var answer = await Node.PostAsync(path, body);

        answer.Status.Should().Be(status, answer.Text);
        answer.Json.GetProperty("error").GetString().Should().Contain(message);
    }

    [Fact]
    public async Task Version_1_of_Hrana_has_a_stream_for_each_request()
    {
        var batch = await Node.PostAsync(
            "/v1/batch",
            """{"batch":{"steps":[{"stmt":{"sql":"BEGIN IMMEDIATE"}},{"stmt":{"sql":"INSERT INTO t (id, a) VALUES (900, 900)"}}]}}"""
        );
        batch.Json.GetProperty("error").GetString().Should().Contain("without COMMIT or ROLLBACK");

        var again = await Node.PostAsync("/db/main/v1/execute", """{"stmt":{"sql":"INSERT INTO t (id, a) VALUES (900, 900)"}}""");
        again.Json.GetProperty("result").GetProperty("last_insert_rowid").GetString().Should().Be("900", "the batch was rolled back");
    }

    [Fact]
    public async Task Version_and_health_have_the_paths_of_libSQL()
    {
        (await Node.GetAsync("/version")).Text.Should().MatchRegex(@"^DistDb \d+\.\d+\.\d+\S* \S");
        (await Node.GetAsync("/health")).Status.Should().Be(200);
    }
}
