using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database.Writes;

/// <summary>The permissions and limits of a write.</summary>
/// <param name="MayChangeSchema">Whether the write may change the schema, because it comes from the master.</param>
/// <param name="ResultBytesMax">Bytes of memory reserved for its result rows.</param>
internal readonly record struct WriteRights(bool MayChangeSchema, TokenRole Role = TokenRole.Admin, long ResultBytesMax = long.MaxValue)
{
    /// <summary>
    /// For a commit of an interactive transaction: the effect that its client has seen. If the effect is different now, the commit fails.
    /// </summary>
    public WriteEffect? Expected { get; init; }

    /// <summary>Reserves memory for rows as they are collected; null if <see cref="ResultBytesMax"/> is already reserved.</summary>
    public MemoryReservation? ResultMemory { get; init; }

    /// <inheritdoc cref="Caller.RefusesLocalTime"/>
    public bool RefusesLocalTime { get; init; }

    /// <summary>Whether the write runs on a tentative copy, where epochs do not apply and no receipt is stored.</summary>
    public bool IsTentative { get; init; }

    /// <summary>Whether the results of all inserts include their <see cref="StatementResult.Keys"/>.</summary>
    public bool FindsKeys { get; init; }

    /// <summary>Returns the free disk space of the fullest follower that must be able to apply the write, or null.</summary>
    public Func<DiskRoom?>? FollowerRoom { get; init; }

    /// <summary>
    /// Counts the write's log bytes against the space for the archive, and returns an error if they do not fit; null without an archive.
    /// The use is <see cref="DiskUse.Write"/> or <see cref="DiskUse.Cleanup"/>.
    /// </summary>
    public Func<long, DiskUse, DiskFullException?>? TakeArchiveRoom { get; init; }

    /// <summary>
    /// <see cref="DatabaseSet.LastTimeMs"/>, or null. A transaction must not adopt a later time from a file that predates a reset.
    /// </summary>
    public long? LogTimeMs { get; init; }

    /// <summary>Interrupts the write before its time limit.</summary>
    public CancellationToken Interruption { get; init; }

    /// <summary>Whether the client needs no rows. If so, rows are only collected to be stored with an idempotency key.</summary>
    public bool DiscardsRows { get; init; }

    /// <summary>
    /// Called if SQLite finds the database damaged during the write. Returns whether the node keeps its files, so that only this write
    /// fails. Null is treated as false.
    /// </summary>
    public Func<StorageFailedException, bool>? KeepsDamaged { get; init; }
}
