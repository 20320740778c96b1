using System.Collections.Concurrent;
using System.Collections.Immutable;
using DistDb.Node.Commands;

namespace DistDb.Node.Engine;

/// <summary>
/// The databases as of the last commit: their names and settings, which the cluster's file stores (<c>DatabaseRegistry</c>), and
/// their positions in the log. Any thread may read the list. Only the cluster's lane adds and removes databases.
/// </summary>
internal sealed class DatabaseList
{
    private readonly ConcurrentDictionary<string, long> _positions = [];
    private readonly ConcurrentDictionary<string, long> _synced = [];

    // The entries that have last restored and repaired each database since the list was read.
    private readonly ConcurrentDictionary<string, long> _restored = [];
    private readonly ConcurrentDictionary<string, long> _repaired = [];
    private long _resetAt;
    private volatile ImmutableDictionary<string, long> _created = [];
    private volatile ImmutableSortedSet<string> _names = [];
    private volatile ImmutableHashSet<string> _withoutForeignKeys = [];
    private ImmutableSortedDictionary<string, MissingFile> _missing = ImmutableSortedDictionary.Create<string, MissingFile>(
        StringComparer.Ordinal
    );

    /// <summary>The databases of which this node has no file.</summary>
    public ImmutableSortedDictionary<string, MissingFile> Missing => Volatile.Read(ref _missing);

    public ImmutableSortedSet<string> Names => _names;

    /// <summary>The names, and <see cref="DatabaseName.Cluster"/>.</summary>
    public ImmutableSortedSet<string> Files => _names.Add(DatabaseName.Cluster);

    /// <summary>Whether a name is one of <see cref="Files"/>.</summary>
    public bool HasFile(string name) => name == DatabaseName.Cluster || _names.Contains(name);

    public bool HasForeignKeys(string name) => !_withoutForeignKeys.Contains(name);

    /// <inheritdoc cref="RegisteredDatabase.Created"/>
    public long? CreationOf(string name) => _created.TryGetValue(name, out var entry) ? entry : null;

    /// <summary>
    /// Whether a database was created or restored after an entry. A comparison at that entry then refers to different content. Thread safe.
    /// </summary>
    public bool IsReplacedAfter(string name, long index) => CreationOf(name) > index || _restored.GetValueOrDefault(name) > index;

    /// <summary>
    /// Like <see cref="IsReplacedAfter"/>, but also true if the database has changed since and this node cannot tell how, because it does
    /// not know about restores from before its start or its last snapshot. Thread safe.
    /// </summary>
    /// <param name="index">An entry that this node has applied.</param>
    public bool MayBeReplacedAfter(string name, long index) =>
        IsReplacedAfter(name, index) || (PositionOf(name) > index && Interlocked.Read(ref _resetAt) > index);

    /// <summary>
    /// Whether a file may have been dropped, restored or repaired after an entry. If so, the findings of a comparison at that entry are out
    /// of date. Thread safe.
    /// </summary>
    public bool IsSettledAfter(string name, long index) =>
        !HasFile(name) || MayBeReplacedAfter(name, index) || _repaired.GetValueOrDefault(name) > index;

    public void SetRepaired(string name, long index) => _repaired[name] = index;

    public void SetRestored(string name, long index) => _restored[name] = index;

    /// <summary>The last entry that a file is known to include, or that a missing file would include if it existed.</summary>
    public long PositionOf(string name) => _positions.GetValueOrDefault(name);

    /// <summary>Notes the last entry that a file includes.</summary>
    public void SetPosition(string name, long index) => _positions[name] = index;

    /// <summary>Like <see cref="SetPosition"/>, but never moves back, because a copy being installed may still be catching up.</summary>
    public void Advance(string name, long index) => SetPosition(name, Math.Max(index, PositionOf(name)));

    /// <summary>Notes why a database has no file; null if it has one.</summary>
    public void SetMissing(string name, MissingFile? missing) =>
        ImmutableInterlocked.Update(ref _missing, all => missing is null ? all.Remove(name) : all.SetItem(name, missing));

    /// <summary>Records that a file is synced to disk up to an entry.</summary>
    public void SetSynced(string name, long index) => _synced[name] = index;

    /// <summary>The entry up to which each file is synced to disk, where known.</summary>
    public Dictionary<string, long> ListSynced() =>
        _synced.Where(file => HasFile(file.Key)).OrderBy(file => file.Key, StringComparer.Ordinal).ToDictionary();

    /// <summary>Replaces the list with the stored list, and forgets all positions.</summary>
    /// <param name="index">The last entry of the cluster's file.</param>
    public void Reset(IReadOnlyList<RegisteredDatabase> databases, long index)
    {
        Interlocked.Exchange(ref _resetAt, index);
        _positions.Clear();
        _synced.Clear();
        _restored.Clear();
        _repaired.Clear();
        ImmutableInterlocked.Update(ref _missing, all => all.Clear());
        _created = databases.Where(d => !d.IsDropped).ToImmutableDictionary(d => d.Name, d => d.Created);
        _names = [.. databases.Where(d => !d.IsDropped).Select(d => d.Name)];
        _withoutForeignKeys = [.. databases.Where(d => !d.IsDropped && !d.ForeignKeys).Select(d => d.Name)];
    }

    /// <summary>Describes a database that an entry is creating. <see cref="Add"/> follows once it is committed.</summary>
    public void Prepare(string name, bool foreignKeys, long entry)
    {
        _created = _created.SetItem(name, entry);
        if (!foreignKeys)
        {
            _withoutForeignKeys = _withoutForeignKeys.Add(name);
        }
    }

    public void Add(string name) => _names = _names.Add(name);

    public void Remove(string name)
    {
        _names = _names.Remove(name);
        _created = _created.Remove(name);
        _positions.TryRemove(name, out _);
        _synced.TryRemove(name, out _);
        _restored.TryRemove(name, out _);
        _repaired.TryRemove(name, out _);
        SetMissing(name, null);
        _withoutForeignKeys = _withoutForeignKeys.Remove(name);
    }
}
