using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;

namespace DistDb.Node.Replication.Writes;

/// <summary>Events of the <see cref="WriteWorkers"/>. They are raised by its workers, which continue when the method returns.</summary>
internal interface IWriteEvents
{
    /// <summary>
    /// An entry has a different effect here than recorded: see <see cref="WriteScheduler.Overrule"/> and
    /// <see cref="WriteScheduler.Repair"/>.
    /// </summary>
    void Diverged(Divergence divergence);

    /// <summary>The divergent entry was applied with the effect that it has here.</summary>
    void Overruled(Divergence divergence);

    /// <summary>The recorded effect of an entry, which this node has, has won a tie.</summary>
    void Upheld(LogIndex index);

    /// <summary>
    /// The entry of a comparison is committed, and no lane has applied a later one. Raised on any thread, under the scheduler's lock.
    /// </summary>
    void ComparisonCommitted(LogIndex index, CompareOperation operation);

    /// <summary>
    /// A file is bad and is about to be moved. For the cluster's, returns when this node is no longer the leader, if another node can lead.
    /// </summary>
    /// <exception cref="Database.DatabaseTamperedException">There is no other node to copy it from.</exception>
    void ReplacementBegins(RepairRequest request);

    /// <summary>All files were moved to quarantine.</summary>
    void MovedAside(RepairTask task);

    /// <summary>The copy of a database has turned out to be damaged. <see cref="SnapshotDone"/> follows.</summary>
    void SnapshotDamaged(ReceivedSnapshot snapshot, string reason);

    /// <summary>A snapshot was installed, or was no longer needed.</summary>
    void SnapshotDone(ReceivedSnapshot snapshot, bool isInstalled);
}
