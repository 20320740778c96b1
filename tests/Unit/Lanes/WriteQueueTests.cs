using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Lanes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Support.Sql;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Lanes;

public sealed class WriteQueueTests
{
    private static readonly Term _term = new(1);

    private readonly List<long> _dropped = [];
    private long _sequence;

    [Fact]
    public void Batches_contain_the_oldest_writes_within_the_limits()
    {
        var queue = Create(new() { BatchWritesMax = 3, BatchBytesMax = 10_000 });
        foreach (var bytes in (int[])[1, 1, 1, 1, 20_000, 6_000, 6_000])
        {
            queue.Enqueue(Write(bytes)).Should().BeNull();
        }

        Take(queue).Should().Equal(1, 2, 3);
        Take(queue).Should().Equal([4], "the next would exceed the bytes");
        Take(queue).Should().Equal([5], "one write always fits");
        Take(queue).Should().Equal(6);
        Take(queue).Should().Equal(7);
        queue.LoadOf("main").IsReady.Should().BeFalse();
        Take(queue).Should().BeEmpty();
    }

    [Theory]
    [InlineData(4, 1 << 20)]
    [InlineData(100, 45_000)]
    public void Token_can_fill_only_its_share(int countMax, int bytesMax)
    {
        var queue = Create(new() { PendingWritesMax = countMax, PendingBytesMax = bytesMax });
        for (var round = 0; round < 2; round++)
        {
            Enumerable.Range(0, 10).Count(_ => Enqueue("greedy") is null).Should().Be(4);
            Enqueue("other").Should().BeNull();
            Take(queue).Should().HaveCount(5);
        }

        Failure? Enqueue(string token)
        {
            var write = Write(9900);
            return queue.Enqueue(write with { Command = write.Command with { TokenId = token, Role = TokenRole.Write } });
        }
    }

    [Fact]
    public void Writes_that_overtake_their_predecessor_wait_for_it()
    {
        var queue = Create(new());
        var (first, second, third) = (Write(1), Write(1), Write(1));
        queue.Enqueue(third with { Predecessor = 2, RemainingMs = int.MaxValue });
        queue.Enqueue(second with { Predecessor = 1, RemainingMs = int.MaxValue });
        Take(queue).Should().BeEmpty();
        queue.Enqueue(first);
        Take(queue).Should().Equal(1, 2, 3);
        queue.Enqueue(third with { Predecessor = 2 });
        Take(queue).Should().BeEmpty("it is a repetition");
    }

    [Fact]
    public void A_queued_write_that_its_node_has_given_up_does_not_follow_later_ones()
    {
        var queue = Create(new());
        var (ordinary, queued, later) = (Write(1), Write(1) with { IsDetached = true }, Write(1));
        queue.Enqueue(later);

        queue.Enqueue(queued);
        queue.Enqueue(ordinary);

        Take(queue).Should().Equal(3, 1);
    }

    [Fact]
    public void The_order_of_queued_writes_does_not_depend_on_other_databases()
    {
        var queue = Create(new());
        var (queued, early, other) = (Write(1) with { IsDetached = true }, Write(1) with { Predecessor = 1 }, Write(1, "other"));
        queue.Enqueue(early);
        queue.Enqueue(other);
        Take(queue, "other").Should().Equal(3);

        queue.Enqueue(queued);

        Take(queue).Should().Equal(1, 2);
    }

    [Fact]
    public void Returned_writes_are_taken_first_and_in_order()
    {
        var queue = Create(new() { BatchWritesMax = 3 });
        for (var i = 0; i < 5; i++)
        {
            queue.Enqueue(Write(1));
        }

        var taken = queue.Take("main", null, _term);
        queue.PutBack(taken[1..], _term);
        Take(queue).Should().Equal(2, 3, 4);
    }

    [Fact]
    public void A_full_queue_rejects_writes_and_their_duplicates()
    {
        var queue = Create(new() { PendingWritesMax = 2 });
        for (var i = 0; i < 4; i++)
        {
            queue.Enqueue(Write(1)).Should().BeNull();
        }

        var refused = Write(1);
        queue.Enqueue(refused)!.Code.Should().Be(FailureCode.Overloaded);
        queue.Take("main", null, _term).Should().HaveCount(4);
        queue.Enqueue(refused)!.Code.Should().Be(FailureCode.Overloaded);
        queue.Enqueue(Write(1)).Should().BeNull();
    }

    [Fact]
    public void The_byte_limit_applies_only_to_queued_writes()
    {
        var queue = Create(new() { PendingBytesMax = 10_000 });
        queue.Enqueue(Write(50_000)).Should().BeNull("one write always fits");
        queue.Enqueue(Write(1))!.Code.Should().Be(FailureCode.Overloaded);
        var taken = queue.Take("main", null, _term);
        queue.Enqueue(Write(15_000)).Should().BeNull();
        queue.PutBack(taken, _term);
        queue.Enqueue(Write(1))!.Code.Should().Be(FailureCode.Overloaded);
        queue.Lead(null);
        _dropped.Should().HaveCount(2);
        queue.Lead(_term);
        queue.Enqueue(Write(15_000)).Should().BeNull();
    }

