using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Replication;

/// <summary>How long a follower waits for the result of a write.</summary>
public sealed class WriteExpiryTests
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    private readonly List<ForwardedWrite> _sent = [];
    private readonly ManualTime _time = new();
    private readonly PendingWrites _pending;

    public WriteExpiryTests() =>
        _pending = new(new(1), 1, new(), _time)
        {
            Forward = (_, copy) => _sent.Add(copy),
            DescribeQuorum = () => "",
            LeaderlessMax = TimeSpan.FromSeconds(10),
        };

    [Fact]
    public async Task A_write_that_was_sent_does_not_expire_until_this_node_has_caught_up_after_a_long_entry()
    {
        Follow();
        var (applied, lost) = (Submit(), Submit());

        _pending.BeginReplay();
        Pass(_hour);
        _pending.EndReplay();
        Pass(_hour);
        _pending.Applied(_sent[0].Command.Id, new(1), []);

        (await applied).Should().BeOfType<WriteResult.Done>();
        lost.IsCompleted.Should().BeFalse();
        Pass(_hour);
        FailureOf(await lost).Code.Should().Be(FailureCode.OutcomeUnknown);
    }

    [Fact]
    public async Task A_write_that_arrives_during_a_long_entry_is_held_back_and_gets_a_definite_error()
    {
        Follow();
        _pending.BeginReplay();
        Pass(TimeSpan.FromSeconds(1));

        var expired = Submit();
        Pass(_hour);
        var late = Submit();

        FailureOf(await expired).Should().Match<Failure>(f => f.Code == FailureCode.Timeout && f.Detail.Contains("a long write"));
        _sent.Should().BeEmpty();
        _pending.EndReplay();
        _pending.Sweep();
        (_sent.Count, late.IsCompleted).Should().Be((1, false));
    }

    [Fact]
    public void An_abandoned_write_is_not_sent_to_the_next_leader()
    {
        Follow();
        _ = _pending.SubmitAsync(new(), _time.DeadlineAfter(_hour), abandoned: new(canceled: true));
        _pending.Sweep();

        _pending.LeadershipChanged(new(new(2), new(2), Role.Follower, default, false));
        _pending.AppliedTerm(new(2));

        _sent.Should().ContainSingle();
    }

    [Fact]
    public async Task A_long_limit_does_not_apply_to_the_wait_for_a_leader()
    {
        var write = _pending.SubmitAsync(new(), _time.DeadlineAfter(_hour));

        Pass(_pending.LeaderlessMax);

        write.IsCompleted.Should().BeTrue();
        FailureOf(await write).Code.Should().Be(FailureCode.NoQuorum);
    }

    private static Failure FailureOf(WriteResult result) => result.Should().BeOfType<WriteResult.NotDone>().Which.Failure;

    private void Follow() => _pending.LeadershipChanged(new(new(1), new(0), Role.Follower, default, false));

    private Task<WriteResult> Submit() => _pending.SubmitAsync(new(), _time.DeadlineAfter(TimeSpan.FromSeconds(10)));

    private void Pass(TimeSpan duration)
    {
        _time.Advance(duration);
        _pending.Sweep();
    }
}
