using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Decides which snapshot this node requests next and from whom, and which one it installs (ADR 44). The cluster's file comes first,
/// because it lets the node follow the log. Then it asks for its missing databases one by one, each from a peer that has no doubt about its
/// own file. Thread safe.
/// </summary>
/// <param name="install">Has a snapshot installed or rejected. <see cref="Done"/> must follow.</param>
/// <param name="isReadReplica">Whether no majority needs this node; see <see cref="CopiesFirst"/>.</param>
internal sealed partial class CopyRequests(
    NodeId self,
    DatabaseSet databases,
    ReplicaPosition position,
    HealthMonitor health,
    MemberDirectory directory,
    PeerReports reports,
    SnapshotReceiver receiver,
    Action<ReceivedSnapshot> install,
    bool isReadReplica,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>If nothing arrives for this long, the next donor or database gets its turn.</summary>
    private const long TurnMs = 2000;

    /// <summary>How long peers are not asked whose files may be bad. By then, they have probably been compared.</summary>
    private const long AvoidedMs = 10_000;

    /// <summary>If no copy makes progress for this long, something is wrong, or a database that is copied first was dropped.</summary>
    private const long PatienceMs = 10_000;

    /// <summary>How often the log may outrun the copies that are fetched first, before this node follows the log without them.</summary>
    private const int OutrunCountMax = 3;

    /// <summary>No more copies are fetched while this many wait, because each needs room beside its outdated file.</summary>
    private const int ArrivedMax = 2;

    private readonly Lock _lock = new();

    // The last entry that the copy of each file must include. It stays the same, or no offer that is long on its way would be new enough.
    private readonly Dictionary<string, LogIndex> _minIndexes = [];
    private readonly Dictionary<string, (IReadOnlyList<NodeId> Peers, long SinceMs)> _unfitDonors = [];
    private readonly Dictionary<NodeId, long> _silentAtMs = [];

    // The files whose turn has not come yet in this round.
    private Queue<string> _round = [];
    private Turn? _turn;
    private long _pausedUntilMs = long.MinValue;

    // In the order of their installation. Only the first one may be in progress.
    private readonly OrderedDictionary<string, ReceivedSnapshot> _arrived = [];
    private bool _isInstalling;
    private long _busyAtMs = time.GetTickMs();
    private volatile bool _isStalled;

    // The leader's last word about entries that it no longer has.
    private (LogIndex BaseIndex, long AtMs)? _lacked;
    private long _progressAtMs;
    private int _outrunCount;

    /// <summary>Whether the leader no longer has the entries that this node needs next.</summary>
    public bool LacksEntries
    {
        get
        {
            lock (_lock)
            {
                return time.GetTickMs() - _lacked?.AtMs < TurnMs;
            }
        }
    }

    /// <summary>Whether databases are missing, and no copy has made progress for a while.</summary>
    public bool IsStalled => _isStalled;

    /// <summary>The file that is being fetched or installed, or null.</summary>
    public string? Current
    {
        get
        {
            lock (_lock)
            {
                return _turn?.Name ?? _arrived.Keys.FirstOrDefault();
            }
        }
    }

    /// <summary>The leader no longer has the entries that this node needs next. It says so with each heartbeat.</summary>
    public void OnLacksEntries(NodeId leader, LogIndex baseIndex)
    {
        lock (_lock)
        {
            _lacked = (baseIndex, time.GetTickMs());
            if (_arrived.ContainsKey(DatabaseName.Cluster) || time.GetTickMs() < _pausedUntilMs)
            {
                return;
            }

            baseIndex = LogIndex.Max(baseIndex, _minIndexes.GetValueOrDefault(DatabaseName.Cluster));
        }

        receiver.Want(leader, new(baseIndex));
    }

    /// <summary>The node has no files, and needs a cluster's file that includes an entry.</summary>
    public void WantAll(LogIndex minIndex)
    {
        lock (_lock)
        {
            Forget();
            _minIndexes[DatabaseName.Cluster] = minIndex;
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
            return !_arrived.ContainsKey(offer.Database)
                && (_minIndexes.TryGetValue(offer.Database, out var min) ? offer.Index >= min : offer.Database == DatabaseName.Cluster);
        }
    }

    /// <summary>A snapshot has arrived. The next one is fetched while it is installed.</summary>
    public void OnReceived(ReceivedSnapshot snapshot)
    {
        bool isNew;
        lock (_lock)
        {
            isNew = _arrived.TryAdd(snapshot.Database, snapshot);
            _round = snapshot.IsOfCluster ? [] : _round;
            (_turn, _progressAtMs, _busyAtMs) = (null, time.GetTickMs(), time.GetTickMs());
        }

        Delete(isNew ? [] : [snapshot]);
        Sweep();
    }

    /// <summary>A snapshot was installed or rejected.</summary>
    public void Done(ReceivedSnapshot snapshot, bool isInstalled)
    {
        lock (_lock)
        {
            _isInstalling = false;
            _arrived.Remove(snapshot.Database);
            if (!snapshot.IsOfCluster)
            {
                _minIndexes.Remove(snapshot.Database);
            }
            else if (isInstalled)
            {
                Forget();
                (_lacked, _outrunCount) = (null, 0);
            }

            if (!isInstalled)
            {
                // A copy that cannot be installed must not be sent again and again at full speed.
                _pausedUntilMs = LacksEntries && !snapshot.IsOfCluster ? _pausedUntilMs : time.GetTickMs() + (TurnMs / 4);
            }
            else if (snapshot.Origin != 0)
            {
                // If the copy of an unconfirmed file turns out to be bad, its donor would send the same again at once.
                _unfitDonors[snapshot.Database] = ([snapshot.From], time.GetTickMs());
            }
            else
            {
                _unfitDonors.Remove(snapshot.Database);
            }
        }

        Sweep();
    }

    /// <summary>The log must keep all entries after this one, for copies that will need them; null if there is no such copy.</summary>
    /// <param name="logBytes">The current size of the log.</param>
    /// <param name="logBytesMax">Nothing is kept if the log is larger than this, and than the copy that is on its way.</param>
    /// <param name="baseIndex">The log has the entries after this one. A copy from before it is of no use any more.</param>
    public LogIndex? KeepLogAfter(long logBytes, long logBytesMax, LogIndex baseIndex)
    {
        var isTooLarge = logBytes > Math.Max(logBytesMax, receiver.Progress?.Total ?? 0);
        lock (_lock)
        {
            foreach (var (name, min) in _minIndexes.Where(wanted => wanted.Key != DatabaseName.Cluster))
            {
                _ = (min < baseIndex || !(IsWanted(name) || _arrived.ContainsKey(name))) && _minIndexes.Remove(name);
            }

            var kept = _minIndexes.Values.Where(_ => !isTooLarge).Concat(_arrived.Values.Select(snapshot => snapshot.Index));
            return kept.Min(index => (LogIndex?)index);
        }
    }

    /// <summary>What is being done to get a file, as a sentence.</summary>
    public string Describe(string name)
    {
        var (progress, failure) = (receiver.Progress, receiver.Failure);
        lock (_lock)
        {
            return _arrived.ContainsKey(name) ? "Its copy has arrived, and is being installed."
                : progress is var (file, arrived, total) && file == name
                    ? $"{DiskRoom.Format(arrived)} of {DiskRoom.Format(total)} have arrived."
                : failure is not null ? failure
                : _turn?.Name == name ? $"Requesting a copy from node {_turn.Donor}."
                : FindDonors(name).Any() ? "It waits for other copies."
                : name == DatabaseName.Cluster ? "No node with a good copy can be reached; retrying."
                : "No node with a good copy can be reached; retrying. If there is none, restore or drop the database.";
        }
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        var isArriving = receiver.Progress is not null;
        List<ReceivedSnapshot> outrun = [];
        ReceivedSnapshot? due = null;
        (NodeId Donor, SnapshotRequest Request)? next = null;
        lock (_lock)
        {
            var now = time.GetTickMs();
            _progressAtMs = isArriving || !LacksEntries ? now : _progressAtMs;
            _busyAtMs = isArriving || _arrived.Count > 0 || databases.Missing.All.IsEmpty ? now : _busyAtMs;
            _isStalled = now - _busyAtMs >= PatienceMs;
            if (Deferred?.Index < _lacked?.BaseIndex)
            {
                outrun.AddRange(_arrived.Values);
                _arrived.Clear();
                Forget();
                _outrunCount++;
            }

            var deferred = Deferred is { } first && first.Positions.Keys.Any(IsWanted) ? first : null;
            if (deferred is null && !_isInstalling && _arrived.Count > 0)
            {
                (due, _isInstalling) = (_arrived.GetAt(0).Value, true);
            }

            // The leader sends the cluster's file, and the databases that are missing are known only afterwards.
            var awaitsCluster = _arrived.ContainsKey(DatabaseName.Cluster) || (LacksEntries && health.CanServe(DatabaseName.Cluster));
            _turn =
                ((awaitsCluster || _arrived.Count >= ArrivedMax) && deferred is null) || now < _pausedUntilMs
                    ? null
                    : NextTurn(isArriving, now);
            if (_turn is { Name: var name, Donor: var donor })
            {
                // After a start, the cluster's file may have operations that the lanes have not reached again, and will skip.
                var reached = LogIndex.Max(position.Dispatched, new(databases.PositionOf(DatabaseName.Cluster)));
                _minIndexes.TryAdd(name, deferred?.Index ?? reached);
                next = (donor, new(_minIndexes[name], name));
            }
        }

        Delete(outrun);
        if (due is not null)
        {
            install(due);
        }

        // Repeated while a snapshot arrives, so that a sender that stopped responding is replaced.
        if (next is var (from, request))
        {
            receiver.Want(from, request);
        }
    }

    private static void Delete(List<ReceivedSnapshot> snapshots) => snapshots.ForEach(unused => FileRemoval.DeleteFolder(unused.Folder));

    /// <summary>The cluster's file that may wait for the databases which have changed, or null. The caller holds the lock.</summary>
    private ReceivedSnapshot? Deferred =>
        !_isInstalling
        && _arrived.Values.FirstOrDefault() is { IsOfCluster: true } first
        && CopiesFirst
        && position.Applied > LogIndex.Zero
        && first.Index > position.Dispatched
        && health.CanServe(DatabaseName.Cluster)
        && _outrunCount < OutrunCountMax
        && time.GetTickMs() - _progressAtMs < PatienceMs
            ? first
            : null;

    /// <summary>
    /// Whether this node fetches the databases that have changed before it installs the cluster's file. A read replica does, so that its
    /// local reads and offline writes go on if its link fails. So does one of five or more voters, if another may lack databases too. That
    /// one may have helped to commit the snapshot's entry, which the voters with all databases may then lack. If this node led with a log
    /// that begins there, they would have to give up their files. The caller holds the lock.
    /// </summary>
    private bool CopiesFirst =>
        isReadReplica
        || (
            directory.Membership.Voters.Where(voter => voter != self).ToArray() is { Length: >= 4 } others
            && others.Any(voter => reports.HoldingsOf(voter) is not { MissingCount: 0 } has || has.Committed < _lacked?.BaseIndex)
        );

    /// <summary>Whether a copy of a file must still be fetched. The caller holds the lock.</summary>
    private bool IsWanted(string name) =>
        !_arrived.ContainsKey(name)
        && !health.Of(name).IsBeyondRepair
        && (
            _minIndexes.ContainsKey(DatabaseName.Cluster) ? name == DatabaseName.Cluster
            : Deferred is { } deferred
                ? databases.Names.Contains(name)
                    && !databases.Missing.Contains(name)
                    && deferred.Positions.GetValueOrDefault(name) > databases.PositionOf(name)
            : databases.Missing.Contains(name)
        );

    /// <summary>The caller holds the lock.</summary>
    private void Forget()
    {
        _minIndexes.Clear();
        (_round, _turn) = ([], null);
    }

    /// <summary>Continues the turn, with the next donor if nothing arrives, or begins the next file's. The caller holds the lock.</summary>
    private Turn? NextTurn(bool isArriving, long nowMs)
    {
        if (_turn is { } turn && IsWanted(turn.Name))
        {
            if (FindDonors(turn.Name).Contains(turn.Donor) && (isArriving || nowMs - turn.SinceMs < TurnMs))
            {
                return isArriving ? turn with { SinceMs = nowMs } : turn;
            }

            _silentAtMs[turn.Donor] = nowMs;
            if (Begin(turn.Name, [.. turn.Asked, turn.Donor], nowMs) is { } withOther)
            {
                return withOther;
            }
        }

        if (_round.Count == 0)
        {
            // Databases that were written lately come first, because clients probably wait for them.
            var names = Deferred?.Positions.Keys ?? databases.Missing.All.Keys.Append(DatabaseName.Cluster);
            _round = new(names.Where(IsWanted).OrderByDescending(databases.PositionOf));
        }

        while (_round.TryDequeue(out var name))
        {
            if (IsWanted(name) && Begin(name, [], nowMs) is { } next)
            {
                return next;
            }
        }

        return null;
    }

    /// <summary>The caller holds the lock.</summary>
    private Turn? Begin(string name, NodeId[] asked, long nowMs)
    {
        if (FindDonors(name).Except(asked).ToArray() is not [var donor, ..])
        {
            return null;
        }

        if ((name, donor) != (_turn?.Name, _turn?.Donor) && health.Of(name) is { Reason: not null, IsOutdated: false })
        {
            LogAsks(name == DatabaseName.Cluster ? "the cluster's file" : $"the database \"{name}\"", donor);
        }

        return new(name, donor, asked, nowMs);
    }

    /// <summary>The peers to ask, in that order. A read replica may be behind a slow link. The caller holds the lock.</summary>
    private IEnumerable<NodeId> FindDonors(string name)
    {
        var avoided = _unfitDonors.TryGetValue(name, out var unfit) && time.GetTickMs() - unfit.SinceMs < AvoidedMs ? unfit.Peers : [];
        return directory
            .Peers.Where(peer => reports.IsTrusted(peer, name))
            .Except(avoided)
            .OrderBy(peer => (!directory.Membership.IsVoter(peer), _silentAtMs.GetValueOrDefault(peer, long.MinValue), peer.Value));
    }

    [LoggerMessage(EventId = 427, Level = LogLevel.Information, Message = "Repair: requesting a copy of {What} from node {Peer}.")]
    private partial void LogAsks(string what, NodeId peer);

    /// <summary>The file that is being requested.</summary>
    /// <param name="Asked">The donors that have not sent it in this turn.</param>
    /// <param name="SinceMs">When this donor was first asked, or was last sending.</param>
    private sealed record Turn(string Name, NodeId Donor, NodeId[] Asked, long SinceMs);
}
