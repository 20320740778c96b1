using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Offline;

/// <summary>What <see cref="OfflineWriter"/> and <see cref="OutboxSubmitter"/> need from their node.</summary>
internal interface IOfflineHost
{
    /// <summary>Whether this node knows a leader.</summary>
    bool HasLeader { get; }

    /// <summary>Whether it has also caught up, so that it knows the current tokens.</summary>
    bool IsUpToDate { get; }

    /// <summary>Returns a seed for the random numbers of a write.</summary>
    ulong CreateSeed();

    /// <summary>
    /// Distinguishes a database from earlier ones with its name, and from those of other clusters. It describes this node's replica, so it
    /// also changes when that first gets the database.
    /// </summary>
    string IdOf(string database);

    /// <summary>Replicates a write. If it is done, this node has it even if it starts alone after a power failure.</summary>
    /// <param name="memory">Memory reservation for the result rows; null for no limit.</param>
    /// <param name="abandoned">Ends the wait with what is known about the write.</param>
    Task<WriteResult> WriteAsync(WriteCommand write, TimeSpan timeout, MemoryReservation? memory, CancellationToken abandoned);

    /// <summary>The same with the order of <see cref="WriteService.QueueAsync"/>.</summary>
    Task<WriteResult> QueueAsync(WriteCommand write, TimeSpan timeout);

    /// <summary>Executes a write on the committed data and the waiting writes. Writes to one database take turns.</summary>
    /// <param name="keep">Called during the turn if the write has succeeded and is not read-only. Returns the answer for the client. If
    /// that is not tentative, the write is undone.</param>
    /// <returns>The result of <paramref name="keep"/>, or another answer for the client.</returns>
    Task<WriteResult> ExecuteTentativelyAsync(WriteCommand write, TimeSpan timeout, Func<WriteResult.Tentative, WriteResult> keep);
}
