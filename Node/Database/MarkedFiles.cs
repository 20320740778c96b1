using System.Collections.Concurrent;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database;

/// <summary>
/// Knows the <see cref="FileMark"/> of each database, also while its file is closed. A start does not open all files, so an empty file in
/// the subdirectory <c>marked</c> identifies each database that may have a mark. Thread safe.
/// </summary>
internal sealed class MarkedFiles(string folder)
{
    private readonly string _hints = Path.Combine(folder, "marked");
    private readonly ConcurrentDictionary<string, FileMark> _marks = [];

    /// <summary>Raised when a database's mark has changed, with the new one or null.</summary>
    public event Action<string, FileMark?>? Changed;

    /// <summary>The marks, by the names of their databases.</summary>
    public IReadOnlyDictionary<string, FileMark> All => _marks;

    public FileMark? Of(string name) => _marks.GetValueOrDefault(name);

    /// <summary>Records a file's current or imminent mark. Once this returns, the node looks for the mark after a restart.</summary>
    /// <exception cref="IOException">The storage failed: the node must stop.</exception>
    public void Set(string name, FileMark? mark)
    {
        if (mark == Of(name))
        {
            return;
        }

        if (mark is null)
        {
            _marks.TryRemove(name, out _);
            DeleteHint(name);
        }
        else
        {
            WriteHint(name);
            _marks[name] = mark;
        }

        Changed?.Invoke(name, mark);
    }

    /// <summary>Finds the marks after the directory was opened.</summary>
    /// <param name="read">Opens a database, which calls <see cref="Set"/>. Returns false if the database has no file.</param>
    /// <exception cref="IOException">The storage failed: the node must stop.</exception>
    public void Load(Func<string, bool> read)
    {
        var hinted = Directory.Exists(_hints) ? Directory.GetFiles(_hints).Select(path => Path.GetFileName(path)) : [];
        foreach (var name in hinted.Union(_marks.Keys).Order(StringComparer.Ordinal).ToList())
        {
            if (!read(name) || Of(name) is null)
            {
                Set(name, null);
                DeleteHint(name);
            }
        }
    }

    private void WriteHint(string name)
    {
        if (Path.Combine(_hints, name) is var path && !File.Exists(path))
        {
            Directory.CreateDirectory(_hints);
            DurableFile.Write(path, "");
            FolderSync.Flush(folder);
        }
    }

    private void DeleteHint(string name)
    {
        if (Directory.Exists(_hints))
        {
            File.Delete(Path.Combine(_hints, name));
        }
    }
}
