using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.RaftSimulator;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Lanes;

/// <summary>The priorities of the workers, one at a time. The simulator combines them.</summary>
public sealed class WriteSchedulerTests : ILaneHost, IAvailability
{
    private static readonly NodeId _self = new(0);
    private static readonly Term _term = new(2);
    private static readonly ReceivedSnapshot _snapshot = new("", new(100), _term);

    private readonly FakeTimeProvider _time = new();
    private readonly ReplicaPosition _position = new(NodeRuntime.Machine);
    private readonly HealthMonitor _health = new(NodeRuntime.Machine);
    private readonly MemoryLogStore _log = new();
    private readonly Dictionary<(LogIndex, Term), EntryScope?> _scopes = [];
    private readonly PendingWrites _pending;
    private readonly WriteQueue _queue;
    private readonly WriteScheduler _scheduler;
    private readonly Worker _first;
    private readonly Worker _second;
    private int _wakeCount;
    private int _startCount;
    private int _copyCount;

    public WriteSchedulerTests()
    {
        (_first, _second) = (new(() => _wakeCount++), new(() => _wakeCount++));
        _pending = new(_self, 1, new(), new(_time)) { Forward = Forward, DescribeQuorum = () => "" };
        _queue = new(new(), _time, _pending.Dropped);
        var checkpoints = new CheckpointSchedule(
            new() { CheckpointEntries = 100 },
            changedMax: 50,
            exists: _ => true,
            DiskAccount.None,
            _time
        );
        _scheduler = new(_queue, _pending, _position, _health, new(() => [], _time), _log, checkpoints, this, parallelMax: 1, _time);
        _scheduler.WorkerWanted += () => _startCount++;
        _scheduler.Restart(Append(null).Index, default);
    }

    bool ILaneHost.IsUnformed => false;

    bool ILaneHost.HasAlarm(string database) => false;

    bool ILaneHost.HasSubscribers(string database) => database == "followed";

    bool IAvailability.HasAlarm(string database) => false;

    IReadOnlySet<string> ILaneHost.Databases { get; } = new HashSet<string> { "a", "b" };

    CancellationToken IAvailability.Stopped => default;

    Failure? IAvailability.Refusal(string? database) => null;

    Failure IAvailability.Unavailable(string? database) => throw new NotSupportedException();

    string IAvailability.DescribeQuorum() => "";

    EntryScope? ILaneHost.ScopeOf(Entry entry) => _scopes[(entry.Index, entry.Term)];

    WriteId? ILaneHost.Dispatching(Entry entry)
    {
        _position.Dispatched.Should().Be(entry.Index.Previous);
        return null;
    }

    [Fact]
    public void Clients_are_answered_when_the_log_commits_and_reads_wait_for_the_files()
    {
        var (write, entry) = Propose();
        Next().Should().BeOfType<WriteStep.Sleep>();

        _scheduler.Committed(entry.Index);

        write.IsCompleted.Should().BeTrue();
        (_position.AppliedOf("a").Value, _position.AcknowledgedOf("a").Value).Should().Be((1L, 2L));
        Commit(entry);
        _position.Applied.Should().Be(entry.Index);
    }

    [Fact]
    public void A_postponed_entry_waits_for_earlier_ones_without_a_worker()
    {
        Append(new("a"));
        _scheduler.Committed(Append(new("b")).Index);
        var earlier = Next().Should().BeOfType<WriteStep.Replay>().Subject;
        Pass(TimeSpan.FromSeconds(1));
        PostponeAll().Should().Be(1);
        PostponeAll().Should().Be(0);
        Pass(TimeSpan.FromSeconds(1));
        PostponeAll().Should().Be(1, "the disk may have more room now");

        Apply(earlier);
        Next().Scope!.Lane.Should().Be("b");

        int PostponeAll()
        {
            var count = 0;
            while (Next(_second) is var step and not WriteStep.Sleep)
            {
                if (step is WriteStep.Record(_, var last))
                {
                    _scheduler.Recorded(_second, last);
                }
                else
                {
                    _scheduler.Postpone(_second);
                    (++count).Should().Be(1);
                }
            }

            return count;
        }
    }

