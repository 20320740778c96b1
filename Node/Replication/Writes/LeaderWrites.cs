using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>Where the writes and transactions of all nodes arrive at the leader, and wait for their lanes. Thread safe.</summary>
/// <param name="send">Sends a message to a node, which may be this one.</param>
internal sealed class LeaderWrites(
    RaftStorage log,
    WriteQueue queue,
    WriteScheduler scheduler,
    LeaderTransactions transactions,
    ResumptionWait resumptions,
    Action<NodeId, PeerMessage> send,
    Authority authority,
    DiskMonitor disks,
    LogRetention retention
)
{
    /// <summary>At the leader, the number and approximate bytes of writes that wait to be executed; zero at other nodes.</summary>
    public (int Writes, long Bytes) QueueSize => queue.Size;

    /// <summary>Queues a write, or a group of commits, if this node is the leader and has not received it before.</summary>
    public void Enqueue(ForwardedWrite write)
    {
        if (write.Command.Group is not null)
        {
            var refusals = queue.EnqueueGroup([Receive(write), .. write.Successors.Select(Receive)]);
            scheduler.TransactionChanged(write.Command.Lane, hasWork: false);
            if (refusals.Exists(refusal => refusal.Id == write.Command.Id))
            {
                transactions.Refused(write.Command);
            }

            refusals.ForEach(refusal => send(new(refusal.Id.Node), refusal));
        }
        else if (scheduler.Enqueue(Receive(write)) is { } refusal)
        {
            transactions.Refused(write.Command);
            send(new(write.Command.Id.Node), new WriteRefused(write.Command.Id, write.Term, refusal));
        }
    }

    /// <inheritdoc cref="LeaderTransactions.Receive"/>
    public void Enqueue(NodeId from, TransactionRequest request)
    {
        if (!request.AnnouncesResumptions)
        {
            transactions.Receive(
                from,
                request.Start is { AsOf: null } start ? request with { Start = start with { AsOf = log.LastIndex.Value } } : request
            );
        }

        // Only now, so that a lock holder has its place in the queue before the waiting writers may run.
        resumptions.Received(from, request);
    }

    /// <inheritdoc cref="WriteScheduler.LeadershipChanged"/>
    public void LeadershipChanged(Leadership leadership)
    {
        if (!leadership.IsLeader)
        {
            // First, or a statement that the scheduler interrupts would tell its node that the transaction is over.
            transactions.Lead(term: null);
        }

        resumptions.LeadershipChanged(leadership);
        scheduler.LeadershipChanged(leadership);
        transactions.Lead(leadership.IsLeader ? leadership.Term : null);
    }

    /// <summary>On the leader, the writes and transactions that wait or run.</summary>
    public IEnumerable<ActivityItem> List() => queue.List().Concat(transactions.List());

    /// <inheritdoc cref="WriteQueue.Cancel"/>
    public bool Cancel(string id) => queue.Cancel(id);

    /// <summary>On the leader, the databases in which something has waited for a second.</summary>
    public List<BlockedWrites> FindBlocked() => queue.FindBlocked(TimeSpan.FromSeconds(1));

    /// <summary>Ends the writes and transactions whose time or token has ended, even while their lanes are busy.</summary>
    public void Sweep()
    {
        resumptions.Sweep();
        var mayAuthorize = scheduler.MayAuthorize;
        var ended = mayAuthorize ? queue.RefuseEnded(authority.Check) : [];
        var isStalled = disks.Room.IsStalled;
        foreach (var (id, term, failure) in ended.Concat(scheduler.Sweep(log.EntryBytes, isStalled, retention.TailBytes)))
        {
            // A write that has timed out behind a lane without room should name that cause.
            var full = isStalled && failure.Code == FailureCode.Timeout ? disks.RefusalOfAll() : null;
            send(new(id.Node), new WriteRefused(id, term, full ?? failure));
        }

        transactions.Sweep(mayAuthorize);
    }

    /// <summary>Notes the arrival of a write, and returns the form in which it is queued.</summary>
    private ForwardedWrite Receive(ForwardedWrite write)
    {
        if (write.Command.Interactive is not null)
        {
            transactions.CommitArrived(write.Command, TimeSpan.FromMilliseconds(write.RemainingMs));
        }

        // While it waits, its database may be dropped, and the name given to another tenant.
        return write.Command.AsOf is null ? write with { Command = write.Command with { AsOf = log.LastIndex.Value } } : write;
    }
}
