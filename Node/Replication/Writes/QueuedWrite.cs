using System.Diagnostics;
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
    /// <summary>
    /// If this is not a write but a place in the queue, the interactive transaction whose turn begins there; otherwise null.
    /// </summary>
    public LeaderTransaction? Turn { get; init; }

    /// <summary>Whether its client needs no rows.</summary>
    public bool DiscardsRows { get; init; }
}
