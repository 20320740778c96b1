using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// Decides which voters should lead. It prefers those with the fewest suspect files, because a leader cannot execute writes to a suspect
/// file. Among these, it prefers voters that have free disk space and have caught up with the log. Thread safe, except for
/// <see cref="Sweep"/>.
/// </summary>
internal sealed class LeaderPreference(
    NodeId self,
    HealthMonitor health,
    DiskAccount disk,
    MemberDirectory directory,
    PeerReports reports,
    TimeProvider time
)
{
    /// <summary>A node is behind if it has not executed an entry this long after it has learned of the commit.</summary>
    private const long BehindMs = 1000;

    // The commit index at the sweeps of the last second, oldest first, and the last one before that.
    private readonly Queue<(long AtMs, LogIndex Index)> _recentCommits = [];
    private LogIndex _due;
    private volatile bool _isBehind;

    private enum Fitness
    {
        /// <summary>The disk is too full even for a <c>DELETE</c>.</summary>
        Stuck,
        Full,
        NearlyFull,
        Roomy,
    }

    /// <summary>Whether another voter should lead instead of this node.</summary>
    public bool HasLowPriority => HasMoreTrouble || LacksRoom || HasWorseDisk || IsOutpaced;

    /// <summary>Whether this node has a backlog of committed entries. As the leader, it could not write to their databases yet.</summary>
    public bool IsBehind => _isBehind;

    /// <summary>Whether this node is behind, and an equally good voter is not.</summary>
    public bool IsOutpaced => IsBehind && TrustedVoters.Any(voter => !reports.IsBehind(voter) && FitnessOf(voter) >= FitnessOf(disk.Room));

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
    public (int, int, bool) RankOf(NodeId peer) => (-reports.TroubleOf(peer), (int)FitnessOf(peer), !reports.IsBehind(peer));

    /// <summary>Whether a node is another voter that would have no reason to pass leadership on.</summary>
    public bool IsFit(NodeId node) => OtherVoters.Contains(node) && RankOf(node) == (0, (int)Fitness.Roomy, true);

    /// <summary>Updates <see cref="IsBehind"/>. Called every few dozen milliseconds.</summary>
    /// <param name="reached">The last entry that all lanes have applied, or have deferred on purpose.</param>
    public void Sweep(LogIndex committed, LogIndex reached)
    {
        var now = time.GetTickMs();
        _recentCommits.Enqueue((now, committed));
        while (now - _recentCommits.Peek().AtMs >= BehindMs)
        {
            _due = _recentCommits.Dequeue().Index;
        }

        _isBehind = reached < _due;
    }

    private static Fitness FitnessOf(DiskRoom room) =>
        room.BytesFor(DiskUse.Cleanup) <= 0 ? Fitness.Stuck
        : room.IsFull ? Fitness.Full
        : room.BytesFor(DiskUse.Temporary) <= 0 ? Fitness.NearlyFull
        : Fitness.Roomy;

    private Fitness FitnessOf(NodeId peer) => reports.DiskOf(peer) is { } report ? FitnessOf(report.ToRoom(peer)) : Fitness.Stuck;
}