    [Fact]
    public void Clients_wait_if_the_commit_to_the_files_can_fail()
    {
        var (write, entry) = Propose(mayRejectCommit: true);

        _scheduler.Committed(entry.Index);
        Next().Should().Be(new WriteStep.Commit(entry));
        write.IsCompleted.Should().BeFalse();

        _scheduler.Applied(_first, entry);
        write.IsCompleted.Should().BeTrue();
    }

    [Fact]
    public void An_entry_that_another_leader_has_replaced_is_rolled_back()
    {
        var (write, entry) = Propose();

        _scheduler.Committed(Append(new("a"), _term.Next, entry.Index).Index);

        Next().Should().Be(new WriteStep.RollBack(entry));
        Next().Should().BeOfType<WriteStep.Replay>();
        write.IsCompleted.Should().BeFalse();
    }

    [Fact]
    public void An_acknowledged_entry_is_committed_although_leadership_is_lost()
    {
        var (_, entry) = Propose();
        _scheduler.Committed(entry.Index);

        Lead(new(1));

        Next().Should().Be(new WriteStep.Commit(entry));
        entry.Invoking(e => e.RollBack()).Should().Throw<InvariantViolationException>();
    }

    [Fact]
    public void An_entry_is_not_acknowledged_once_its_rollback_has_begun()
    {
        var (write, entry) = Propose();
        Lead(new(1));
        Next().Should().Be(new WriteStep.RollBack(entry));

        _scheduler.Committed(entry.Index);

        write.IsCompleted.Should().BeFalse();
    }

    [Fact]
    public void The_writes_of_a_rejected_proposal_are_executed_again()
    {
        Lead(_self);
        _ = Submit();
        var entry = Execute(_first);

        _scheduler.Proposed(entry, null);

        Next().Should().Be(new WriteStep.RollBack(entry));
        _scheduler.PutBack(entry);
        Next().Should().Be(new WriteStep.Execute(new("a"), _term));
    }

    /// <summary>The next leader may commit the entry, and with it the later write.</summary>
    [Fact]
    public void A_queued_write_that_failed_in_an_abandoned_batch_does_not_follow_a_later_one()
    {
        Lead(_self);
        _ = Submit(isDetached: true);
        _ = Submit();
        Next();
        var (batch, writes) = (new ExecutedBatch(new("a"), _term, 0), _queue.Take("a", null, _term));
        batch.Unlogged.Add((writes[0], new WriteOutcome.Failed(new(FailureCode.Constraint, ""))));
        batch.Succeeded.Add((writes[1], new WriteOutcome.Succeeded([], default)));
        var entry = batch.ToEntry(_self, mayRejectCommit: false);
        _scheduler.Opened(_first, entry);
        _copyCount = 0;

        Lead(new(1), _term.Next);
        Next().Should().Be(new WriteStep.RollBack(entry));
        _scheduler.PutBack(entry);
        Pass(TimeSpan.FromSeconds(1));

        _copyCount.Should().Be(0);
    }

    [Fact]
    public void A_long_write_gets_another_worker_for_the_other_databases()
    {
        Lead(_self);
        _ = Submit();
        Next().Should().BeOfType<WriteStep.Execute>();
        var write = Submit("b");
        _startCount.Should().Be(0);

        Pass(WorkerPool.ShortStep);

        _startCount.Should().Be(1);
        var entry = Execute(_second);
        _scheduler.Proposed(entry, Append(entry.Scope).Index);
        _scheduler.Committed(entry.Index);
        write.IsCompleted.Should().BeTrue();
    }

    [Fact]
    public void Additional_workers_end_when_they_are_idle()
    {
        A_long_write_gets_another_worker_for_the_other_databases();
        _queue.Take("a", null, _term);
        _scheduler.Applied(_second, Next(_second).Should().BeOfType<WriteStep.Commit>().Which.Entry);
        Drain(_second);
        Drain(_first);

        Pass(CompactionTimer.Delay);
        Drain(_first);
        _time.Advance(WorkerPool.IdleMax);

        Next(_second).Should().BeOfType<WriteStep.Stop>();
        Next(_first).Should().Be(new WriteStep.Sleep(Timeout.InfiniteTimeSpan));
    }

