using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Replication;

/// <summary>The priorities of the write loop, one at a time. The simulator combines them.</summary>
public sealed class WriteSchedulerTests
{
    private static readonly NodeId _self = new(0);
    private static readonly Term _term = new(2);
    private static readonly ReceivedSnapshot _snapshot = new("", new(100), _term);

    private readonly ManualTime _time = new();
    private readonly ReplicaPosition _position = new();
    private readonly HealthMonitor _health = new(new());
    private readonly PendingWrites _pending;
    private readonly WriteQueue _queue;
    private readonly WriteScheduler _scheduler;
    private WriterState _writer = new(new(10));
    private Term _loggedTerm = _term;
    private int _wakeCount;
    private int _copyCount;

    public WriteSchedulerTests()
    {
        _pending = new(_self, 1, new(), _time) { Forward = Forward, DescribeQuorum = () => "" };
        _queue = new(new(), _time, _pending.Dropped);
        var maintenance = new MaintenanceSchedule(new() { CheckpointEntries = 100 }, changedMax: 50, _time);
        _scheduler = new(_queue, _pending, _position, _health, _ => _loggedTerm, maintenance, _time, () => _wakeCount++);
        _position.Advance(_writer.Applied);
        _scheduler.Committed(_writer.Applied);
    }

    [Fact]
    public void Clients_are_answered_when_the_log_commits_and_reads_wait_for_the_files()
    {
        var (write, entry) = Propose();
        Next().Should().BeOfType<WriteStep.Sleep>();

        _scheduler.Committed(entry.Index);

        write.IsCompleted.Should().BeTrue();
        (_position.Applied.Value, _position.Acknowledged.Value).Should().Be((10L, 11L));
        Next().Should().Be(new WriteStep.Commit(entry));
        _scheduler.Applied(entry);
        _position.Applied.Should().Be(entry.Index);
    }

    [Fact]
    public void Clients_wait_if_the_commit_to_the_files_can_fail()
    {
        var (write, entry) = Propose(mayRejectCommit: true);
        _scheduler.Committed(entry.Index);
        Next().Should().Be(new WriteStep.Commit(entry));
        write.IsCompleted.Should().BeFalse();

        _scheduler.Applied(entry);

        write.IsCompleted.Should().BeTrue();
    }

    [Fact]
    public void An_entry_that_another_leader_has_replaced_is_rolled_back()
    {
        var (write, entry) = Propose();
        _loggedTerm = _term.Next;

        _scheduler.Committed(entry.Index);

        Next().Should().Be(new WriteStep.RollBack(entry));
        Next().Should().Be(new WriteStep.Replay(entry.Index));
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
        var (_, entry) = Propose();

        _scheduler.Refused(entry);

        Next().Should().Be(new WriteStep.RollBack(entry));
        _scheduler.PutBack(entry);
        Next().Should().Be(new WriteStep.Execute(_term));
    }

    /// <summary>The next leader may commit the entry, and with it the later write.</summary>
    [Fact]
    public void A_queued_write_that_failed_in_an_abandoned_batch_does_not_follow_a_later_one()
    {
        Lead(_self);
        _ = Submit(isQueued: true);
        _ = Submit();
        Next();
        var (batch, writes) = (new ExecutedBatch(new(11), _term, 0), _queue.TakeBatch(_term, out _));
        batch.Unlogged.Add((writes[0], new WriteOutcome.Failed(new(FailureCode.Constraint, ""))));
        batch.Succeeded.Add((writes[1], new WriteOutcome.Succeeded([], default)));
        var entry = batch.ToEntry(_self, mayRejectCommit: false);
        _scheduler.Opened(entry);
        _copyCount = 0;

        Lead(new(1), _term.Next);
        Next().Should().Be(new WriteStep.RollBack(entry));
        _scheduler.PutBack(entry);
        _time.Advance(TimeSpan.FromSeconds(1));
        _pending.Sweep();

        _copyCount.Should().Be(0);
    }

    [Fact]
    public void A_stop_first_writes_the_history_and_the_acknowledged_entry()
    {
        var (_, entry) = Propose();
        _scheduler.Committed(entry.Index + 5);
        _scheduler.Install(_snapshot);

        _scheduler.Stop();

        _scheduler.Next(_writer with { HistoryDueIn = TimeSpan.FromHours(1) }).Should().BeOfType<WriteStep.FlushHistory>();
        Next().Should().Be(new WriteStep.Commit(entry));
        _scheduler.Applied(entry);
        Next().Should().BeOfType<WriteStep.Stop>();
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
        _ = Submit();
        var received = new Entry(new(11), _term, EntryKind.Command, default);
        _scheduler.Received(received);
        Next().Should().Be(new WriteStep.Prepare(received));
        var entry = new OpenEntry(received.Index, _term, []);
        _scheduler.Opened(entry);

        _time.Advance(MaintenanceSchedule.CompactionInterval);
        Next().Should().Be(new WriteStep.Sleep(Timeout.InfiniteTimeSpan));

        _scheduler.Install(_snapshot);
        Next().Should().Be(new WriteStep.RollBack(entry));
        Next().Should().Be(new WriteStep.Install(_snapshot));
    }

