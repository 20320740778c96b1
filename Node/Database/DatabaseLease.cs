using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;

namespace DistDb.Node.Database;

/// <summary>Keeps a database open while it is used, unless it is dropped or replaced.</summary>
internal sealed class DatabaseLease(ReplicaDatabase database, Action end) : IDisposable
{
    private Action? _end = end;

    public string Name => database.Name;

    public ReadPool Readers => database.Readers;

    /// <summary>Only the database's lane may use it.</summary>
    public DatabaseWriter Writer => database.Writer;

    public bool IsEnded => Volatile.Read(ref _end) is null;

    /// <summary>The last entry that changed the database. Valid only while no entry is being committed to it.</summary>
    public long AppliedIndex => database.Writer.AppliedIndex;

    /// <summary>Whether the database was dropped or replaced. If so, a query's errors do not indicate damage in the current file.</summary>
    public bool IsOver => database.IsDisposed;

    public void Dispose() => Interlocked.Exchange(ref _end, null)?.Invoke();
}
