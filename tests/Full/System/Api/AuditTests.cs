using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>What an operator can learn about the use of tokens.</summary>
public sealed class AuditTests
{
    [Fact]
    public async Task Rejections_downloads_and_administration_are_logged_and_tokens_show_their_last_use()
    {
        await using var cluster = await ProcessCluster.StartAsync(1);
        var (master, other) = (cluster.Master, cluster[1]);
        var admin = (await master.PostAsync("/tokens/init", "")).Json.GetProperty("token").GetString()!;
        master.Authenticate(admin);
        var created = await ToolAsync("token create app --role write --database main --database typo --expires 2d");
        var app = created.Split('\n')[0];
        created.Should().Contain("Warning: The database \"typo\" does not exist").And.NotContain("\"main\" does not");
        (await ToolAsync("token create idle --role read")).Should().NotContain("Warning");
        (await ToolAsync("token list --csv")).Should().MatchRegex("(?m)^app,.*,never\r?$");

        other.Authenticate(app);
        await cluster.WaitUntilAsync("node 1 knows the token", async () => (await other.LocalQueryAsync("SELECT 1")).IsOk);
        (await other.GetAsync("/backup")).Status.Should().Be(403);
        await using (var connection = new DistDbConnection($"Servers={other.Address};Token={app};Database=history_query"))
        {
            await FluentActions.Awaiting(() => ReadAsync(connection)).Should().ThrowAsync<DistDbException>();
        }

        other.Authenticate("a-token-that-was-never-created");
        (await other.LocalQueryAsync("SELECT 1")).Status.Should().Be(401);
        other.Authenticate(admin);
        (await other.ExecAsync("CREATE TABLE t(a)")).Code.Should().Be("not_master");
        (await master.SendAsync(new(HttpMethod.Put, "/log-level") { Content = new StringContent("""{"level":"error"}""") }))
            .IsOk.Should()
            .BeTrue();
        await ToolAsync("backup main --to main.db");
        await ToolAsync("shell -c 'CREATE DATABASE shop' -c 'DROP DATABASE shop'");
        await ToolAsync("promote 0");

        await Wait.ForAsync(() =>
            cluster
                .Logs.Should()
                .ContainAll(
                    "Audit: GET /backup from 127.0.0.1 was rejected with status 403; client token: app.",
                    "Audit: a call of the .NET provider from 127.0.0.1 was rejected with status 403; client token: app.",
                    "Audit: POST /query from 127.0.0.1 was rejected with status 401; client token: unknown or revoked.",
                    "Audit: GET /backup/main from 127.0.0.1 ended with status 200; client token: admin.",
                    "Audit: create_db shop from 127.0.0.1 ended with status 200; client token: admin.",
                    "Audit: drop_db shop from 127.0.0.1 ended with status 200; client token: admin.",
                    "Audit: POST /cluster/promote from 127.0.0.1 ended with status 200; client token: admin."
                )
        );
        cluster.Logs.Should().NotContainAny(admin, app, "never-created", "GET /tokens", "rejected with status 403; client token: admin");

        // Only node 1 has seen the token.
        await Wait.ForAsync(async () =>
            (await ToolAsync("token list --csv"))
                .Should()
                .MatchRegex(@"(?m)^app,.*Z,[\d: -]+Z\r?$")
                .And.MatchRegex("(?m)^idle,.*,never\r?$")
        );
        await Wait.ForAsync(async () => (await ToolAsync("doctor")).Should().MatchRegex("warning tokens +A token expires at"));
        await other.StopAsync();
        (await ToolAsync("token list --csv"))
            .Should()
            .MatchRegex("(?m)^app,.*,not since")
            .And.Contain("token usage on node 1 is not included");

        async Task<string> ToolAsync(string command)
        {
            var (exitCode, output) = await BashCommand.RunAsync(
                cluster.Folder,
                $"distdb {command} --url {master.Address}",
                ("DISTDB_TOKEN", admin)
            );
            exitCode.Should().Be(0, output);
            return output;
        }
    }

    private static async Task ReadAsync(DistDbConnection connection)
    {
        await connection.OpenAsync();
        await using var command = connection.CreateCommand();
        command.CommandText = "SELECT * FROM queries";
        await command.ExecuteScalarAsync();
    }
}
