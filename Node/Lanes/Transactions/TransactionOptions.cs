using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes.Transactions;

/// <summary>When a transaction asks for the write lock.</summary>
internal enum LockTime
{
    /// <summary>Before its first statement.</summary>
    AtBeginning,

    /// <summary>Before its first write, as in SQLite, so that only the reads before that can conflict.</summary>
    AtFirstWrite,

    /// <summary>Only once the transaction has become long (<see cref="LaneTransaction.IsLong"/>).</summary>
    WhenLong,
}

/// <summary>Options of an interactive transaction.</summary>
internal sealed record TransactionOptions
{
    public string Database { get; init; } = "main";

    public TransactionMode Mode { get; init; }

    /// <inheritdoc cref="Transactions.LockTime"/>
    public LockTime LockTime =>
        Mode == TransactionMode.Immediate ? LockTime.AtBeginning
        : LocksAtFirstWrite ? LockTime.AtFirstWrite
        : LockTime.WhenLong;

    /// <summary>Whether even the first read runs in the lane instead of on a snapshot. A read-only client needs no lane.</summary>
    public bool BeginsInLane => Mode == TransactionMode.Immediate || (Mode == TransactionMode.Concurrent && Role >= TokenRole.Write);

    /// <summary>
    /// Whether a deferred transaction takes the write lock at its first write, as in SQLite. If so, no later statement can conflict, and
    /// inserted rows keep their ids.
    /// </summary>
    public bool LocksAtFirstWrite { get; init; }

    /// <summary>The minimum log index that the transaction's reads must see.</summary>
    public LogIndex MinIndex { get; init; }

    /// <summary>Whether the first read must see every write that any node has acknowledged before that read.</summary>
    public bool IsStrong { get; init; }

    /// <summary>
    /// Whether a strong read may rely on this node's lease, and so on clocks, instead of asking a majority (docs/design/transactions.md).
    /// </summary>
    public bool MayUseLease { get; init; }

    /// <summary>The client's IP address.</summary>
    public string? Client { get; init; }

    public StoredToken? Token { get; init; }

    /// <inheritdoc cref="Commands.Caller.RefusesLocalTime"/>
    public bool RefusesLocalTime { get; init; }

    public Caller Caller => StoredToken.CallerOf(Client, Token) with { RefusesLocalTime = RefusesLocalTime };

    /// <summary>
    /// How long other clients may have to wait for the transaction, at most 24 days; null for <see cref="TransactionLimits.Timeout"/>.
    /// </summary>
    public TimeSpan? Duration { get; init; }

    /// <summary>Whether the client will send keep-alives, and therefore wants the node's longer time limit as its duration.</summary>
    public bool KeepsAlive { get; init; }

    /// <summary>Whether the transaction must begin on the master, because it will change the schema.</summary>
    public bool NeedsMaster { get; init; }

    /// <summary>See <see cref="WriteCommand.AsOf"/>; null for the database that has the name when the transaction begins.</summary>
    public long? AsOf { get; init; }

    /// <summary>The client's permissions.</summary>
    public TokenRole Role => Token?.Role ?? TokenRole.Admin;

    /// <summary>Whether only the time between statements counts towards the transaction's time limit.</summary>
    public bool MayTakeLong => Token?.MayTakeLong ?? true;

    /// <summary>Whether the client records its statements, and needs a <see cref="TransactionTicket"/> with each response.</summary>
    public bool WantsTickets { get; init; }

    /// <summary>The ticket of the transaction that this one resumes after a node failure, or null.</summary>
    public TransactionTicket? Resumes { get; init; }

    /// <summary>Whether the client sees the ids of inserted rows only if it selects them. Hidden ids cause no conflicts.</summary>
    public bool HidesIds { get; init; }

    /// <summary>Whether inserted rows may get different rowids at the commit than when they were first inserted.</summary>
    public bool MayRenumberRows => Rules.HidesIds || Rules.HidesRowids;

    public bool WithoutForeignKeys { get; init; }

    public TransactionRules Rules =>
        new()
        {
            WithoutForeignKeys = WithoutForeignKeys,
            HidesIds = HidesIds,

            // With hidden rowids, inserts with different explicit keys do not conflict. A deferred transaction is SQLite's BEGIN, and
            // applications for SQLite may use any rowid.
            HidesRowids = Mode == TransactionMode.Concurrent && !HidesIds,
        };
}
