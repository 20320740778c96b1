using DistDb.Node.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;

namespace DistDb.Node.Replication.Consensus;

/// <summary>
/// Which voters should lead: those whose content is not in doubt, because only they execute writes, and of these, those with room on their
/// disk. Thread safe.
/// </summary>
internal sealed class LeaderPreference(NodeId self, HealthMonitor health, DiskAccount disk, MemberDirectory directory, PeerReports reports)
{
    private enum Fitness
    {
        /// <summary>It cannot even execute a <c>DELETE</c>.</summary>
        Stuck,
        Full,
        NearlyFull,
        Roomy,
    }

    /// <summary>Whether another voter should lead instead of this node.</summary>
    public bool HasLowPriority => (!health.Current.IsTrusted && TrustedVoters.Any()) || LacksRoom;

    /// <summary>
    /// Whether this node's disk is full, and another voter's is clearly better. Equal disks fill up together, and then an election would
    /// only disturb the operator who is deleting rows.
    /// </summary>
    public bool LacksRoom =>
        FitnessOf(disk.Room) switch
        {
            Fitness.Stuck => TrustedVoters.Any(voter => FitnessOf(voter) > Fitness.Stuck),
            Fitness.Full => TrustedVoters.Any(voter => FitnessOf(voter) == Fitness.Roomy),
            _ => false,
        };

    private IEnumerable<NodeId> TrustedVoters => directory.Membership.Voters.Where(v => v != self && reports.IsTrusted(v));

    /// <summary>How good a leader a peer is; higher is better.</summary>
    public int RankOf(NodeId peer) => reports.IsTrusted(peer) ? 1 + (int)FitnessOf(peer) : 0;

    private static Fitness FitnessOf(DiskRoom room) =>
        room.BytesFor(DiskUse.Cleanup) <= 0 ? Fitness.Stuck
        : room.IsFull ? Fitness.Full
        : room.BytesFor(DiskUse.Temporary) <= 0 ? Fitness.NearlyFull
        : Fitness.Roomy;

    private Fitness FitnessOf(NodeId peer) => reports.DiskOf(peer) is { } report ? FitnessOf(report.ToRoom(peer)) : Fitness.Stuck;
}