    [Fact]
    public void A_write_that_times_out_behind_a_long_one_is_told_so()
    {
        Lead(_self);
        _ = Submit();
        Next();
        _queue.Take("a", null, _term);
        _ = _pending.SubmitAsync(new() { Database = "a" }, _time.DeadlineAfter(TimeSpan.FromSeconds(10)));

        _time.Advance(TimeSpan.FromSeconds(10));

        _scheduler.Sweep(0).Single().Failure.Detail.Should().Contain("a write to this database that has run for 10 s");
    }

    [Fact]
    public void A_drop_interrupts_the_write_to_its_database_and_other_operations_pass_it()
    {
        Lead(_self);
        _ = Submit();
        Next();

        _ = Submit(operation: new CreateDatabaseOperation("a", IfNotExists: true));
        _first.Interruption.IsCancellationRequested.Should().BeFalse();
        _ = Submit(operation: new DropDatabaseOperation("a", IfExists: false));
        var create = Next(_second).Should().BeOfType<WriteStep.Execute>().Which;
        _queue.Take(DatabaseName.Cluster, create.Operation, _term);

        create.Scope.Should().Be(EntryScope.Cluster);
        Next(_second).Should().BeOfType<WriteStep.Sleep>();
        Pass(WorkerPool.LongStep);
        Next(_second).Should().BeOfType<WriteStep.Execute>().Which.IsTrial.Should().BeTrue();
        _first.Interruption.IsCancellationRequested.Should().BeFalse();
        _scheduler.Approved(new DropDatabaseOperation("a", IfExists: false));
        Next(_second).Should().BeOfType<WriteStep.Sleep>();
        _first.Interruption.IsCancellationRequested.Should().BeTrue();
        Next().Scope!.Others.Should().Equal("a");
    }

    [Fact]
    public void No_write_is_executed_while_a_change_of_the_tokens_is_committed_but_not_applied()
    {
        Lead(_self);
        _scheduler.Committed(Append(EntryScope.Cluster).Index);
        _ = Submit();

        var replay = Next().Should().BeOfType<WriteStep.Replay>().Which;
        Next(_second).Should().BeOfType<WriteStep.Sleep>();
        Apply(replay);

        Next().Should().BeOfType<WriteStep.Execute>();
    }

    [Fact]
    public void A_new_leader_executes_in_the_lanes_that_have_caught_up()
    {
        Append(new("a"));
        Lead(_self, _term.Next, termStart: Append(null, _term.Next).Index);
        _ = Submit("a");
        _ = Submit("b");
        Next().Should().BeOfType<WriteStep.Sleep>();

        _scheduler.Committed(_log.LastIndex);

        Next().Should().BeOfType<WriteStep.Replay>();
        Next(_second).Should().Be(new WriteStep.Execute(new("b"), _term.Next));
    }

    [Fact]
    public void An_entry_that_needs_all_lanes_waits_for_them_and_holds_back_later_entries()
    {
        Append(new("a"));
        var change = Append(EntryScope.All);
        _scheduler.Committed(Append(new("b")).Index);

        var first = Next().Should().BeOfType<WriteStep.Replay>().Which;
        Next(_second).Should().BeOfType<WriteStep.Sleep>();
        Apply(first);
        _position.AppliedOf("b").Should().Be(change.Index.Previous);
        Apply(Next().Should().BeOfType<WriteStep.Replay>().Which).Should().Be(change.Index);

        Next().Scope.Should().Be(new EntryScope("b"));
    }

    [Fact]
    public void A_configuration_waits_until_no_lane_has_a_proposal()
    {
        var (_, entry) = Propose();
        _scheduler.Propose(Membership.Empty, Membership.Empty);
        _ = Submit("b");
        Next().Should().BeOfType<WriteStep.Sleep>();

        _scheduler.Committed(entry.Index);

        Next().Should().BeOfType<WriteStep.Configure>();
    }

    [Fact]
    public void A_stop_first_writes_the_acknowledged_entry_and_the_history()
    {
        var (_, entry) = Propose();
        _scheduler.Committed(Append(new("b")).Index);
        _scheduler.Install(_snapshot);

        _scheduler.Stop();

        Commit(entry);
        Drain(_first).Should().Equal(new WriteStep.Record(entry.Index, entry.Index.Next));
    }

    [Fact]
    public void A_stop_begins_no_committed_entry()
    {
        Lead(new(1));
        _scheduler.Committed(Append(new("a")).Index);

        _scheduler.Stop();

        Drain(_first).Should().NotContain(step => step is WriteStep.Replay);
    }

