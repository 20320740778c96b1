using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Only an admin's token sees values that were deleted before its creation.</summary>
public sealed class EarlierValueTests(EndedTokenTests.Fixture fixture) : IClassFixture<EndedTokenTests.Fixture>
{
    private TokenClient Admin => fixture.Admin;

    [Theory]
    [InlineData("read")]
    [InlineData("schema")]
    public async Task The_feed_has_no_row_that_was_deleted_before_the_token_was_created(string role)
    {
        var from = (await Admin.RunAsync($"CREATE TABLE of_{role}(a)")).Index;
        await Admin.RunAsync($"INSERT INTO of_{role} VALUES ('erased')");
        await Admin.RunAsync($"DELETE FROM of_{role}");
        var (client, admin) = (await Admin.CreateAsync($"late-{role}", role), await Admin.CreateAsync($"admin-{role}", "admin"));
        await Admin.RunAsync($"INSERT INTO of_{role} VALUES ('later')");

        var refusal = await client.GetAsync($"/changes?database=shop&from={from}");

        refusal.Text.Should().NotContain("erased");
        refusal.Code.Should().Be("changes_gone");
        (await client.GetAsync($"/changes?database=shop&from={refusal.Json.GetProperty("oldest")}")).Text.Should().Contain("later");
        (await admin.GetAsync($"/changes?database=shop&from={from}")).Text.Should().Contain("erased");
    }

    [Fact]
    public async Task Stored_results_and_totals_of_statements_have_no_value_from_before_the_token()
    {
        const string Delete = "DELETE FROM repeated RETURNING a";
        var old = await Admin.CreateAsync("early-writer", "write");
        await Admin.RunAsync("CREATE TABLE repeated(a)");
        await old.PostAsync("/query", """{"database":"shop","query":"INSERT INTO repeated VALUES (\"forgotten\")"}""");
        (await old.RunAsync(Delete, more: ""","id":"job-1" """)).Text.Should().Contain("forgotten");
        var late = await Admin.CreateAsync("late-writer", "write");

        var repeated = await late.PostAsync("/query", $$"""{"database":"shop","query":"{{Delete}}","id":"job-1"}""");

        repeated.Code.Should().Be("result_gone");
        (await late.GetAsync("/statements")).Text.Should().NotContain("forgotten").And.Contain(Delete);
        (await old.RunAsync(Delete, more: ""","id":"job-1" """)).Text.Should().Contain("forgotten");
        (await old.GetAsync("/statements")).Text.Should().Contain("forgotten");
    }

    [Fact]
    public async Task A_feed_continues_with_a_new_token_if_it_has_missed_no_change_of_its_tables()
    {
        await Admin.RunAsync("CREATE TABLE followed(a)");
        var old = await Admin.CreateAsync("old", "read");
        string? id;
        using (var feed = await EventStream.OpenAsync(old.Node, "/changes?database=shop&table=followed", token: old.Token))
        {
            await Admin.RunAsync("INSERT INTO followed VALUES ('first')");
            ((await feed.NextAsync())?.Name, (await feed.NextAsync())?.Name).Should().Be(("start", "change"));
            id = feed.LastId;
        }

        await Admin.RunAsync("INSERT INTO t VALUES ('of another table')");
        var next = await Admin.CreateAsync("next", "read");
        await Admin.RevokeAsync("old");
        await Admin.RunAsync("INSERT INTO followed VALUES ('second')");

        (await next.GetAsync($"/changes?database=shop&table=followed&from={id}")).Text.Should().Contain("second");
    }

    [Fact]
    public async Task Only_an_admin_reads_the_query_history()
    {
        await Admin.RunAsync("CREATE DATABASE former");
        await Admin.RunAsync("CREATE TABLE t AS SELECT 'erased' AS a", "former");
        await Admin.RunAsync("DROP DATABASE former");
        var client = await Admin.CreateAsync("curious", "schema");
        (string Path, string Body)[] requests =
        [
            ("/query", """{"command":"query","database":"history_query","query":"SELECT query FROM queries"}"""),
            ("/db/history_query/v3/pipeline", """{"requests":[{"type":"execute","stmt":{"sql":"SELECT query FROM queries"}}]}"""),
            ("/transactions", """{"database":"history_query","mode":"read_only"}"""),
        ];

        (await client.GetAsync("/history")).Status.Should().Be(403);
        (await client.GetAsync("/backup/history_query")).Status.Should().Be(403);
        foreach (var (path, body) in requests)
        {
            (await client.PostAsync(path, body)).Text.Should().Contain("forbidden").And.NotContain("erased");
        }

        (await Admin.PostAsync("/tokens", """{"name":"x","role":"read","databases":["history_query"]}""")).Code.Should().Be("bad_request");
        (await Admin.GetAsync("/history")).Text.Should().Contain("erased");
    }
}
