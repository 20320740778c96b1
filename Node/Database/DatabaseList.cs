using System.Collections.Concurrent;
using System.Collections.Immutable;
using DistDb.Node.Commands;

namespace DistDb.Node.Database;

/// <summary>
/// The names of all databases as of the last commit, and their settings. <c>main</c> stores them (<see cref="DatabaseRegistry"/>). Any
/// thread may read the list; only the writing thread changes it.
/// </summary>
internal sealed class DatabaseList
{
    private readonly ConcurrentDictionary<string, long> _changedAt = [];
    private volatile ImmutableSortedSet<string> _names = [];
    private volatile ImmutableHashSet<string> _withoutForeignKeys = [];

    /// <summary>The names, sorted.</summary>
    public ImmutableSortedSet<string> Names => _names;

    /// <summary>Whether a database enforces foreign keys.</summary>
    public bool HasForeignKeys(string name) => !_withoutForeignKeys.Contains(name);

    /// <summary>The last entry that changed a database's content.</summary>
    public long ChangedAt(string name) => _changedAt.GetValueOrDefault(name);

    /// <summary>Notes that an entry has changed a database's content.</summary>
    public void NoteChanged(string name, long index) => _changedAt[name] = index;

    /// <summary>Replaces the list with the one that <c>main</c> stores.</summary>
    public void Reset(IReadOnlyList<RegisteredDatabase> databases)
    {
        _changedAt.Clear();
        foreach (var database in databases.Where(d => !d.IsDropped))
        {
            NoteChanged(database.Name, database.Touched);
        }

        _names = [DatabaseName.Main.Value, .. databases.Where(d => !d.IsDropped).Select(d => d.Name)];
        _withoutForeignKeys = [.. databases.Where(d => !d.IsDropped && !d.ForeignKeys).Select(d => d.Name)];
    }

    /// <summary>Stores the setting of a database that is being created. <see cref="Add"/> follows once it is committed.</summary>
    public void SetForeignKeys(string name, bool isEnforced)
    {
        if (!isEnforced)
        {
            _withoutForeignKeys = _withoutForeignKeys.Add(name);
        }
    }

    /// <summary>Adds a new database.</summary>
    public void Add(string name) => _names = _names.Add(name);

    /// <summary>Removes a dropped database.</summary>
    public void Remove(string name)
    {
        _names = _names.Remove(name);
        _changedAt.TryRemove(name, out _);
        _withoutForeignKeys = _withoutForeignKeys.Remove(name);
    }
}
