using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Tests.Harness.Simulation;

/// <summary>
/// Serves the clients of a simulated node from a start to a crash, with the real <see cref="PendingWrites"/> and <see cref="ReadBarrier"/>.
/// Checks what they see, and that they are answered in time.
/// </summary>
internal sealed class SimulatedWritePath : IAvailability
{
    private const long SweepInterval = 5 * VirtualClock.Tick;

    /// <summary>How long a node waits for the leader's answer after the time limit of a write.</summary>
    private const long VerdictGrace = 100 * VirtualClock.Tick;

    private readonly SimulatedNode _node;
    private readonly SimulatedWorld _world;
    private readonly PendingWrites _pending;
    private readonly ReadBarrier _barrier;
    private readonly ReadIndexBatcher _reads;

    // The requests without an answer, each with the time at which it must have one.
    private readonly List<long> _dueTimes = [];
    private Leadership? _leadership;
    private LogIndex _committed;

    // The last entry that a client of this process knows.
    private LogIndex _known;

    public SimulatedWritePath(SimulatedNode node, SimulatedWorld world)
    {
        (_node, _world) = (node, world);
        Process = new(node, world.Clock, world.Random);
        var options = new WriteOptions { PendingWritesMax = 32, ResendInterval = VirtualTime.DurationOf(SweepInterval) };
        var (position, health) = (new ReplicaPosition(), new HealthMonitor(new()));
        _pending = new(node.Id, (ulong)node.Life, options, Process.Time) { Forward = Forward, DescribeQuorum = DescribeQuorum };
        Writer = new(node, Process, world, options, _pending, position, health);
        _barrier = new(
            Writer.Scheduler,
            position,
            health,
            this,
            ReadIndexAsync,
            () => null,
            waitMax: TimeSpan.FromSeconds(1),
            Process.Time
        );
        _reads = new(node.Core!, roundTicksMax: 2 * world.Parameters.Options.HeartbeatTicks, world.Random.NextInt64());
        Publish(node.Core!.CommitIndex);
        Process.After(SweepInterval, Sweep);
    }

    public SimulatedProcess Process { get; }

    public SimulatedWriter Writer { get; }

    /// <summary>Whether requests are in progress.</summary>
    public bool IsBusy => _dueTimes.Count > 0 || Writer.IsBusy;

    public CancellationToken Stopped => default;

    public Failure? Refusal() => null;

    public Failure Unavailable() => throw new InvalidOperationException("The content is always good.");

    public string DescribeQuorum() => "";

    /// <summary>Handles an input that is not for the Raft core alone. Returns false for others.</summary>
    public bool TryTake(Input input)
    {
        switch (input)
        {
            case Input.Write m:
                Write(m.Command);
                return true;
            case Input.Read m:
                Read(m.Context, isStrong: true);
                return true;
            case Input.Forwarded m:
                Writer.Enqueue(m.Copy);
                return true;
            case Input.Refused(var refusal):
                _pending.Refused(refusal.Id, refusal.Term, refusal.Failure);
                return true;
            case Input.Proposal(var entry, var refused):
                if (!_node.Core!.TryPropose(entry.Term, entry.Index, entry.Data))
                {
                    refused();
                }

                return true;
            case Input.ReadIndex m:
                _reads.Add(m.Waiter);
                return true;
            case Input.TimePassed:
                _reads.Tick();
                return false;
            default:
                return false;
        }
    }

    /// <summary>The core has processed its inputs.</summary>
    public void EndPass()
    {
        _reads.BeginRound();
        var core = _node.Core!;
        var leadership = new Leadership(core.Term, core.Leader, core.Role, core.TermStart, core.IsTransferring);
        if (leadership != _leadership)
        {
            _leadership = leadership;
            Writer.Scheduler.LeadershipChanged(leadership);
            _pending.LeadershipChanged(leadership);
        }
    }

