using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;

namespace DistDb.Node.Database;

/// <summary>Keeps a database open while it is used, unless it is dropped or replaced.</summary>
internal sealed class DatabaseLease : IDisposable
{
    private readonly ReplicaDatabase _database;
    private Action? _end;

    internal DatabaseLease(ReplicaDatabase database, Action end)
    {
        _database = database;
        _end = end;
    }

    public string Name => _database.Name;

    public ReadPool Readers => _database.Readers;

    /// <summary>Only the database's lane may use it.</summary>
    public DatabaseWriter Writer => _database.Writer;

    public bool IsEnded => Volatile.Read(ref _end) is null;

    /// <summary>The last entry that changed the database. Valid only while no entry is being committed to it.</summary>
    public long AppliedIndex => _database.Writer.AppliedIndex;

    /// <summary>Whether the database was dropped or replaced. If so, a query's errors do not indicate damage in the current file.</summary>
    public bool IsOver => _database.IsDisposed;

    public void Dispose() => Interlocked.Exchange(ref _end, null)?.Invoke();
}