    [Fact]
    public async Task A_reader_of_the_history_does_not_wait_until_its_rows_are_due()
    {
        var entry = Append(new("a"));
        _scheduler.Committed(entry.Index);
        Drain(_first).Should().NotContain(step => step is WriteStep.Record);

        var read = _position.WaitForAsync(DatabaseName.HistoryQuery.Value, entry.Index, default);

        Drain(_first).Should().Equal(new WriteStep.Record(entry.Index, entry.Index));
        await read;
    }

    [Fact]
    public void A_busy_follower_applies_the_entries_of_each_database_together_and_does_not_lag()
    {
        _scheduler.Committed(Append(new("a")).Index);
        Defer("a");
        List<WriteStep.Replay> replays = [];
        var started = _time.GetTimestamp();
        for (var i = 0; replays.Count == 0; i++)
        {
            (_scheduler.Lag, _scheduler.Reached).Should().Be((0, _log.LastIndex));
            _time.Advance(LogTraffic.Pause / 2);
            _scheduler.Committed(Append(new(i % 2 == 0 ? "b" : "a")).Index);
            _scheduler.Sweep(0);
            replays.AddRange(Drain(_first).OfType<WriteStep.Replay>());
        }

        _time.GetElapsedTime(started).Should().Be(Deferral.Delay);
        replays.Should().ContainSingle().Which.Entries.Should().HaveCount(51);
    }

    [Theory]
    [InlineData("a pause")]
    [InlineData("an election")]
    [InlineData("a transaction")]
    [InlineData("a drop")]
    [InlineData("a full batch")]
    [InlineData("a wait for all")]
    public void Deferred_entries_are_applied_after(string cause)
    {
        Defer("a");

        switch (cause)
        {
            case "a pause":
                _time.Advance(LogTraffic.Pause);
                _scheduler.Sweep(0);
                break;
            case "an election":
                Lead(_self);
                break;
            case "a transaction":
                _scheduler.TransactionChanged("a", hasWork: false);
                break;
            case "a drop":
                _scheduler.Committed(Append(new(DatabaseName.Cluster) { Others = ["a"] }).Index);
                break;
            case "a full batch":
                _scheduler.Committed(Enumerable.Range(1, Lane.SharedMax - 1).Select(_ => Append(new("a"))).ToList()[^1].Index);
                break;
            default:
                _ = _position.WaitForAsync(null, _log.LastIndex, default);
                break;
        }

        Drain(_first);
        _position.Applied.Should().Be(_log.LastIndex);
    }

    [Theory]
    [InlineData("followed")]
    [InlineData("read")]
    [InlineData("awaited")]
    public void Entries_that_a_client_is_likely_to_need_are_not_deferred(string database)
    {
        _scheduler.Committed(Append(new(database)).Index);
        Defer();
        _scheduler.FindDeferred("read").Should().BeNull();
        _ = _position.WaitForAsync("awaited", new(1000), default);

        _scheduler.Committed(Append(new(database)).Index);

        Drain(_first).Should().ContainSingle().Which.Should().BeOfType<WriteStep.Replay>();
    }

    [Fact]
    public void An_entry_that_was_slow_on_the_leader_is_not_deferred()
    {
        Defer("a");

        _scheduler.Committed(Append(new("a"), isQuick: false).Index);

        Drain(_first);
        _position.Applied.Should().Be(_log.LastIndex);
    }

    [Fact]
    public void A_read_waits_for_deferred_entries_until_they_count_as_lag()
    {
        Defer("a");
        var (index, until) = _scheduler.FindDeferred("a")!.Value;

        Pass(TimeSpan.FromMilliseconds(990));
        (index, until.HasPassed, _scheduler.Reached).Should().Be((_log.LastIndex, false, _log.LastIndex));

        Pass(TimeSpan.FromMilliseconds(10));
        (until.HasPassed, _scheduler.Reached).Should().Be((true, _log.LastIndex.Previous));
    }

    [Fact]
    public void Deferred_entries_count_as_lag_if_they_are_not_applied_a_second_after_their_wait()
    {
        Defer("a");
        Pass(LogTraffic.Pause);
        _scheduler.Lag.Should().Be(0);

        Pass(TimeSpan.FromSeconds(1));

        (_scheduler.Lag, _scheduler.Reached).Should().Be((1, _log.LastIndex.Previous));
    }