    [Fact]
    public void The_byte_limit_includes_the_journal_of_a_commit()
    {
        var (queue, commit) = (Create(new() { PendingBytesMax = 10_000 }), Write(0));
        var journal = Journal(new JournalStep(TestDatabase.Sql(new string(' ', 50_000)), Digest: 0, Logged: null, ContinuesRowid: false));

        queue.Enqueue(commit with { Command = commit.Command with { Commit = journal } }).Should().BeNull();

        queue.Enqueue(Write(1)).Should().Match<Failure>(failure => failure != null && failure.Code == FailureCode.Overloaded);
    }

    [Fact]
    public void Cleared_writes_are_accepted_again()
    {
        var queue = Create(new());
        var write = Write(1);
        queue.Enqueue(write);
        queue.Lead(null);
        _dropped.Should().Equal(1);
        queue.Enqueue(write).Should().BeNull();
        queue.LoadOf("main").IsReady.Should().BeFalse("this node does not lead");
        queue.Lead(_term);
        queue.Enqueue(write).Should().BeNull();
        queue.LoadOf("main").IsReady.Should().BeTrue();
    }

    [Fact]
    public void Transactions_and_writes_are_processed_in_order_of_arrival()
    {
        var queue = Create(new());
        var first = Transaction("main");
        var second = Transaction("main");
        queue.Enqueue(Write(1));
        queue.RequestLock(first, _term);
        queue.Enqueue(Write(1));
        queue.RequestLock(second, _term);
        queue.Enqueue(Write(1));
        queue.Enqueue(Write(1, "other"));
        Take(queue).Should().Equal([1], "it gets the write lock when what was before it is done");
        var begun = queue.GrantLock("main");
        begun.Should().Be(first);
        Take(queue, "other").Should().Equal([4], "other databases do not wait");
        queue.LoadOf("main").Should().Be((3, false, false, true));
        var commit = Write(1);
        queue.Enqueue(
            commit with
            {
                Command = commit.Command with { Interactive = new(first.Id), Commit = Journal() with { Lock = first.Id } },
            }
        );
        Take(queue).Should().Equal([5], "the commit is its own");
        queue.ReleaseLock(first);
        Take(queue).Should().Equal([2], "it came before the second");
        begun = queue.GrantLock("main");
        begun.Should().Be(second);
        queue.ReleaseLock(second);
        Take(queue).Should().Equal(3);
        queue.Size.Should().Be((0, 0L));
    }

    [Fact]
    public void Expired_writes_and_their_duplicates_are_rejected_wherever_they_wait()
    {
        var queue = Create(new());
        var aside = Write(1) with { RemainingMs = 0 };
        queue.RequestLock(Transaction("main"), _term);
        queue.Enqueue(aside);
        queue.Enqueue(Write(1));
        queue.GrantLock("main").Should().NotBeNull();
        queue.Enqueue(Write(1, "other") with { RemainingMs = 0 });

        var refused = queue.RefuseExpired((_, blocker) => new(FailureCode.Timeout, $"{blocker?.StartsWith('t') == true}"));

        refused.Select(r => (r.Id.Sequence, r.Failure.Detail)).Should().BeEquivalentTo([(1L, "True"), (3L, "False")]);
        queue.Size.Writes.Should().Be(1);
        queue.Enqueue(aside)!.Code.Should().Be(FailureCode.Timeout);
    }

    [Fact]
    public void A_long_write_gets_its_own_batch()
    {
        var queue = Create(new());
        for (var i = 0; i < 4; i++)
        {
            queue.Enqueue(Write(1));
        }

        var taken = queue.Take("main", null, _term);
        taken[1] = taken[1] with { RunsAlone = true };
        queue.PutBack(taken, _term);

        Take(queue).Should().Equal(1);
        Take(queue).Should().Equal(2);
        Take(queue).Should().Equal(3, 4);
    }

    [Fact]
    public void Transactions_of_another_term_get_no_write_lock()
    {
        var queue = Create(new());
        queue.RequestLock(Transaction("main"), _term.Next);
        var begun = queue.GrantLock("main");
        begun.Should().BeNull();
        queue.LoadOf("main").IsReady.Should().BeFalse();
    }

    [Fact]
    public void Batches_of_another_term_get_no_writes_and_return_none()
    {
        var queue = Create(new());
        queue.Enqueue(Write(1));
        queue.Take("main", null, _term.Next).Should().BeEmpty();
        var taken = queue.Take("main", null, _term);
        queue.Lead(_term.Next);
        queue.PutBack(taken, _term);
        _dropped.Should().Equal(1);
        queue.LoadOf("main").IsReady.Should().BeFalse();
    }

    private WriteQueue Create(WriteOptions options)
    {
        var queue = new WriteQueue(options, new FakeTimeProvider(), (id, _) => _dropped.Add(id.Sequence));
        queue.Lead(_term);
        return queue;
    }

    private static IEnumerable<long> Take(WriteQueue queue, string lane = "main") =>
        queue.Take(lane, null, _term).Select(w => w.Command.Id.Sequence);

    private static TableLock Transaction(string database) =>
        new(new(1), new(_term, Guid.NewGuid(), LockAction.Acquire) { Target = new(database, Caller.Node, null, null) }, default);

    private static CommitRequest Journal(params JournalStep[] steps) => new(new(Guid.Empty), default, steps, default, 0, 0);

    private ForwardedWrite Write(int bytes, string database = "main") =>
        new(
            new(1),
            1,
            10_000,
            0,
            new()
            {
                Id = new(1, 7, ++_sequence),
                Database = database,
                Statements = [TestDatabase.Sql(new string(' ', bytes))],
            }
        );
}
