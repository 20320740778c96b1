namespace DistDb.Node.Database.Comparison;

/// <summary>The read snapshots of all databases that are still in use. Thread safe.</summary>
internal sealed class OpenSnapshots(DatabaseCache databases)
{
    // Also used as the lock.
    private readonly HashSet<ContentSnapshot> _open = [];

    /// <summary>Opens a read snapshot. No entry may be committed during this call.</summary>
    /// <param name="names">The databases, sorted.</param>
    /// <param name="index">The last entry that they include.</param>
    /// <param name="timeMs">Its time, in milliseconds since 1970 UTC.</param>
    /// <param name="hasForeignKeys">Whether a database enforces foreign keys.</param>
    /// <inheritdoc cref="DatabaseSnapshot.Open" path="/exception"/>
    public ContentSnapshot Open(IEnumerable<string> names, long index, long timeMs, Func<string, bool> hasForeignKeys)
    {
        List<DatabaseSnapshot> opened = [];
        try
        {
            foreach (var name in names)
            {
                var expected = databases.Find(name)?.Writer.AppliedIndex;
                opened.Add(DatabaseSnapshot.Open(name, databases.PathOf(name), expected, databases.Options));
            }

            var snapshot = new ContentSnapshot(index, timeMs, opened, Forget)
            {
                WithoutForeignKeys = [.. opened.Select(d => d.Name).Where(name => !hasForeignKeys(name))],
            };
            lock (_open)
            {
                _open.Add(snapshot);
            }

            return snapshot;
        }
        catch
        {
            opened.ForEach(d => d.Dispose());
            throw;
        }
    }

    /// <summary>
    /// Closes all read snapshots. Two libraries must not have a file open at the same time, because closing it in one releases the POSIX
    /// locks of both.
    /// </summary>
    public void Close()
    {
        ContentSnapshot[] open;
        lock (_open)
        {
            open = [.. _open];
        }

        foreach (var snapshot in open)
        {
            snapshot.Close();
        }
    }

    private void Forget(ContentSnapshot snapshot)
    {
        lock (_open)
        {
            _open.Remove(snapshot);
        }
    }
}