    [Fact]
    public void A_database_gives_up_its_cache_only_when_it_was_not_used_since_the_last_look()
    {
        ApplyAll(entryCount: 1, databaseCount: 1);
        ApplyAll(entryCount: 1, databaseCount: 1);
        List<WriteStep> steps = [];

        for (var i = 0; i < 3; i++)
        {
            Pass(CompactionTimer.Delay);
            steps.AddRange(Drain(_first));
        }

        steps.OfType<WriteStep.Compact>().Where(step => step.Scope!.Lane == "0").Select(step => step.IsIdle).Should().Equal(false, true);
    }

    [Fact]
    public void A_new_leader_first_applies_the_deferred_entries_that_a_client_waits_for()
    {
        Defer("a", "b", "c");
        Lead(_self);

        _scheduler.TransactionChanged("b", hasWork: false);

        Drain(_first).OfType<WriteStep.Replay>().Select(step => step.Scope!.Lane).Should().Equal("b", "a", "c");
    }

    [Fact]
    public async Task A_local_read_sees_the_entries_that_a_follower_has_deferred()
    {
        Defer("a", "b");
        var barrier = new ReadBarrier(
            _scheduler,
            _position,
            _health,
            this,
            _ => throw new NotSupportedException(),
            () => null,
            _ => throw new NotSupportedException(),
            _ => null,
            default,
            _time
        );

        var read = barrier.WaitAsync("a", default, _time.DeadlineAfter(TimeSpan.FromHours(1)), default);

        read.IsCompleted.Should().BeFalse();
        Drain(_first).Should().ContainSingle().Which.Should().BeOfType<WriteStep.Replay>();
        (await read).Should().BeNull();
    }

    [Fact]
    public void Nothing_is_acknowledged_after_a_stop()
    {
        var (write, entry) = Propose();
        _scheduler.Stop();
        Next().Should().BeOfType<WriteStep.Stop>();

        _scheduler.Committed(entry.Index);

        write.IsCompleted.Should().BeFalse();
    }

    [Fact]
    public void Maintenance_waits_for_a_prepared_entry_but_a_snapshot_does_not()
    {
        Lead(new(1));
        _scheduler.Committed(Append(new("a")).Index);
        Apply((WriteStep.Replay)Next());
        _ = Submit();
        var received = Append(new("a"));
        _scheduler.Received([received]);
        Next().Should().Be(new WriteStep.Prepare(new("a"), received));
        var entry = new OpenEntry(new("a"), received.Index, _term, []);
        _scheduler.Opened(_first, entry);

        Pass(CompactionTimer.Delay);
        Drain(_first).Should().NotContain(step => step.Scope == entry.Scope);

        _scheduler.Install(_snapshot);
        Next().Should().Be(new WriteStep.RollBack(entry));
        Next().Should().Be(new WriteStep.Install(_snapshot));
    }

    [Fact]
    public void A_snapshot_that_is_not_needed_interrupts_nothing()
    {
        Lead(_self);
        _ = Submit();
        Next();

        _scheduler.Install(_snapshot with { Index = new(1) });

        Next(_second).Should().BeOfType<WriteStep.Reject>();
        _first.Interruption.IsCancellationRequested.Should().BeFalse();
    }

    [Fact]
    public void A_repair_comes_before_a_commit_and_then_only_a_snapshot_helps()
    {
        var (_, entry) = Propose();
        _scheduler.Committed(entry.Index);

        _scheduler.Repair(new("First."));
        _scheduler.Repair(new("Second."));

        Next(_second).Should().BeOfType<WriteStep.Sleep>();
        Next().Should().Be(new WriteStep.Repair(new("First.")));
        _scheduler.DiscardAll();
        Next().Should().BeOfType<WriteStep.Sleep>();
        _scheduler.Install(_snapshot);
        Next().Should().Be(new WriteStep.Install(_snapshot));
        _scheduler.Restart(new(1), default);
        Next().Should().BeOfType<WriteStep.Replay>();
    }

