using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Snapshots;

/// <summary>The files that this node can give to peers, and their positions in the log. Thread safe.</summary>
/// <param name="pin">Takes a read snapshot of a file that includes an entry; returns null if that is not possible now.</param>
/// <param name="mayCopy">See <see cref="NodeAvailability.MayBeCopied"/>.</param>
/// <param name="isConfirmed">See <see cref="IsConfirmed"/>.</param>
/// <param name="onDamage">Called with a file that cannot be read, and the reason.</param>
/// <param name="findBase">See <see cref="MemberHoldings.FindBaseFor"/>.</param>
internal sealed class SnapshotSource(
    DatabaseSet databases,
    RaftStorage log,
    Func<string, LogIndex, Task<PinnedDatabases?>> pin,
    Func<string, bool> mayCopy,
    Func<string, bool> isConfirmed,
    Action<string, string> onDamage,
    Func<NodeId, LogIndex, LogIndex?> findBase,
    Func<Term> currentTerm
)
{
    /// <summary>Whether this node has a file, and may give it to a peer.</summary>
    public bool Has(string name) => mayCopy(name) && databases.HasFile(name);

    /// <inheritdoc cref="SnapshotOffer.IsConfirmed"/>
    public bool IsConfirmed(string name) => isConfirmed(name);

    /// <summary>Takes a read snapshot of a file that includes an entry; returns null if that is not possible now.</summary>
    public Task<PinnedDatabases?> PinAsync(string name, LogIndex minIndex) => pin(name, minIndex);

    /// <summary>Begins to read a pinned file in chunks, and describes it.</summary>
    /// <returns>
    /// The offer, the pieces of the file, and those of its <see cref="SnapshotEntries"/>; null if this node lacks entries that the peer
    /// needs.
    /// </returns>
    public (SnapshotOffer Offer, Func<(FilePiece Piece, bool IsLast)> ReadPages, IEnumerable<ReadOnlyMemory<byte>> Entries)? CreateOffer(
        ulong id,
        NodeId to,
        string name,
        PinnedDatabases content
    )
    {
        // The term is read after the pin: everything in the snapshot was committed in this term or earlier.
        var index = new LogIndex(content.Index);
        if ((name == DatabaseName.Cluster ? findBase(to, index) : index) is not { } baseIndex)
        {
            return null;
        }

        var (byteCount, readPages) = BeginPages(name, content);
        var offer = new SnapshotOffer(id, name, index, log.TermAt(index), currentTerm(), byteCount)
        {
            Positions = name == DatabaseName.Cluster ? content.Positions : new Dictionary<string, long>(),
            EntryBytes = baseIndex < index ? SnapshotEntries.CountBytes(log, baseIndex, index) : 0,
        };
        return (offer, readPages, SnapshotEntries.Encode(log, baseIndex, index));
    }

    /// <summary>Requests the replacement of a file if reading it failed because it is damaged.</summary>
    public void OnFailure(Exception error)
    {
        var path = error is StorageFailedException { IsDamage: true } failed ? failed.Path : (error as DatabaseTamperedException)?.Path;

        // A database with a wrong checksum stays in place, because the peer may have no file at all, or a damaged one too.
        var isKept = error is StorageFailedException { IsOfChecksum: true };
        if (databases.NameOf(path) is { } damaged && !isKept)
        {
            // A comparison could not confirm this: it needs a majority, which may need this snapshot.
            onDamage(damaged, error.Message);
        }
    }

    /// <summary>Returns the size of a file, and a function that reads its next piece.</summary>
    private static (long ByteCount, Func<(FilePiece Piece, bool IsLast)> Read) BeginPages(string name, PinnedDatabases content)
    {
        // Most tenants are small and closed. Such a file takes no more memory than the chunks that a sender remembers anyway.
        if (content.TryReadClosed(name, SnapshotSender.ChunksUnderWay * SnapshotChunk.BytesMax) is not { } file)
        {
            return (content.Open(name).BeginPages(SnapshotChunk.BytesMax), () => content.Open(name).ReadPages());
        }

        var offset = 0;
        return (file.Length, ReadFromMemory);

        (FilePiece, bool) ReadFromMemory()
        {
            var piece = new FilePiece(offset, file.AsMemory(offset, Math.Min(SnapshotChunk.BytesMax, file.Length - offset)));
            offset += piece.Bytes.Length;
            return (piece, offset == file.Length);
        }
    }
}
