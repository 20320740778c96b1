using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Transactions, retried writes and linearizable reads.</summary>
[Collection(nameof(ApiTests))]
public sealed class WriteTests(ApiCluster api) : IAsyncLifetime
{
    private ProcessCluster Cluster => api.Cluster;

    public async ValueTask InitializeAsync()
    {
        (await Cluster.Master.ExecAsync("CREATE TABLE IF NOT EXISTS account (name TEXT PRIMARY KEY, balance INTEGER CHECK (balance >= 0))"))
            .IsOk.Should()
            .BeTrue();
        (await Cluster.Master.ExecAsync("INSERT OR REPLACE INTO account VALUES ('ann', 100), ('bob', 0)")).IsOk.Should().BeTrue();
        await Cluster.ConvergeAsync();
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    [Fact]
    public async Task Transaction_returns_a_result_for_each_statement()
    {
        foreach (var node in Cluster.Nodes)
        {
            var answer = await node.PostAsync(
                """
                {"command":"exec","transaction":[
                  {"query":"UPDATE account SET balance = balance - ? WHERE name = ?","params":[10,"ann"]},
                  {"query":"UPDATE account SET balance = balance + :n WHERE name = :who","params":{"n":10,"who":"bob"}},
                  {"query":"SELECT sum(balance) AS total FROM account"}]}
                """
            );
            answer.IsOk.Should().BeTrue(answer.Text);
            var results = answer.Json.GetProperty("results");
            results.GetArrayLength().Should().Be(3);
            results[0].GetProperty("rows_affected").GetInt32().Should().Be(1);
            results[2].GetProperty("columns").GetRawText().Should().Be("""["total"]""");
            results[2].GetProperty("rows").GetRawText().Should().Be("[[100]]");
        }

        await Cluster.ConvergeAsync();
        (await Cluster[1].QueryAsync("SELECT balance FROM account ORDER BY name")).Rows.Should().Be("[[70],[30]]");
    }

    [Theory]
    [InlineData("UPDATE account SET balance = balance - 1000", 409, "constraint")]
    [InlineData("UPDATE missing SET balance = 0", 400, "sql_error")]
    [InlineData("nonsense", 400, "sql_error")]
    [InlineData("", 400, "bad_request")]
    [InlineData("SELECT ?", 400, "bad_request")]
    [InlineData("COMMIT", 403, "forbidden")]
    [InlineData("ROLLBACK", 403, "forbidden")]
    [InlineData("RELEASE write", 403, "forbidden")]
    [InlineData("PRAGMA integrity_check", 403, "forbidden")]
    [InlineData("DELETE FROM _distdb_state", 403, "forbidden")]
    [InlineData("INSERT OR ROLLBACK INTO account VALUES ('ann', 1)", 409, "constraint")]
    public async Task Failed_transaction_is_rolled_back_and_names_the_statement(string failing, int status, string code)
    {
        foreach (var node in Cluster.Nodes)
        {
            var answer = await api.ShouldRefuseAsync(
                () =>
                    node.PostAsync(
                        $$"""
                        {"command":"exec","transaction":[
                          {"query":"INSERT INTO account VALUES ('carl', 1)"},
                          {"query":"SELECT 1"},
                          {"query":"{{failing}}"},
                          {"query":"DELETE FROM account"}]}
                        """
                    ),
                status,
                code,
                failing
            );
            answer.Json.GetProperty("statement").GetInt32().Should().Be(2);
        }
    }

    [Fact]
    public async Task Writes_survive_a_rollback_by_another_write_in_the_same_batch()
    {
        // With ON CONFLICT ROLLBACK, SQLite rolls back all writes of the same transaction.
        var bad = Enumerable.Range(0, 40).Select(_ => Cluster[1].ExecAsync("INSERT OR ROLLBACK INTO account VALUES ('ann', 1)"));
        var good = Enumerable.Range(0, 40).Select(i => Cluster[i % 3].ExecAsync("INSERT INTO account VALUES (?, 1)", $"beside {i}"));
        var answers = await Task.WhenAll(bad.Zip(good, (b, g) => Task.WhenAll(b, g)));
        answers.Should().OnlyContain(pair => pair[0].Code == "constraint" && pair[1].IsOk);
        await Cluster.ConvergeAsync();
        (await Cluster[2].QueryAsync("SELECT count(*) FROM account WHERE name LIKE 'beside %'")).Scalar.GetInt32().Should().Be(40);
        (await Cluster[2].ExecAsync("DELETE FROM account WHERE name LIKE 'beside %'")).RowsAffected.Should().Be(40);
    }

    [Fact]
    public async Task Write_with_an_id_is_applied_once_if_retried_on_any_node()
    {
        var id = Guid.NewGuid().ToString();
        const string Sql = "UPDATE account SET balance = balance + 1 WHERE name = 'ann' RETURNING balance";
        var first = await Cluster[0].ExecOnceAsync(id, Sql);
        first.Rows.Should().Be("[[101]]");
        foreach (var node in Cluster.Nodes)
        {
            var again = await node.ExecOnceAsync(id, Sql);
            again.Rows.Should().Be("[[101]]", again.Text);
            again.Index.Should().Be(first.Index);
            again.RowsAffected.Should().Be(1);
        }

        await Cluster.ConvergeAsync();
        (await Cluster[1].QueryAsync("SELECT balance FROM account WHERE name = 'ann'")).Scalar.GetInt32().Should().Be(101);

        var other = await api.ShouldRefuseAsync(() => Cluster[2].ExecOnceAsync(id, "DELETE FROM account"), 409, "id_reused");
        other.Detail.Should().Contain(id);
    }

    [Fact]
    public async Task Concurrent_writes_with_the_same_id_are_applied_once()
    {
        var id = Guid.NewGuid().ToString();
        var answers = await Task.WhenAll(
            Enumerable
                .Range(0, 30)
                .Select(i => Cluster[i % 3].ExecOnceAsync(id, "UPDATE account SET balance = balance + 1 WHERE name = 'bob'"))
        );
        answers.Should().OnlyContain(a => a.IsOk);
        answers.Select(a => a.Index).Distinct().Should().ContainSingle();
        await Cluster.ConvergeAsync();
        (await Cluster[1].QueryAsync("SELECT balance FROM account WHERE name = 'bob'")).Scalar.GetInt32().Should().Be(1);
    }

    [Fact]
    public async Task Id_can_be_reused_after_a_failed_write()
    {
        var id = Guid.NewGuid().ToString();
        await api.ShouldRefuseAsync(() => Cluster[1].ExecOnceAsync(id, "INSERT INTO account VALUES ('ann', 1)"), 409, "constraint");
        (await Cluster[1].ExecOnceAsync(id, "UPDATE account SET balance = 5 WHERE name = 'ann'")).RowsAffected.Should().Be(1);
    }

    [Fact]
    public async Task Strong_and_min_index_reads_include_writes_of_other_nodes()
    {
        for (var i = 1; i <= 30; i++)
        {
            var write = await Cluster[i % 3].ExecAsync("UPDATE account SET balance = ? WHERE name = 'bob'", i);
            var other = Cluster[(i + 1) % 3];
            var fresh = await other.PostAsync(
                $$"""{"command":"query","query":"SELECT balance FROM account WHERE name = 'bob'","min_index":{{write.Index}}}"""
            );
            fresh.Scalar.GetInt32().Should().Be(i);
            fresh.Index.Should().BeGreaterThanOrEqualTo(write.Index);
            var strong = await Cluster[(i + 2) % 3]
                .PostAsync("""{"command":"query","query":"SELECT balance FROM account WHERE name = 'bob'","consistency":"strong"}""");
            strong.Scalar.GetInt32().Should().Be(i);
        }
    }
}