    [Fact]
    public void A_repair_comes_before_a_commit_and_then_only_a_snapshot_helps()
    {
        var (_, entry) = Propose();
        _scheduler.Committed(entry.Index);
        _scheduler.Repair(new("First."));
        _scheduler.Repair(new("Second."));
        Next().Should().Be(new WriteStep.Repair(new("First.")));
        _scheduler.Discard();

        _writer = _writer with { LacksContent = true };
        Next().Should().BeOfType<WriteStep.Sleep>();
        _scheduler.Install(_snapshot);
        Next().Should().Be(new WriteStep.Install(_snapshot));

        _scheduler.ContentReplaced();
        _writer = _writer with { LacksContent = false };
        Next().Should().Be(new WriteStep.Replay(entry.Index));
    }

    [Fact]
    public void A_leader_executes_nothing_while_a_discarded_proposal_may_still_be_committed()
    {
        var (_, entry) = Propose();
        _scheduler.Discard();
        _ = Submit();

        Next().Should().BeOfType<WriteStep.Sleep>();

        _scheduler.Committed(entry.Index);
        Next().Should().Be(new WriteStep.Replay(entry.Index));
    }

    [Fact]
    public void A_divergent_entry_waits_for_a_decision_about_this_execution()
    {
        _scheduler.Committed(new(12));
        _scheduler.Overrule(new(11));
        _scheduler.Discard();
        _writer = _writer with { Divergence = new(11) };
        Next().Should().BeOfType<WriteStep.Sleep>();

        _scheduler.Overrule(new(11));

        Next().Should().BeOfType<WriteStep.Overrule>();
    }

    [Fact]
    public void A_leader_in_doubt_changes_members_but_executes_no_writes()
    {
        Lead(_self);
        _health.Update(h => h.Disputed(true));
        _ = Submit();
        _scheduler.Propose(Membership.Empty, Membership.Empty);

        Next().Should().BeOfType<WriteStep.Configure>();
        Next().Should().BeOfType<WriteStep.Sleep>();
        _health.Update(h => h.Disputed(false));
        Next().Should().BeOfType<WriteStep.Execute>();
    }

    [Fact]
    public void Writes_do_not_wake_the_loop_while_an_entry_is_open()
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
    [InlineData(99, 0, 0, false)]
    [InlineData(100, 0, 0, true)]
    [InlineData(1, LogOptions.CheckpointBytes, 0, true)]
    [InlineData(1, 0, 50, false)]
    [InlineData(1, 0, 51, true)]
    public void A_checkpoint_is_due_after_many_entries_bytes_or_databases(int entryCount, long bytes, int changedCount, bool isDue)
    {
        Next();

        _writer = new(_writer.Applied + entryCount) { LogBytes = bytes, ChangedCount = changedCount };

        (Next() is WriteStep.Checkpoint).Should().Be(isDue);
    }

    [Fact]
    public void An_idle_node_syncs_its_databases_in_steps()
    {
        _writer = _writer with { ChangedCount = MaintenanceSchedule.IdleChangedMax + 1 };
        for (var look = 0; look < 2; look++)
        {
            Next().Should().Be(new WriteStep.Sleep(MaintenanceSchedule.CompactionInterval));
            _time.Advance(MaintenanceSchedule.CompactionInterval);
            Next().Should().BeOfType<WriteStep.Compact>();
            _scheduler.Compacted(isBusy: false);
        }

        Next().Should().BeOfType<WriteStep.Checkpoint>();
        _scheduler.Checkpointed();
        _writer = _writer with { IsCheckpointing = true, ChangedCount = 0 };
        Next().Should().Be(new WriteStep.Sleep(MaintenanceSchedule.CheckpointStep));
        _time.Advance(MaintenanceSchedule.CheckpointStep);
        Next().Should().BeOfType<WriteStep.Checkpoint>();
    }

    private WriteStep Next() => _scheduler.Next(_writer);

    private void Forward(NodeId leader, ForwardedWrite copy)
    {
        _copyCount++;
        _scheduler.Enqueue(copy);
    }

    private void Lead(NodeId leader, Term? term = null)
    {
        var isSelf = leader == _self;
        Leadership leadership = new(term ?? _term, leader, isSelf ? Role.Leader : Role.Follower, default, false);
        _scheduler.LeadershipChanged(leadership);
        _pending.LeadershipChanged(leadership);
    }

    private Task<WriteResult> Submit(bool isQueued = false) =>
        _pending.SubmitAsync(new(), _time.DeadlineAfter(TimeSpan.FromHours(1)), isQueued: isQueued);

    /// <summary>As the leader, executes a write as entry 11.</summary>
    private (Task<WriteResult> Write, OpenEntry Entry) Propose(bool mayRejectCommit = false)
    {
        Lead(_self);
        var write = Submit();
        Next().Should().Be(new WriteStep.Execute(_term));
        var batch = new ExecutedBatch(_writer.Applied.Next, _term, 0);
        batch.Succeeded.Add((_queue.TakeBatch(_term, out _).Single(), new WriteOutcome.Succeeded([], default)));
        var entry = batch.ToEntry(_self, mayRejectCommit);
        _scheduler.Opened(entry);
        return (write, entry);
    }
}
