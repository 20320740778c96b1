using System.Collections.Immutable;

namespace DistDb.Node.Database.Comparison;

/// <summary>The read snapshots that are still in use. Thread safe.</summary>
internal sealed class OpenSnapshots(DatabaseCache databases, DatabaseList list)
{
    private ImmutableArray<ContentSnapshot> _open = [];

    /// <summary>Begins a read snapshot. No entry may be committed during this call.</summary>
    /// <param name="names">Existing databases, sorted.</param>
    /// <param name="index">The last entry that they include.</param>
    /// <param name="timeMs">Its time, in milliseconds since 1970 UTC.</param>
    public ContentSnapshot Open(IReadOnlyList<string> names, long index, long timeMs)
    {
        var snapshot = new ContentSnapshot(index, timeMs, names, databases, Forget)
        {
            WithoutForeignKeys = names.Where(name => !list.HasForeignKeys(name)).ToHashSet(),
        };
        ImmutableInterlocked.Update(ref _open, open => open.Add(snapshot));
        return snapshot;
    }

    /// <summary>Whether there are none.</summary>
    public bool IsEmpty => _open.IsEmpty;

    /// <inheritdoc cref="ContentSnapshot.Preserve"/>
    public void Preserve(string name)
    {
        foreach (var snapshot in _open)
        {
            snapshot.Preserve(name);
        }
    }

    /// <summary>Ends all read snapshots, because the files are about to be closed.</summary>
    public void Close()
    {
        foreach (var snapshot in _open)
        {
            snapshot.Dispose();
        }
    }

    private void Forget(ContentSnapshot snapshot) => ImmutableInterlocked.Update(ref _open, open => open.Remove(snapshot));
}
