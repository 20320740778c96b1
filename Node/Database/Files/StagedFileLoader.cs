using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Replaces a database's content with that of a staged file. A draft with the cluster's internal tables and the entry's index is created
/// next to the database, and then copied over it in one SQLite transaction. So readers, and a start after a crash, see either the old or
/// the new content. The log entry contains nothing else. Only the writing thread uses it.
/// </summary>
internal sealed class StagedFileLoader(DatabaseCache databases, DatabaseList list)
{
    /// <summary>The suffix of the draft's file name, after that of the staging database.</summary>
    private const string DraftSuffix = ".load";

    /// <summary>Why the leader cannot load a file, or null.</summary>
    public Failure? FindRefusal(LoadDatabaseOperation load)
    {
        if (DatabaseName.TryParse(load.Name, out var name) && name.RefusalToReplace() is { } refusal)
        {
            return refusal;
        }

        if (
            !DatabaseName.IsStaging(load.Staging)
            || !list.Names.Contains(load.Staging)
            || StagedFile.Measure(databases.PathOf(load.Staging), databases.Options.Library) != load.ByteCount
        )
        {
            return new(
                FailureCode.Conflict,
                $"The file for the database \"{load.Name}\" is incomplete: the upload was cancelled, or another node "
                    + "became the master. Nothing was changed; send the file again."
            );
        }

        if (!load.Replaces && list.Names.Contains(load.Name) && databases.Get(load.Name).Writer.HasContent())
        {
            return new(
                FailureCode.Conflict,
                $"The database \"{load.Name}\" is not empty. Nothing was changed; set \"replace\" to overwrite it, or choose another name."
            );
        }

        return DiskProbe.DescribeMissingSpace(databases.Folder, load.ByteCount) is { } lacking
            ? new(FailureCode.Overloaded, $"The leader's disk {lacking}")
            : null;
    }

    /// <summary>Replaces a database's content with the file that an entry names.</summary>
    /// <param name="commit">Writes the entry's other effects on this database, if any, to the draft, and commits it.</param>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Load(ReplicaDatabase database, LoadDatabaseOperation load, EntryContext entry, Action<DatabaseWriter> commit)
    {
        var draft = databases.PathOf(load.Staging) + DraftSuffix;
        DatabaseFile.Delete(draft);
        StagedFile.Assemble(databases.PathOf(load.Staging), draft, databases.Options.Library);
        CompleteDraft(draft, database, entry, commit);
        database.Writer.ReplaceContent(draft);

        // This entry also drops the staging database, so the new content must be on disk first.
        DatabaseFile.FlushLog(database.Writer.Path);
        DatabaseFile.Delete(draft);
    }

    /// <summary>Deletes drafts left by a crash.</summary>
    public void DeleteDrafts()
    {
        foreach (var draft in Directory.GetFiles(databases.Folder, "*.db" + DraftSuffix))
        {
            DatabaseFile.Delete(draft);
        }
    }

    /// <summary>Copies the cluster's internal tables, as of the open entry, into the draft.</summary>
    private void CompleteDraft(string draft, ReplicaDatabase database, EntryContext entry, Action<DatabaseWriter> commit)
    {
        DatabaseFile.CopyInternals(database.Writer.Path, draft);
        using var writer = DatabaseWriter.Open(draft, databases.Options, keepsHistory: false, list.HasForeignKeys(database.Name));
        if (writer.AppliedIndex == entry.Index)
        {
            // The database was created by this entry.
            return;
        }

        writer.Begin(entry);
        writer.ReplaceChanges();
        commit(writer);
    }
}
