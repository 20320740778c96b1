using DistDb.Data.Core;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine;
using DistDb.Tests.Support.Sql;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Lanes;

public sealed class ConflictQueuesTests
{
    private const string Select = "SELECT n FROM t WHERE id = ?";

    private readonly FakeTimeProvider _time = new();
    private readonly ConflictQueues _queues;

    public ConflictQueuesTests() => _queues = new(_time);

    [Fact]
    public void Only_a_statement_that_has_conflicted_waits_and_only_for_the_same_values()
    {
        Waits(Select, 1, 1).Should().BeFalse();

        _queues.NoteConflict("main", Select);

        Waits(Select, 1, 1).Should().BeTrue();
        Waits(Select, 1, 2).Should().BeFalse();
    }

    [Theory]
    [InlineData("INSERT INTO t(n) VALUES (?)", false, true)]
    [InlineData("INSERT INTO t(n) VALUES (?) RETURNING id", true, true)]
    [InlineData("INSERT INTO t(n) VALUES (?)", true, false)]
    public void Inserts_of_different_values_wait_only_if_their_clients_see_the_keys(string insert, bool hidesIds, bool waits)
    {
        _queues.NoteConflict("main", insert);

        Waits(insert, 1, 2, hidesIds).Should().Be(waits);
    }

    [Fact]
    public void One_conflict_does_not_serialize_a_busy_statement_for_ever()
    {
        _queues.NoteConflict("main", Select);

        SecondsOfWaiting().Should().Be(1);
    }

    [Fact]
    public void The_period_grows_while_conflicts_return_and_shrinks_after_a_quiet_time()
    {
        List<int> periods = [];
        for (var i = 0; i < 8; i++)
        {
            _time.Advance(TimeSpan.FromSeconds(i == 7 ? 2 : 0));
            _queues.NoteConflict("main", Select);
            periods.Add(SecondsOfWaiting());
        }

        periods.Should().Equal(1, 2, 4, 8, 16, 32, 32, 1);
    }

    private int SecondsOfWaiting()
    {
        var seconds = 0;
        for (; seconds < 100 && Waits(Select, 1, 1); seconds++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        return seconds;
    }

    /// <summary>Whether the second of two transactions waits, if each executes a statement with its value.</summary>
    private bool Waits(string sql, long first, long second, bool hidesIds = false)
    {
        var transactions = new[] { first, second }
            .Select(value =>
            {
                var transaction = new LaneTransaction(new() { HidesIds = hidesIds }, new(new(Guid.NewGuid())));
                _queues.Join(transaction, TestDatabase.Sql(sql, SqlValue.From(value)), _time.DeadlineAfter(TimeSpan.FromSeconds(5)));
                return transaction;
            })
            .ToList();
        var waits = _queues.MustWait(transactions[1]);
        transactions.ForEach(transaction => _queues.Leave(transaction));
        return waits;
    }
}
