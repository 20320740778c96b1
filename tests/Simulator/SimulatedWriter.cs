using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Tests.Simulator;

/// <summary>
/// The workers of a simulated node. They perform the steps of a real <see cref="WriteScheduler"/> on <see cref="SimulatedFiles"/>. Each
/// step takes a random time, in which the scheduler receives events and other steps run.
/// </summary>
internal sealed class SimulatedWriter : ILaneHost
{
    /// <summary>A lane with work gets a step within this many sweeps: the query history is due after two.</summary>
    private const int IdleSweepsMax = 4;

    private static readonly WriteOutcome.Succeeded _succeeded = new([], default);
    private static readonly Failure _failure = new(FailureCode.SqlError, "It failed.");

    private readonly SimulatedNode _node;
    private readonly SimulatedProcess _process;
    private readonly SimulatedWorld _world;
    private readonly PendingWrites _pending;
    private readonly ReplicaPosition _position;
    private readonly WriteQueue _queue;
    private readonly List<WorkerThread> _threads = [];

    // For each lane with an open transaction, the entries in it.
    private readonly Dictionary<string, List<(OpenEntry? Proposal, LogIndex Index, WriteChecker.Batch Batch)>> _open = [];

    // For each lane, the sweeps since its last step at which it had work.
    private readonly Dictionary<string, int> _idleCounts = [];

    // The lanes in which a statement of an interactive transaction waits.
    private readonly HashSet<string> _statements = [];

    // Reads wait for this entry after a start, although this process has not acknowledged it.
    private readonly LogIndex _restartedAt;
    private bool _awaitsSnapshot;

