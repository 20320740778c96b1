using System.Collections.Immutable;
using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database;

/// <summary>
/// Tracks the databases that exist in the cluster, but for which this node has no file (docs/design/integrity.md). Their entries are
/// skipped until a copy is installed. On disk, only the absence of the file marks them. While the subdirectory <c>outdated</c> exists, an
/// absent file is not a sign of damage. A member that takes a database's name requires that database's lane, unless it only reads state.
/// </summary>
/// <param name="time">Receives the time of an installed copy's last entry.</param>
internal sealed class MissingDatabases(DatabaseCache databases, DatabaseList list, OpenPins snapshots, StagedDrafts drafts, LogTime time)
{
    private readonly Lock _deleting = new();
    private volatile string? _installing;

    /// <summary>Raised before a database's file is closed and moved, or when it turns out to have none.</summary>
    public event Action<string, MissingFile>? Lost;

    /// <summary>The databases, sorted by name.</summary>
    public ImmutableSortedDictionary<string, MissingFile> All => list.Missing;

    /// <summary>Returns a directory for a bad file. It need not exist.</summary>
    public Func<string> NextQuarantine { get; set; } = () => throw new InvalidOperationException("No file may be set aside.");

    /// <summary>
    /// The directory that keeps the outdated files until their replacements have arrived. If all other nodes are lost before then, these
    /// files are all that the operator has left.
    /// </summary>
    public string OutdatedFolder => Path.Combine(databases.Folder, "outdated");

    /// <summary>Whether a database has no file because this node is catching up.</summary>
    public bool IsAwaited(string name) => Directory.Exists(OutdatedFolder) && !File.Exists(databases.PathOf(name));

    /// <summary>Whether a database is missing. It still counts as missing while its copy is being installed.</summary>
    public bool Contains(string name) => list.Missing.ContainsKey(name);

    public bool Skips(string name) => Contains(name) && name != _installing;

    /// <summary>Advances a missing database to an entry, without executing the entry.</summary>
    public void Skip(string name, EntryContext entry)
    {
        time.Note(entry.Index, entry.TimeMs);
        snapshots.Preserve(name, entry.Index, entry.TimeMs);
        list.Advance(name, entry.Index);
    }

    /// <summary>
    /// Closes a database, which rolls back its open entry and ends its readers, and moves its file to quarantine. That is on disk when this
    /// returns. Does nothing if it is missing.
    /// </summary>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <param name="hasMissedRestore">See <see cref="MissingFile.HasMissedRestore"/>.</param>
    /// <exception cref="IOException">The file cannot be moved.</exception>
    public void SetAside(string name, string reason, bool hasMissedRestore = false)
    {
        if (IsAwaited(name))
        {
            SetOutdated(name);
        }
        else if (!Contains(name))
        {
            var folder = File.Exists(databases.PathOf(name)) ? NextQuarantine() : null;
            Remove(name, new(reason, folder) { HasMissedRestore = hasMissedRestore }, folder);
        }
    }

    /// <summary>Like <see cref="SetAside"/>, for a file that is good, but lacks entries which this node will never get.</summary>
    public void SetOutdated(string name)
    {
        if (!Contains(name))
        {
            var reason = $"This node is catching up, and has no current copy of the database \"{name}\" yet.";
            Remove(name, new(reason, null) { IsOutdated = true }, File.Exists(databases.PathOf(name)) ? OutdatedFolder : null);
        }
    }

    /// <summary>Prepares <see cref="DatabaseSet.Replace"/>: syncs the current databases, and makes the others missing.</summary>
    /// <param name="positions">The files of the snapshot, with their last entries.</param>
    public void KeepCurrent(IReadOnlyDictionary<string, long> positions)
    {
        Expect();
        foreach (
            var (name, position) in positions.Where(file =>
                databases.IsOpen && file.Key != DatabaseName.Cluster && File.Exists(databases.PathOf(file.Key))
            )
        )
        {
            if (!list.Names.Contains(name))
            {
                // A crash may have left the file of a new database whose creation the cluster's file does not record.
                DatabaseFile.Delete(databases.PathOf(name));
            }
            else if (list.PositionOf(name) == position)
            {
                DatabaseFile.FlushLog(databases.PathOf(name));
            }
            else
            {
                SetOutdated(name);
            }
        }
    }

