using DistDb.Data;
using DistDb.Data.Calls;
using ProviderCluster = DistDb.Data.Cluster;

namespace DistDb.Tests.Unit.Data;

/// <summary>Where the provider sends the calls for a database that has moved from the cluster "home" to the nodes b1 and b2.</summary>
public sealed class RouteTests : ICallTransport, IDisposable
{
    private const string Target = "http://b1,http://b2";

    private readonly List<(string Node, Call Call)> _calls = [];
    private readonly DistDbConnection _connection;

    // Returns a node's error code; null if the node answers.
    private Func<string, string?> _errorOf = node => node == "home" ? "moved" : null;

    public RouteTests()
    {
        var home = new ProviderCluster(
            [new("http://home")],
            new(HttpClients.Of(ca: null), token: null, given: []),
            [new("http://b1"), new("http://b2")]
        )
        {
            Transport = this,
            ServerVersion = "",
            RetryTimeMax = TimeSpan.Zero,
        };
        home.Forwarding!.Resolve(Target)!.Transport = this;
        _connection = new("Database=shop", home);
        _connection.Open();
    }

    public void Dispose() => _connection.Dispose();

    [Theory]
    [InlineData("no_such_database", DistDbException.Unreachable)]
    [InlineData("no_such_database", "no_such_database")]
    [InlineData("unauthorized", "unauthorized")]
    public async Task Failure_at_the_target_keeps_the_route_if_home_is_gone_or_has_forgotten_the_database(string atTarget, string atHome)
    {
        await RunAsync("SELECT 2");
        _errorOf = node => node == "home" ? atHome : atTarget;
        (await this.Awaiting(_ => RunAsync("SELECT 2")).Should().ThrowAsync<DistDbException>()).Which.Code.Should().Be(atTarget);

        _errorOf = node => node == "home" ? atHome : null;

        (await RunAsync("SELECT 2")).Should().ContainSingle().Which.Node.Should().Be("b1");
    }

    [Fact]
    public async Task First_read_after_a_return_to_home_waits_for_the_index_of_a_strong_read()
    {
        await RunAsync("SELECT 2");
        _errorOf = node => node == "home" ? null : "no_such_database";
        await this.Awaiting(_ => RunAsync("SELECT 2")).Should().ThrowAsync<DistDbException>();

        (await RunAsync("SELECT 2")).Select(sent => (sent.Node, sent.Call.MinIndex)).Should().Equal(("home", 7));
    }

    [Fact]
    public async Task Node_that_does_not_know_the_token_yet_is_tolerated_after_the_failure_of_another()
    {
        Queue<string> errors = new(["moved", "not_ready", "unauthorized"]);
        _errorOf = _ => errors.TryDequeue(out var code) ? code : null;

        (await RunAsync("SELECT 2")).Select(sent => sent.Node).Should().Equal("home", "b1", "b2", "b1", "b1");
    }

    [Theory]
    [InlineData("CREATE DATABASE other")]
    [InlineData("/* old */ drop database other")]
    public async Task Databases_are_created_and_dropped_at_home(string sql)
    {
        await RunAsync("SELECT 2");
        _errorOf = _ => null;

        (await RunAsync($"{sql}; DELETE FROM t")).Select(sent => (sent.Node, sent.Call.MinIndex)).Should().Equal(("home", 0), ("b1", 9));
    }

    Task<Answer> ICallTransport.CallAsync(Uri server, Call call, CancellationToken cancellation)
    {
        _calls.Add((server.Host, call));
        return _errorOf(server.Host) is { } code
            ? Task.FromException<Answer>(NodeFailure.Of(server, new(code, 400, code) { Address = code == "moved" ? Target : null }))
            : Task.FromResult(new Answer([StatementResult.Nothing], Index: server.Host == "home" ? 7 : 9));
    }

    /// <summary>Executes a command, and returns its calls.</summary>
    private async Task<List<(string Node, Call Call)>> RunAsync(string sql)
    {
        _calls.Clear();
        await using var command = _connection.CreateCommand();
        command.CommandText = sql;
        await command.ExecuteNonQueryAsync();
        return _calls;
    }
}