    [Fact]
    public void A_leader_executes_nothing_while_a_discarded_proposal_may_still_be_committed()
    {
        var (_, entry) = Propose();
        _scheduler.Repair(new(""));
        Next();
        _scheduler.DiscardAll();
        _scheduler.Restart(new(1), default);
        _ = Submit();

        Next().Should().BeOfType<WriteStep.Sleep>();
        _scheduler.Committed(entry.Index);
        Next().Should().BeOfType<WriteStep.Replay>();
    }

    [Fact]
    public void A_differing_entry_is_repeated_alone_and_a_stopped_lane_delays_no_other()
    {
        var (earlier, differing) = (Append(new("a")), Append(new("a")));
        _scheduler.Committed(differing.Index);

        Next().Should().BeOfType<WriteStep.Replay>().Which.Entries.Should().HaveCount(2);
        _scheduler.Repeat(_first, differing.Index).Should().BeFalse();
        Apply((WriteStep.Replay)Next()).Should().Be(earlier.Index);
        Next().Should().BeOfType<WriteStep.Replay>().Which.IsRepeated.Should().BeTrue();
        _scheduler.Repeat(_first, differing.Index).Should().BeTrue();
        _health.Update("a", h => h.Stopped("A bug.", default));
        _scheduler.Committed(Append(new("b")).Index);
        Apply((WriteStep.Replay)Next()).Should().Be(_log.LastIndex);

        Next().Should().BeOfType<WriteStep.Sleep>();
    }

    [Fact]
    public void A_suspect_leader_changes_members_but_executes_no_writes()
    {
        Lead(_self);
        _health.Update("a", h => h.Marked(new(Id: 1, Index: 7, IsOfRejection: false, ""), default));
        _ = Submit();
        _scheduler.Propose(Membership.Empty, Membership.Empty);

        Next().Should().BeOfType<WriteStep.Configure>();
        Next().Should().BeOfType<WriteStep.Sleep>();

        _health.Update("a", h => h.Marked(null, default));
        Next().Should().BeOfType<WriteStep.Execute>();
    }

    [Fact]
    public void Writes_do_not_wake_a_worker_while_their_lane_has_an_open_entry()
    {
        var (_, entry) = Propose();
        Next().Should().BeOfType<WriteStep.Sleep>();
        _wakeCount = 0;

        _ = Submit();
        _wakeCount.Should().Be(0);

        _scheduler.Committed(entry.Index);
        _wakeCount.Should().Be(1);
    }

    [Theory]
    [InlineData(99, 0, 1, false)]
    [InlineData(100, 0, 1, true)]
    [InlineData(1, LogOptions.CheckpointBytes, 1, true)]
    [InlineData(299, 0, 30, false)]
    [InlineData(300, 0, 30, true)]
    [InlineData(49, 0, 49, false)]
    [InlineData(50, 0, 50, true)]
    public void A_checkpoint_is_due_after_many_entries_bytes_or_files(int entryCount, long bytes, int databaseCount, bool isDue)
    {
        ApplyAll(entryCount, databaseCount);

        _scheduler.Sweep(bytes);

        Drain(_first).Contains(new WriteStep.Checkpoint(_log.LastIndex)).Should().Be(isDue);
    }

    [Fact]
    public void An_idle_node_syncs_its_files_if_many_have_changed()
    {
        ApplyAll(CheckpointSchedule.IdleChangedMax, CheckpointSchedule.IdleChangedMax);

        Pass(CheckpointSchedule.IdleTime);

        Drain(_first).OfType<WriteStep.Sync>().Should().HaveCount(CheckpointSchedule.IdleChangedMax + 1);
    }

    [Fact]
    public void A_checkpoint_does_not_wait_for_a_long_write()
    {
        ApplyAll(entryCount: 100, databaseCount: 1);
        Lead(_self);
        _ = Submit("0");
        Next(_second).Should().BeOfType<WriteStep.Execute>();

        _scheduler.Sweep(0);

        Drain(_first).Should().Contain([new WriteStep.Sync("0", HasLane: false), new WriteStep.Checkpoint(_log.LastIndex)]);
    }

    private WriteStep Next(Worker? worker = null) => _scheduler.Next(worker ?? _first);

    private void Pass(TimeSpan duration)
    {
        _time.Advance(duration);
        _scheduler.Sweep(0);
    }

