namespace DistDb.Node.Transport;

/// <summary>
/// The first byte of a message between nodes; <see cref="PeerMessageCodec"/> describes the bytes that follow. A released number never
/// changes, because nodes of two versions exchange messages during an upgrade.
/// </summary>
internal enum MessageKind : byte
{
    // Messages of the Raft core.
    RequestVote = 1,
    RequestVoteResponse = 2,
    PreVote = 3,
    PreVoteResponse = 4,
    AppendEntries = 5,
    AppendEntriesAccepted = 6,
    AppendEntriesRejected = 7,
    ReadIndexRequest = 8,
    ReadIndexResponse = 9,
    TimeoutNow = 10,
    InstallSnapshot = 11,

    // The numbers 12 to 14 are unused.
    LeaseRequest = 15,
    LeaseResponse = 16,

    // Messages of the replica.
    ForwardedWrite = 20,
    WriteRefused = 21,
    WriteDuplicate = 22,
    NodeReport = 23,
    SnapshotRequest = 24,
    SnapshotOffer = 25,
    SnapshotChunkRequest = 26,
    SnapshotChunk = 27,
    ComparisonRequest = 30,
    ComparisonReply = 31,
    ComparisonEnd = 35,
    VerificationRequest = 36,
    VerificationNotice = 37,
    MembershipRequest = 40,
    MembershipRefused = 41,
    LockRequest = 50,
    LockReply = 51,
    Commits = 52,
}
