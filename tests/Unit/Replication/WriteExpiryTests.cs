using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Replication;

/// <summary>How long a follower waits for the result of a write.</summary>
public sealed class WriteExpiryTests
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    private readonly List<ForwardedWrite> _sent = [];
    private readonly PendingWrites _pending;

    public WriteExpiryTests() =>
        _pending = new(new(1), 1, new())
        {
            Forward = (_, copy) => _sent.Add(copy),
            DescribeQuorum = () => "",
            LeaderlessMax = TimeSpan.Zero,
        };

    [Fact]
    public async Task A_write_does_not_expire_while_this_node_executes_it()
    {
        _pending.LeadershipChanged(new(new(1), new(0), Role.Follower, default, false));
        var (executed, other) = (_pending.SubmitAsync(new(), Deadline.After(-_hour)), _pending.SubmitAsync(new(), Deadline.After(-_hour)));
        _pending.BeginReplay([new(_sent[0].Command, default)]);
        _pending.Sweep();
        _pending.EndReplay(_hour);
        _pending.Sweep();
        _pending.Applied(_sent[0].Command.Id, new(1), []);
        (await executed).Should().BeOfType<WriteResult.Done>();
        (await other).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.OutcomeUnknown);
    }

    [Fact]
    public async Task A_long_limit_does_not_apply_to_the_wait_for_a_leader()
    {
        var write = _pending.SubmitAsync(new(), Deadline.After(_hour));
        _pending.Sweep();
        write.IsCompleted.Should().BeTrue();
        (await write).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NoQuorum);
    }
}
