using System.Runtime.ExceptionServices;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Comparison;

/// <summary>
/// A read snapshot of several databases at one log entry, while the writer continues. A database is opened only when it is read or about to
/// be changed, so a snapshot of thousands needs few file handles. Thread safe.
/// </summary>
/// <param name="timeMs">The entry's time, in milliseconds since 1970 UTC.</param>
/// <param name="names">The databases, sorted.</param>
/// <param name="disposed">Called when the snapshot is disposed.</param>
internal sealed class ContentSnapshot(
    long index,
    long timeMs,
    IReadOnlyList<string> names,
    DatabaseCache databases,
    Action<ContentSnapshot> disposed
) : IDisposable
{
    /// <summary>If the writer has had to open this many databases during a copy, it copies the next small ones itself.</summary>
    public const int OpenMax = 32;

    /// <summary>
    /// Copying this much delays the writer by a few milliseconds. A disk has room for far fewer databases that are larger.
    /// </summary>
    private const long SmallBytesMax = 4 << 20;

    private readonly Lock _lock = new();

    // The databases that have neither been opened nor changed since the entry.
    private readonly HashSet<string> _unopened = [.. names];
    private readonly Dictionary<string, OpenDatabase> _open = [];

    // Failures on the writing thread, which must not stop it. The reader gets them.
    private readonly Dictionary<string, ExceptionDispatchInfo> _failures = [];
    private Func<string, string>? _pathOfCopy;
    private bool _isDisposed;

    /// <summary>The entry's time, in milliseconds since 1970 UTC.</summary>
    public long TimeMs { get; } = timeMs;

    /// <summary>The last entry whose effects the content includes.</summary>
    public long Index { get; } = index;

    /// <summary>The databases, sorted.</summary>
    public IReadOnlyList<string> Names { get; } = names;

    /// <summary>The databases that ignored foreign keys at the entry. They may have been dropped since.</summary>
    public IReadOnlySet<string> WithoutForeignKeys { get; init; } = new HashSet<string>();

    /// <summary>One of the databases. It stays open until <see cref="Release"/> or <see cref="Dispose"/>.</summary>
    /// <param name="name">One of <see cref="Names"/> that was not released.</param>
    /// <inheritdoc cref="DatabaseSnapshot.Open" path="/exception"/>
    public DatabaseSnapshot Open(string name)
    {
        lock (_lock)
        {
            if (_isDisposed)
            {
                throw DatabaseSnapshot.Closed(name);
            }

            _failures.GetValueOrDefault(name)?.Throw();
            if (_unopened.Contains(name))
            {
                _open[name] = OpenNow(name);
                _unopened.Remove(name);
            }

            return _open[name].Snapshot;
        }
    }

    /// <summary>Closes a database that is no longer needed.</summary>
    public void Release(string name)
    {
        OpenDatabase? database;
        lock (_lock)
        {
            _open.Remove(name, out database);
        }

        database?.Dispose();
    }

    /// <summary>Copies and releases all databases.</summary>
    /// <param name="pathOf">Returns the file to create for a database.</param>
    /// <param name="cancellationToken">Cancels between two databases.</param>
    /// <inheritdoc cref="DatabaseSnapshot.Open" path="/exception"/>
    public void CopyTo(Func<string, string> pathOf, CancellationToken cancellationToken = default)
    {
        lock (_lock)
        {
            _pathOfCopy = pathOf;
        }

        for (var position = 0; TakeNext(ref position) is var (name, snapshot); Release(name))
        {
            cancellationToken.ThrowIfCancellationRequested();
            snapshot.CopyTo(pathOf(name));
        }
    }

    /// <summary>Keeps the content of a database, which the calling thread changes or deletes next.</summary>
    public void Preserve(string name)
    {
        lock (_lock)
        {
            if (!_unopened.Remove(name))
            {
                return;
            }

            try
            {
                if (_pathOfCopy is { } pathOf && _open.Count >= OpenMax && databases.ByteCount(name) <= SmallBytesMax)
                {
                    using var database = OpenNow(name);
                    database.Snapshot.CopyTo(pathOf(name));
                }
                else
                {
                    _open[name] = OpenNow(name);
                }
            }
            catch (Exception e)
                when (e is StorageFailedException or DatabaseTamperedException or IOException or UnauthorizedAccessException)
            {
                _failures[name] = ExceptionDispatchInfo.Capture(e);
            }
        }
    }

    /// <summary>Closes the files. Threads that still read from them get an error.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            foreach (var database in _open.Values)
            {
                database.Dispose();
            }

            _open.Clear();
            _unopened.Clear();
        }

        disposed(this);
    }

    /// <summary>The next database to copy, or null. Open ones are first, because they hold file handles and write-ahead logs.</summary>
    /// <param name="position">The number of <see cref="Names"/> that are known to be taken.</param>
    private (string Name, DatabaseSnapshot Snapshot)? TakeNext(ref int position)
    {
        lock (_lock)
        {
            while (!_isDisposed && position < Names.Count && !_unopened.Contains(Names[position]))
            {
                position++;
            }

            var name = _failures.Keys.FirstOrDefault() ?? _open.Keys.FirstOrDefault() ?? Names.ElementAtOrDefault(position);
            return name is not null ? (name, Open(name))
                : _isDisposed ? throw DatabaseSnapshot.Closed(Names[^1])
                : null;
        }
    }

    private OpenDatabase OpenNow(string name)
    {
        // The cache checks the file, and deletes its write-ahead log afterwards, which a connection that only reads would leave.
        var lease = databases.LeaseBriefly(name);
        try
        {
            return lease.AppliedIndex <= Index
                ? new(DatabaseSnapshot.Open(name, databases.PathOf(name), lease.AppliedIndex, databases.Options), lease)
                : throw new StorageFailedException(
                    $"The database \"{name}\" is ahead of the others until this node has caught up. Try again in a moment.",
                    SqliteErrors.Busy
                );
        }
        catch
        {
            lease.Dispose();
            throw;
        }
    }

    private sealed record OpenDatabase(DatabaseSnapshot Snapshot, DatabaseLease Lease) : IDisposable
    {
        public void Dispose()
        {
            Snapshot.Dispose();
            Lease.Dispose();
        }
    }
}
