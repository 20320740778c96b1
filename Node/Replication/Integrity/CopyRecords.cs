using System.Globalization;
using DistDb.Node.Database.Files;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Remembers on disk which of this node's files are copies, because a copy is not independent of what it was copied from (ADR 44).
/// Thread safe.
/// <code>
/// copies    lines "index origin is-complete name"; the last one of a file counts
/// </code>
/// </summary>
internal sealed class CopyRecords
{
    /// <summary>The name of the file in the node's folder.</summary>
    public const string FileName = "copies";

    private readonly string _path;
    private readonly NodeRuntime _runtime;

    // Held while the file is written. Readers do not wait for it.
    private readonly Lock _saving = new();
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, Copy> _copies = new(StringComparer.Ordinal);
    private bool _isChanged;

    // Null if it must be computed again. It is asked for many times a second, and there may be thousands of copies.
    private bool? _hasUnconfirmed;
    private bool _hasUnstoredConfirmation;

    /// <summary>Reads the records, and deletes the databases whose installation an earlier process has not completed.</summary>
    /// <param name="folder">The node's folder. Its databases are closed.</param>
    /// <param name="logId">The id of this node's log.</param>
    /// <param name="runtime">The node's runtime.</param>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public CopyRecords(NodeFolder folder, ulong logId, NodeRuntime runtime)
    {
        (_path, LogId, _runtime) = (Path.Combine(folder.Path, FileName), logId, runtime);

        // A power failure may have left a part of the last line, before anything depended on it.
        var lines = (File.Exists(_path) ? File.ReadAllText(_path) : "").Split('\n');
        foreach (var line in lines.SkipLast(1))
        {
            if (
                line.Split(' ') is not [var indexText, var originText, var state, var name]
                || !long.TryParse(indexText, CultureInfo.InvariantCulture, out var index)
                || !ulong.TryParse(originText, CultureInfo.InvariantCulture, out var origin)
            )
            {
                throw new IOException($"The file {_path} is damaged. Nothing was changed. Delete it, and run distdb verify.");
            }

            _copies[name] = new(new(index), origin, IsComplete: state == bool.TrueString);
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

    /// <summary>The origin of this node's own files.</summary>
    public ulong LogId { get; }

    /// <summary>Whether a file may have the faults of another node's, or would count as such after a restart.</summary>
    public bool HasUnconfirmed
    {
        get
        {
            lock (_lock)
            {
                return _hasUnstoredConfirmation || !AreAllConfirmed;
            }
        }
    }

    /// <summary>The caller holds the lock.</summary>
    private bool AreAllConfirmed => !(_hasUnconfirmed ??= _copies.Values.Any(copy => copy.Origin != 0));

    /// <summary>The last entry that a file has received with a copy, and not executed; zero if there is none.</summary>
    public LogIndex IndexOf(string name) => Find(name).Index;

    /// <summary>The log id of the node whose faults a file would have: this node's, unless it is a copy that was not confirmed.</summary>
    public ulong OriginOf(string name) => Find(name).Origin is not 0 and var origin ? origin : LogId;

    /// <summary>Records a copy. That is on disk when this returns.</summary>
    /// <param name="name">Its file.</param>
    /// <param name="index">The last entry that it includes.</param>
    /// <param name="origin">Its origin; 0 if it counts as an independent replica at once.</param>
    /// <param name="isComplete">False if the file must be deleted after a crash.</param>
    public void Add(string name, LogIndex index, ulong origin, bool isComplete)
    {
        using var saving = _runtime.Enter(_saving);
        var (copy, exists) = (new Copy(index, origin, isComplete), File.Exists(_path));
        lock (_lock)
        {
            if (origin != 0)
            {
                _hasUnconfirmed = true;
            }
            else if (_copies.GetValueOrDefault(name).Origin != 0)
            {
                _hasUnconfirmed = null;
            }

            (_copies[name], _isChanged) = (copy, _isChanged || !exists);
        }

        if (exists)
        {
            // A new node copies thousands of databases, and must not write all records for each.
            DurableFile.Append(_path, LineOf(name, copy));
        }
        else
        {
            Save();
        }
    }

    /// <summary>A comparison has confirmed files.</summary>
    /// <param name="database">The file; null for all.</param>
    /// <param name="index">Its first entry. It says nothing about later copies.</param>
    /// <returns>Whether all copies are confirmed now.</returns>
    public bool Confirm(string? database, LogIndex index)
    {
        lock (_lock)
        {
            foreach (var name in database is null ? [.. _copies.Keys] : (string[])[database])
            {
                if (_copies.GetValueOrDefault(name) is { Origin: not 0 } copy && copy.Index < index)
                {
                    (_copies[name], _isChanged, _hasUnconfirmed) = (copy with { Origin = 0 }, true, null);
                    _hasUnstoredConfirmation = true;
                }
            }

            return AreAllConfirmed;
        }
    }

    /// <summary>Deletes the records of dropped databases. A new one with the same name must not inherit an origin.</summary>
    /// <param name="isDroppedAfter">Whether a database that existed at an entry was dropped since.</param>
    public void ForgetDropped(Func<string, long, bool> isDroppedAfter)
    {
        lock (_lock)
        {
            foreach (var (name, _) in _copies.Where(copy => isDroppedAfter(copy.Key, copy.Value.Index.Value)).ToList())
            {
                (_isChanged, _hasUnconfirmed) = (_copies.Remove(name), null);
            }
        }
    }

    /// <summary>Stores the changes, if the disk has room and the folder exists. Called regularly.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    public void Sweep()
    {
        // A write would wait for room, and with it all other periodic work of the node, which may be what makes room.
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
            // The next call tries again. After a restart before that, the files are compared once more.
        }
    }

    private static string LineOf(string name, Copy copy) =>
        FormattableString.Invariant($"{copy.Index.Value} {copy.Origin} {copy.IsComplete} {name}\n");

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

        lock (_lock)
        {
            _hasUnstoredConfirmation &= _isChanged;
        }
    }

    private readonly record struct Copy(LogIndex Index, ulong Origin, bool IsComplete);
}
