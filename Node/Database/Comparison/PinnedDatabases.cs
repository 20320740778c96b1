using System.Runtime.ExceptionServices;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database.Comparison;

/// <summary>
/// A read snapshot of several databases at one log entry, while their lanes continue. A database is opened only when it is read or about to
/// be changed, so a snapshot of thousands needs few file handles. Thread safe.
/// </summary>
/// <param name="includes">Selects the databases.</param>
/// <param name="disposed">Called when the snapshot is disposed.</param>
internal sealed class PinnedDatabases(
    long index,
    Func<string, bool> includes,
    DatabaseCache databases,
    DatabaseList list,
    Action<PinnedDatabases> disposed
) : IDisposable
{
    /// <summary>Once this many databases are open during a copy, lanes copy further small databases instead of opening them.</summary>
    public const int OpenMax = 32;

    /// <summary>
    /// Copying this much delays a lane by a few milliseconds. A disk has room for far fewer databases that are larger.
    /// </summary>
    private const long SmallBytesMax = 4 << 20;

    private readonly NodeRuntime _runtime = DiskAccount.RuntimeOf(databases.Folder);
    private readonly Lock _lock = new();

    // The databases that have neither been opened nor changed since the entry.
    private readonly HashSet<string> _unopened = [];

    // Until the snapshot is complete, the databases for which it is already known whether they existed at the entry. The next field lists
    // the databases that did.
    private HashSet<string>? _decided = [];
    private readonly List<string> _names = [];
    private readonly HashSet<string> _withoutForeignKeys = [];
    private readonly SortedDictionary<string, long> _positions = new(StringComparer.Ordinal);
    private long _timeMs;
    private readonly Dictionary<string, OpenDatabase> _open = [];

    // Errors that occurred on a lane's thread. They must not stop the lane, so they are thrown to the reader.
    private readonly Dictionary<string, ExceptionDispatchInfo> _failures = [];
    private Func<string, string>? _pathOfCopy;
    private bool _isDisposed;

    /// <summary>The latest time of its entries, in milliseconds since 1970 UTC.</summary>
    public long TimeMs => Interlocked.Read(ref _timeMs);

    /// <summary>The last entry whose effects the content includes.</summary>
    public long Index { get; } = index;

    /// <summary>The databases, sorted. Valid after <see cref="Complete"/>.</summary>
    public IReadOnlyList<string> Names => _names;

    /// <summary>The databases that ignored foreign keys at the entry. They may have been dropped since.</summary>
    public IReadOnlySet<string> WithoutForeignKeys => _withoutForeignKeys;

    /// <summary>The last entry that has changed each of the databases. Valid after <see cref="Complete"/>.</summary>
    public IReadOnlyDictionary<string, long> Positions => _positions;

    /// <summary>The databases that were stopped before <see cref="Index"/>. Their content and positions must not be used.</summary>
    public HashSet<string> Unreached { get; set; } = [];

    /// <summary>Whether the owner is only waiting for a peer, which may be dead. If so, an oversized WAL ends the snapshot.</summary>
    public bool IsIdle { get; set; }

    /// <summary>Makes it readable. Call it when the lanes of its databases have applied all entries up to <see cref="Index"/>.</summary>
    /// <param name="selected">
    /// The files that it includes, if the caller knows them. This avoids checking each of thousands of files.
    /// </param>
    public void Complete(IEnumerable<string>? selected = null)
    {
        using (_runtime.Enter(_lock))
        {
            var files = list.Files;
            foreach (var name in selected ?? files)
            {
                Decide(name);
            }

            _names.Sort(files.KeyComparer);
            _decided = null;
        }
    }

    /// <summary>Notes the time of one of its entries, in milliseconds since 1970 UTC.</summary>
    public void NoteTime(long timeMs)
    {
        // This does not take the lock, which is held while files are opened.
        for (var known = TimeMs; known < timeMs; known = TimeMs)
        {
            Interlocked.CompareExchange(ref _timeMs, timeMs, known);
        }
    }

    /// <summary>One of the databases. It stays open until <see cref="Release"/> or <see cref="Dispose"/>.</summary>
    /// <param name="name">One of <see cref="Names"/> that was not released.</param>
    /// <inheritdoc cref="PinnedDatabase.Open" path="/exception"/>
    public PinnedDatabase Open(string name)
    {
        using (_runtime.Enter(_lock))
        {
            if (_isDisposed)
            {
                throw PinnedDatabase.Closed(name);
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

    /// <summary>Reads and releases a database if it is small, closed and unchanged since the entry. Otherwise returns null.</summary>
    public byte[]? TryReadClosed(string name, int bytesMax)
    {
        using (_runtime.Enter(_lock))
        {
            var isUnchanged = _unopened.Contains(name) && _positions[name] <= Index;
            if (!isUnchanged || databases.TryReadClosed(name, _positions[name], bytesMax) is not { } bytes)
            {
                return null;
            }

            _unopened.Remove(name);
            return bytes;
        }
    }

    /// <summary>Closes a database that is no longer needed.</summary>
    public void Release(string name)
    {
        OpenDatabase? database;
        using (_runtime.Enter(_lock))
        {
            _unopened.Remove(name);
            _open.Remove(name, out database);
        }

        database?.Dispose();
    }

    /// <summary>
    /// Releases all files of a complete snapshot except one. The lanes of the other files need not have reached its entry.
    /// </summary>
    /// <param name="kept">That file.</param>
    /// <param name="unapplied">For those lanes, their last entries up to <see cref="Index"/>.</param>
    public void KeepOnly(string kept, IReadOnlyDictionary<string, long> unapplied)
    {
        using (_runtime.Enter(_lock))
        {
            foreach (var name in _names.Where(name => name != kept))
            {
                _positions[name] = Math.Max(_positions[name], unapplied.GetValueOrDefault(name));
                _failures.Remove(name);
                Release(name);
            }

            _names.RemoveAll(name => name != kept);
        }
    }

    /// <summary>Copies and releases all databases.</summary>
    /// <param name="pathOf">Returns the file to create for a database.</param>
    /// <param name="cancellationToken">Cancels between two databases.</param>
    /// <inheritdoc cref="PinnedDatabase.Open" path="/exception"/>
    public void CopyTo(Func<string, string> pathOf, CancellationToken cancellationToken = default)
    {
        foreach (var name in Names)
        {
            Copy(name, pathOf, cancellationToken);
        }
    }

    /// <summary>
    /// Copies and releases a database. All open databases are copied and released first, because they hold file handles and write-ahead
    /// logs. If one of them fails, the error is thrown when that database is requested. Only one thread at a time may call it.
    /// </summary>
    /// <param name="name">One of <see cref="Names"/> that the caller has not released.</param>
    /// <param name="pathOf">Returns the file to create for a database; the same in all calls.</param>
    /// <param name="cancellationToken">Cancels between two databases.</param>
    /// <inheritdoc cref="PinnedDatabase.Open" path="/exception"/>
    public void Copy(string name, Func<string, string> pathOf, CancellationToken cancellationToken)
    {
        for (; TakeNext(name, pathOf) is var (next, snapshot); Release(next))
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                snapshot.CopyTo(pathOf(next));
            }
            catch (Exception e) when (IsOfStorage(e))
            {
                using (_runtime.Enter(_lock))
                {
                    _failures[next] = ExceptionDispatchInfo.Capture(e);
                }
            }
        }
    }

    /// <summary>Whether an error means that a file cannot be read or copied.</summary>
    public static bool IsOfStorage(Exception e) =>
        e is StorageFailedException or DatabaseTamperedException or IOException or UnauthorizedAccessException;

    /// <summary>Preserves the content of a database before the calling thread creates, changes or deletes it.</summary>
    public void Preserve(string name)
    {
        if (!includes(name))
        {
            return;
        }

        using (_runtime.Enter(_lock))
        {
            Decide(name);
            if (_isDisposed || !_unopened.Remove(name))
            {
                return;
            }

            try
            {
                if (_pathOfCopy is { } pathOf && _open.Count >= OpenMax && databases.ByteCount(name) <= SmallBytesMax)
                {
                    using var database = OpenNow(name);
                    database.Snapshot.CopyTo(pathOf(name), syncsEarly: false);
                }
                else
                {
                    _open[name] = OpenNow(name);
                }
            }
            catch (Exception e) when (IsOfStorage(e))
            {
                _failures[name] = ExceptionDispatchInfo.Capture(e);
            }
        }
    }

    /// <summary>Whether it has a read transaction on a database.</summary>
    public bool HasOpened(string name)
    {
        using (_runtime.Enter(_lock))
        {
            return _open.ContainsKey(name);
        }
    }

    /// <summary>Closes a database, if it is still needed. Its reader gets an error.</summary>
    public void Lose(string name)
    {
        OpenDatabase? database;
        using (_runtime.Enter(_lock))
        {
            if (_open.Remove(name, out database))
            {
                _failures[name] = ExceptionDispatchInfo.Capture(PinnedDatabase.Closed(name));
            }
        }

        database?.Dispose();
    }

    /// <summary>Closes the files. Threads that still read from them get an error.</summary>
    public void Dispose()
    {
        using (_runtime.Enter(_lock))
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

    /// <summary>Notes whether a database exists, before the first entry after <see cref="Index"/> can change that.</summary>
    private void Decide(string name)
    {
        if (includes(name) && _decided?.Add(name) == true && list.HasFile(name))
        {
            _names.Add(name);
            _positions[name] = list.PositionOf(name);
            _unopened.Add(name);
            if (!list.HasForeignKeys(name))
            {
                _withoutForeignKeys.Add(name);
            }
        }
    }

    /// <summary>The next database to copy; null if the wanted one is copied, and none is open.</summary>
    private (string Name, PinnedDatabase Snapshot)? TakeNext(string wanted, Func<string, string> pathOf)
    {
        using (_runtime.Enter(_lock))
        {
            _pathOfCopy = pathOf;
            _failures.GetValueOrDefault(wanted)?.Throw();
            var name = _open.Keys.FirstOrDefault() ?? (_isDisposed || _unopened.Contains(wanted) ? wanted : null);
            return name is null ? null : (name, Open(name));
        }
    }

    private OpenDatabase OpenNow(string name)
    {
        // The cache checks the file, and deletes its write-ahead log afterwards, which a connection that only reads would leave.
        var lease = databases.LeaseBriefly(name);
        try
        {
            return lease.AppliedIndex <= Index
                ? new(PinnedDatabase.Open(name, databases.PathOf(name), lease.AppliedIndex, databases.Options), lease)
                : throw new StorageFailedException(
                    $"The database \"{name}\" is ahead of the other databases until this node has caught up. Try again in a moment.",
                    SqliteErrors.Busy
                );
        }
        catch
        {
            lease.Dispose();
            throw;
        }
    }

    private sealed record OpenDatabase(PinnedDatabase Snapshot, DatabaseLease Lease) : IDisposable
    {
        public void Dispose()
        {
            Snapshot.Dispose();
            Lease.Dispose();
        }
    }
}
