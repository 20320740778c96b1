using System.Collections.Concurrent;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Assembles each staged file in a draft while its pieces arrive, so that the entry that loads it has little left to do. Drafts are only a
/// cache of the staging databases: they are assembled again whenever the databases are opened, so a crash or a failed sync cannot leave a
/// wrong one. A member that takes a staging database needs its lane.
/// </summary>
internal sealed class StagedDrafts(DatabaseCache databases)
{
    /// <summary>Pieces to write in one step: more than an entry adds, so that a draft catches up.</summary>
    private const int PiecesAtOnce = 8;

    // The number of the last piece in the draft of each staging database.
    private readonly ConcurrentDictionary<string, long> _assembled = [];

    /// <summary>Adds a few missing pieces to a draft. Does nothing unless the database is a staging database.</summary>
    /// <param name="writer">Its writer, without an open entry.</param>
    /// <returns>Whether pieces may still be missing.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public bool Advance(string name, DatabaseWriter writer) =>
        DatabaseName.IsStaging(name) && writer.HasTable(StagedFile.Table) && !Assemble(name, PiecesAtOnce);

    /// <summary>Completes a draft, and returns its path. The caller then owns the file.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public string Take(string staging)
    {
        _ = Assemble(staging, long.MaxValue);
        _assembled.TryRemove(staging, out _);
        return PathOf(staging);
    }

    /// <summary>Deletes the draft of a database that was dropped, if there is one.</summary>
    public void Delete(string name)
    {
        // The whole directory may have been deleted.
        if (_assembled.TryRemove(name, out _) && File.Exists(PathOf(name)))
        {
            FileRemoval.Delete(PathOf(name));
        }
    }

    /// <summary>Deletes all drafts, because the databases are closed.</summary>
    public void Clear()
    {
        foreach (var staging in _assembled.Keys)
        {
            Delete(staging);
        }
    }

    private string PathOf(string staging) => FileReplacement.DraftOf(databases.PathOf(staging));

    /// <returns>Whether the draft has all pieces so far.</returns>
    private bool Assemble(string staging, long countMax)
    {
        var path = PathOf(staging);
        // After an error, or if another program has deleted the draft, it starts from the beginning.
        var after = _assembled.TryRemove(staging, out var known) && File.Exists(path) ? known : 0;
        var last = _assembled[staging] = StagedFile.Assemble(databases.PathOf(staging), path, databases.Options.Library, after, countMax);
        return last - after < countMax;
    }
}
