using System.Data;
using System.Globalization;
using System.Text.Json;
using Dapper;
using DistDb.Data;

namespace DistDb.Tests.System.Data;

/// <summary>The provider with a cluster that requires tokens.</summary>
public sealed class TokenTests(GuardedCluster guarded) : IClassFixture<GuardedCluster>
{
    [Fact]
    public async Task A_token_sees_and_cancels_only_its_own_activity()
    {
        await using var admin = await OpenAsync(GuardedCluster.Admin, "other");
        await using var limited = await OpenAsync(guarded.Limited, "shop");
        using var http = new HttpClient { BaseAddress = new(limited.DataSource) };
        var endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) AS hidden FROM n";
        await admin.ExecuteAsync("SELECT 1 AS hidden");
        var query = admin.ExecuteScalarAsync(endless, commandTimeout: 120);
        var listed = "";
        await guarded.Cluster.WaitUntilAsync("the query runs", async () =>
            (listed = await SendAsync("GET", "/activity")).Contains("hidden")
        );
        var path = $"/activity/{JsonElement.Parse(listed).GetProperty("activity")[0].GetProperty("id")}";

        (await SendAsync("GET", "/activity", guarded.Limited)).Should().NotContain("hidden");
        (await SendAsync("GET", "/statements", guarded.Limited)).Should().NotContain("hidden");
        (await SendAsync("POST", "/statements/plan", guarded.Limited)).Should().Contain("forbidden");
        (await SendAsync("DELETE", path, guarded.Limited)).Should().Contain("no_such_activity");
        (await SendAsync("DELETE", path)).Should().BeEmpty();
        (await FluentActions.Awaiting(() => query).Should().ThrowAsync<DistDbException>()).Which.Code.Should().Be("cancelled");

        async Task<string> SendAsync(string method, string url, string? token = null)
        {
            using var request = new HttpRequestMessage(new(method), url)
            {
                Headers = { Authorization = new("Bearer", token ?? GuardedCluster.Admin) },
            };
            request.Content = method == "POST" ? new StringContent("""{"sql":"SELECT 1","database":"other"}""") : null;
            using var response = await http.SendAsync(request);
            return await response.Content.ReadAsStringAsync();
        }
    }

    [Fact]
    public async Task Token_grants_its_permissions_and_is_not_exposed()
    {
        await using var admin = await OpenAsync(GuardedCluster.Admin, "shop");
        admin.ConnectionString.Should().NotContain(GuardedCluster.Admin).And.Contain("shop");
        await admin.ExecuteAsync("CREATE TABLE provided (a)");
        await using var limited = await OpenAsync(guarded.Limited, "shop");
        await limited.ExecuteAsync("INSERT INTO provided VALUES (7)");
        (await admin.ExecuteScalarAsync<long>("SELECT a FROM provided")).Should().Be(7);

        // A closed connection keeps its token, although the connection string no longer contains it.
        await limited.CloseAsync();
        await limited.OpenAsync();
        limited.ChangeDatabase("other");
        var refused = (
            await FluentActions
                .Awaiting(() => limited.ExecuteAsync("INSERT INTO provided VALUES (8)"))
                .Should()
                .ThrowAsync<DistDbException>()
        ).Which;
        refused.Code.Should().Be("forbidden");
        refused.Outcome.Should().Be(DistDbOutcome.NotDone);
        refused.IsTransient.Should().BeFalse();
        refused.ToString().Should().NotContain(guarded.Limited);
    }

    [Theory]
    [InlineData("")]
    [InlineData(";Token=distdb_wrong")]
    public async Task Connection_requires_a_valid_token(string token)
    {
        await using var connection = new DistDbConnection(Servers + token);
        (await FluentActions.Awaiting(() => connection.OpenAsync()).Should().ThrowAsync<DistDbException>())
            .Which.Code.Should()
            .Be("unauthorized");
        connection.State.Should().Be(ConnectionState.Closed);
    }

    private string Servers => "Servers=" + string.Join(',', guarded.Cluster.Nodes.Select(node => node.Address));

    private async Task<DistDbConnection> OpenAsync(string token, string database)
    {
        var connection = new DistDbConnection(string.Create(CultureInfo.InvariantCulture, $"{Servers};Token={token};Database={database}"));
        await connection.OpenAsync();
        return connection;
    }
}
