using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Replaces a database's content with that of a staged file. Its draft gets the cluster's internal tables and the entry's index, and then
/// becomes the database's file (<see cref="DatabaseCache.ReplaceAndLease"/>). The log entry contains nothing else. It needs the lanes of
/// both databases.
/// </summary>
internal sealed class StagedFileLoader(DatabaseCache databases, DatabaseList list, StagedDrafts drafts)
{
    /// <summary>Why the leader cannot load a file, or null.</summary>
    public Failure? FindRefusal(LoadDatabaseOperation load)
    {
        if (DatabaseName.TryParse(load.Name, out var name) && name.RefusalToReplace() is { } refusal)
        {
            return refusal;
        }

        if (load.Template is not null && list.Names.Contains(load.Name))
        {
            // The writer rejects the operation, unless its idempotency key shows that it has already created this database.
            return null;
        }

        if (
            !DatabaseName.IsStaging(load.Staging)
            || !list.Names.Contains(load.Staging)
            || list.Missing.ContainsKey(load.Staging)
            || databases.Marks.Of(load.Staging) is not null
            || StagedFile.Measure(databases.PathOf(load.Staging), databases.Options.Library) != load.ByteCount
        )
        {
            return new(
                FailureCode.Conflict,
                $"The file for the database \"{load.Name}\" is incomplete: the upload was cancelled, or another node "
                    + "became the master. Nothing was changed; send the file again."
            );
        }

        if (list.Missing.ContainsKey(load.Name) && !load.IsOfLost)
        {
            return new(
                FailureCode.Repairing,
                $"The leader is waiting for a copy of the database \"{load.Name}\". Nothing was changed; try again in a "
                    + "moment. If no node has "
                    + (load.Replaces ? "a good copy, start or remove the voters that are down." : "a good copy, set \"replace\".")
            );
        }

        if (!load.Replaces && list.Names.Contains(load.Name) && HasContent(load.Name))
        {
            return new(
                FailureCode.Conflict,
                $"The database \"{load.Name}\" is not empty. Nothing was changed; choose another name, or overwrite it by "
                    + "setting \"replace\"."
            );
        }

        return null;
    }

    /// <summary>Replaces a database with the file that an entry refers to. The new content is on disk when this returns.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Load(LoadDatabaseOperation load, EntryContext entry)
    {
        var draft = drafts.Take(load.Staging);
        if (!entry.Rules.StagesChecksums)
        {
            // A committed entry must be applied even if the file has to stay as it is.
            _ = FileChecksums.Add(draft, databases.Options.Extensions);
        }

        DatabaseFile.CopyInternals(load.IsOfLost ? null : databases.PathOf(load.Name), draft);

        // The keys of a move keep their times, which the two clusters compare.
        KeyTable.Renumber(draft, entry.Index, load.Arrival is null ? entry.TimeMs : long.MaxValue);
        CompleteDraft(draft, load.Name, entry);
        databases.ReplaceAndLease(load.Name, draft).Dispose();
    }

    private bool HasContent(string name)
    {
        using var lease = databases.LeaseForWriting(name);
        // The tables of an interactive transaction do not count.
        lease.Writer.Suspend();
        return lease.Writer.HasContent();
    }

    private void CompleteDraft(string draft, string name, EntryContext entry)
    {
        using var writer = DatabaseWriter.Open(draft, databases.Options, list.HasForeignKeys(name));
        // A database that this entry has created already includes it.
        if (writer.AppliedIndex < entry.Index)
        {
            writer.Begin(entry);
            writer.ReplaceChanges();
            writer.Commit();
        }

        // Closing does a checkpoint too, but ignores errors.
        if (writer.Checkpoint() is null)
        {
            throw new IOException(
                $"Another program has opened {draft}. The database is unchanged; stop that program, then start the node again."
            );
        }
    }
}
