using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Lanes;

/// <summary>How long a follower waits for the result of a write.</summary>
public sealed class WriteExpiryTests
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    private readonly List<ForwardedWrite> _sent = [];
    private readonly Dictionary<string, LaneBacklog> _backlogs = [];
    private readonly FakeTimeProvider _time = new();
    private readonly PendingWrites _pending;

    public WriteExpiryTests() =>
        _pending = new(new(1), 1, new(), new(_time))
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

        _backlogs["main"] = new(new(1), new(2), IsSlow: true);
        Pass(_hour);
        _backlogs["main"] = new(new(2), new(3), IsSlow: false);
        Pass(_hour);
        _pending.Applied(_sent[0].Command.Id, new(1), []);

        (await applied).Should().BeOfType<WriteResult.Done>();
        lost.IsCompleted.Should().BeFalse();
        _backlogs["main"] = new(new(3), new(3), IsSlow: false);
        Pass(_hour);
        FailureOf(await lost).Code.Should().Be(FailureCode.OutcomeUnknown);
    }

    [Fact]
    public async Task A_write_that_arrives_during_a_long_entry_is_held_back_and_gets_a_definite_error()
    {
        Follow();
        _backlogs["main"] = new(new(1), new(1), IsSlow: true);
        Pass(TimeSpan.FromSeconds(1));

        var expired = Submit();
        Pass(_hour);
        var late = Submit();

        FailureOf(await expired).Should().Match<Failure>(f => f.Code == FailureCode.Timeout && f.Detail.Contains("a long write"));
        _sent.Should().BeEmpty();
        _backlogs.Clear();
        _pending.Sweep(_backlogs);
        (_sent.Count, late.IsCompleted).Should().Be((1, false));
    }

    [Fact]
    public async Task A_long_entry_does_not_affect_the_writes_to_other_databases()
    {
        Follow();
        _backlogs["other"] = new(new(1), new(1), IsSlow: true);
        Pass(TimeSpan.FromSeconds(1));
        var lost = Submit();

        _sent.Should().ContainSingle();
        Pass(_hour);
        FailureOf(await lost).Code.Should().Be(FailureCode.OutcomeUnknown);
    }

    [Fact]
    public void Large_writes_that_wait_at_the_leader_do_not_hold_back_those_of_other_databases()
    {
        Follow();
        var large = new WriteCommand { Database = "other", Statements = [new(new('x', 3 << 20), StatementParameters.None)] };
        _ = _pending.SubmitAsync(large, _time.DeadlineAfter(_hour));
        _ = _pending.SubmitAsync(large, _time.DeadlineAfter(_hour));
        _ = Submit();
        _ = Submit();

        _sent.Select(copy => copy.Command.Database).Should().Equal("other", "main", "main");
    }

    [Fact]
    public void A_write_goes_to_the_next_leader_only_when_its_own_lane_has_applied_the_earlier_term()
    {
        Follow();
        _ = Submit();
        _ = _pending.SubmitAsync(new() { Database = "other" }, _time.DeadlineAfter(_hour));
        _sent.Clear();

        _pending.LeadershipChanged(new(new(2), new(2), Role.Follower, default, false));
        _pending.AppliedTerm(new(2), new HashSet<string> { "main" });
        _sent.Select(copy => copy.Command.Database).Should().Equal("other");
        _pending.AppliedTerm(new(2), new HashSet<string>());
        _sent.Select(copy => copy.Command.Database).Should().Equal("other", "main");
    }

    [Fact]
    public void An_abandoned_write_is_not_sent_to_the_next_leader()
    {
        Follow();
        _ = _pending.SubmitAsync(new(), _time.DeadlineAfter(_hour), abandoned: new(canceled: true));
        _pending.Sweep(_backlogs);

        _pending.LeadershipChanged(new(new(2), new(2), Role.Follower, default, false));
        _pending.AppliedTerm(new(2), new HashSet<string>());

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
        _pending.Sweep(_backlogs);
    }
}
