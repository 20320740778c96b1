using DistDb.Data;
using DistDb.Data.Calls;
using ProviderCluster = DistDb.Data.Cluster;

namespace DistDb.Tests.Unit.Data;

/// <summary>
/// A withdrawal is refused after an attempt that got no response. That attempt may wait in a frozen node, and succeed after a deposit.
/// </summary>
public sealed class KeyTombstoneTests : ICallTransport, IDisposable
{
    private const string Withdrawal = "UPDATE account SET balance = balance - 100";
    private const string Silent = "silent";
    private const string Done = "done";

    private readonly List<Call> _calls = [];
    private readonly DistDbConnection _connection;
    private Queue<string> _answers = [];

    public KeyTombstoneTests()
    {
        var cluster = new ProviderCluster([new("http://a"), new("http://b")], new(HttpClients.Of(ca: null), token: null, given: []))
        {
            Transport = this,
            ServerVersion = "",
            RetryTimeMax = TimeSpan.Zero,
        };
        _connection = new("Database=shop", cluster);
        _connection.Open();
    }

    public void Dispose() => _connection.Dispose();

    [Fact]
    public async Task Refusal_of_the_only_attempt_needs_no_tombstone()
    {
        (await WithdrawAsync("constraint")).Should().Be(("constraint", DistDbOutcome.NotDone));
    }

    [Theory]
    [InlineData("constraint")]
    [InlineData("sql_error")]
    public async Task Refusal_is_final_once_a_tombstone_has_used_up_the_key(string code)
    {
        (await WithdrawAsync(Silent, code, Done)).Should().Be((code, DistDbOutcome.NotDone));

        _calls.Select(call => call.Id).Distinct().Should().ContainSingle().Which.Should().NotBeNull();
        _calls[^1].Statements.Should().NotContain(statement => statement.Sql == Withdrawal);
    }

    [Fact]
    public async Task Write_succeeds_if_the_earlier_attempt_comes_before_the_tombstone()
    {
        (await WithdrawAsync(Silent, "constraint", "id_reused", Done)).Should().BeNull();
    }

    [Fact]
    public async Task Outcome_is_unknown_if_the_tombstone_fails()
    {
        (await WithdrawAsync(Silent, "constraint", "not_ready", "not_ready"))!.Value.Outcome.Should().Be(DistDbOutcome.Unknown);
    }

    Task<Answer> ICallTransport.CallAsync(Uri server, Call call, CancellationToken cancellation)
    {
        _calls.Add(call);
        return _answers.Dequeue() switch
        {
            Done => Task.FromResult(new Answer([StatementResult.Nothing], Index: 7)),
            Silent => Task.FromException<Answer>(NodeFailure.Unreachable(server, "it is frozen", mayBeDone: true)),
            var code => Task.FromException<Answer>(NodeFailure.Of(server, new(code, code == "not_ready" ? 503 : 409, code))),
        };
    }

    /// <summary>Executes the withdrawal, which must need exactly these answers. Returns its error, or null.</summary>
    private async Task<(string Code, DistDbOutcome Outcome)?> WithdrawAsync(params string[] answers)
    {
        _answers = new(answers);
        await using var command = _connection.CreateCommand();
        command.CommandText = Withdrawal;

        var thrown = await Record.ExceptionAsync(() => command.ExecuteNonQueryAsync());

        _answers.Should().BeEmpty();
        return thrown?.Should().BeOfType<DistDbException>().Subject is { } error ? (error.Code, error.Outcome) : null;
    }
}
