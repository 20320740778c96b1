using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary><c>expected_rows</c>, and parameters that refer to earlier results.</summary>
public sealed class DependentStatementTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private ProcessCluster Cluster => shared.Cluster;

    [Theory]
    [InlineData("plain", "")]
    [InlineData("keyed", """ ,"id":"keyed" """)]
    [InlineData("queued", """ ,"wait":false """)]
    public async Task All_nodes_resolve_references_alike(string table, string options)
    {
        await Cluster.Master.ExecAsync($"CREATE TABLE {table} (id INTEGER PRIMARY KEY, a, b)");
        foreach (var node in Cluster.Nodes)
        {
            var answer = await node.PostAsync(
                $$$"""
                {"command":"exec"{{{options}}},"transaction":[
                  {"query":"INSERT INTO {{{table}}} (a, b) VALUES (randomblob(8), 0.5) RETURNING id, a, b","expected_rows":1},
                  {"query":"SELECT max(id) AS last FROM {{{table}}}","expected_rows":1},
                  {"query":"INSERT INTO {{{table}}} (a, b) VALUES (?, ?)",
                   "params":[{"statement":0,"column":1},{"column":"last","statement":1}]},
                  {"query":"UPDATE {{{table}}} SET b = :z + :a WHERE id = :m","expected_rows":1,
                   "params":{"z":{"statement":0,"column":"b"},":m":{"statement":0,"column":"id"},"a":7}}]}
                """
            );
            answer.Status.Should().BeOneOf([200, 202], answer.Text);
        }

        var pairs = $"SELECT count(*) FROM {table} p JOIN {table} c ON c.b = p.id AND c.a = p.a WHERE p.b = 7.5";
        foreach (var node in Cluster.Nodes)
        {
            await Wait.UntilAsync("it has all rows", async () =>
                (await node.StrongQueryAsync(pairs)).Scalar.GetInt32() == (table == "keyed" ? 1 : 3)
            );
        }

        await Cluster.ConvergeAsync();
    }

    [Theory]
    [InlineData("""{"query":"DELETE FROM kept WHERE 0","expected_rows":1}""", 409, "changed 0 rows")]
    [InlineData("""{"query":"DELETE FROM kept","expected_rows":0}""", 409, "changed 1 row,")]
    [InlineData("""{"query":"VALUES (1), (2)","expected_rows":1}""", 409, "returned 2 rows")]
    [InlineData("""{"query":"VALUES (1), (2)"},{"query":"SELECT ?","params":[{"statement":1,"column":0}]}""", 409, "exactly one row")]
    [InlineData("""{"query":"SELECT 1 WHERE 0"},{"query":"SELECT ?","params":[{"statement":1,"column":0}]}""", 409, "exactly one row")]
    [InlineData("""{"query":"DELETE FROM kept"},{"query":"SELECT ?","params":[{"statement":1,"column":0}]}""", 400, "add RETURNING")]
    [InlineData("""{"query":"SELECT zeroblob(5e6)"},{"query":"SELECT ?","params":[{"statement":1,"column":0}]}""", 413, "fewer columns")]
    [InlineData("""{"query":"SELECT ?","params":[{"statement":0,"column":3}]}""", 400, "missing or ambiguous")]
    [InlineData("""{"query":"SELECT ?","params":[{"statement":0,"column":"twice"}]}""", 400, "missing or ambiguous")]
    [InlineData("""{"query":"SELECT ?","params":[{"statement":1,"column":0}]}""", 400, "an earlier statement")]
    [InlineData("""{"query":"SELECT ?","params":[{"statement":0,"column":-1}]}""", 400, "name of a column")]
    [InlineData("""{"query":"SELECT ?","params":[{"statement":0}]}""", 400, "needs both")]
    [InlineData("""{"query":"SELECT ?","params":[{"statement":0,"column":0,"row":1}]}""", 400, "Unknown field")]
    [InlineData("""{"query":"SELECT ?","params":[{"statement":0,"statement":0}]}""", 400, "given twice")]
    [InlineData("""{"query":"SELECT 1","expected_rows":null,"expected_rows":1}""", 400, "given twice")]
    [InlineData("""{"query":"SELECT 1","expected_rows":"1"}""", 400, "a number of rows")]
    [InlineData("""{"query":"EXPLAIN SELECT 1","expected_rows":1}""", 400, "differ between nodes")]
    public async Task Failure_changes_nothing(string statements, int status, string detail)
    {
        await Cluster.Master.ExecAsync("CREATE TABLE IF NOT EXISTS kept (a)");

        var answer = await Cluster[1]
            .PostAsync(
                $$"""
                {"command":"exec","transaction":[
                  {"query":"INSERT INTO kept VALUES (1) RETURNING a, 1 AS twice, 2 AS twice"},{{statements}}]}
                """
            );

        answer.Status.Should().Be(status, answer.Text);
        answer.Detail.Should().Contain(detail);
        if (status == 409)
        {
            (answer.Code, answer.Json.GetProperty("statement").GetInt32()).Should().Be(("unexpected_rows", 1));
        }

        (await Cluster[1].StrongQueryAsync("SELECT count(*) FROM kept")).Rows.Should().Be("[[0]]");
    }

    [Fact]
    public async Task Id_belongs_to_the_expected_rows_and_references()
    {
        (await SendAsync(1, 0)).IsOk.Should().BeTrue();
        (await SendAsync(1, 0)).Text.Should().Contain("[[5]]");
        (await SendAsync(2, 0)).Code.Should().Be("id_reused");
        (await SendAsync(1, 1)).Code.Should().Be("id_reused");

        Task<Answer> SendAsync(int rows, int column) =>
            Cluster[2]
                .PostAsync(
                    $$"""
                    {"command":"exec","id":"same","transaction":[
                      {"query":"SELECT 5, 6","expected_rows":{{rows}} },
                      {"query":"SELECT ?","params":[{"statement":0,"column":{{column}} }]}]}
                    """
                );
    }

    [Theory]
    [InlineData("""{"query":"SELECT 1","expected_rows":1}""")]
    [InlineData("""{"query":"SELECT 1"},{"query":"SELECT ?","params":[{"statement":0,"column":0}]}""")]
    public async Task Interactive_transactions_reject_them(string statements)
    {
        var begun = await Cluster[1].PostAsync("/transactions", """{"mode":"read_only"}""");

        var answer = await Cluster[1].PostAsync($"/transactions/{begun.Json.GetProperty("id")}", $$"""{"statements":[{{statements}}]}""");

        answer.Status.Should().Be(400);
        answer.Detail.Should().Contain("valid only in the \"transaction\" of POST /query");
    }
}
