using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes;

/// <summary>Receives the writes and lock requests of all nodes at the leader, and queues them for their lanes. Thread safe.</summary>
/// <param name="send">Sends a message to a node, which may be this one.</param>
internal sealed partial class LeaderWrites(
    RaftLoop raft,
    RaftStorage log,
    WriteQueue queue,
    WriteScheduler scheduler,
    LockTable locks,
    ResumptionWait resumptions,
    Action<NodeId, PeerMessage> send,
    Authority authority,
    DiskMonitor disks,
    LeaderPreference preference,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>A new leader would execute a running write again, so leadership stays while a write is this old.</summary>
    private const long RepeatableMs = 1000;

    private readonly WriteOrigins _origins = new(time);

    /// <summary>At the leader, the number and approximate bytes of writes that wait to be executed; zero at other nodes.</summary>
    public (int Writes, long Bytes) QueueSize => queue.Size;

    /// <summary>Queues a write, if this node is the leader and has not received it before.</summary>
    public void Enqueue(ForwardedWrite write)
    {
        _origins.Add(write.Command);
        if (scheduler.Enqueue(Receive(write)) is { } refusal)
        {
            send(new(write.Command.Id.Node), new WriteRefused(write.Command.Id, write.Term, refusal));
        }
    }

    /// <inheritdoc cref="LockTable.Receive"/>
    public void Enqueue(NodeId from, LockRequest request)
    {
        var asOf = log.LastIndex.Value;
        locks.Receive(from, request.Target is { AsOf: null } target ? request with { Target = target with { AsOf = asOf } } : request);

        // This comes last, so that a lock holder has its place in the queue before the waiting writers may run.
        resumptions.Received(from, request);
    }

    /// <inheritdoc cref="WriteScheduler.LeadershipChanged"/>
    public void LeadershipChanged(Leadership leadership)
    {
        resumptions.LeadershipChanged(leadership);
        scheduler.LeadershipChanged(leadership);
        locks.Lead(leadership.IsLeader ? leadership.Term : null);
    }

    /// <summary>On the leader, the writes and transactions that wait or run.</summary>
    public IEnumerable<ActivityItem> List() => queue.List().Concat(locks.List());

    /// <inheritdoc cref="WriteQueue.Cancel"/>
    public bool Cancel(string id) => queue.Cancel(id);

    /// <summary>On the leader, the databases in which a write or lock request has waited for at least a second.</summary>
    public List<BlockedWrites> FindBlocked() => queue.FindBlocked(TimeSpan.FromSeconds(1));

    /// <summary>
    /// Ends the writes and transactions that have timed out or whose token is no longer valid, even while their lanes are busy.
    /// </summary>
    /// <param name="tailBytes">The bytes of entries that the log keeps for nodes which are away.</param>
    public void Sweep(long tailBytes)
    {
        resumptions.Sweep();
        var ended = scheduler.MayAuthorize ? queue.RefuseEnded(authority.Check) : [];
        var isStalled = disks.Room.IsStalled;
        foreach (var (id, term, failure) in ended.Concat(scheduler.Sweep(log.EntryBytes, isStalled, tailBytes)))
        {
            // If a write timed out because its lane is waiting for disk space, the error should report that cause.
            var full = isStalled && failure.Code == FailureCode.Timeout ? disks.RefusalOfAll() : null;
            send(new(id.Node), new WriteRefused(id, term, full ?? failure));
        }

        locks.Sweep();
        if (_origins.Choose(ShouldLead) is { } writer)
        {
            LogFollowsWrites(writer.Value);
            _ = raft.TransferLeadershipAsync(writer);
        }
    }

    private bool ShouldLead(NodeId node) =>
        raft.Leadership.IsLeader && preference.IsFit(node) && queue.List().All(write => write.AgeMs < RepeatableMs);

    [LoggerMessage(
        EventId = 491,
        Level = LogLevel.Information,
        Message = "Transferring leadership to node {Node}, because nearly all writes are its transactions, which are faster on the leader."
    )]
    private partial void LogFollowsWrites(int node);

    /// <summary>Binds a write to the database that currently has its name, before the write is queued.</summary>
    private ForwardedWrite Receive(ForwardedWrite write) =>
        // While the write waits, its database may be dropped, and the name given to another tenant.
        write.Command.AsOf
            is null
            ? write with
            {
                Command = write.Command with { AsOf = log.LastIndex.Value },
            }
            : write;
}
