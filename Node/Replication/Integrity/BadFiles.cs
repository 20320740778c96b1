using DistDb.Node.Raft;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Integrity;

/// <summary>Takes a file out of service: for clients, for peers that copy it, and for its lane. Thread safe.</summary>
internal sealed class BadFiles(
    HealthMonitor health,
    WriteScheduler scheduler,
    CopyRequests requests,
    SnapshotSender sender,
    TimeProvider time
)
{
    /// <summary>A comparison has outvoted a file. It stays in place, but no peer may copy it.</summary>
    public void MarkOutvoted(string name)
    {
        health.Update(name, file => file.FoundDifferent());
        sender.Discard(name);
    }

    /// <summary>Refuses clients and peers a file from now on.</summary>
    public void MarkBad(string name, string reason, bool isOutdated = false)
    {
        health.Update(name, file => file.MustBeReplaced(reason, time.GetUtcNow(), isOutdated));

        // A peer may be fetching this file right now. The transfer must end, or the damage would spread to that node.
        sender.Discard(name);
    }

    /// <summary>Has a file replaced, unless that has begun. Thread safe.</summary>
    /// <param name="name">The file.</param>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <param name="unfitDonors">The nodes whose files may be just as bad.</param>
    /// <param name="isObsolete">See <see cref="RepairRequest.IsObsolete"/>.</param>
    public void Discard(string name, string reason, IReadOnlyList<NodeId> unfitDonors, bool isObsolete = false)
    {
        if (health.Of(name).State != ContentState.BeingReplaced)
        {
            // With five voters, two nodes can be outvoted together. The other one may not know it yet, and would hand out its bad file.
            requests.Avoid(name, unfitDonors);
            MarkBad(name, reason);
            scheduler.Repair(new(reason, name) { IsObsolete = isObsolete });
        }
    }
}
