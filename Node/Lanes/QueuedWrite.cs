using System.Diagnostics;
using System.Runtime.CompilerServices;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine;

namespace DistDb.Node.Lanes;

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

    /// <summary>The node that must be the master if the write changes the schema.</summary>
    public int SchemaNode => Command.Commit?.Master ?? Command.Id.Node;

    /// <summary>When the write reached the leader, as a timestamp.</summary>
    public long ArrivedAt { get; init; }

    /// <summary>Set if an operator has cancelled the write. Copies of this record share the flag.</summary>
    public StrongBox<bool> IsCancelled { get; } = new();

    /// <summary>Whether the write must run in a batch of its own, because it was too slow or its batch hit an error.</summary>
    public bool RunsAlone { get; init; }

    /// <summary>
    /// Whether its client does not wait for the result. A detached write needs no result rows, and later writes must not overtake it.
    /// </summary>
    public bool IsDetached { get; init; }
}
