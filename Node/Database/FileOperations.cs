using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;

namespace DistDb.Node.Database;

/// <summary>
/// Creates, replaces and deletes the file of a database for an operation in the log. It needs the lanes of the cluster and the database.
/// </summary>
internal sealed class FileOperations(
    DatabaseCache databases,
    DatabaseList list,
    OpenPins snapshots,
    MissingDatabases missing,
    StagedDrafts drafts,
    StagedFileLoader loader
)
{
    /// <summary>
    /// Creates a database's file before the cluster's commit. If a crash loses that commit, the database's later entries are replayed too.
    /// </summary>
    public void Create(string name, bool foreignKeys, EntryContext entry)
    {
        snapshots.Preserve(name, entry.Index, entry.TimeMs);
        list.Prepare(name, foreignKeys, entry.Index);
        databases.Create(name, entry);
        list.SetPosition(name, entry.Index);
    }

    /// <summary>
    /// Loads a staged file. The database becomes missing if the staged file, or the old file with the internal tables, is missing.
    /// </summary>
    public void Load(LoadDatabaseOperation load, EntryContext entry)
    {
        var (name, isNew) = (load.Name, !list.Names.Contains(load.Name));
        if (isNew)
        {
            Create(name, load.ForeignKeys, entry);
        }

        snapshots.PreserveRemoved(name, entry.Index, entry.TimeMs);
        using var target = missing.Contains(name) ? null : databases.LeaseForWriting(name);
        if (!isNew && target?.AppliedIndex >= entry.Index)
        {
            return;
        }

        if (missing.Contains(load.Staging) || databases.Marks.Of(load.Staging) is not null || (target is null && !load.IsOfLost))
        {
            missing.SetAside(
                name,
                $"The database {databases.PathOf(name)} was restored while this node did not have the file that the restore required.",
                hasMissedRestore: true
            );
        }
        else
        {
            loader.Load(load, entry);
            missing.Found(name);
        }

        list.Advance(name, entry.Index);
    }

    /// <summary>Deletes a database's file after the cluster's commit.</summary>
    public void Delete(string name, EntryContext entry)
    {
        snapshots.PreserveRemoved(name, entry.Index, entry.TimeMs);
        list.Remove(name);
        // If a power failure lost the drop but not the deletion of the files, earlier entries would be applied to missing files.
        DatabaseFile.FlushLog(databases.PathOf(DatabaseName.Cluster));
        databases.Delete(name);
        drafts.Delete(name);
        missing.Found(name);
    }
}
