using Aspire.Hosting.Testing;
using DistDb.Data;

namespace DistDb.AspireTests;

/// <summary>An app host with a cluster. The environment variable DISTDB_EXECUTABLE contains the path of the program.</summary>
public sealed class AppHostTests
{
    private static readonly string _executable = Environment.GetEnvironmentVariable("DISTDB_EXECUTABLE")
        ?? throw new InvalidOperationException("DISTDB_EXECUTABLE is not set.");

    [Fact]
    public async Task A_cluster_starts_with_its_databases_and_continues_if_a_node_stops()
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(3));
        await using var builder = DistributedApplicationTestingBuilder.Create();
        var cluster = builder.AddDistDb("cluster", executable: _executable);
        var shop = cluster.AddDatabase("shop");
        await using var app = await builder.BuildAsync(timeout.Token);
        await app.StartAsync(timeout.Token);

        await app.ResourceNotifications.WaitForResourceHealthyAsync("shop", timeout.Token);
        await using var connection = new DistDbConnection(await app.GetConnectionStringAsync("shop", timeout.Token));
        await connection.OpenAsync(timeout.Token);
        connection.Database.Should().Be("shop");
        await RunAsync(connection, "CREATE TABLE articles(name TEXT)");

        await app.ResourceCommands.ExecuteCommandAsync("cluster-0", KnownResourceCommands.StopCommand, timeout.Token);
        await app.ResourceNotifications.WaitForResourceAsync("cluster-0", KnownResourceStates.TerminalStates, timeout.Token);
        await RunAsync(connection, "INSERT INTO articles VALUES ('tea')");
    }

    private static async Task RunAsync(DistDbConnection connection, string sql)
    {
        await using var command = connection.CreateCommand();
        command.CommandText = sql;
        await command.ExecuteNonQueryAsync();
    }
}
