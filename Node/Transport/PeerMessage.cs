using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>A message between two connected nodes.</summary>
internal abstract record PeerMessage
{
    /// <summary>Messages of variable size are bulky above this many bytes, which take an election timeout at 100 kB/s.</summary>
    protected const int BulkyBytes = 32 << 10;

    /// <summary>
    /// Whether it uses the bulk connection, so that it does not delay heartbeats. Bulky and other messages may overtake each other.
    /// </summary>
    public virtual bool IsBulky => false;

    /// <summary>A value that is equal for a bulky message and its repetitions, see <see cref="BulkQueue"/>.</summary>
    public virtual object GetTransferKey() => this;
}

/// <summary>A message of the Raft algorithm.</summary>
internal sealed record RaftPeerMessage(Message Message) : PeerMessage;

/// <summary>A client's write, sent from the node that received it to the leader. Repeated until the outcome is known.</summary>
/// <param name="Term">The term of the intended leader; no other leader may accept it.</param>
/// <param name="OldestPending">The lowest sequence number of the origin's pending writes. The leader can forget older ones.</param>
/// <param name="RemainingMs">The remaining time of the client's timeout, in milliseconds.</param>
/// <param name="ResultBytesMax">The memory that the origin has reserved for result rows, in bytes.</param>
/// <param name="Trace">Its W3C trace context; default for none.</param>
internal sealed record ForwardedWrite(
    Term Term,
    long OldestPending,
    int RemainingMs,
    long ResultBytesMax,
    WriteCommand Command,
    ActivityContext Trace = default
) : PeerMessage
{
    /// <summary>Whether its client does not wait for the result, and so needs no rows.</summary>
    public bool IsDetached { get; init; }

    /// <summary>
    /// The sequence number of the origin's detached write that the leader must have received before this one; 0 for none.
    /// </summary>
    public long Predecessor { get; init; }

    /// <summary>Whether its node still waits for earlier writes.</summary>
    public bool FollowsOthers => OldestPending < Command.Id.Sequence;

    /// <summary>The write in a form that every leader of a cluster with this protocol can read.</summary>
    public ForwardedWrite For(int protocol) =>
        protocol >= ProtocolVersion.LocalTimeRefusals ? this : this with { Command = Command with { RefusesLocalTime = false } };

    public override bool IsBulky => WriteSize.Of(Command) > BulkyBytes;

    public override object GetTransferKey() => (nameof(ForwardedWrite), Term, Command.Id);
}

/// <summary>The leader's response to a write that was not appended to the log in its term.</summary>
/// <param name="Failure">The error for the client.</param>
internal sealed record WriteRefused(WriteId Id, Term Term, Failure Failure) : PeerMessage;

/// <summary>The leader's response to a write whose idempotency key belongs to an earlier write that was applied.</summary>
/// <param name="Index">The log index of the earlier write.</param>
/// <param name="Results">The results of the earlier write.</param>
internal sealed record WriteDuplicate(WriteId Id, Term Term, LogIndex Index, IReadOnlyList<StatementResult> Results) : PeerMessage
{
    public override bool IsBulky => Results.Sum(WriteSize.Of) > BulkyBytes;

    public override object GetTransferKey() => (nameof(WriteDuplicate), Term, Id);
}

/// <summary>A node's periodic status report to its peers. Also shows that the node is alive.</summary>
/// <param name="ClockMs">Its clock, in milliseconds since 1970.</param>
/// <param name="Trouble">How badly it is suited to lead; 0 if none of its files is suspect.</param>
/// <param name="Status">Its response of <c>GET /status</c> as UTF-8 JSON.</param>
internal sealed record NodeReport(long ClockMs, int Trouble, ReadOnlyMemory<byte> Status, DiskReport Disk) : PeerMessage
{
    /// <summary>The <see cref="Trouble"/> of a node that cannot take over, however good its files are.</summary>
    public const int CannotLead = int.MaxValue - 1;

    /// <summary>A report names at most this many files.</summary>
    public const int SuspectsMax = 1000;

    /// <summary>A report has at most this many <see cref="Marks"/>. The others follow when these have their verdicts.</summary>
    public const int MarksMax = 100;

    /// <summary>The marks of its files, except for databases under an alarm.</summary>
    public IReadOnlyList<MarkReport> Marks { get; init; } = [];

    /// <summary>The databases that it lacks or suspects.</summary>
    public IReadOnlyList<string> Suspects { get; init; } = [];

    /// <summary>What it has of the log and the databases.</summary>
    public Holdings Holdings { get; init; }

    /// <summary>Whether it is fetching a snapshot. The leader must keep its log for that, even if another node is the sender.</summary>
    public bool IsCopying { get; init; }

