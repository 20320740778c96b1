using System.Data;
using System.Globalization;
using Dapper;
using DistDb.Data;

namespace DistDb.Tests.System.Data;

/// <summary>The provider with a cluster that requires tokens.</summary>
public sealed class TokenTests(GuardedCluster guarded) : IClassFixture<GuardedCluster>
{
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
