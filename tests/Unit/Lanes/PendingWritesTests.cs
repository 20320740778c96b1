using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Lanes;

/// <summary>
/// How the node that received a write ensures that it is applied once: where a copy is sent, and when another one may be sent.
/// </summary>
public sealed class PendingWritesTests
{
    private const ulong Incarnation = 99;
    private static readonly Failure _refusal = new(FailureCode.Constraint, "no");

    private readonly List<(NodeId Leader, ForwardedWrite Write)> _copies = [];
    private readonly PendingWrites _pending;
    private Action _whileAnswering = () => { };

    public PendingWritesTests() => _pending = Create(new() { ResendInterval = TimeSpan.Zero });

    [Fact]
    public void Writes_are_forwarded_to_the_leader_of_a_specific_term()
    {
        var write = Submit();
        _copies.Should().BeEmpty("no leader is known");
        Lead(1, term: 3);
        _copies.Should().ContainSingle();
        _copies[0].Leader.Should().Be(new NodeId(1));
        _copies[0].Write.Term.Should().Be(new Term(3));
        _copies[0].Write.Command.Id.Should().Be(new WriteId(0, Incarnation, 1));
        write.IsCompleted.Should().BeFalse();
    }

    [Fact]
    public void Comparisons_do_not_wait_for_an_entry_that_a_snapshot_may_have_skipped()
    {
        Lead(1, term: 3);
        var comparison = _pending.SubmitAsync(
            new() { Operation = new CompareOperation([], false) },
            TimeProvider.System.DeadlineAfter(TimeSpan.FromHours(1))
        );
        var write = Submit();

        _pending.Skipped();

        (comparison.IsCompleted, write.IsCompleted).Should().Be((true, false));
    }

