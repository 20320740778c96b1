using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using static DistDb.Node.Replication.Transactions.LeaderStage;

namespace DistDb.Node.Replication.Transactions;

/// <summary>What a <see cref="LeaderTransaction"/> is doing.</summary>
/// <param name="Request">Its request that has no response yet, or null.</param>
internal abstract record LeaderStage(TransactionRequest? Request = null)
{
    /// <summary>It waits for a request, or for its commit to be executed.</summary>
    /// <param name="Reply">The last response, which is sent again if its request arrives twice.</param>
    public sealed record Idle(TransactionReply? Reply) : LeaderStage;

    /// <summary>Its client's node has the write lock, and returns it with the commit or the next request.</summary>
    /// <param name="Reply">The grant, which is sent again if its request arrives twice.</param>
    public sealed record Delegated(TransactionReply Reply) : LeaderStage;

    /// <summary>Its request waits for the lane, the write lock or another transaction.</summary>
    /// <param name="IsPostponed">Whether it also waits until its database has no open entry.</param>
    public sealed record Waiting(TransactionRequest? Request, bool IsPostponed = false) : LeaderStage(Request);

    /// <summary>Its lane executes the request, which <paramref name="Execution"/> stops.</summary>
    public sealed record Executing(TransactionRequest? Request, CancellationTokenSource Execution) : LeaderStage(Request);

    /// <summary>The outcome of its request waits for the entry on top of which it was executed.</summary>
    public sealed record Withheld(TransactionRequest? Request, StepOutcome Outcome, OpenEntry Entry) : LeaderStage(Request);

    /// <summary>It is part of a proposed entry, so the log decides about it.</summary>
    public sealed record Proposed : LeaderStage;

    /// <summary>The leader no longer has it. Its last statement may still be running.</summary>
    public sealed record Ended : LeaderStage;
}

/// <summary>
/// An interactive transaction at the leader. Only <see cref="LeaderTransactions"/> changes its stage, and the lock of that class guards it,
/// except while it is <see cref="Executing"/>.
/// </summary>
internal sealed class LeaderTransaction(Guid id, NodeId origin, TransactionStart start, MemoryReservation memory)
{
    /// <summary>The repetitions grow with the square of this.</summary>
    private const int StepsMax = 100;

    private static readonly TimeSpan _spentMax = TimeSpan.FromSeconds(1);

    public Guid Id { get; } = id;

    public NodeId Origin { get; } = origin;

    public TransactionStart Start { get; } = start;

    public LeaderStage Stage { get; private set; } = new Idle(null);

    /// <summary>Identifies the process of <see cref="Origin"/> when the transaction began; 0 if unknown.</summary>
    public ulong Incarnation { get; set; }

    /// <summary>Its executed statements; null until the first one, or until it gets the write lock.</summary>
    public TransactionJournal? Content { get; set; }

    /// <summary>The time that its statements have taken, with their repetitions.</summary>
    public TimeSpan Spent { get; set; } = TimeSpan.FromMilliseconds(start.ReadsMs);

    /// <summary>
    /// Whether it is too expensive to repeat for each statement. Then it needs the write lock, and nothing runs beside it.
    /// </summary>
    public bool IsLong => Spent > _spentMax || (Content?.Steps.Count ?? Start.Reads.Count) > StepsMax;

    /// <summary>Whether it has the write lock, or waits for it.</summary>
    public bool NeedsWriteLock { get; set; }

    /// <summary>Its place in the <see cref="ConflictQueues"/>, or null.</summary>
    public int? Queue { get; set; }

    /// <summary>Until when its request may wait there; null if it does not.</summary>
    public Deadline? QueuedUntil { get; set; }

    /// <summary>When others stop waiting for it if its client sends nothing.</summary>
    public Deadline Pause { get; set; }

    /// <summary>The time limit of its commit while that is in the queue; otherwise null.</summary>
    public Deadline? CommitDeadline { get; set; }

    /// <summary>Whether the leader waits for its client, not the other way round.</summary>
    public bool IsWaitingForClient => Stage.Request is null && CommitDeadline is not { HasPassed: false };

    /// <summary>Whether its client has sent nothing for <see cref="ConflictQueues.PauseMax"/>.</summary>
    public bool IsPaused => IsWaitingForClient && Pause.HasPassed;

    /// <summary>The deadline of its request.</summary>
    public Deadline RequestDeadline { get; set; }

    /// <summary>The number of the last request.</summary>
    public int Number { get; set; }

    /// <summary>The timestamp of the leader's last response.</summary>
    public long AnsweredAt { get; set; }

    /// <summary>From when its client counts as idle.</summary>
    public Deadline IdleAt { get; set; }

    /// <inheritdoc cref="LockGrant.Position"/>
    public LogIndex Position { get; set; }

    /// <inheritdoc cref="ResumePoint.Position"/>
    public LogIndex Applied { get; set; }

    /// <summary>The timestamp at which it got its <see cref="Content"/>, on this leader or an earlier one.</summary>
    public long BegunAt { get; set; }

    /// <summary>Counts its statements, and its current request or last response.</summary>
    public MemoryReservation Memory { get; } = memory;

    /// <summary>Changes the stage.</summary>
    public void Move(LeaderStage next)
    {
        // A commit can find a request only if the commit is a late copy of one that has failed.
        Invariant.Check(
            (Stage, next)
                is
                    (Idle, Waiting)
                    or
                    (Waiting, Executing)
                    or
                    (Executing, Waiting or Withheld or Idle or Delegated)
                    or
                    (Waiting or Withheld or Delegated, Idle)
                    or
                    (not (Executing or Delegated or Ended), Proposed)
                    or
                    (not Ended, Ended),
            "a transaction at the leader has one request at a time, and ends once"
        );
        Stage = next;
    }

    /// <summary>The time that counts towards its limits. Statements that may take long have their own limits.</summary>
    public TimeSpan AgeAt(TimeProvider time) =>
        time.GetElapsedTime(BegunAt) - (Start.Rules.MayTakeLong ? Spent - TimeSpan.FromMilliseconds(Start.ReadsMs) : TimeSpan.Zero);

    /// <summary>Reserves memory for its statements so far, and for a request or response of this size. False if there is none.</summary>
    public bool TryReserve(long messageBytes) =>
        Memory.TryResize((Content?.Bytes ?? Start.Reads.Sum(read => WriteSize.Of([read.Statement]))) + messageBytes);
}
