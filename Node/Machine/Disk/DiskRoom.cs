using System.Diagnostics;
using System.Globalization;

namespace DistDb.Node.Machine.Disk;

/// <summary>The free space of a disk at one moment, and how much of it each use may take.</summary>
/// <param name="Owner">The disk's owner for messages, such as <c>node 1</c>.</param>
/// <param name="FreeBytes">The free bytes, without those that checkpoints will need. Negative if another program has taken these.</param>
/// <param name="ReserveBytes">The bytes that new data must leave free.</param>
/// <param name="IsStalled">Whether committed entries wait for room.</param>
/// <param name="KeptBytes">The bytes that new data must leave free in addition, for the backup that prunes the archive.</param>
internal readonly record struct DiskRoom(string Owner, long FreeBytes, long ReserveBytes, bool IsStalled = false, long KeptBytes = 0)
{
    /// <summary>The free bytes of a disk that cannot be measured: far more than any disk has, and far from an overflow.</summary>
    public const long UnknownBytes = 1L << 60;

    /// <summary>A disk with this many reserves free, usually 1 GiB, or with less, is nearly full.</summary>
    public const int NearlyFullReserves = 4;

    /// <summary>Whether the operating system reports the free space.</summary>
    public bool IsKnown => FreeBytes < UnknownBytes / 2;

    /// <summary>Whether writes that add data are refused.</summary>
    public bool IsFull => BytesFor(DiskUse.Write) <= 0;

    /// <summary>Whether new data may take at most three more reserves.</summary>
    public bool IsNearlyFull => FreeBytes - KeptBytes <= NearlyFullReserves * ReserveBytes;

    /// <summary>The bytes that a use may take; zero or negative for none.</summary>
    /// <param name="spentBytes">What the write needs in total. A large write must leave more free than a small one. Otherwise, a write
    /// that grows until it is refused would make small writes to other databases fail in the meantime.</param>
    public long BytesFor(DiskUse use, long spentBytes = 0) =>
        use switch
        {
            <= DiskUse.Cleanup when IsStalled => 0,
            DiskUse.Temporary => FreeBytes - (2 * ReserveBytes),
            DiskUse.Write => FreeBytes - ReserveBytes - KeptBytes - Math.Min(spentBytes, ReserveBytes / 2),
            DiskUse.Cleanup => FreeBytes - (ReserveBytes / 2),
            DiskUse.Replay => FreeBytes - (ReserveBytes / 4),
            DiskUse.Log => FreeBytes - (ReserveBytes / 8),
            DiskUse.Essential => long.MaxValue,
            _ => throw new UnreachableException(use.ToString()),
        };

    /// <summary>The error for something that does not fit.</summary>
    /// <param name="neededBytes">The bytes that it needs at least.</param>
    public DiskFullException Refuse(DiskUse use, long neededBytes)
    {
        var allowedBytes = BytesFor(use, neededBytes);
        var free = $"The disk of {Owner} has {Format(FreeBytes)} free";
        var message =
            !IsKnown ? $"The disk of {Owner} is full."
            : neededBytes <= allowedBytes || IsStalled ? $"{free}, and has no room for this."
            : $"{free}. This needs at least {Format(neededBytes)}, and must leave {Format(FreeBytes - allowedBytes)}.";
        var isKept = use == DiskUse.Write && !IsStalled && neededBytes > allowedBytes && neededBytes <= allowedBytes + KeptBytes;
        return new(
            isKept ? $"{message} The remaining space is reserved for the next backup, without which the archive cannot shrink." : message,
            use,
            neededBytes
        )
        {
            IsOfArchive = isKept,
        };
    }

    /// <summary>The error for a statement if the temporary files of all statements have used up their half of the room.</summary>
    /// <param name="sortingBytes">The size of those files.</param>
    public DiskFullException RefuseSorting(long sortingBytes) =>
        new(
            $"The disk of {Owner} holds {Format(sortingBytes)} of files for sorting and temporary tables, and keeps its remaining "
                + $"{Format(FreeBytes)} for backups, restores and writes. All running statements and transactions share this limit, so a "
                + "retry may succeed when others have ended.",
            DiskUse.Temporary,
            neededBytes: 0
        );

    /// <summary>A size for messages, such as <c>1.5 MiB</c>.</summary>
    public static string Format(long bytes) =>
        bytes < 1 << 20
            ? string.Create(CultureInfo.InvariantCulture, $"{(Math.Max(0, bytes) + 1023) >> 10} KiB")
            : string.Create(CultureInfo.InvariantCulture, $"{bytes / (double)(1 << 20):0.#} MiB");
}
