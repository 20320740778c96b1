using System.Diagnostics;
using System.Runtime.CompilerServices;
using DistDb.Node.Commands;
using DistDb.Node.Replication.Transactions;

namespace DistDb.Node.Replication.Writes;

/// <summary>A write that waits at the leader to be executed.</summary>
/// <param name="ResultBytesMax">Bytes of memory that its node has reserved for result rows.</param>
/// <param name="Trace">Its trace; default if there is none.</param>
internal sealed record QueuedWrite(
    WriteCommand Command,
    long Bytes,
    Deadline Deadline,
    long ResultBytesMax,
    ActivityContext Trace = default
)
{
    /// <summary>If this item only reserves a place in the queue for a lock request, the requested write lock; otherwise null.</summary>
    public TableLock? LockRequester { get; init; }

    /// <summary>Whether it is a commit that must be in the same entry as the one before it.</summary>
    public bool IsSuccessor => Command.Commit?.Predecessor is not null;

    /// <summary>The node that must be the master if the write changes the schema.</summary>
    public int SchemaNode => Command.Commit?.Master ?? Command.Id.Node;

    /// <summary>When it has reached the leader, as a timestamp.</summary>
    public long ArrivedAt { get; init; }

    /// <summary>Set if an operator has cancelled it. Copies of this record share it.</summary>
    public StrongBox<bool> IsCancelled { get; } = new();

    /// <summary>Whether it took too long to share a batch, so that the writes behind it must stay in the queue.</summary>
    public bool RunsAlone { get; init; }

    /// <summary>
    /// Whether its client does not wait for the result. A detached write needs no result rows, and later writes must not overtake it.
    /// </summary>
    public bool IsDetached { get; init; }
}