    /// <summary>Reports what <see cref="RaftLoop"/> reports before it writes to the disk.</summary>
    public void BeforeSync(Ready ready)
    {
        Publish(ready.Entries is [var first, ..] ? LogIndex.Min(ready.CommitIndex, first.Index.Previous) : ready.CommitIndex);
        if (_node.Core!.Role != Role.Leader && ready.Entries is [.., var received])
        {
            Writer.Scheduler.Received(received);
        }
    }

    /// <summary>Reports what <see cref="RaftLoop"/> reports afterwards.</summary>
    public void AfterSync(Ready ready)
    {
        Publish(ready.CommitIndex);
        foreach (var read in ready.Reads)
        {
            _reads.Confirm(read);
        }
    }

    private void Publish(LogIndex committed)
    {
        if (committed > _committed)
        {
            _committed = committed;
            Writer.Scheduler.Committed(committed);
        }
    }

    private void Forward(NodeId leader, ForwardedWrite copy)
    {
        if (leader == _node.Id)
        {
            Writer.Enqueue(copy);
        }
        else
        {
            _world.Network.Send(_node.Id, leader, new Input.Forwarded(copy));
        }
    }

    private Task<LogIndex> ReadIndexAsync(CancellationToken cancellationToken)
    {
        var waiter = new TaskCompletionSource<LogIndex>(TaskCreationOptions.RunContinuationsAsynchronously);
        cancellationToken.Register(() => waiter.TrySetCanceled(cancellationToken));
        _node.Receive(new Input.ReadIndex(waiter));
        return waiter.Task;
    }

    private void Write(long command)
    {
        var isQueued = _world.Random.Next(3) == 0;
        var write = _world.Writes.Create(command, isQueued);
        Request(
            deadline => _pending.SubmitAsync(write, deadline, isQueued: isQueued),
            VerdictGrace,
            result =>
            {
                _world.Writes.OnAnswered(write, result);
                if (result is WriteResult.Done { Index: var index })
                {
                    WriteChecker.Check(index <= _world.Checker.Committed, "Answers are true", $"entry {index} is not committed");
                    _known = LogIndex.Max(_known, index);
                    if (_world.Random.Next(3) == 0)
                    {
                        Read(command, isStrong: false);
                    }
                }
            }
        );
    }

    private void Read(long context, bool isStrong)
    {
        var (known, committed) = (_known, _world.Checker.Committed);
        Request(
            deadline => _barrier.WaitAsync(new(isStrong), deadline, default).AsTask(),
            grace: 0,
            failure =>
            {
                if (failure is not null)
                {
                    return;
                }

                WriteChecker.Check(
                    _node.Applied >= known,
                    "Clients read their writes",
                    $"n{_node.Id} reads at {_node.Applied}, not {known}"
                );
                if (isStrong)
                {
                    _world.Checker.OnRead(_node, _node.Applied, committed);
                    _node.ReadsDone.Add(context);
                }
            }
        );
    }

    private void Request<T>(Func<Deadline, Task<T>> start, long grace, Action<T> check)
    {
        var limit = _world.Random.NextInt64(VirtualClock.Tick, 4 * _world.Parameters.ElectionTimeoutMax);
        var dueAt = _world.Clock.Now + limit + grace;
        _dueTimes.Add(dueAt);
        Process.When(
            () => start(Process.Time.DeadlineAfter(VirtualTime.DurationOf(limit))),
            result =>
            {
                _dueTimes.Remove(dueAt);
                check(result);
            }
        );
    }

    private void Sweep()
    {
        var mayExecute = _leadership is { IsLeader: true, IsTransferring: false } && _node.Applied >= _leadership.TermStart;
        Writer.Sweep(_committed, mayExecute);
        _pending.Sweep();
        WriteChecker.Check(
            _dueTimes.TrueForAll(dueAt => _world.Clock.Now < Math.Max(dueAt, Process.ResumedAt) + (3 * SweepInterval)),
            "Requests end in time",
            $"a client of n{_node.Id} still waits"
        );
        Process.After(SweepInterval, Sweep);
    }
}