    /// <summary>Records on disk that databases without a file are outdated, not damaged, until all copies have arrived.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public void Expect()
    {
        Directory.CreateDirectory(OutdatedFolder);
        FolderSync.Flush(databases.Folder);
    }

    /// <summary>
    /// Whether <see cref="InstallCurrent"/> may be used: the database is outdated, and its copy is unmarked and at its last
    /// entry. Never for <c>main</c>, which is opened at once, so that its lock keeps other programs out.
    /// </summary>
    /// <param name="timeMs">The time of the copy's last entry, in milliseconds since 1970 UTC.</param>
    public bool IsCurrent(string name, string closedFile, out long timeMs)
    {
        timeMs = 0;
        if (!All[name].IsOutdated || name == DatabaseName.Main.Value)
        {
            return false;
        }

        try
        {
            (var index, timeMs, var isMarked) = DatabaseFile.ReadPosition(closedFile);
            return index == list.PositionOf(name) && index >= list.CreationOf(name) && !isMarked;
        }
        catch (StorageFailedException)
        {
            // TryInstall reports what is wrong with it.
            return false;
        }
    }

    /// <summary>Moves a copy that <see cref="IsCurrent"/> into place, without opening it. It is on disk when this returns.</summary>
    /// <exception cref="IOException">The storage failed: the node must stop.</exception>
    public void InstallCurrent(string name, string closedFile, long timeMs)
    {
        databases.Add(name, closedFile);
        time.Note(list.PositionOf(name), timeMs);
        list.SetSynced(name, list.PositionOf(name));
    }

    /// <summary>
    /// Installs a copy in place of a missing database, and applies the later entries. Until then, the copy is unavailable.
    /// </summary>
    /// <param name="closedFile">The copy. It is moved.</param>
    /// <param name="tryCatchUp">Applies the skipped entries that the copy lacks; false if it cannot.</param>
    /// <returns>Whether the database is usable and on disk. If not, the copy is deleted.</returns>
    /// <exception cref="StorageFailedException">The copy is damaged, and is deleted; or the storage failed.</exception>
    public bool TryInstall(string name, string closedFile, Func<bool> tryCatchUp)
    {
        var isInstalled = false;
        try
        {
            _installing = name;

            // Keep a lease, because if the file were closed while it catches up, it would be too old to be opened again.
            using var lease = databases.ReplaceAndLease(name, closedFile);
            if (isInstalled = lease.AppliedIndex >= list.CreationOf(name) && tryCatchUp())
            {
                // This node has not executed the copy's entries. As the leader, it could otherwise give the next entry an earlier time.
                time.Note(lease.AppliedIndex, lease.Writer.AppliedTimeMs);
                DatabaseFile.FlushLog(databases.PathOf(name));
                list.SetPosition(name, lease.AppliedIndex);
                list.SetSynced(name, lease.AppliedIndex);
            }

            return isInstalled;
        }
        finally
        {
            _installing = null;
            if (!isInstalled)
            {
                databases.Remove(name, quarantine: null);
                drafts.Delete(name);
            }
        }
    }

    /// <summary>Lets clients use a database that was installed or restored, or forgets a dropped one. Deletes its outdated file.</summary>
    /// <exception cref="IOException">A file cannot be deleted.</exception>
    public void Found(string name)
    {
        list.SetMissing(name, null);
        using (DiskAccount.RuntimeOf(databases.Folder).Enter(_deleting))
        {
            if (DatabaseFile.PathIn(OutdatedFolder, name) is var path && File.Exists(path))
            {
                DatabaseFile.Delete(path);
            }
        }

        EndExpecting();
    }

    /// <summary>Undoes <see cref="Expect"/> if no database is outdated any longer. From then on, a missing file is damage.</summary>
    /// <exception cref="IOException">A file cannot be deleted.</exception>
    public void EndExpecting()
    {
        using var deleting = DiskAccount.RuntimeOf(databases.Folder).Enter(_deleting);
        if (Directory.Exists(OutdatedFolder) && !All.Values.Any(missing => missing.IsOutdated))
        {
            FileRemoval.DeleteFolder(OutdatedFolder);
        }
    }

    private void Remove(string name, MissingFile missing, string? folder)
    {
        Lost?.Invoke(name, missing);
        list.SetMissing(name, missing);
        snapshots.Lose(name);
        databases.Remove(name, folder);
        drafts.Delete(name);
    }
}