    // The last operation that this node has proposed. Its lanes wait until the log has decided.
    private OpenEntry? _operation;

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
        _queue = new(options, process.Time, pending.Dropped);
        var checkpoints = new CheckpointSchedule(
            new() { CheckpointEntries = Random.Next(1, 30) },
            changedMax: 100,
            DiskAccount.None,
            process.Time
        );
        Scheduler = new(_queue, pending, position, health, node.Disk, checkpoints, this, parallelMax: Random.Next(1, 4), process.Time);
        CheckFiles(node.Applied, "A checkpoint is on disk");
        Scheduler.Restart(node.Applied, _restartedAt = Files.Last);
        StartWorker();
    }

    public WriteScheduler Scheduler { get; }

    /// <summary>Whether this node leads, and may still append an entry.</summary>
    public bool IsBusy =>
        _node.Core!.Role == Role.Leader && (_queue.Size.Writes > 0 || _open.Count > 0 || _threads.Exists(t => t.Step is WriteStep.Execute));

    public bool IsUnformed => false;

    public IReadOnlySet<string> Databases { get; } = SimulatedFiles.Databases.ToHashSet();

    private Random Random => _world.Random;

    private SimulatedFiles Files => _node.Files;

    public EntryScope? ScopeOf(Entry entry) => _world.Writes.Decode(entry)?.Scope;

    public WriteId? Dispatching(Entry entry)
    {
        WriteChecker.Check(
            SimulatedFiles.Lanes.All(lane => Files[lane] < entry.Index) || entry.Index <= _restartedAt,
            "A comparison can pin its entry",
            $"n{_node.Id} is already past {entry.Index}"
        );

        // Promotions stand for changes of tokens, which are answered as soon as they are committed.
        return _world.Writes.Decode(entry) is { Writes: [{ Operation: PromoteOperation, Id: var id }] } ? id : null;
    }

    public void StartWorker()
    {
        var thread = new WorkerThread(this);
        _threads.Add(thread);
        _process.Soon(thread.Continue);
    }

    /// <summary>Receives a copy of a write, possibly from this node.</summary>
    public void Enqueue(ForwardedWrite write)
    {
        if (Scheduler.Enqueue(write) is { } refusal)
        {
            Send(new(write.Command.Id, write.Term, refusal));
        }

        if (write.Command.Operation is null && Random.Next(4) == 0)
        {
            _statements.Add(write.Command.Lane);
            Scheduler.TransactionChanged(write.Command.Lane, hasWork: true);
        }
    }

    public void Offer(Snapshot snapshot)
    {
        _awaitsSnapshot = true;
        Scheduler.Install(new("", snapshot.Index, snapshot.Term));
    }

    /// <summary>Rejects expired writes, and checks that no lane waits for a worker, or for a lane that it does not depend on.</summary>
    /// <param name="committed">The last commit index that the scheduler has received.</param>
    /// <param name="mayExecute">Whether it knows that this node leads, and that its term has begun.</param>
    public void Sweep(LogIndex committed, bool mayExecute)
    {
        Scheduler.Sweep(logBytes: 0).ForEach(Send);
        Follow();
        var waiting = _world
            .Writes.FindCommitted(_node.Applied, committed)
            .Where(e => e.Batch.Previous.Keys.Any(lane => _position.AppliedOf(lane) < e.Index))
            .ToList();
        var isStopped =
            _awaitsSnapshot
            || _threads.Exists(t => t.Step?.Scope is { IsExclusive: true })
            || waiting.Exists(e => e.Batch.Scope.IsExclusive);
        mayExecute &=
            _queue.PeekOperations().Count == 0
            && !_threads.Exists(t => t.Step?.Scope?.Lane == DatabaseName.Cluster)
            && !_open.ContainsKey(DatabaseName.Cluster)
            && !waiting.Exists(e => e.Batch.Scope.Lane == DatabaseName.Cluster);
        foreach (var lane in SimulatedFiles.Lanes.Append(SimulatedFiles.History))
        {
            var hasWork =
                lane == SimulatedFiles.History ? Files[lane] < committed
                : waiting.Find(e => e.Batch.Scope.Includes(lane)).Batch is { } next ? next.Scope.Others.Count == 0
                : mayExecute && !IsInUse(lane) && (_queue.LoadOf(lane).IsReady || _statements.Contains(lane));
            var isServed = isStopped || _threads.Exists(t => t.Step?.Scope?.Includes(lane) == true);
            _idleCounts[lane] = hasWork && !isServed ? _idleCounts.GetValueOrDefault(lane) + 1 : 0;
            WriteChecker.Check(_idleCounts[lane] <= IdleSweepsMax, "A slow lane delays no other", $"n{_node.Id} does nothing for {lane}");
        }
    }

    /// <summary>Whether a lane has committed entries that are not in its file.</summary>
    public bool IsBehind(string lane) =>
        _position.AppliedOf(lane) < _position.Dispatched
        || _threads.Exists(t => t.Step?.Scope?.Includes(lane) == true)
        || Scheduler.Lag > 0 && lane == DatabaseName.Cluster;

    /// <summary>Ends the step that installs a snapshot.</summary>
    /// <param name="snapshot">The snapshot; null if it was not needed.</param>
    public void Installed(Snapshot? snapshot)
    {
        if (snapshot is not null)
        {
            _pending.Skipped();
            Scheduler.Restart(snapshot.Index, snapshot.Index);
        }

        _process.Soon(_threads.Single(t => t.Step is WriteStep.Install).Continue);
    }

    /// <summary>Stops in an orderly way. No snapshot is being installed.</summary>
    public void Stop()
    {
        Scheduler.Stop();
        while (_threads.Count > 0)
        {
            _threads[Random.Next(_threads.Count)].Hurry();
        }

        foreach (var lane in SimulatedFiles.Lanes)
        {
            var known = _world.Writes.LastOf(lane, _position.AcknowledgedOf(lane));
            WriteChecker.Check(
                Files[lane] >= known || known <= _restartedAt,
                "A stop leaves all acknowledged writes in the files",
                $"n{_node.Id} has {Files[lane]} of {known} in {lane}"
            );
        }

        WriteChecker.Check(Files[SimulatedFiles.History] >= _position.Applied, "A stop completes the history", $"n{_node.Id} lacks rows");
    }

    /// <summary>Checks that each file has its entries up to an index.</summary>
    private void CheckFiles(LogIndex index, string property)
    {
        foreach (var lane in SimulatedFiles.Lanes)
        {
            WriteChecker.Check(
                Files[lane] >= _world.Writes.LastOf(lane, index),
                property,
                $"n{_node.Id} lacks entries up to {index} in {lane}"
            );
        }
    }

    private bool IsInUse(string lane) =>
        _open.ContainsKey(lane)
        || (_operation is { Stage: EntryStage.Executed } && _operation.Scope.Includes(lane))
        || _threads.Exists(t => t.Step?.Scope?.Lane == lane);

    /// <summary>Lets the node's state machine follow the lanes, so that the checks of the Raft core apply.</summary>
    private void Follow()
    {
        while (_node.Applied < _position.Applied)
        {
            var entry = _node.Disk[_node.Applied.Next];
            CheckFiles(entry.Index, "The applied index is true");
            _node.Database.Apply(entry);
            _node.Database.Commands.UnionWith((_world.Writes.Decode(entry)?.Writes ?? []).Select(_world.Writes.CommandOf));
            _world.Checker.OnApplied(_node);
        }
    }

    /// <summary>Usually a fraction of a tick. While there are faults, some steps take longer than elections and timeouts.</summary>
    private long DrawDuration() =>
        Random.NextInt64(
            1,
            !_world.Network.IsHealthy && Random.Next(100) == 0 ? 4 * _world.Parameters.ElectionTimeoutMax : VirtualClock.Tick / 10
        );

    /// <summary>Begins a step, and returns what happens at its end.</summary>
    private Action Begin(Worker worker, WriteStep step)
    {
        _world.Trace.Add($"{step.GetType().Name} {step.Scope?.Lane}", _node.Id);
        foreach (var lane in SimulatedFiles.Lanes.Append(SimulatedFiles.History).Where(lane => step.Scope?.Includes(lane) == true))
        {
            _idleCounts[lane] = 0;
            WriteChecker.Check(
                _threads.Count(t => t.Step?.Scope?.Includes(lane) == true) == 1
                    && (
                        !_open.ContainsKey(lane)
                        || (step is WriteStep.Commit or WriteStep.RollBack && step.Scope!.Lane == lane)
                        || (step is WriteStep.Transact { IsOnEntry: true } && _open[lane] is [{ Proposal.AllowsStatements: true }])
                    ),
                "A step has its files to itself",
                $"n{_node.Id} does {step.GetType().Name} while {lane} is in use"
            );
        }

        switch (step)
        {
            case WriteStep.Execute(var scope, var term, var operation) { IsTrial: true }:
                var tried = _queue.Take(scope.Lane, operation, term);
                return () =>
                {
                    _queue.PutBack(tried, term);
                    tried.ForEach(write => Scheduler.Approved(write.Command.Operation!));
                };
            case WriteStep.Execute(var scope, var term, var operation):
                var writes = _queue.Take(scope.Lane, operation, term);
                return () => Execute(worker, scope, writes, term);
            case WriteStep.Replay(var entries):
                return () => Open(worker, [.. entries.Take(Random.Next(1, 5)).Select(e => _node.Disk[e.Index])], isFromLog: true);
            case WriteStep.Prepare(var scope, var entry):
                return _world.Writes.Decode(entry)!.Previous[scope.Lane] == Files[scope.Lane]
                    ? () => Open(worker, [entry], isFromLog: false)
                    : () => { };
            case WriteStep.Commit(var entry):
                return () => Commit(worker, entry);
            case WriteStep.RollBack(var entry):
                Scheduler.PutBack(entry);
                return () => _open.Remove(entry.Scope.Lane);
            case WriteStep.Record(var first, var last):
                return () => Record(worker, first, LogIndex.Min(last, first + Random.Next(100)));
            case WriteStep.Transact(var scope, var isOnEntry):
                // Some statements must wait until the entry is closed.
                if (!isOnEntry || Random.Next(3) > 0)
                {
                    _statements.Remove(scope!.Lane);
                }

                return () => { };
            case WriteStep.Compact:
                return () => Scheduler.Compacted(worker, isBusy: Random.Next(2) == 0);
            case WriteStep.Sync(var name, _):
                var position = Files[name];
                return () => Files.Sync(name, position);
            case WriteStep.Checkpoint(var index):
                return () => _node.Database.MarkDurable(index);
            case WriteStep.Reject:
                _awaitsSnapshot = false;
                return () => { };
            default:
                throw new InvalidOperationException($"{step} has no rule");
        }
    }

    private void Execute(Worker worker, EntryScope scope, List<QueuedWrite> writes, Term term)
    {
        var batch = new ExecutedBatch(scope, term, _world.Clock.Now);
        var count = worker.Interruption.IsCancellationRequested ? 0 : Math.Min(writes.Count, Random.Next(1, 8));
        var receipts = _world.Writes.ReceiptsAt(scope.Lane, Files[scope.Lane]);
        foreach (var write in writes[..count])
        {
            // Conflicts must not keep an outbox from becoming empty at the end.
            var offline = write.Command.Offline;
            var failure =
                offline is not null && !receipts.Accepts(offline) ? OfflineContext.Superseded
                : Random.Next(8) == 0 && (offline is null || !(offline.IsFence || _world.Network.IsHealthy)) ? _failure
                : null;
            if (failure is not null)
            {
                batch.Unlogged.Add((write, new WriteOutcome.Failed(failure)));
                continue;
            }

            receipts = offline is null ? receipts : receipts.After(offline);
            batch.Succeeded.Add((write, offline is { IsFence: true } ? new([receipts[offline.Outbox].ToResult()], default) : _succeeded));
        }

        _queue.PutBack(writes[count..], term);
        if (batch.Succeeded.Count == 0)
        {
            RefuseUnlogged(batch);
            return;
        }

        var content = new WriteChecker.Batch(
            [.. batch.Succeeded.Select(s => s.Write.Command)],
            scope,
            SimulatedFiles.Lanes.Where(scope.Includes).ToDictionary(lane => lane, lane => Files[lane])
        )
        {
            Receipts = receipts,
            Results = batch.Succeeded.ToDictionary(s => s.Write.Command.Id, s => s.Outcome.Results),
        };
        batch.AllowsStatements = scope.Lane != DatabaseName.Cluster && Random.Next(4) > 0;
        var entry = batch.ToEntry(_node.Id, mayRejectCommit: Random.Next(4) == 0);
        if (scope.Lane != DatabaseName.Cluster)
        {
            _open[scope.Lane] = [(entry, default, content)];
        }
        else
        {
            _operation = entry;
        }

        Scheduler.Opened(worker, entry);
        _node.Receive(new Input.Proposal(term, _world.Writes.Encode(content), index => Scheduler.Proposed(entry, index)));
    }

    /// <summary>Opens entries, up to the first one that clients of this node wait for.</summary>
    private void Open(Worker worker, List<Entry> entries, bool isFromLog)
    {
        if (worker.Interruption.IsCancellationRequested)
        {
            return;
        }

        var last = entries.Find(entry => OwnOf(entry).Count > 0) ?? entries[^1];
        var (scope, own) = (ScopeOf(last)!, OwnOf(last));
        _open[scope.Lane] =
        [
            .. entries.Where(e => e.Index <= last.Index).Select(e => (default(OpenEntry), e.Index, _world.Writes.Decode(e)!)),
        ];
        var isFinal = own.Count > 0 && scope.Lane != DatabaseName.Cluster && Random.Next(4) > 0;
        Scheduler.Opened(worker, new(scope, last.Index, last.Term, own) { IsFromLog = isFromLog, IsFinal = isFinal });

        List<(WriteId, IReadOnlyList<StatementResult>)> OwnOf(Entry entry) =>
            [.. _world.Writes.Decode(entry)!.Results.Where(own => _pending.IsAwaited(own.Key)).Select(own => (own.Key, own.Value))];
    }

    private void Commit(Worker worker, OpenEntry open)
    {
        _open.Remove(open.Scope.Lane, out var entries);
        foreach (var (proposal, known, batch) in entries!)
        {
            var index = proposal?.Index ?? known;
            WriteChecker.Check(
                _world.Writes.FindCommitted(index.Previous, index).Single().Batch == batch,
                "Only committed entries are applied",
                $"{index}"
            );
            foreach (var (lane, previous) in batch.Previous.Where(file => Files[file.Key] < index))
            {
                WriteChecker.Check(
                    Files[lane] == previous,
                    "Files have no gaps",
                    $"n{_node.Id} applies {index} to {lane} at {Files[lane]}"
                );
                Files.Commit(lane, index);
            }

            // A change of the library syncs all files.
            foreach (var lane in batch.Scope.IsExclusive ? SimulatedFiles.Lanes : [])
            {
                Files.Sync(lane, Files[lane]);
            }
        }

        Scheduler.Applied(worker, open);
        Follow();
        if (open.Batch is { } executed)
        {
            RefuseUnlogged(executed);
        }
    }

    private void Record(Worker worker, LogIndex first, LogIndex last)
    {
        var position = Files[SimulatedFiles.History];
        WriteChecker.Check(position >= first.Previous, "Files have no gaps", $"n{_node.Id} records {first} after {position}");
        if (last > position)
        {
            Files.Commit(SimulatedFiles.History, last);
        }

        Scheduler.Recorded(worker, last);
    }

    private void RefuseUnlogged(ExecutedBatch batch)
    {
        foreach (var (write, outcome) in batch.Unlogged)
        {
            var failure = ((WriteOutcome.Failed)outcome).Failure;
            _queue.Refuse(write.Command.Id, failure, batch.Term);
            Send(new(write.Command.Id, batch.Term, failure));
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

    /// <summary>The thread of a <see cref="Worker"/>.</summary>
    private sealed class WorkerThread
    {
        private readonly SimulatedWriter _owner;
        private readonly Worker _worker;
        private Action? _finish;
        private object? _sleep;
        private bool _isSignalled;

        public WorkerThread(SimulatedWriter owner) => (_owner, _worker) = (owner, new(Wake));

        /// <summary>Its current step, or null.</summary>
        public WriteStep? Step { get; private set; }

        public void Continue()
        {
            // A stop is most critical between an answer and the commit.
            var isCritical = SimulatedFiles.Databases.Any(name => _owner._position.AcknowledgedOf(name) > _owner._position.AppliedOf(name));
            if (isCritical && !_owner._world.Network.IsHealthy && _owner.Random.Next(100) == 0)
            {
                _owner._world.Restart(_owner._node);
                return;
            }

            switch (Next())
            {
                case WriteStep.Sleep(var duration):
                    Sleep(duration);
                    break;
                case WriteStep.Install:
                    _owner._awaitsSnapshot = false;
                    _owner._node.InstallOffered();
                    break;
                case not WriteStep.Stop:
                    Work(_owner.DrawDuration());
                    break;
            }
        }

        /// <summary>Ends the current step at once, and begins the next.</summary>
        public void Hurry()
        {
            _finish?.Invoke();
            Next();
        }

        private WriteStep Next()
        {
            (Step, _finish) = (null, null);
            var step = _owner.Scheduler.Next(_worker);
            _owner.Follow();
            Step = step is WriteStep.Sleep or WriteStep.Stop ? null : step;
            _finish = Step is null or WriteStep.Install ? null : _owner.Begin(_worker, step);
            if (step is WriteStep.Stop)
            {
                _owner._threads.Remove(this);
            }

            return step;
        }

        /// <summary>Spends the time of a step. Executions notice an interruption within a tick.</summary>
        private void Work(long duration) => _owner._process.After(Math.Min(duration, VirtualClock.Tick), () =>
            {
                var isInterrupted =
                    _worker.Interruption.IsCancellationRequested && Step is WriteStep.Execute or WriteStep.Replay or WriteStep.Prepare;
                if (duration > VirtualClock.Tick && !isInterrupted)
                {
                    Work(duration - VirtualClock.Tick);
                    return;
                }

                _finish!();
                _finish = null;
                _owner._process.Soon(Continue);
            });

        private void Wake()
        {
            _isSignalled = _sleep is null;
            if (_sleep is not null)
            {
                _sleep = null;
                _owner._process.Soon(Continue);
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
                _owner._process.After(VirtualTime.UnitsOf(duration), () =>
                {
                    if (_sleep == sleep)
                    {
                        Wake();
                    }
                });
            }
        }
    }
}
