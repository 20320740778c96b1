using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair;

/// <summary>
/// Tracks which entries and databases the members have, and thus which entries may be deleted (docs/design/integrity.md). Thread safe.
/// </summary>
internal sealed class MemberHoldings(
    bool isReadReplica,
    IPeerTransport transport,
    RaftStorage log,
    RaftLoop raft,
    DatabaseSet databases,
    MemberDirectory directory,
    PeerReports reports,
    HealthMonitor health
)
{
    /// <summary>What this node has.</summary>
    /// <remarks>A snapshot makes databases missing before it advances the log, so the indexes must be read first.</remarks>
    public Holdings Own =>
        new(raft.CommitIndex, log.LastIndex, databases.IsOpen && HasLogOfVoter ? databases.Missing.All.Count : int.MaxValue);

    private bool IsVoter => directory.Membership.IsVoter(directory.Self);

    /// <summary>
    /// Whether this node has all entries that the voters may need, and will keep them. A read replica deletes such entries, even after its
    /// last report, and may be restarted as an ordinary node. Such a node must not become a voter yet, because as the leader it would make
    /// other nodes give up their files.
    /// </summary>
    private bool HasLogOfVoter => IsVoter || (!isReadReplica && log.BaseIndex <= FindDispensableByVoters());

    /// <summary>Whether this node has missed changes of a database that it can expect to get from a peer.</summary>
    public bool AwaitsCopies =>
        health.OutdatedCount > 0 && databases.Missing.All.Any(file => file.Value.IsOutdated && MayBeAtPeer(file.Key));

    /// <summary>The entry after which the slowest peer that is catching up needs the log; null if none does.</summary>
    public LogIndex? CatchUpFrom => directory.Peers.Min(reports.CatchesUpFrom);

    /// <summary>
    /// The last entry that may be deleted without risking data if a voter is lost. A voter that needs a deleted entry gives up its files of
    /// the databases that have changed. Therefore a majority must have the entry and all databases, or every voter must have it. That
    /// includes a voter that seems too far behind to use this log, because it may have made progress since its last report.
    /// </summary>
    /// <param name="voters">What each voter has at least; null if that is unknown.</param>
    public static LogIndex FindDispensable(IReadOnlyList<Holdings?> voters)
    {
        var ofMajority = Quorum.Reached([.. voters.Select(voter => voter is { MissingCount: 0 } has ? has.Committed.Value : 0)]);
        return new(Math.Max(ofMajority, voters.Min(voter => voter?.Committed.Value ?? 0)));
    }

    /// <summary>
    /// The last dispensable entry, given the current voters; null on a read replica, which never leads, and may not reach a majority. A
    /// learner applies the same rule as a voter, because it will become one.
    /// </summary>
    public LogIndex? FindDispensable() => isReadReplica ? null : FindDispensableByVoters();

    /// <summary>
    /// The entry after which a peer's log must begin when it installs a snapshot from this node. Skipping an entry is equivalent to
    /// deleting it, so the same rule applies as to this node's log.
    /// </summary>
    /// <param name="peer">The receiver.</param>
    /// <returns>At most the snapshot's entry; null if this node may have deleted entries that the peer must keep.</returns>
    public LogIndex? FindBaseFor(NodeId peer, LogIndex index)
    {
        if (transport.IdentityOf(peer) is { IsReadReplica: true })
        {
            return index;
        }

        // Just after startup, this node has no reports yet. However, entries that a voter has already deleted were dispensable.
        var (dispensable, deleted) = (FindDispensableByVoters(), log.BaseIndex);
        return !IsVoter && deleted > dispensable ? null : LogIndex.Min(index, LogIndex.Max(dispensable, deleted));
    }

    /// <summary>
    /// Whether another node may have a good file of a database. A voter that does not respond may have one, because it could be restarting,
    /// or this node could have just started.
    /// </summary>
    public bool MayBeAtPeer(string database) =>
        directory.Peers.Any(peer =>
            (directory.Membership.IsVoter(peer) || reports.IsTrusted(peer, database)) && !reports.ReportsLossOf(peer, database)
        );

    private LogIndex FindDispensableByVoters() =>
        directory.Membership.Voters.Select(voter => voter == directory.Self ? Own : reports.HoldingsOf(voter)).ToList() is [_, ..] voters
            ? FindDispensable(voters)
            : LogIndex.Zero;
}
