using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Tests.Harness.Simulation;

/// <summary>
/// The write loop of a simulated node. It performs the steps of a real <see cref="WriteScheduler"/> on a <see cref="SimulatedDatabase"/>.
/// Each step takes a random time, in which the scheduler receives events.
/// </summary>
internal sealed class SimulatedWriter
{
    private static readonly WriteOutcome.Succeeded _succeeded = new([], default);
    private static readonly Failure _failure = new(FailureCode.SqlError, "It failed.");

    private readonly SimulatedNode _node;
    private readonly SimulatedProcess _process;
    private readonly SimulatedWorld _world;
    private readonly PendingWrites _pending;
    private readonly ReplicaPosition _position;
    private readonly WriteQueue _queue;

    // The entries in open transactions, and how the current step ends.
    private List<Entry> _open = [];
    private Action? _finish;
    private Deadline? _historyDue;
    private int _checkpointStepCount;

    // The current sleep, and the last one in which work was waiting.
    private object? _sleep;
    private object? _suspectSleep;
    private bool _isSignalled;

    public SimulatedWriter(
        SimulatedNode node,
        SimulatedProcess process,
        SimulatedWorld world,
        WriteOptions options,
        PendingWrites pending,
        ReplicaPosition position,
        HealthMonitor health
    )
    {
        (_node, _process, _world, _pending, _position) = (node, process, world, pending, position);
        var time = process.Time;
        _queue = new(options, time, pending.Dropped);
        var maintenance = new MaintenanceSchedule(new() { CheckpointEntries = Random.Next(1, 30) }, changedMax: 100, time);
        Scheduler = new(_queue, pending, position, health, index => node.Disk.TermAt(index), maintenance, time, Wake);
        position.Advance(node.Applied);
        process.Soon(Continue);
    }

    public WriteScheduler Scheduler { get; }

    /// <summary>Whether this node leads, and may still append an entry.</summary>
    public bool IsBusy => _node.Core!.Role == Role.Leader && (!_queue.IsEmpty || _open.Count > 0 || _finish is not null);

    private Random Random => _world.Random;

    /// <summary>Receives a copy of a write, possibly from this node.</summary>
    public void Enqueue(ForwardedWrite write)
    {
        if (Scheduler.Enqueue(write) is { } refusal)
        {
            Send(new(write.Command.Id, write.Term, refusal));
        }
    }

    /// <summary>Rejects expired writes, and checks that the loop does not sleep for long while there is work.</summary>
    /// <param name="committed">The last commit index that the scheduler has received.</param>
    /// <param name="mayExecute">Whether it knows that this node leads, and has applied the entries of earlier terms.</param>
    public void Sweep(LogIndex committed, bool mayExecute)
    {
        _queue.RefuseExpired((_, _) => _failure).ForEach(Send);
        var hasWork = committed > _node.Applied || _historyDue?.HasPassed == true || (mayExecute && _open.Count == 0 && !_queue.IsEmpty);
        WriteChecker.Check(!hasWork || _sleep is null || _sleep != _suspectSleep, "The write loop is woken", $"n{_node.Id} sleeps");
        _suspectSleep = hasWork ? _sleep : null;
    }

    /// <summary>Ends the step that installs a snapshot.</summary>
    /// <param name="snapshot">The snapshot; null if it was not needed.</param>
    public void Installed(Snapshot? snapshot)
    {
        if (snapshot is not null)
        {
            _historyDue = null;
            Scheduler.ContentReplaced();
            _position.Advance(snapshot.Index);
            _pending.Skipped();
            _pending.AppliedTerm(snapshot.Term);
        }

        _process.Soon(Continue);
    }

    /// <summary>Stops in an orderly way. No snapshot is being installed.</summary>
    public void Stop()
    {
        Scheduler.Stop();
        _finish?.Invoke();
        while (Scheduler.Next(Describe()) is var step and not WriteStep.Stop)
        {
            Begin(step)();
        }

        WriteChecker.Check(
            _node.Applied == _position.Acknowledged && _historyDue is null,
            "A stop leaves all acknowledged writes in the files",
            $"n{_node.Id} has {_node.Applied} of {_position.Acknowledged}"
        );
    }

    private WriterState Describe() =>
        new(_node.Applied) { HistoryDueIn = _historyDue?.Remaining, IsCheckpointing = _checkpointStepCount > 0 };

    private void Wake()
    {
        _isSignalled = _sleep is null;
        if (_sleep is not null)
        {
            _sleep = null;
            _process.Soon(Continue);
        }
    }

    private void Continue()
    {
        // A stop is most critical between an answer and the commit.
        if (_position.Acknowledged > _node.Applied && !_world.Network.IsHealthy && Random.Next(100) == 0)
        {
            _world.Restart(_node);
            return;
        }

        var step = Scheduler.Next(Describe());
        _world.Trace.Add(step.GetType().Name, _node.Id);
        WriteChecker.Check(
            (_open.Count > 0) == (step is WriteStep.Commit or WriteStep.RollBack) || step is WriteStep.Sleep or WriteStep.FlushHistory,
            "An open entry has the files to itself",
            $"n{_node.Id} does {step.GetType().Name} with {_open.Count} open entries"
        );
        switch (step)
        {
            case WriteStep.Sleep(var duration):
                Sleep(duration);
                break;
            case WriteStep.Install:
                _node.InstallOffered();
                break;
            default:
                _finish = Begin(step);
                _process.After(DurationOf(step), () =>
                {
                    _finish();
                    _finish = null;
                    _process.Soon(Continue);
                });
                break;
        }
    }

