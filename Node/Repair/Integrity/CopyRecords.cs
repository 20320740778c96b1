using System.Globalization;
using DistDb.Node.Cluster;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Remembers on disk which of this node's files are copies, because comparisons and backups from before a copy refer to a different file
/// (docs/design/integrity.md). Thread safe.
/// <code>
/// copies    lines "index 0 is-complete name arrival"; the last one of a file counts
/// </code>
/// Older lines have another value in the second field, and no arrival (docs/design/upgrades.md).
/// </summary>
internal sealed class CopyRecords
{
    public const string FileName = "copies";

    private readonly string _path;
    private readonly ReplicaPosition _position;
    private readonly NodeRuntime _runtime;

    // Held while the file is written. Readers do not wait for it.
    private readonly Lock _saving = new();
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, Copy> _copies = new(StringComparer.Ordinal);
    private bool _isChanged;

    /// <summary>Reads the records, and deletes the databases whose installation an earlier process has not completed.</summary>
    /// <param name="folder">The node's directory. Its databases are closed.</param>
    /// <param name="position">Provides the log position at which a copy arrives.</param>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public CopyRecords(NodeFolder folder, ReplicaPosition position, NodeRuntime runtime)
    {
        (_path, _position, _runtime) = (Path.Combine(folder.Path, FileName), position, runtime);

        // A power failure may have left the last line incomplete. Nothing depended on that line yet.
        var lines = (File.Exists(_path) ? File.ReadAllText(_path) : "").Split('\n');
        foreach (var line in lines.SkipLast(1))
        {
            if (
                line.Split(' ') is not [var indexText, _, var state, var name, .. var rest]
                || !long.TryParse(indexText, CultureInfo.InvariantCulture, out var index)
                || !long.TryParse(rest.FirstOrDefault(indexText), CultureInfo.InvariantCulture, out var arrival)
            )
            {
                throw new IOException($"The file {_path} is damaged. Nothing was changed. Delete it, and run distdb verify.");
            }

            _copies[name] = new(new(index), new(arrival), IsComplete: state == bool.TrueString);
        }

        _isChanged = lines.Length - 1 > _copies.Count || lines[^1].Length > 0;
        foreach (var (name, copy) in _copies.Where(copy => !copy.Value.IsComplete).ToList())
        {
            if (Directory.Exists(folder.DatabasesPath))
            {
                FileReplacement.Recover(folder.DatabasesPath);
                DatabaseFile.Delete(folder.DatabasePath(name));
            }

            // A file that is created later must not be deleted at the next start.
            (_copies[name], _isChanged) = (copy with { IsComplete = true }, true);
        }

        Save();
    }

    /// <summary>The last entry that a file received as part of a copy, instead of executing it; zero if there is none.</summary>
    public LogIndex IndexOf(string name) => Find(name).Index;

    /// <summary>
    /// The last entry that this node had begun to apply when a copy replaced a file; zero if there is none. Comparisons up to that entry
    /// have seen the old file, or none.
    /// </summary>
    public LogIndex ArrivalOf(string name) => Find(name).Arrival;

    /// <summary>Records a copy. The record is on disk when this method returns.</summary>
    /// <param name="index">The last entry that the copy includes.</param>
    /// <param name="isComplete">False if the file must be deleted after a crash.</param>
    public void Add(string name, LogIndex index, bool isComplete)
    {
        using var saving = _runtime.Enter(_saving);
        var (copy, exists) = (new Copy(index, LogIndex.Max(index, _position.Dispatched), isComplete), File.Exists(_path));
        lock (_lock)
        {
            (_copies[name], _isChanged) = (copy, _isChanged || !exists);
        }

        if (exists)
        {
            // Append, because a new node copies thousands of databases, and must not rewrite all records for each copy.
            DurableFile.Append(_path, LineOf(name, copy));
        }
        else
        {
            Save();
        }
    }

    /// <summary>
    /// Notes that a copy is now visible to comparisons. Comparisons that began since <see cref="Add"/> may have found no file.
    /// </summary>
    public void NoteInstalled(string name)
    {
        var dispatched = _position.Dispatched;
        lock (_lock)
        {
            if (_copies.TryGetValue(name, out var copy) && copy.Arrival < dispatched)
            {
                (_copies[name], _isChanged) = (copy with { Arrival = dispatched }, true);
            }
        }
    }

    /// <summary>Deletes the records of dropped databases. A new database with the same name is not a copy.</summary>
    /// <param name="isDroppedAfter">Whether a database that existed at an entry was dropped since.</param>
    public void ForgetDropped(Func<string, long, bool> isDroppedAfter)
    {
        lock (_lock)
        {
            foreach (var (name, _) in _copies.Where(copy => isDroppedAfter(copy.Key, copy.Value.Index.Value)).ToList())
            {
                _isChanged = _copies.Remove(name);
            }
        }
    }

    /// <summary>Stores the changes, if the disk has room and the directory exists. Called regularly.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    public void Sweep()
    {
        // On a full disk, saving would block all other periodic work of the node, including work that may free space.
        if (!Volatile.Read(ref _isChanged) || DiskAccount.Of(_path).Room is { IsFull: true } or { IsStalled: true })
        {
            return;
        }

        try
        {
            Save();
        }
        catch (Exception e) when (e is DiskFullException or DirectoryNotFoundException)
        {
            // The next call tries again.
        }
    }

    private static string LineOf(string name, Copy copy) =>
        FormattableString.Invariant($"{copy.Index.Value} 0 {copy.IsComplete} {name} {copy.Arrival.Value}\n");

    private Copy Find(string name)
    {
        lock (_lock)
        {
            return _copies.GetValueOrDefault(name);
        }
    }

    private void Save()
    {
        using var saving = _runtime.Enter(_saving);
        string[] lines;
        lock (_lock)
        {
            if (!_isChanged)
            {
                return;
            }

            _isChanged = false;
            lines = [.. _copies.Select(copy => LineOf(copy.Key, copy.Value))];
        }

        try
        {
            DurableFile.Write(_path, string.Concat(lines));
        }
        catch
        {
            lock (_lock)
            {
                _isChanged = true;
            }

            throw;
        }
    }

    private readonly record struct Copy(LogIndex Index, LogIndex Arrival, bool IsComplete);
}
