namespace DistDb.Node.Transport;

/// <summary>The recorded data of a peer.</summary>
/// <param name="Address">Its base URL, such as <c>http://127.0.0.1:8081</c>; null if it has not been discovered yet.</param>
/// <param name="LogId">The id of its log, see <see cref="Raft.Member.LogId"/>; 0 if none is recorded.</param>
internal sealed record PeerRecord(Uri? Address, ulong LogId);