    private void Sleep(TimeSpan duration)
    {
        var sleep = _sleep = new();
        if (_isSignalled)
        {
            Wake();
        }
        else if (duration != Timeout.InfiniteTimeSpan)
        {
            _process.After(VirtualTime.UnitsOf(duration), () =>
            {
                if (_sleep == sleep)
                {
                    Wake();
                }
            });
        }
    }

    /// <summary>Usually a fraction of a tick. While there are faults, some steps take longer than elections and timeouts.</summary>
    private long DurationOf(WriteStep step) =>
        Random.NextInt64(
            1,
            step is not WriteStep.FlushHistory && !_world.Network.IsHealthy && Random.Next(200) == 0
                ? 4 * _world.Parameters.ElectionTimeoutMax
                : VirtualClock.Tick / 10
        );

    /// <summary>Begins a step, and returns what happens at its end.</summary>
    private Action Begin(WriteStep step)
    {
        switch (step)
        {
            case WriteStep.Execute(var term):
                var writes = _queue.TakeBatch(term, out _);
                return () => Execute(writes, term);
            case WriteStep.Replay(var committed):
                return () => Open(_node.Disk.Read(_node.Applied.Next, committed, Random.Next(1, 500)));
            case WriteStep.Prepare(var entry):
                return entry.Kind == EntryKind.Command ? () => Open([entry]) : () => { };
            case WriteStep.Commit(var entry):
                return () => Commit(entry);
            case WriteStep.RollBack(var entry):
                Scheduler.PutBack(entry);
                return () => _open = [];
            case WriteStep.FlushHistory:
                return () => _historyDue = null;
            case WriteStep.Compact:
                return () => Scheduler.Compacted(isBusy: Random.Next(2) == 0);
            case WriteStep.Checkpoint:
                return Checkpoint;
            default:
                throw new InvalidOperationException($"{step} has no rule");
        }
    }

    private void Execute(List<QueuedWrite> writes, Term term)
    {
        var batch = new ExecutedBatch(_node.Applied.Next, term, _world.Clock.Now);
        var count = Math.Min(writes.Count, Random.Next(1, 8));
        foreach (var write in writes[..count])
        {
            if (Random.Next(8) == 0)
            {
                batch.Unlogged.Add((write, new WriteOutcome.Failed(_failure)));
            }
            else
            {
                batch.Succeeded.Add((write, _succeeded));
            }
        }

        _queue.PutBack(writes[count..], term);
        if (batch.Succeeded.Count == 0)
        {
            RefuseUnlogged(batch);
            return;
        }

        var data = _world.Writes.Encode([.. batch.Succeeded.Select(s => s.Write.Command)]);
        var entry = batch.ToEntry(_node.Id, mayRejectCommit: Random.Next(4) == 0);
        _open = [new(batch.Index, term, EntryKind.Command, data)];
        Scheduler.Opened(entry);
        _node.Receive(new Input.Proposal(_open[0], () => Scheduler.Refused(entry)));
    }

    /// <summary>Opens entries, up to the first one that clients of this node wait for.</summary>
    private void Open(IEnumerable<Entry> entries)
    {
        foreach (var entry in entries.TakeWhile(_ => _open is not [.., var last] || !_world.Writes.Decode(last).Any(IsAwaited)))
        {
            _open.Add(entry);
        }

        List<(WriteId, IReadOnlyList<StatementResult>)> own =
        [
            .. _world.Writes.Decode(_open[^1]).Where(IsAwaited).Select(w => (w.Id, _succeeded.Results)),
        ];
        Scheduler.Opened(new(_open[^1].Index, _open[^1].Term, own) { IsFinal = own.Count > 0 && Random.Next(4) > 0 });

        bool IsAwaited(WriteCommand write) => _pending.IsAwaited(write.Id);
    }

    private void Commit(OpenEntry open)
    {
        foreach (var entry in _open)
        {
            _node.Database.Apply(entry);
            _node.Database.Commands.UnionWith(_world.Writes.Decode(entry).Select(_world.Writes.CommandOf));
            _world.Checker.OnApplied(_node);
            _world.Writes.OnApplied(entry);
        }

        _open = [];
        _historyDue ??= _process.Time.DeadlineAfter(WriteLoop.HistoryDelay);
        Scheduler.Applied(open);
        if (open.Batch is { } batch)
        {
            RefuseUnlogged(batch);
        }
    }

    private void Checkpoint()
    {
        _checkpointStepCount = _checkpointStepCount > 0 ? _checkpointStepCount - 1 : Random.Next(3);
        if (_checkpointStepCount == 0)
        {
            _node.Database.MarkDurable();
        }

        Scheduler.Checkpointed();
    }

    private void RefuseUnlogged(ExecutedBatch batch)
    {
        foreach (var (write, _) in batch.Unlogged)
        {
            _queue.Refuse(write.Command.Id, _failure, batch.Term);
            Send(new(write.Command.Id, batch.Term, _failure));
        }
    }

    private void Send(WriteRefused refusal)
    {
        if (refusal.Id.Node == _node.Id.Value)
        {
            _pending.Refused(refusal.Id, refusal.Term, refusal.Failure);
        }
        else
        {
            _world.Network.Send(_node.Id, new(refusal.Id.Node), new Input.Refused(refusal));
        }
    }
}
