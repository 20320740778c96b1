using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>What a <see cref="LockRequest"/> asks for. The numbers are part of the format.</summary>
internal enum LockAction : byte
{
    /// <summary>The node waits for the lock. It repeats this until it has a reply.</summary>
    Acquire = 1,

    /// <summary>The node has got the lock from an earlier leader. It repeats this until it has a reply.</summary>
    Resume = 2,

    /// <summary>The node answers that it still needs the lock.</summary>
    Keep = 3,

    /// <summary>The node no longer has the lock, and does not wait for it.</summary>
    Release = 4,

    /// <summary>The node tells a new leader how many locks it resumes there.</summary>
    Announce = 5,
}

/// <summary>A message about a write lock, from the node of a transaction to the leader (docs/design/transactions.md).</summary>
/// <param name="Term">The term of the intended leader; no other leader may accept it.</param>
/// <param name="Lock">The lock's random id.</param>
internal sealed record LockRequest(Term Term, Guid Lock, LockAction Action) : PeerMessage
{
    /// <summary>The transaction that has the lock or waits for it, for operators.</summary>
    public Guid Holder { get; init; }

    /// <summary>What the node asks for, if it acquires or resumes the lock; otherwise null.</summary>
    public LockTarget? Target { get; init; }

    /// <summary>How long the request may wait, in milliseconds.</summary>
    public int RemainingMs { get; init; }

    /// <summary>In an announcement, the number of requests that are <see cref="IsResumption"/>.</summary>
    public int Count { get; init; }

    /// <summary>Whether it continues a lock, so that no other write should come first.</summary>
    public bool IsResumption => Action == LockAction.Resume || Target?.Claim is not null;
}

/// <summary>The database that a write lock is for, and who wants it.</summary>
/// <param name="AsOf">See <see cref="WriteCommand.AsOf"/>.</param>
/// <param name="Claim">Null unless a client resumes a transaction that has had the lock on another node.</param>
internal sealed record LockTarget(string Database, Caller Caller, long? AsOf, LockClaim? Claim);

/// <summary>The write lock that a transaction has had on a node that has failed, and the only place where it can continue.</summary>
/// <param name="Term">The term of the last leader that is known to have granted it.</param>
/// <param name="Position">The entry after which the database must not have been written.</param>
internal sealed record LockClaim(Guid Lock, Term Term, long Position);

/// <summary>The leader grants a write lock, asks whether it is still needed, or says that the node does not have it.</summary>
/// <param name="Grant">Null if the lock was refused or taken away.</param>
/// <param name="Failure">The error for the client in that case; otherwise null.</param>
internal sealed record LockReply(Term Term, Guid Lock, LockGrant? Grant, Failure? Failure = null) : PeerMessage
{
    /// <summary>Whether the node must answer.</summary>
    public bool IsQuestion { get; init; }

    /// <summary>Whether other clients wait for the lock.</summary>
    public bool IsAwaited { get; init; }
}

/// <param name="Position">The last entry that has changed the database. It is committed, and no other follows while the lock is
/// held.</param>
/// <param name="TimeMs">The time for its transactions, in milliseconds since 1970 UTC.</param>
internal sealed record LockGrant(LogIndex Position, long TimeMs);
