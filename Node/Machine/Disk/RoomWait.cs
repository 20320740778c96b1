namespace DistDb.Node.Machine.Disk;

/// <summary>
/// Lets the temporary files of a restore or import wait for the room that running statements and transactions hold, until it is disposed.
/// Otherwise, one large write of a tenant could make any restore fail (docs/design/resources.md). Unlike a <see cref="DiskScope"/>, it
/// follows the work across awaits. Work that reads a snapshot must not wait, because the write-ahead log grows meanwhile.
/// </summary>
internal sealed class RoomWait : IDisposable
{
    /// <summary>Longer than a statement takes by default, and as long as a transaction may keep others waiting.</summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromSeconds(30);

    private static readonly AsyncLocal<RoomWait?> _current = new();

    private readonly CancellationToken _cancellation;

    // A thread or task that the work has started may outlive it.
    private volatile bool _isOver;

    /// <summary>Begins to apply to the calling method, and to everything that it calls or starts.</summary>
    /// <param name="cancellation">Ends a wait, and the write then fails.</param>
    public RoomWait(CancellationToken cancellation) => (_cancellation, _current.Value) = (cancellation, this);

    /// <summary>The one that applies to the caller, or null.</summary>
    public static RoomWait? Current => _current.Value is { _isOver: false } wait ? wait : null;

    /// <summary>Blocks the calling thread for a moment, if a write lacks only room that statements and transactions hold.</summary>
    /// <param name="since">The timestamp of the first call for these bytes. That call passes null, and gets it set.</param>
    /// <returns>False if waiting cannot help, has taken too long or was cancelled, or if the node stops.</returns>
    public bool TryWait(DiskAccount disk, long bytes, ref long? since)
    {
        var time = disk.Runtime.Time;
        if (!disk.FitsAfterStatements(bytes) || time.GetElapsedTime(since ??= time.GetTimestamp()) >= _waitMax)
        {
            return false;
        }

        disk.Runtime.Sleep(DiskAccount.WaitInterval, _cancellation);
        return !_cancellation.IsCancellationRequested;
    }

    public void Dispose() => _isOver = true;
}
