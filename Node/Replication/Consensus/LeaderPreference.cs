using DistDb.Node.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Consensus;

/// <summary>
/// Which voters should lead: those with the fewest suspect files, because they execute no writes to those, and of these, those with
/// room on their disk. Thread safe.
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
    public bool HasLowPriority => HasMoreTrouble || LacksRoom || HasWorseDisk;

    /// <summary>Whether another voter has fewer suspect files.</summary>
    public bool HasMoreTrouble => health.Trouble is > 0 and var own && OtherVoters.Any(voter => reports.TroubleOf(voter) < own);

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

    /// <summary>Whether this node's disk hangs, and another voter can take over.</summary>
    public bool HasWorseDisk => disk.Watch.IsHanging && OtherVoters.Any(voter => reports.TroubleOf(voter) < NodeReport.CannotLead);

    private IEnumerable<NodeId> OtherVoters => directory.Membership.Voters.Where(voter => voter != self);

    private IEnumerable<NodeId> TrustedVoters =>
        OtherVoters.Where(voter => reports.TroubleOf(voter) <= Math.Min(health.Trouble, int.MaxValue - 1));

    /// <summary>How good a leader a peer is; higher is better.</summary>
    public (int, int) RankOf(NodeId peer) => (-reports.TroubleOf(peer), (int)FitnessOf(peer));

    private static Fitness FitnessOf(DiskRoom room) =>
        room.BytesFor(DiskUse.Cleanup) <= 0 ? Fitness.Stuck
        : room.IsFull ? Fitness.Full
        : room.BytesFor(DiskUse.Temporary) <= 0 ? Fitness.NearlyFull
        : Fitness.Roomy;

    private Fitness FitnessOf(NodeId peer) => reports.DiskOf(peer) is { } report ? FitnessOf(report.ToRoom(peer)) : Fitness.Stuck;
}