    private void Forward(NodeId leader, ForwardedWrite copy)
    {
        _copyCount++;
        _scheduler.Enqueue(copy);
    }

    private void Lead(NodeId leader, Term? term = null, LogIndex termStart = default)
    {
        Leadership leadership = new(term ?? _term, leader, leader == _self ? Role.Leader : Role.Follower, termStart, false);
        _scheduler.LeadershipChanged(leadership);
        _pending.LeadershipChanged(leadership);
    }

    private Task<WriteResult> Submit(string database = "a", bool isDetached = false, Operation? operation = null) =>
        _pending.SubmitAsync(
            new() { Database = database, Operation = operation },
            _time.DeadlineAfter(TimeSpan.FromHours(1)),
            isDetached: isDetached
        );

    private Entry Append(EntryScope? scope, Term? term = null, LogIndex? index = null, bool isQuick = true)
    {
        var batch = new WriteBatch(TimeMs: 0, Seed: 0, Writes: []) { Scope = scope ?? EntryScope.Cluster, IsQuick = isQuick };
        var entry = new Entry(index ?? _log.LastIndex.Next, term ?? _term, EntryKind.Command, LogCommandCodec.Encode(batch));
        _scopes[(entry.Index, entry.Term)] = scope;
        _log.Write(null, [entry]);
        return entry;
    }

    /// <summary>As the leader, executes the next write.</summary>
    private OpenEntry Execute(Worker worker, bool mayRejectCommit = false)
    {
        var step = Next(worker).Should().BeOfType<WriteStep.Execute>().Which;
        var batch = new ExecutedBatch(step.Scope!, _term, 0);
        batch.Succeeded.Add((_queue.Take(step.Scope!.Lane, null, _term).Single(), new WriteOutcome.Succeeded([], default)));
        var entry = batch.ToEntry(_self, mayRejectCommit);
        _scheduler.Opened(worker, entry);
        return entry;
    }

    /// <summary>As the leader, executes a write to <c>a</c>, and appends its entry.</summary>
    private (Task<WriteResult> Write, OpenEntry Entry) Propose(bool mayRejectCommit = false)
    {
        Lead(_self);
        var write = Submit();
        var entry = Execute(_first, mayRejectCommit);
        _scheduler.Proposed(entry, Append(entry.Scope).Index);
        return (write, entry);
    }

    private void Commit(OpenEntry entry)
    {
        Next().Should().Be(new WriteStep.Commit(entry));
        _scheduler.Applied(_first, entry);
    }

    /// <summary>Opens and commits all entries of a step. Returns the last one.</summary>
    private LogIndex Apply(WriteStep.Replay step)
    {
        var entry = new OpenEntry(step.Scope!, step.Entries[^1].Index, step.Entries[^1].Term, []) { IsFromLog = true };
        _scheduler.Opened(_first, entry);
        Commit(entry);
        return entry.Index;
    }

    /// <summary>Applies and records entries of databases that are named by their numbers.</summary>
    /// <summary>Lets a follower defer an entry of each database.</summary>
    private void Defer(params string[] databases)
    {
        Lead(new(1));
        ApplyAll(LogTraffic.BusyCountMin, databaseCount: 1);
        Array.ForEach(databases, name => _scheduler.Committed(Append(new(name)).Index));
        Drain(_first).Should().BeEmpty();
    }

    private void ApplyAll(int entryCount, int databaseCount)
    {
        for (var i = 0; i < entryCount; i++)
        {
            Append(new($"{i % databaseCount}"));
        }

        _scheduler.Committed(_log.LastIndex);
        _scheduler.Sweep(0);
        Drain(_first);
    }

    /// <summary>Performs steps without writes until there are none, and returns them.</summary>
    private List<WriteStep> Drain(Worker worker)
    {
        List<WriteStep> steps = [];
        while (Next(worker) is var step and not (WriteStep.Sleep or WriteStep.Stop))
        {
            steps.Add(step);
            if (step is WriteStep.Replay replay)
            {
                Apply(replay);
            }
            else if (step is WriteStep.Record(_, var last))
            {
                _scheduler.Recorded(worker, last);
            }
            else if (step is WriteStep.Compact)
            {
                _scheduler.Compacted(worker, isBusy: false);
            }
        }

        return steps;
    }
}
