using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Tests.Simulator;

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

    // The requests without an answer.
    private readonly List<Request> _requests = [];
    private readonly ReplicaPosition _position = new();
    private Leadership? _leadership;
    private LogIndex _committed;

    // For each lane, the last entry that a client of this process knows.
    private readonly Dictionary<string, LogIndex> _known = [];

    public SimulatedWritePath(SimulatedNode node, SimulatedWorld world)
    {
        (_node, _world) = (node, world);
        Process = new(node, world.Clock, world.Random);
        var options = new WriteOptions { PendingWritesMax = 32, ResendInterval = VirtualTime.DurationOf(SweepInterval) };
        var (position, health) = (_position, new HealthMonitor(new()));
        _pending = new(node.Id, (ulong)node.Life, options, Process.Time) { Forward = Forward, DescribeQuorum = DescribeQuorum };
        Writer = new(node, Process, world, options, _pending, position, health);
        Offline = new(node, Process, world, _pending);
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

    public SimulatedOfflineHost Offline { get; }

    /// <summary>Whether requests are in progress.</summary>
    public bool IsBusy => _requests.Count + Offline.RequestCount > 0 || Writer.IsBusy;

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
                Read(m.Context, DrawDatabase(), isStrong: true);
                return true;
            case Input.Forwarded m:
                Writer.Enqueue(m.Copy);
                return true;
            case Input.Refused(var refusal):
                _pending.Refused(refusal.Id, refusal.Term, refusal.Failure);
                return true;
            case Input.Proposal(var term, var data, var placed):
                var index = _node.Core!.LastIndex.Next;
                placed(_node.Core.TryPropose(term, index, data) ? index : null);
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
        if (_node.Core!.Role != Role.Leader && ready.Entries.Count > 0)
        {
            Writer.Scheduler.Received(ready.Entries);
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
            _world.Writes.OnCommitted(_node.Disk, committed);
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

    private string DrawDatabase() => SimulatedFiles.Databases[_world.Random.Next(_world.Random.Next(SimulatedFiles.Databases.Length) + 1)];

    private void Write(long command)
    {
        var database = DrawDatabase();
        Operation? operation = _world.Random.Next(60) switch
        {
            0 => new UseSqliteOperation("", ""),
            1 or 2 => new DropDatabaseOperation(database, IfExists: true),
            3 or 4 => new LoadDatabaseOperation(database, SimulatedFiles.Databases.First(other => other != database), 0, false, true),
            5 or 6 or 7 => new PromoteOperation(0),
            _ => null,
        };
        if (operation is null && !_world.Network.IsHealthy && _world.Random.Next(3) == 0)
        {
            Offline.Write(_world.Writes.Create(command, isQueued: false, database, operation: null));
            return;
        }

        var isQueued = operation is null && _world.Random.Next(3) == 0;
        var write = _world.Writes.Create(command, isQueued, database, operation);
        Send(
            deadline => _pending.SubmitAsync(write, deadline, isQueued: isQueued),
            write.Lane,
            result =>
            {
                _world.Writes.OnAnswered(write, result);
                if (result is WriteResult.Done { Index: var index })
                {
                    WriteChecker.Check(index <= _world.Checker.Committed, "Answers are true", $"entry {index} is not committed");
                    _known[database] = LogIndex.Max(_known.GetValueOrDefault(database), operation is PromoteOperation ? default : index);
                    if (_world.Random.Next(3) == 0)
                    {
                        Read(command, database, isStrong: false);
                    }
                }
            }
        );
    }

    private void Read(long context, string database, bool isStrong)
    {
        var (known, committed) = (_known.GetValueOrDefault(database), _world.Checker.Committed);
        Send(
            deadline => _barrier.WaitAsync(database, new(isStrong), deadline, default).AsTask(),
            writtenLane: null,
            failure =>
            {
                if (failure is not null)
                {
                    return;
                }

                var (seen, index) = (_node.Files[database], _position.AppliedOf(database));
                WriteChecker.Check(seen >= known, "Clients read their writes", $"n{_node.Id} reads {database} at {seen}, not {known}");
                WriteChecker.Check(seen >= _world.Writes.LastOf(database, index), "Answers are true", $"n{_node.Id} lacks {index}");
                if (isStrong)
                {
                    _world.Checker.OnRead(_node, index, committed);
                    _node.ReadsDone.Add(context);
                }
            }
        );
    }

    private void Send<T>(Func<Deadline, Task<T>> start, string? writtenLane, Action<T> check)
    {
        var limit = _world.Random.NextInt64(VirtualClock.Tick, 4 * _world.Parameters.ElectionTimeoutMax);
        var request = new Request(writtenLane) { DueAt = _world.Clock.Now + limit + (writtenLane is null ? 0 : VerdictGrace) };
        _requests.Add(request);
        Process.When(
            () => start(Process.Time.DeadlineAfter(VirtualTime.DurationOf(limit))),
            result =>
            {
                _requests.Remove(request);
                check(result);
            }
        );
    }

    private void Sweep()
    {
        Writer.Sweep(
            _committed,
            mayExecute: _leadership is { IsLeader: true, IsTransferring: false } && _committed >= _leadership.TermStart
        );
        Offline.Sweep();
        foreach (var request in _requests)
        {
            // The result of a write may be in the entries that its lane has not applied yet.
            request.DueAt = request.Lane is { } lane && Writer.IsBehind(lane) ? Math.Max(request.DueAt, _world.Clock.Now) : request.DueAt;
            WriteChecker.Check(
                _world.Clock.Now < Math.Max(request.DueAt, Process.ResumedAt) + (3 * SweepInterval),
                "Requests end in time",
                $"a client of n{_node.Id} still waits"
            );
        }

        Process.After(SweepInterval, Sweep);
    }

    /// <param name="lane">The lane of a write; null for a read.</param>
    private sealed class Request(string? lane)
    {
        public string? Lane { get; } = lane;

        /// <summary>When it must have an answer.</summary>
        public long DueAt { get; set; }
    }
}
