using DistDb.Node.Database;
using DistDb.Node.Platform;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Writes;

/// <summary>Installs the copies of single databases, and keeps the records of all copies that arrive.</summary>
internal sealed class CopyInstaller(
    NodeFolder folder,
    DatabaseSet databases,
    CopyRecords copies,
    EntryApplier entries,
    InternalErrors errors,
    IWriteEvents events
)
{
    /// <summary>Installs the copy of a missing database. Needs only its lane.</summary>
    public void InstallOne(Worker worker, ReceivedSnapshot snapshot)
    {
        var (name, isInstalled) = (snapshot.Database, false);
        if (databases.Missing.Contains(name))
        {
            // Until it has caught up, the copy lacks entries that a start would not apply.
            Record(snapshot, isComplete: false);
            try
            {
                isInstalled = databases.Missing.TryInstall(name, snapshot.Path, () => entries.TryCatchUp(worker, snapshot.Index));
            }
            catch (Exception e) when (e is DatabaseTamperedException or StorageFailedException { IsDamage: true })
            {
                events.SnapshotDamaged(snapshot, e.Message);
            }
            catch (Exception e) when (InternalErrors.IsBug(e))
            {
                // The copy is deleted. The next one includes the entry that this node cannot apply.
                errors.Log(name, e);
            }

            Record(snapshot, isComplete: true);
        }

        if (isInstalled)
        {
            databases.Missing.Found(name);
        }

        FileRemoval.DeleteFolder(snapshot.Folder);
        Finish(snapshot, isInstalled);
    }

    /// <summary>Deletes a snapshot that cannot be used. Needs no lane.</summary>
    public void Reject(ReceivedSnapshot snapshot)
    {
        FileRemoval.DeleteFolder(snapshot.Folder);
        events.SnapshotDone(snapshot, isInstalled: false);
    }

    /// <summary>Reports that a copy was installed, or was of no use.</summary>
    public void Finish(ReceivedSnapshot snapshot, bool isInstalled)
    {
        // A database that is still missing may have its last copy there.
        if (isInstalled && databases.Missing.All.IsEmpty)
        {
            DatabaseQuarantine.DeleteOldest(folder);
        }

        events.SnapshotDone(snapshot, isInstalled);
    }

    /// <summary>Notes on disk from which node a file comes, so that it is no second witness in a comparison.</summary>
    public void Record(ReceivedSnapshot snapshot, bool isComplete) =>
        copies.Add(snapshot.Database, snapshot.Index, snapshot.Origin, isComplete);
}
