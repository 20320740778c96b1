using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Repair.Snapshots;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Host;

/// <summary>Passes each message from a peer, or from this node, to the component that handles it. It has no state. Thread safe.</summary>
internal sealed partial class PeerMessageRouter(
    RaftStorage storage,
    RaftLoop raft,
    LeaderWrites writes,
    PendingWrites pending,
    NodeLocks locks,
    SnapshotReceiver receiver,
    SnapshotSender sender,
    MembershipRequests members,
    ReplicaVerifier verifier,
    CopyRequests requests,
    PeerReports reports,
    EntryClock clock,
    ILogger logger
)
{
    public void Receive(NodeId from, PeerMessage message)
    {
        switch (message)
        {
            case RaftPeerMessage { Message: var inner }:
                raft.Receive(inner);
                break;
            case ForwardedWrite write when write.Command.Id.Node == from.Value:
                writes.Enqueue(write);
                break;
            case LockRequest request:
                writes.Enqueue(from, request);
                break;
            case LockReply reply:
                locks.Receive(reply);
                break;
            case WriteRefused refused:
                pending.Refused(refused.Id, refused.Term, refused.Failure);
                break;
            case WriteDuplicate remembered:
                pending.Duplicate(remembered.Id, remembered.Term, remembered.Index, remembered.Results);
                break;
            case SnapshotRequest request:
                reports.NoteProgress(from);
                _ = sender.OfferAsync(from, request).LogFailureAsync(logger, "Offering a snapshot");
                break;
            case SnapshotChunkRequest request:
                reports.NoteProgress(from);
                _ = sender.SendChunkAsync(from, request).LogFailureAsync(logger, "Sending a snapshot");
                break;
            case SnapshotOffer offer:
                // An offer from a later term may contain entries that the leader of this node's term never had. The next offer is accepted
                // once this node knows that term.
                receiver.OnOffer(from, offer, isOfUse: offer.CreatedIn <= storage.HardState.Term && requests.Accepts(offer));
                break;
            case SnapshotChunk chunk:
                receiver.OnChunk(from, chunk);
                break;
            case MembershipRequest request:
                members.OnRequest(from, request);
                break;
            case MembershipRefused refused:
                members.OnRefused(refused);
                break;
            case VerificationMessage verification:
                verifier.Receive(from, verification);
                break;
            case NodeReport report:
                reports.Receive(from, report);
                clock.Receive(from, report.ClockMs);
                break;
            default:
                LogIgnored(from, message.GetType().Name);
                break;
        }
    }

    [LoggerMessage(
        EventId = 404,
        Level = LogLevel.Warning,
        Message = "Ignored a {Kind} from node {From}, which is not authorized to send it."
    )]
    private partial void LogIgnored(NodeId from, string kind);
}
