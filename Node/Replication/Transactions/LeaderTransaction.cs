using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// An interactive transaction at the leader. The lock of <see cref="LeaderTransactions"/> guards it, except while it
/// has an <see cref="Execution"/>.
/// </summary>
internal sealed class LeaderTransaction(Guid id, NodeId origin, TransactionStart start, MemoryReservation memory)
{
    /// <summary>The repetitions grow with the square of this.</summary>
    private const int StepsMax = 100;

    private static readonly TimeSpan _spentMax = TimeSpan.FromSeconds(1);

    public Guid Id { get; } = id;

    public NodeId Origin { get; } = origin;

    public TransactionStart Start { get; } = start;

    /// <summary>Identifies the process of <see cref="Origin"/> when the transaction began; 0 if unknown.</summary>
    public ulong Incarnation { get; set; }

    /// <summary>Its executed statements; null until the first one, or its turn.</summary>
    public TransactionJournal? Content { get; set; }

    /// <summary>The time that its statements have taken, with their repetitions.</summary>
    public TimeSpan Spent { get; set; } = TimeSpan.FromMilliseconds(start.ReadsMs);

    /// <summary>Whether it is too expensive to repeat for each statement. Then it needs its turn, and nothing runs beside it.</summary>
    public bool IsLong => Spent > _spentMax || (Content?.Steps.Count ?? Start.Reads.Count) > StepsMax;

    /// <summary>Whether it has its turn, or waits for it.</summary>
    public bool NeedsTurn { get; set; }

    /// <summary>Whether its request waits until its database has no open entry.</summary>
    public bool IsPostponed { get; set; }

    /// <summary>
    /// The outcome of its request, while that waits for the entry on top of which it was executed; otherwise null. A leader that is cut off
    /// never commits that entry, and the client would have read a row that never existed.
    /// </summary>
    public (StepOutcome Outcome, OpenEntry Entry)? Withheld { get; set; }

    /// <summary>Its place in the <see cref="ConflictQueues"/>, or null.</summary>
    public int? Queue { get; set; }

    /// <summary>Until when its request may wait there; null if it does not.</summary>
    public Deadline? QueuedUntil { get; set; }

    /// <summary>When others stop waiting for it if its client sends nothing.</summary>
    public Deadline Pause { get; set; }

    /// <summary>The time limit of its commit while that is in the queue; otherwise null.</summary>
    public Deadline? CommitDeadline { get; set; }

    /// <summary>Whether the leader waits for its client, not the other way round.</summary>
    public bool IsWaitingForClient => Request is null && CommitDeadline is not { HasPassed: false };

    /// <summary>Whether its client has sent nothing for <see cref="ConflictQueues.PauseMax"/>.</summary>
    public bool IsPaused => IsWaitingForClient && Pause.HasPassed;

    /// <summary>The request to process next.</summary>
    public TransactionRequest? Request { get; set; }

    /// <summary>The deadline of that request.</summary>
    public Deadline RequestDeadline { get; set; }

    /// <summary>The number of the last request.</summary>
    public int Number { get; set; }

    /// <summary>The last response, which is sent again if the request arrives twice.</summary>
    public TransactionReply? Reply { get; set; }

    /// <summary>From when its client counts as idle.</summary>
    public Deadline Idle { get; set; }

    /// <summary>The timestamp at which it got its <see cref="Content"/>.</summary>
    public long BegunAt { get; set; }

    /// <summary>Stops its request while its lane is executing that; otherwise null.</summary>
    public CancellationTokenSource? Execution { get; set; }

    /// <summary>Whether it is part of the open batch.</summary>
    public bool IsCommitting { get; set; }

    public bool IsOver { get; set; }

    /// <summary>Counts its statements, and its current request or last response.</summary>
    public MemoryReservation Memory { get; } = memory;

    /// <summary>The time that counts towards its limits. Statements that may take long have their own limits.</summary>
    public TimeSpan AgeAt(TimeProvider time) =>
        time.GetElapsedTime(BegunAt) - (Start.MayTakeLong ? Spent - TimeSpan.FromMilliseconds(Start.ReadsMs) : TimeSpan.Zero);

    /// <summary>Reserves memory for its statements so far, and for a request or response of this size. False if there is none.</summary>
    public bool TryReserve(long messageBytes) =>
        Memory.TryResize((Content?.Bytes ?? Start.Reads.Sum(read => WriteSize.Of([read.Statement]))) + messageBytes);
}
