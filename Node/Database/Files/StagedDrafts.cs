using DistDb.Node.Commands;
using DistDb.Node.Platform;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Assembles each staged file in a draft while its pieces arrive, so that the entry that loads it has little left to do. Drafts are only a
/// cache of the staging databases: they are assembled again whenever the databases are opened, so a crash or a failed sync cannot leave a
/// wrong one. Only the writing thread uses it.
/// </summary>
internal sealed class StagedDrafts(DatabaseCache databases, DatabaseList list)
{
    /// <summary>Pieces to write while other writes wait: more than an entry adds, so that a draft catches up.</summary>
    private const int PiecesAtOnce = 8;

    // The number of the last piece in the draft of each staging database.
    private readonly Dictionary<string, long> _assembled = [];

    // The staging databases whose draft may lack pieces.
    private readonly HashSet<string> _behind = [];

    /// <summary>Notes that databases were changed or opened. Those that are not staging databases are ignored.</summary>
    public void Note(IEnumerable<string> names) => _behind.UnionWith(names.Where(DatabaseName.IsStaging));

    /// <summary>Adds a few missing pieces to each draft, and deletes the drafts of dropped databases. No entry is open.</summary>
    /// <returns>Whether pieces may still be missing.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public bool Advance()
    {
        // This runs after every commit.
        if (_assembled.Count == 0 && _behind.Count == 0)
        {
            return false;
        }

        Delete(name => !list.Names.Contains(name));
        _behind.RemoveWhere(name =>
            !list.Names.Contains(name) || !databases.Get(name).Writer.HasTable(StagedFile.Table) || Assemble(name, PiecesAtOnce)
        );
        return _behind.Count > 0;
    }

    /// <summary>Completes a draft, and returns its path. The caller then owns the file.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public string Take(string staging)
    {
        _ = Assemble(staging, long.MaxValue);
        _assembled.Remove(staging);
        _behind.Remove(staging);
        return PathOf(staging);
    }

    /// <summary>Deletes all drafts, because the databases are closed.</summary>
    public void Clear()
    {
        _behind.Clear();
        Delete(_ => true);
    }

    private string PathOf(string staging) => FileReplacement.DraftOf(databases.PathOf(staging));

    /// <returns>Whether the draft has all pieces so far.</returns>
    private bool Assemble(string staging, long countMax)
    {
        var path = PathOf(staging);

        // After an error, or if another program has deleted the draft, it starts from the beginning.
        var after = _assembled.Remove(staging, out var known) && File.Exists(path) ? known : 0;
        var last = _assembled[staging] = StagedFile.Assemble(databases.PathOf(staging), path, databases.Options.Library, after, countMax);
        return last - after < countMax;
    }

    private void Delete(Func<string, bool> includes)
    {
        foreach (var staging in _assembled.Keys.Where(includes).ToList())
        {
            _assembled.Remove(staging);

            // The whole folder may have been deleted.
            if (File.Exists(PathOf(staging)))
            {
                LargeFile.Delete(PathOf(staging));
            }
        }
    }
}
