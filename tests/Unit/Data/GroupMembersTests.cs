using DistDb.Data;
using DistDb.Data.Calls;

namespace DistDb.Tests.Unit.Data;

/// <summary>A read must see the commits before each lock holder of its process, which only one node knows (ADR 58).</summary>
public sealed class GroupMembersTests : ICallTransport, IDisposable
{
    private readonly GroupMembers _members = new();
    private readonly List<string> _calls = [];
    private readonly DistDbConnection _holder;
    private NodeFailure? _flushFailure;

    public GroupMembersTests() => _holder = Open("http://a", "Database=shop", clusterId: 1);

    public void Dispose() => _holder.Dispose();

    [Theory]
    [InlineData("Database=Shop", 1, "a: flush, b: Query, b: Query")]
    [InlineData("Database=shop", 0, "a: flush, b: Query, b: Query")]
    [InlineData("Database=shop;Consistency=local", 1, "b: Query, b: Query")]
    [InlineData("Database=other", 1, "b: Query, b: Query")]
    [InlineData("Database=shop", 2, "b: Query, b: Query")]
    public void Read_of_the_same_database_first_has_the_group_send_its_commits(string settings, int clusterId, string expected)
    {
        using var reader = Open("http://b", settings, clusterId);
        using var transaction = _holder.BeginTransaction();

        Read(reader);
        Read(reader);

        string.Join(", ", _calls).Should().Be($"a: Begin, {expected}");
    }

    [Fact]
    public void Transaction_that_has_ended_delays_no_read()
    {
        using var reader = Open("http://b", "Database=shop", clusterId: 1);
        _holder.BeginTransaction().Commit();
        _holder.BeginTransaction().Rollback();

        Read(reader);

        _calls.Should().NotContain("a: flush");
    }

    [Fact]
    public void Transaction_fails_instead_of_the_read_if_its_node_does_not_confirm_the_commits()
    {
        _flushFailure = NodeFailure.Unreachable(new("http://a"), "it is down", mayBeDone: false);
        using var reader = Open("http://b", "Database=shop", clusterId: 1);
        using var transaction = _holder.BeginTransaction();

        Read(reader);

        transaction.Invoking(open => open.Commit()).Should().Throw<DistDbException>().Which.Code.Should().Be("transaction_lost");
        _calls.Should().Equal("a: Begin", "a: flush", "b: Query", "a: Rollback");
        _holder.BeginTransaction().Commit();
    }

    Task<Answer> ICallTransport.CallAsync(Uri server, Call call, CancellationToken cancellation)
    {
        var isFlush = call.Kind == CallKind.Continue && call.Has(CallOptions.Strong);
        if (isFlush || call.Kind != CallKind.Continue)
        {
            _calls.Add($"{server.Host}: {(isFlush ? "flush" : call.Kind)}");
        }

        return isFlush && _flushFailure is { } failure
            ? Task.FromException<Answer>(failure)
            : Task.FromResult(
                new Answer([StatementResult.Nothing], Index: 7)
                {
                    Transaction = "1",
                    Server = server,
                    IsTentative = call.Kind == CallKind.Begin,
                }
            );
    }

    private static void Read(DistDbConnection connection)
    {
        using var command = connection.CreateCommand();
        command.CommandText = "SELECT 1";
        command.ExecuteNonQuery();
    }

    /// <summary>Opens a connection to a cluster whose id ends with a digit. With 0, that id is not known.</summary>
    private DistDbConnection Open(string server, string settings, int clusterId)
    {
        var cluster = new Cluster(
            [new(server)],
            new(HttpClients.Of(ca: null), token: null, given: [], $"{Guid.Empty.ToString()[..^1]}{clusterId}")
        )
        {
            Transport = this,
            ServerVersion = "",
            Members = _members,
        };
        var connection = new DistDbConnection(settings, cluster);
        connection.Open();
        return connection;
    }
}