    [Fact]
    public async Task Skipped_write_ends_as_soon_as_no_later_entry_can_contain_it()
    {
        Lead(1, term: 3);
        var write = Submit();
        _pending.Skipped();
        Lead(2, term: 4);
        _pending.Sweep(new Dictionary<string, LaneBacklog>());
        write.IsCompleted.Should().BeFalse("the log may still have entries of its term");

        _pending.AppliedTerm(new(4), new HashSet<string>());
        _pending.Sweep(new Dictionary<string, LaneBacklog>());

        write.IsCompleted.Should().BeTrue();
        (await write).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.OutcomeUnknown);
    }

    [Fact]
    public void Writes_are_resent_with_the_same_id_within_a_term()
    {
        Lead(1, term: 3);
        Submit();
        _pending.Sweep(new Dictionary<string, LaneBacklog>());
        _copies.Should().HaveCount(2);
        _copies.Select(c => (c.Leader, c.Write.Term, c.Write.Command.Id)).Distinct().Should().ContainSingle();
    }

    [Fact]
    public void Writes_are_resent_in_a_new_term_only_after_applying_an_entry_of_a_later_term()
    {
        Lead(1, term: 3);
        Submit();
        _copies.Clear();
        Lead(2, term: 4);
        _pending.Sweep(new Dictionary<string, LaneBacklog>());
        _pending.AppliedTerm(new(3), new HashSet<string>());
        _pending.Sweep(new Dictionary<string, LaneBacklog>());
        _copies.Should().BeEmpty("an entry of term 3 may still be committed");
        _pending.AppliedTerm(new(4), new HashSet<string>());
        _copies.Should().ContainSingle().Which.Write.Term.Should().Be(new Term(4));
    }

    [Fact]
    public void Writes_can_be_resent_after_several_term_changes()
    {
        Lead(1, term: 3);
        Submit();
        Lead(2, term: 4);
        Lead(1, term: 6);
        _copies.Clear();
        _pending.AppliedTerm(new(5), new HashSet<string>());
        _copies.Should().ContainSingle().Which.Write.Term.Should().Be(new Term(6));
    }

    [Fact]
    public void Writes_are_resent_in_their_order()
    {
        Lead(1, term: 3);
        for (var i = 0; i < 10; i++)
        {
            Submit();
        }

        foreach (var done in (long[])[2, 3, 7])
        {
            _pending.Applied(new(0, Incarnation, done), new(done), []);
        }

        Submit();
        Submit();
        _copies.Clear();
        Lead(2, term: 4);
        _pending.AppliedTerm(new(4), new HashSet<string>());
        _copies.Select(c => c.Write.Command.Id.Sequence).Should().Equal(1, 4, 5, 6, 8, 9, 10, 11, 12);
    }

    [Fact]
    public void Writes_dropped_before_logging_are_resent_to_the_next_leader_immediately()
    {
        Lead(0, term: 3);
        Submit();
        _copies.Clear();
        _pending.Dropped(new(0, Incarnation, 1), new(2));
        Lead(1, term: 4);
        _copies.Should().BeEmpty("another term's word says nothing about the last copy");
        _pending.Dropped(new(0, Incarnation, 1), new(3));
        _pending.Sweep(new Dictionary<string, LaneBacklog>());
        _copies.Should().ContainSingle().Which.Write.Term.Should().Be(new Term(4));
    }

    [Fact]
    public async Task Responses_are_valid_only_for_the_term_of_the_last_attempt()
    {
        Lead(1, term: 3);
        var write = Submit();
        _pending.AppliedTerm(new(4), new HashSet<string>());
        Lead(2, term: 4);
        _pending.Refused(new(0, Incarnation, 1), new(3), _refusal);
        _pending.Duplicate(new(0, Incarnation, 1), new(3), new(7), []);
        write.IsCompleted.Should().BeFalse();
        _pending.Refused(new(0, Incarnation, 1), new(4), _refusal);
        (await write).Should().Be(new WriteResult.NotDone(_refusal));
        _pending.Count.Should().Be(0);
    }

    [Fact]
    public void Responses_to_an_earlier_process_are_ignored()
    {
        Lead(1, term: 3);
        var write = Submit();
        _pending.Refused(new(0, Incarnation - 1, 1), new(3), _refusal);
        _pending.Duplicate(new(0, Incarnation - 1, 1), new(3), new(7), []);
        _pending.Dropped(new(0, Incarnation - 1, 1), new(3));
        write.IsCompleted.Should().BeFalse();
        _pending.IsAwaited(new(0, Incarnation - 1, 1)).Should().BeFalse();
        _pending.IsAwaited(new(1, Incarnation, 1)).Should().BeFalse();
        _pending.IsAwaited(new(0, Incarnation, 1)).Should().BeTrue();
    }

    [Fact]
    public async Task Pending_writes_complete_when_they_are_applied()
    {
        Lead(1, term: 3);
        var write = Submit();
        _pending.Applied(new(0, Incarnation, 1), new(7), []);
        (await write).Should().BeOfType<WriteResult.Done>().Which.Index.Should().Be(new LogIndex(7));
        _copies.Clear();
        _pending.Sweep(new Dictionary<string, LaneBacklog>());
        _copies.Should().BeEmpty();
        _pending.Refused(new(0, Incarnation, 1), new(3), _refusal);
    }

    [Fact]
    public void Forwarded_writes_contain_the_oldest_pending_sequence_number()
    {
        Lead(1, term: 3);
        for (var i = 0; i < 4; i++)
        {
            Submit();
        }

        Applied(1);
        Applied(3);
        Submit();
        _copies[^1].Write.OldestPending.Should().Be(2);
        Applied(2);
        Applied(4);
        Applied(5);
        Submit();
        _copies[^1].Write.OldestPending.Should().Be(6);
    }

    [Fact]
    public async Task Timed_out_writes_have_an_unknown_outcome_only_if_they_were_sent()
    {
        var neverSent = Submit(TimeSpan.Zero);
        _pending.Sweep(new Dictionary<string, LaneBacklog>());
        (await neverSent).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NoQuorum);

        Lead(1, term: 3);
        var settled = Submit(TimeSpan.Zero);
        var sent = Submit(TimeSpan.Zero, key: "the key");
        _pending.Dropped(new(0, Incarnation, 2), new(3));
        NobodyLeads(term: 4);
        _pending.Sweep(new Dictionary<string, LaneBacklog>());
        (await settled).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NoQuorum);
        sent.IsCompleted.Should().BeFalse("the leader's word may be on its way");
        while (!sent.IsCompleted)
        {
            _pending.Sweep(new Dictionary<string, LaneBacklog>());
            await Task.Yield();
        }

        var failure = (await sent).Should().BeOfType<WriteResult.NotDone>().Subject.Failure;
        failure.Code.Should().Be(FailureCode.OutcomeUnknown);
        failure.Detail.Should().Contain("the key");
    }

    [Fact]
    public async Task Writes_are_rejected_while_too_many_writes_or_bytes_are_pending()
    {
        var pending = Create(new() { PendingWritesMax = 2, PendingBytesMax = 10_000 });
        _ = Submit(pending, 20_000);
        (await Submit(pending, 1)).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Overloaded);
        pending.Applied(new(0, Incarnation, 1), new(7), []);
        _ = Submit(pending, 1);
        _ = Submit(pending, 1);
        (await Submit(pending, 1)).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Overloaded);
        pending.Count.Should().Be(2);
    }

    [Fact]
    public void Large_writes_are_forwarded_in_order_within_the_byte_limit()
    {
        var pending = Create(new() { ForwardedBytesMax = 10_000, ResendInterval = TimeSpan.Zero });
        for (var i = 0; i < 3; i++)
        {
            _ = Submit(pending, 20_000);
        }

        _ = Submit(pending, 1);
        pending.LeadershipChanged(new(new(3), new(1), Role.Follower, default, false));
        Sent().Should().Equal([1], "one always fits");
        _ = Submit(pending, 1);
        pending.Sweep(new Dictionary<string, LaneBacklog>());
        Sent().Should().Equal([1, 1], "only what is with the leader is repeated, and small ones do not overtake");
        pending.Refused(new(0, Incarnation, 1), new(3), _refusal);
        Sent().Should().Equal(1, 1, 2);
        pending.Dropped(new(0, Incarnation, 2), new(3));
        pending.Applied(new(0, Incarnation, 2), new(7), []);
        Sent().Should().Equal(1, 1, 2, 3);
        pending.LeadershipChanged(new(new(4), new(2), Role.Follower, default, false));
        pending.AppliedTerm(new(4), new HashSet<string>());
        Sent().Should().Equal([1, 1, 2, 3, 4, 5], "3 may be in the log of term 3, so that the others go first; and now it waits for room");
        pending.Applied(new(0, Incarnation, 4), new(8), []);
        pending.Applied(new(0, Incarnation, 5), new(8), []);
        Sent().Skip(6).Should().Equal(3);

        IEnumerable<long> Sent() => _copies.Select(c => c.Write.Command.Id.Sequence);
    }

    [Fact]
    public async Task Writes_that_time_out_before_they_are_forwarded_fail_with_overloaded()
    {
        var pending = Create(new() { ForwardedBytesMax = 10_000 });
        pending.LeadershipChanged(new(new(3), new(1), Role.Follower, default, false));
        _ = Submit(pending, 20_000);
        var late = pending.SubmitAsync(new() { Statements = [TestDatabase.Sql("x")] }, TimeProvider.System.DeadlineAfter(TimeSpan.Zero));
        pending.Sweep(new Dictionary<string, LaneBacklog>());
        (await late).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Overloaded);
        _copies.Should().ContainSingle();
    }

    [Fact]
    public async Task All_pending_and_later_writes_fail_on_shutdown()
    {
        var neverSent = Submit();
        Lead(1, term: 3);
        NobodyLeads(term: 4);
        var alsoNeverSent = Submit();
        _pending.Stop();
        (await neverSent).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.OutcomeUnknown);
        (await alsoNeverSent).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NoQuorum);
        _copies.Clear();
        Lead(1, term: 5);
        var later = Submit();
        later.IsCompleted.Should().BeTrue("no response would arrive");
        (await later).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NoQuorum);
        _copies.Should().BeEmpty();
        _pending.Count.Should().Be(0);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Failed_writes_are_not_sent_afterwards(bool stops)
    {
        _whileAnswering = () => Lead(1, term: 4);
        var write = Submit(TimeSpan.Zero);
        if (stops)
        {
            _pending.Stop();
        }
        else
        {
            _pending.Sweep(new Dictionary<string, LaneBacklog>());
        }

        (await write).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NoQuorum);
        _copies.Should().BeEmpty();
    }

    private PendingWrites Create(WriteOptions options) =>
        new(new(0), Incarnation, options, NodeRuntime.Machine)
        {
            Forward = (leader, write) => _copies.Add((leader, write)),
            DescribeQuorum = () =>
            {
                _whileAnswering();
                return "no node is connected.";
            },
        };

    private static Task<WriteResult> Submit(PendingWrites pending, int bytes) =>
        pending.SubmitAsync(
            new() { Statements = [TestDatabase.Sql(new string(' ', bytes))] },
            TimeProvider.System.DeadlineAfter(TimeSpan.FromMinutes(1))
        );

    private Task<WriteResult> Submit(TimeSpan? limit = null, string? key = null) =>
        _pending.SubmitAsync(
            new() { Statements = [TestDatabase.Sql("x")], IdempotencyKey = key },
            TimeProvider.System.DeadlineAfter(limit ?? TimeSpan.FromMinutes(1))
        );

    private void Applied(long sequence) => _pending.Applied(new(0, Incarnation, sequence), new(7), []);

    private void Lead(int node, long term) =>
        _pending.LeadershipChanged(new(new(term), new(node), node == 0 ? Role.Leader : Role.Follower, default, false));

    private void NobodyLeads(long term) => _pending.LeadershipChanged(new(new(term), null, Role.Follower, default, false));
}
