namespace DistDb.Node.Machine.Disk;

/// <summary>
/// Says what the calling thread writes for, until it is disposed, and counts how much. It belongs to the thread, because SQLite does not
/// tell its file system which statement writes. So it must not span an <c>await</c>. Scopes nest; outside of all, a thread's writes are
/// <see cref="DiskUse.Temporary"/>.
/// </summary>
internal sealed class DiskScope : IDisposable
{
    [ThreadStatic]
    private static DiskScope? _current;

    private readonly DiskScope? _outer = _current;

    /// <summary>Begins a scope on the calling thread.</summary>
    public DiskScope(DiskUse use) => (Use, _current) = (use, this);

    /// <summary>The innermost scope of the calling thread; null outside of all.</summary>
    public static DiskScope? Innermost => _current is { IsOutermost: false } ? _current : null;

    /// <summary>The innermost scope of the calling thread, or the one for its writes outside of all.</summary>
    public static DiskScope Current => _current ?? new(DiskUse.Temporary) { IsOutermost = true };

    /// <summary>What the next bytes are for.</summary>
    public DiskUse Use { get; set; }

    /// <summary>Whether a write waits for room instead of failing, until the node stops.</summary>
    public bool Waits { get; init; }

    /// <summary>
    /// How the next bytes wait for statements to return their room, or null if they do not. A lane never does, even if a restore has
    /// started its thread, because it could wait for its own transaction.
    /// </summary>
    public RoomWait? RoomWait => IsOnlyTemporary ? RoomWait.Current : null;

    /// <summary>
    /// Returns a second room into which all <see cref="SpentBytes"/> must fit, such as that of a follower; or null. It is called for each
    /// page, because other lanes spend at the same time.
    /// </summary>
    public Func<DiskRoom?>? Limit { get; init; }

    /// <summary>Whether the <see cref="Refusal"/> is that of the <see cref="Limit"/>.</summary>
    public bool IsOverLimit { get; private set; }

    /// <summary>The bytes by which this disk's files have grown.</summary>
    public long TakenBytes { get; private set; }

    /// <summary>The bytes that were written, including those in space that files already had. Another node may lack that space.</summary>
    public long SpentBytes { get; set; }

    /// <summary>Why a write has found no room, or null. SQLite reports only a code, and extensions may hide it.</summary>
    public DiskFullException? Refusal { get; private set; }

    private bool IsOutermost { get; init; }

    private bool IsOnlyTemporary => Use == DiskUse.Temporary && _outer?.IsOnlyTemporary != false;

    /// <summary>Returns the <see cref="Refusal"/> of an error that has just occurred on the calling thread, or null.</summary>
    public static DiskFullException? TakeRefusal()
    {
        var refusal = _current?.Refusal;
        if (_current is { IsOutermost: true })
        {
            // The thread's next error may be that of another client.
            _current = null;
        }

        return refusal;
    }

    /// <summary>The bytes that may still be written, on this disk and within the <see cref="Limit"/>.</summary>
    public long BytesLeft(DiskAccount disk, DiskUse use) =>
        Math.Min(disk.Room.BytesFor(use, SpentBytes), Limit?.Invoke()?.BytesFor(use, SpentBytes) - SpentBytes ?? long.MaxValue);

    /// <summary>Counts bytes that are about to be written. If they do not fit, waits for room, or sets <see cref="Refusal"/>.</summary>
    /// <param name="newBytes">The part of them by which the files grow.</param>
    public bool TrySpend(DiskAccount disk, long bytes, long newBytes)
    {
        SpentBytes += bytes;
        long? refusedAt = null;
        while (newBytes > 0 && !disk.TryTake(newBytes, Use, SpentBytes))
        {
            var hasWaited = Waits ? disk.TryWait() : RoomWait?.TryWait(disk, newBytes, ref refusedAt) == true;
            if (!hasWaited)
            {
                return Refuse(disk, newBytes);
            }
        }

        TakenBytes += newBytes;
        if (bytes > 0 && Limit?.Invoke() is { } limit && SpentBytes > limit.BytesFor(Use, SpentBytes))
        {
            IsOverLimit |= Refusal is null;
            Refusal ??= limit.Refuse(Use, SpentBytes);
            return false;
        }

        return true;
    }

    /// <summary>
    /// As <see cref="TrySpend"/>, for a file that a statement sorts in, or keeps temporary tables in. A new write gets no more of those
    /// than a query. Otherwise any statement could take the reserve by calling itself a <c>DELETE</c>.
    /// </summary>
    /// <param name="newBytes">The bytes by which the file grows.</param>
    /// <param name="isOfClient">False for a statement from the log, and for the sorts of backups and restores themselves.</param>
    public bool TrySpendOnSorting(DiskAccount disk, long newBytes, bool isOfClient)
    {
        var use = Use;
        Use = use <= DiskUse.Cleanup ? DiskUse.Temporary : use;
        var isShared = isOfClient && newBytes > 0 && Use == DiskUse.Temporary;
        var fits = TrySpend(disk, newBytes, newBytes) && (!isShared || LeavesRoomForCopies(disk));
        Use = use;
        return fits;
    }

    /// <summary>Counts bytes of a temporary file that was truncated or deleted.</summary>
    public void Refund(long bytes) => (SpentBytes, TakenBytes) = (Math.Max(0, SpentBytes - bytes), Math.Max(0, TakenBytes - bytes));

    /// <summary>
    /// Handles a write that the operating system has refused, because another program has filled the disk since it was measured. Unlike a
    /// failed sync, such a write can safely be repeated.
    /// </summary>
    /// <returns>Whether to repeat it now. Otherwise, <see cref="Refusal"/> is set.</returns>
    public bool TryFindRoom(DiskAccount disk) =>
        (Use == DiskUse.Essential && disk.TryShedBallast(isEssential: true)) || (Waits && disk.TryWait()) || Refuse(disk, newBytes: 0);

    /// <summary>Sets <see cref="Refusal"/>, unless the work has been refused already. Returns false.</summary>
    public bool Refuse(DiskFullException refusal)
    {
        Refusal = IsOutermost ? refusal : Refusal ?? refusal;
        return false;
    }

    public void Dispose() => _current = _outer;

    /// <summary>
    /// Whether all statements together leave as much room as their temporary files take. Otherwise one tenant could make every backup and
    /// restore fail. A fixed margin would not prevent that, because the room that a copy needs grows with its database.
    /// </summary>
    private bool LeavesRoomForCopies(DiskAccount disk)
    {
        var bytes = disk.SortingBytes;
        return bytes <= disk.Room.BytesFor(Use) || bytes <= disk.Measure().BytesFor(Use) || Refuse(disk.Room.RefuseSorting(bytes));
    }

    private bool Refuse(DiskAccount disk, long newBytes)
    {
        // The message describes the disk as it will be again when the refused work is undone.
        var room = disk.Measure();
        var taken = IsOutermost ? 0 : TakenBytes;
        return Refuse((room with { FreeBytes = room.FreeBytes + taken }).Refuse(Use, taken + newBytes));
    }
}
