using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>Events of the <see cref="WriteLoop"/>. They are raised by its workers, which continue when the method returns.</summary>
internal interface IWriteEvents
{
    /// <summary>
    /// An entry has a different effect here than recorded: see <see cref="WriteScheduler.Overrule"/> and
    /// <see cref="WriteScheduler.Repair"/>.
    /// </summary>
    void Diverged(Divergence divergence);

    /// <summary>The divergent entry was applied with the effect that it has here.</summary>
    void Overruled(Divergence divergence);

    /// <summary>
    /// The entry of a comparison is committed, and no lane has applied a later one. Raised on any thread, under the scheduler's lock.
    /// </summary>
    void ComparisonCommitted(LogIndex index, CompareOperation operation);

    /// <summary>
    /// The databases are bad and are about to be moved. Returns when this node is no longer the leader, if another node can lead.
    /// </summary>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <exception cref="Database.DatabaseTamperedException">There is no other node to copy them from.</exception>
    void ReplacementBegins(string reason);

    /// <summary>The bad files were moved to quarantine.</summary>
    void MovedAside(RepairTask task);

    /// <summary>A snapshot was installed, or was no longer needed.</summary>
    void SnapshotDone(ReceivedSnapshot snapshot, bool isInstalled);

    /// <summary>The leader, which is this node, responded to a transaction of its own client.</summary>
    void TransactionAnswered(TransactionReply reply);
}
