using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary><c>/saved-queries</c>.</summary>
[Collection(nameof(ApiTests))]
public sealed class SavedQueryTests(ApiCluster api)
{
    private ProcessCluster Cluster => api.Cluster;

    [Fact]
    public async Task Query_saved_at_one_node_is_listed_by_all_until_it_is_deleted()
    {
        const string Name = "Größte 100% / Ü? & +1";
        await DoneAsync(SaveAsync(Cluster[1], Name, "SELECT 1"));
        await DoneAsync(SaveAsync(Cluster[0], Name, "SELECT 1"));
        (await SaveAsync(Cluster[2], Name, "SELECT 3")).Code.Should().Be("conflict");
        var saved = await DoneAsync(SaveAsync(Cluster[2], Name, "SELECT 'ü';\nSELECT 2", replace: true));
        saved.Json.GetProperty("name").GetString().Should().Be(Name);
        foreach (var node in Cluster.Nodes)
        {
            await SeeAsync(node, saved);
            (await ListAsync(node)).Should().Contain(("main", Name, "SELECT 'ü';\nSELECT 2")).And.ContainSingle(q => q.Name == Name);
        }

        var deleted = await DoneAsync(Cluster[0].DeleteAsync($"/saved-queries?database=MAIN&name={Uri.EscapeDataString(Name)}"));
        foreach (var node in Cluster.Nodes)
        {
            await SeeAsync(node, deleted);
            (await ListAsync(node)).Should().NotContain(q => q.Name == Name);
        }

        (await Cluster[1].DeleteAsync("/saved-queries?name=missing")).Code.Should().Be("no_such_query");
    }

    [Fact]
    public async Task Queries_of_a_database_are_deleted_with_it()
    {
        (await Cluster.Master.ExecAsync("CREATE DATABASE questioned")).IsOk.Should().BeTrue();
        await DoneAsync(SaveAsync(Cluster[0], "q", "SELECT 1", "questioned"));
        (await ListAsync(Cluster[0])).Should().Contain(("questioned", "q", "SELECT 1"));
        (await Cluster.Master.ExecAsync("DROP DATABASE questioned")).IsOk.Should().BeTrue();
        (await ListAsync(Cluster[0])).Should().NotContain(q => q.Database == "questioned");
        (await SaveAsync(Cluster[0], "q", "SELECT 1", "questioned")).Code.Should().Be("no_such_database");
    }

    [Theory]
    [InlineData("""{"query":"SELECT 1"}""", "name")]
    [InlineData("""{"name":null,"query":"SELECT 1"}""", "\"name\"")]
    [InlineData("""{"name":"","query":"SELECT 1"}""", "\"name\"")]
    [InlineData("""{"name":" a","query":"SELECT 1"}""", "\"name\"")]
    [InlineData("""{"name":"a\nb","query":"SELECT 1"}""", "\"name\"")]
    [InlineData("""{"name":"a"}""", "query")]
    [InlineData("""{"name":"a","query":null}""", "\"query\"")]
    [InlineData("""{"name":"a","query":" \n"}""", "\"query\"")]
    [InlineData("""{"name":"a","query":"SELECT '\u0000'"}""", "\"query\"")]
    [InlineData("""{"name":"a","query":"SELECT 1","database":"../x"}""", "database name")]
    [InlineData("""{"name":"a","query":"SELECT 1","database":null}""", "database name")]
    [InlineData("""{"name":"a","query":"SELECT 1","more":1}""", "more")]
    public async Task Invalid_queries_are_rejected(string body, string named)
    {
        var before = await ListAsync(Cluster[0]);
        var answer = await PutAsync(Cluster[0], body);
        answer.Code.Should().Be("bad_request", answer.Text);
        answer.Detail.Should().Contain(named);
        (await ListAsync(Cluster[0])).Should().Equal(before);
    }

    [Fact]
    public async Task Long_names_and_queries_are_rejected()
    {
        await DoneAsync(SaveAsync(Cluster[0], new('n', 100), new('日', 20_000)));
        await DoneAsync(Cluster[0].DeleteAsync($"/saved-queries?name={new string('n', 100)}"));
        (await SaveAsync(Cluster[0], new('n', 101), "SELECT 1")).Code.Should().Be("bad_request");
        (await SaveAsync(Cluster[0], "n", new('x', 20_001))).Code.Should().Be("bad_request");
    }

    [Theory]
    [InlineData("")]
    [InlineData("?name=")]
    [InlineData("?name=a&name=b")]
    [InlineData("?name=a&database=main&database=other")]
    [InlineData("?name=a&databse=main")]
    public async Task Deletion_needs_one_name(string parameters) =>
        (await Cluster[0].DeleteAsync("/saved-queries" + parameters)).Code.Should().Be("bad_request");

    private static Task<Answer> SaveAsync(ProcessNode node, string name, string query, string database = "main", bool replace = false) =>
        PutAsync(
            node,
            JsonSerializer.Serialize(
                new
                {
                    name,
                    query,
                    database,
                }
            ),
            replace
        );

    private static Task<Answer> PutAsync(ProcessNode node, string body, bool replace = false) =>
        node.SendAsync(
            new(HttpMethod.Put, replace ? "/saved-queries?replace=true" : "/saved-queries") { Content = new StringContent(body) }
        );

    private static async Task<Answer> DoneAsync(Task<Answer> request)
    {
        var answer = await request;
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer;
    }

    /// <summary>Waits until a node has applied a change.</summary>
    private static Task SeeAsync(ProcessNode node, Answer change) =>
        Wait.UntilAsync("the node has applied the change", async () =>
            (await node.GetAsync("/status")).Json.GetProperty("applied_index").GetInt64() >= change.Json.GetProperty("index").GetInt64()
        );

    private static async Task<List<(string? Database, string? Name, string? Query)>> ListAsync(ProcessNode node) =>
        [
            .. (await DoneAsync(node.GetAsync("/saved-queries")))
                .Json.GetProperty("queries")
                .EnumerateArray()
                .Select(q =>
                    (q.GetProperty("database").GetString(), q.GetProperty("name").GetString(), q.GetProperty("query").GetString())
                ),
        ];
}
