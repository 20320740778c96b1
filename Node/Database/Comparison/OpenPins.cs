using System.Collections.Immutable;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database.Comparison;

/// <summary>The read snapshots that are still in use. Thread safe.</summary>
internal sealed class OpenPins(DatabaseCache databases, DatabaseList list)
{
    private ImmutableArray<PinnedDatabases> _open = [];

    /// <inheritdoc cref="DatabaseSet.Pin"/>
    /// <param name="lastTimeMs">Returns the latest time of all entries that are committed, or being committed.</param>
    public PinnedDatabases Open(long index, Func<long> lastTimeMs, Func<string, bool> includes)
    {
        var snapshot = new PinnedDatabases(index, includes, databases, list, Forget);
        ImmutableInterlocked.Update(ref _open, open => open.Add(snapshot));
        // This comes after the registration, so that the snapshot misses no entry that is being committed.
        snapshot.NoteTime(lastTimeMs());
        return snapshot;
    }

    /// <summary>Whether a snapshot includes one entry but not a later one, so that they must not share a commit.</summary>
    public bool Separates(long earlier, long later) => _open.Any(snapshot => earlier <= snapshot.Index && snapshot.Index < later);

    /// <summary>Called before an entry creates, changes or deletes a file.</summary>
    /// <param name="timeMs">Its time, in milliseconds since 1970 UTC.</param>
    public void Preserve(string name, long index, long timeMs)
    {
        foreach (var snapshot in _open)
        {
            if (index > snapshot.Index)
            {
                snapshot.Preserve(name);
            }
            else
            {
                snapshot.NoteTime(timeMs);
            }
        }
    }

    /// <summary>
    /// Like <see cref="Preserve"/>, before an entry deletes or replaces a file. On Windows, snapshots cannot keep its content.
    /// </summary>
    public void PreserveRemoved(string name, long index, long timeMs)
    {
        Preserve(name, index, timeMs);
        if (!HostSystem.Current.CanRemoveOpenFiles)
        {
            Lose(name);
        }
    }

    /// <summary>Whether a snapshot has a read transaction on a file.</summary>
    private bool HasOpened(string name) => _open.Any(snapshot => snapshot.HasOpened(name));

    /// <summary>Ends the snapshots' read transactions on a file. Their readers get an error.</summary>
    public void Lose(string name)
    {
        foreach (var snapshot in _open)
        {
            snapshot.Lose(name);
        }
    }

    /// <summary>Like <see cref="Lose"/>, but only for snapshots that are <see cref="PinnedDatabases.IsIdle"/>.</summary>
    private void LoseIdle(string name)
    {
        foreach (var snapshot in _open.Where(snapshot => snapshot.IsIdle))
        {
            snapshot.Lose(name);
        }
    }

    /// <summary>
    /// Empties a write-ahead log that has grown because of long reads. The larger the log is, the more of those reads are aborted to empty
    /// it.
    /// </summary>
    public void LimitWal(string name, DatabaseWriter writer)
    {
        if (!writer.Wal.IsHeldUp)
        {
            return;
        }

        if (writer.Wal.ThreatensDisk)
        {
            Lose(name);
        }
        else if (writer.Wal.IsTooLarge)
        {
            LoseIdle(name);
        }

        // Backups are not aborted, or a large one might never complete. While one runs, aborting clients' reads would gain nothing.
        if (!HasOpened(name))
        {
            writer.RestartWal(writer.Wal.IsTooLarge && databases.Find(name) is { } database ? database.Readers.MarkReads : null);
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

    private void Forget(PinnedDatabases snapshot) => ImmutableInterlocked.Update(ref _open, open => open.Remove(snapshot));
}