    /// <summary>Whether it has a backlog of committed entries, so that it should not lead.</summary>
    public bool IsBehind { get; init; }
}

/// <summary>The mark of a node's file (docs/design/integrity.md).</summary>
/// <param name="AsOf">An entry that the file had applied when its mark was read.</param>
/// <param name="Since">The entry of the first difference.</param>
/// <param name="IsOfRejection">Whether the only differences are entries whose commit SQLite has rejected.</param>
/// <param name="Reason">The first difference, as sentences for operators.</param>
internal sealed record MarkReport(string Database, LogIndex AsOf, LogIndex Since, bool IsOfRejection, string Reason);

/// <summary>What a node has.</summary>
/// <param name="Committed">The last entry in its log that it knows to be committed.</param>
/// <param name="MissingCount">
/// The number of databases of which it has no file; <see cref="int.MaxValue"/> if it has no files, or a log that no voter may have.
/// </param>
internal readonly record struct Holdings(LogIndex Committed, LogIndex Last, int MissingCount);

/// <summary>A node's <see cref="DiskRoom"/> after it had applied an entry.</summary>
internal readonly record struct DiskReport(long FreeBytes, long ReserveBytes, bool IsStalled, LogIndex Applied, long KeptBytes = 0)
{
    /// <summary>The room of the node that has sent it.</summary>
    public DiskRoom ToRoom(NodeId node) => new($"node {node}", FreeBytes, ReserveBytes, IsStalled, KeptBytes);
}

/// <summary>Requests a snapshot of a file.</summary>
/// <param name="MinIndex">The last entry that it must include.</param>
/// <param name="Database">The file. The cluster's lets a node skip entries of the log.</param>
internal sealed record SnapshotRequest(LogIndex MinIndex, string Database = DatabaseName.Cluster) : PeerMessage;

/// <summary>Offers a snapshot of a file, which can be fetched for a limited time.</summary>
/// <param name="Index">The last entry included in it.</param>
/// <param name="CreatedIn">The sender's term when the snapshot was created; see <see cref="RaftNode.SnapshotInstalled"/>.</param>
internal sealed record SnapshotOffer(ulong Id, string Database, LogIndex Index, Term Term, Term CreatedIn, long ByteCount) : PeerMessage
{
    /// <summary>Whether a comparison has confirmed the sender's file. If the copy is bad, that then points to the receiver.</summary>
    public bool IsConfirmed { get; init; }

    /// <summary>With the cluster's file: for each file, the last entry up to the snapshot's that has changed it.</summary>
    public IReadOnlyDictionary<string, long> Positions { get; init; } = new Dictionary<string, long>();

    /// <summary>With the cluster's file: the size of the log entries whose chunks follow the file's; 0 if there are none.</summary>
    public long EntryBytes { get; init; }

    /// <summary>The size of the file and the entries.</summary>
    public long TotalBytes => ByteCount + EntryBytes;

    public override bool IsBulky => Positions.Count > 0;

    public override object GetTransferKey() => (nameof(SnapshotOffer), Id);
}

/// <summary>Requests a chunk of a snapshot. The receiver limits the number of pending requests, and so controls the rate.</summary>
/// <param name="Number">From 0; negative if the receiver needs no more chunks.</param>
internal sealed record SnapshotChunkRequest(ulong Id, long Number) : PeerMessage
{
    /// <summary>Whether the sender may close the snapshot, which keeps its write-ahead log from being reused.</summary>
    public bool IsEnd => Number < 0;
}

/// <summary>A part of a snapshot; empty if the sender no longer has the snapshot.</summary>
internal sealed record SnapshotChunk(ulong Id, long Number, ReadOnlyMemory<byte> Bytes) : PeerMessage
{
    /// <summary>Large enough for a gigabyte in a few thousand messages, and small enough not to delay others on the connection.</summary>
    public const int BytesMax = 256 << 10;

    /// <summary>Its position in the file, in bytes.</summary>
    public long Offset { get; init; }

    /// <summary>In the last chunk, the hash of all; otherwise empty.</summary>
    public ReadOnlyMemory<byte> Sha256 { get; init; }

    public bool IsLast => !Sha256.IsEmpty;

    public override bool IsBulky => true;

    public override object GetTransferKey() => (nameof(SnapshotChunk), Id, Number);
}

/// <summary>Requests a membership change from the leader. Repeated until the change is in the log or rejected.</summary>
/// <param name="Number">The sender's id for the request, returned in a rejection.</param>
internal sealed record MembershipRequest(long Number, MembershipChange Change) : PeerMessage
{
    public Caller Caller { get; init; }
}

/// <summary>The leader's rejection of a membership change.</summary>
internal sealed record MembershipRefused(long Number, Failure Failure) : PeerMessage;
