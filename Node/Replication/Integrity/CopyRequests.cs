using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Decides which snapshot this node requests next, and from whom (ADR 44). One that lets it follow the log comes first. Then it asks for
/// its missing databases one by one, each from a peer that has no doubt about its own file. Thread safe.
/// </summary>
/// <param name="keptLogBytes">Maximum bytes of log to keep for a copy that is on its way, or the copy's size if that is more.</param>
internal sealed partial class CopyRequests(
    DatabaseSet databases,
    ReplicaPosition position,
    HealthMonitor health,
    MemberDirectory directory,
    PeerReports reports,
    SnapshotReceiver receiver,
    long keptLogBytes,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>If nothing arrives for this long, the next donor or database gets its turn.</summary>
    private const long TurnMs = 2000;

    /// <summary>How long peers are not asked whose files may be bad. By then, they have probably been compared.</summary>
    private const long AvoidedMs = 10_000;

    private readonly Lock _lock = new();

    // The last entry that the copy of each file must include. It stays the same, or no copy that takes long to make would be new enough.
    private readonly Dictionary<string, LogIndex> _minIndexes = [];
    private readonly Dictionary<string, (IReadOnlyList<NodeId> Peers, long SinceMs)> _unfitDonors = [];
    private (string Name, NodeId Donor, long SinceMs)? _turn;
    private int _turnCount;
    private long? _lackedEntriesAtMs;

    /// <summary>Whether the leader no longer has the entries that this node needs next.</summary>
    public bool LacksEntries
    {
        get
        {
            lock (_lock)
            {
                return time.GetTickMs() - _lackedEntriesAtMs < TurnMs;
            }
        }
    }

    /// <summary>The leader no longer has the entries that this node needs next. It says so with each heartbeat.</summary>
    public void OnLacksEntries(NodeId leader, LogIndex minIndex)
    {
        lock (_lock)
        {
            _lackedEntriesAtMs = time.GetTickMs();
            minIndex = LogIndex.Max(minIndex, _minIndexes.GetValueOrDefault(DatabaseName.Cluster));
        }

        var applied = LogIndex.Min(position.Applied, position.AppliedOf(DatabaseName.HistoryQuery.Value));
        receiver.Want(leader, new(minIndex) { After = health.CanServe(DatabaseName.Cluster) ? applied : LogIndex.Zero });
    }

    /// <summary>The node has no cluster's file, and needs a snapshot of all files that includes an entry.</summary>
    public void WantAll(LogIndex minIndex)
    {
        lock (_lock)
        {
            _minIndexes.Clear();
            (_minIndexes[DatabaseName.Cluster], _turn) = (minIndex, null);
        }
    }

    /// <summary>Names peers that were outvoted together with this node, and may not know it yet.</summary>
    public void Avoid(string name, IReadOnlyList<NodeId> peers)
    {
        lock (_lock)
        {
            _unfitDonors[name] = (peers, time.GetTickMs());
        }
    }

    /// <summary>Whether an offer is of use.</summary>
    public bool Accepts(SnapshotOffer offer)
    {
        lock (_lock)
        {
            return _minIndexes.TryGetValue(offer.Database ?? DatabaseName.Cluster, out var min)
                ? offer.Index >= min
                : offer.Database is null;
        }
    }

    /// <summary>A snapshot was installed or rejected.</summary>
    public void Done(ReceivedSnapshot snapshot, bool isInstalled)
    {
        lock (_lock)
        {
            var name = snapshot.Database ?? DatabaseName.Cluster;
            if (snapshot.Database is not null)
            {
                _minIndexes.Remove(name);
            }
            else if (isInstalled)
            {
                _minIndexes.Clear();
                _lackedEntriesAtMs = null;
            }

            if (isInstalled)
            {
                // If the copy of an unconfirmed file turns out to be bad, its donor would send the same again at once.
                var isSuspect = _turn?.Name == name && snapshot.Parts.Any(part => part.Origin != 0);
                _unfitDonors[name] = (isSuspect ? [_turn!.Value.Donor] : [], time.GetTickMs());
            }

            // After a failure, the turn lasts, so that a copy which cannot be installed is not made again and again at full speed.
            _turn = isInstalled ? null : _turn;
        }

        receiver.Finished();
    }

    /// <summary>The log must keep all entries after this one, for copies that will need them; null if there is no such copy.</summary>
    /// <param name="logBytes">The current size of the log. If it is too large, nothing is kept.</param>
    /// <param name="baseIndex">The log has the entries after this one. A copy from before it is of no use any more.</param>
    public LogIndex? KeepLogAfter(long logBytes, LogIndex baseIndex)
    {
        var isTooLarge = logBytes > Math.Max(keptLogBytes, receiver.Progress?.Total ?? 0);
        lock (_lock)
        {
            foreach (var (name, min) in _minIndexes.Where(wanted => wanted.Key != DatabaseName.Cluster))
            {
                _ = (min < baseIndex || !databases.Missing.Contains(name)) && _minIndexes.Remove(name);
            }

            return isTooLarge || _minIndexes.Count == 0 ? null : _minIndexes.Values.Min();
        }
    }

    /// <summary>What is being done to get a file, as a sentence.</summary>
    public string Describe(string name)
    {
        lock (_lock)
        {
            return _turn is var (current, donor, _) && current == name
                ? receiver.Progress is var (arrived, total)
                    ? FormattableString.Invariant($"{arrived} of {total} bytes have arrived.")
                    : $"Requesting a copy from node {donor}."
                : FindDonors(name).Any()
                    ? "It waits for other copies."
                    : name == DatabaseName.Cluster
                        ? "No node with a good copy can be reached; retrying."
                        : "No node with a good copy can be reached; retrying. If there is none, restore or drop the database.";
        }
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        if (LacksEntries && health.CanServe(DatabaseName.Cluster))
        {
            return;
        }

        var isArriving = receiver.Progress is not null;
        (NodeId Donor, SnapshotRequest Request) next;
        lock (_lock)
        {
            var now = time.GetTickMs();
            if (_turn is not var (name, donor, sinceMs) || !FindDonors(name).Contains(donor) || (!isArriving && now - sinceMs >= TurnMs))
            {
                var last = _turn;
                _turn = ChooseTurn(now);
                if (_turn is not var (chosen, asked, _))
                {
                    return;
                }

                (name, donor) = (chosen, asked);
                if ((name, donor) != (last?.Name, last?.Donor))
                {
                    LogAsks(name == DatabaseName.Cluster ? "all databases" : $"the database \"{name}\"", donor);
                }
            }

            // After a start, the cluster's file may have operations that the lanes have not reached again, and will skip.
            _minIndexes.TryAdd(name, LogIndex.Max(position.Dispatched, new(databases.PositionOf(DatabaseName.Cluster))));
            next = (donor, new(_minIndexes[name], name == DatabaseName.Cluster ? null : name));
        }

        // Repeated while a snapshot arrives, so that a sender that stopped responding is replaced.
        receiver.Want(next.Donor, next.Request);
    }

    /// <summary>The caller holds the lock.</summary>
    private (string, NodeId, long)? ChooseTurn(long nowMs)
    {
        var wanted = _minIndexes.ContainsKey(DatabaseName.Cluster) ? [DatabaseName.Cluster] : databases.Missing.All.Keys;
        (string Name, NodeId Donor)[] turns =
        [
            .. wanted.Where(name => !health.Of(name).IsBeyondRepair).SelectMany(name => FindDonors(name).Select(donor => (name, donor))),
        ];
        return turns.Length > 0 && turns[_turnCount++ % turns.Length] is var (name, donor) ? (name, donor, nowMs) : null;
    }

    /// <summary>The caller holds the lock.</summary>
    private IEnumerable<NodeId> FindDonors(string name)
    {
        var avoided = _unfitDonors.TryGetValue(name, out var unfit) && time.GetTickMs() - unfit.SinceMs < AvoidedMs ? unfit.Peers : [];
        return directory.Peers.Where(peer => reports.IsTrusted(peer, name)).Except(avoided).Order();
    }

    [LoggerMessage(EventId = 427, Level = LogLevel.Information, Message = "Repair: requesting a copy of {What} from node {Peer}.")]
    private partial void LogAsks(string what, NodeId peer);
}
