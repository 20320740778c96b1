using DistDb.Data;
using DistDb.Data.Calls;
using ProviderCluster = DistDb.Data.Cluster;

namespace DistDb.Tests.Unit.Data;

/// <summary>Applications roll back while they handle another error, so a rollback must not throw.</summary>
public sealed class FailedRollbackTests : ICallTransport, IDisposable
{
    private readonly DistDbConnection _connection;
    private NodeFailure? _rollbackFailure = NodeFailure.Of(new("http://a"), new("transaction_lost", 409, "lost"));

    public FailedRollbackTests()
    {
        var cluster = new ProviderCluster([new("http://a")], new(HttpClients.Of(ca: null), token: null, given: []))
        {
            Transport = this,
            ServerVersion = "",
        };
        _connection = new("Database=shop", cluster);
        _connection.Open();
    }

    public void Dispose() => _connection.Dispose();

    [Theory]
    [InlineData("Rollback", false)]
    [InlineData("Rollback", true)]
    [InlineData("Dispose", false)]
    [InlineData("ROLLBACK", false)]
    public void Rollback_that_is_not_confirmed_ends_the_transaction_without_an_error(string how, bool isNodeDown)
    {
        _rollbackFailure = isNodeDown ? NodeFailure.Unreachable(new("http://a"), "it is down", mayBeDone: false) : _rollbackFailure;
        using (var transaction = Begin())
        {
            Action end = how switch
            {
                "Rollback" => transaction.Rollback,
                "Dispose" => transaction.Dispose,
                _ => () => Execute(how),
            };

            end.Should().NotThrow();
            _connection.Session.Sql.IsAutocommit.Should().BeTrue();
        }

        _rollbackFailure = null;
        Begin().Rollback();
    }

    [Fact]
    public void Connection_closes_although_the_rollback_fails()
    {
        Begin();

        _connection.Close();

        _connection.State.Should().Be(System.Data.ConnectionState.Closed);
    }

    Task<Answer> ICallTransport.CallAsync(Uri server, Call call, CancellationToken cancellation) =>
        call.Kind == CallKind.Rollback && _rollbackFailure is { } failure
            ? Task.FromException<Answer>(failure)
            : Task.FromResult(new Answer([StatementResult.Nothing], Index: 7) { Transaction = "1", Server = server });

    private DistDbTransaction Begin()
    {
        var transaction = _connection.BeginTransaction();
        Execute("DELETE FROM t");
        return transaction;
    }

    private void Execute(string sql)
    {
        using var command = _connection.CreateCommand();
        command.CommandText = sql;
        command.ExecuteNonQuery();
    }
}
