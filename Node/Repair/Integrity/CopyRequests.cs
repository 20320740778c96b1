using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Snapshots;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Decides which snapshot this node requests next and from whom, and which one it installs (docs/design/integrity.md). The cluster's file
/// comes first, because it lets the node follow the log. Then it asks for its missing, stopped and damaged databases one by one, each from
/// a peer that trusts its own file. Thread safe.
/// </summary>
internal sealed class CopyRequests(
    DatabaseSet databases,
    ReplicaPosition position,
    HealthMonitor health,
    SnapshotReceiver receiver,
    CopyTurns turns,
    SnapshotDeferral deferral,
    TimeProvider time
)
{
    /// <summary>The pause after a copy that could not be installed. Without it, the copy would be resent in a tight loop.</summary>
    private const long PauseMs = 500;

    /// <summary>
    /// No more copies are fetched while this many wait to be installed, because each needs disk space in addition to its outdated file.
    /// </summary>
    private const int ArrivedMax = 2;

    private readonly Lock _lock = new();

    // The last entry that the copy of each file must include. The index is fixed, because otherwise an offer that takes a long time to
    // arrive would never be recent enough.
    private readonly Dictionary<string, LogIndex> _minIndexes = [];
    private long _pausedUntilMs = long.MinValue;

    // The copies that have arrived, in installation order. Only the first may be in the process of being installed.
    private readonly OrderedDictionary<string, ReceivedSnapshot> _arrived = [];
    private bool _isInstalling;
    private long _busyAtMs = time.GetTickMs();

    /// <summary>Whether the leader no longer has the entries that this node needs next.</summary>
    public bool LacksEntries
    {
        get
        {
            lock (_lock)
            {
                return deferral.LacksEntries;
            }
        }
    }

    /// <summary>Whether databases are missing, and no copy has made progress for a while.</summary>
    public bool IsStalled => time.GetTickMs() - Interlocked.Read(ref _busyAtMs) >= SnapshotDeferral.PatienceMs;

    /// <summary>Hands over a snapshot to be installed or rejected. A call to <see cref="Done"/> must follow.</summary>
    public event Action<ReceivedSnapshot>? Due;

    /// <summary>The file that is being fetched or installed, or null.</summary>
    public string? Current
    {
        get
        {
            lock (_lock)
            {
                return turns.Current?.Name ?? _arrived.Keys.FirstOrDefault();
            }
        }
    }

    /// <summary>The databases whose files stay in place until their copies have arrived.</summary>
    private IEnumerable<string> Kept => health.Faulty.Where(file => file.Value.AwaitsReplacement).Select(file => file.Key);

    /// <summary>Handles the leader's report, sent with each heartbeat, that it no longer has this node's next entries.</summary>
    public void OnLacksEntries(NodeId leader, LogIndex baseIndex)
    {
        lock (_lock)
        {
            deferral.OnLacksEntries(baseIndex);
            if (_arrived.ContainsKey(DatabaseName.Cluster) || time.GetTickMs() < _pausedUntilMs)
            {
                return;
            }

            baseIndex = LogIndex.Max(baseIndex, _minIndexes.GetValueOrDefault(DatabaseName.Cluster));
        }

        receiver.Want(leader, new(baseIndex));
    }

    /// <summary>Requests a copy of the cluster's file that includes the given entry, because the node has no files.</summary>
    public void WantAll(LogIndex minIndex)
    {
        lock (_lock)
        {
            Forget();
            _minIndexes[DatabaseName.Cluster] = minIndex;
        }
    }

    /// <summary>Whether this node needs the snapshot that a peer offers.</summary>
    public bool Accepts(SnapshotOffer offer)
    {
        lock (_lock)
        {
            return !_arrived.ContainsKey(offer.Database)
                && (_minIndexes.TryGetValue(offer.Database, out var min) ? offer.Index >= min : offer.Database == DatabaseName.Cluster);
        }
    }

    /// <summary>Queues a received snapshot for installation. The next snapshot is fetched in the meantime.</summary>
    public void OnReceived(ReceivedSnapshot snapshot)
    {
        bool isNew;
        lock (_lock)
        {
            isNew = _arrived.TryAdd(snapshot.Database, snapshot);
            _busyAtMs = time.GetTickMs();
            turns.End(endsRound: snapshot.IsOfCluster);
            turns.OnDelivered(snapshot.From);
            deferral.OnProgress();
        }

        Delete(isNew ? [] : [snapshot]);
        Sweep();
    }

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
                deferral.OnInstalled();
            }

            if (isInstalled)
            {
                // If the copy of an unconfirmed file turns out to be bad, its donor would send the same again at once.
                turns.Avoid(snapshot.Database, snapshot.IsConfirmed ? null : snapshot.From);
            }
            else if (snapshot.IsOfCluster || !deferral.LacksEntries)
            {
                _pausedUntilMs = time.GetTickMs() + PauseMs;
            }
        }

        Sweep();
    }

    /// <summary>
    /// Returns the index after which the log must keep all entries, because they will be applied to a requested copy; null if there is no
    /// such copy.</summary>
    /// <param name="logBytesMax">Nothing is kept if the log is larger than both this limit and the copy that is being transferred.</param>
    /// <param name="baseIndex">The log contains the entries after this index. An older copy can no longer catch up.</param>
    public LogIndex? KeepLogAfter(long logBytes, long logBytesMax, LogIndex baseIndex)
    {
        var isTooLarge = logBytes > Math.Max(logBytesMax, receiver.Progress?.Total ?? 0);
        lock (_lock)
        {
            var deferred = FindDeferred();
            foreach (var (name, min) in _minIndexes.Where(wanted => wanted.Key != DatabaseName.Cluster))
            {
                if (min < baseIndex || !(IsWanted(name, deferred) || _arrived.ContainsKey(name)))
                {
                    _minIndexes.Remove(name);
                }
            }

            var kept = _minIndexes.Values.Where(_ => !isTooLarge).Concat(_arrived.Values.Select(snapshot => snapshot.Index));
            return kept.Min(index => (LogIndex?)index);
        }
    }

    /// <summary>Describes the progress of fetching a file, as a sentence.</summary>
    public string Describe(string name)
    {
        var (progress, failure) = (receiver.Progress, receiver.Failure);
        lock (_lock)
        {
            return _arrived.ContainsKey(name) ? "Its copy has arrived, and is being installed."
                : progress is var (file, arrived, total) && file == name
                    ? $"{DiskRoom.Format(arrived)} of {DiskRoom.Format(total)} have arrived."
                : failure is not null ? failure
                : turns.Current?.Name == name ? $"Requesting a copy from node {turns.Current.Donor}."
                : turns.FindDonors(name).Any() ? "It waits for other copies."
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
        (NodeId Donor, SnapshotRequest Request)? next;
        lock (_lock)
        {
            if (isArriving || !deferral.LacksEntries)
            {
                deferral.OnProgress();
            }

            if (isArriving || _arrived.Count > 0 || (databases.Missing.All.IsEmpty && !Kept.Any()))
            {
                _busyAtMs = time.GetTickMs();
            }

            if (FindDeferred() is { } old && deferral.NoteIfOutrun(old.Index))
            {
                outrun.AddRange(_arrived.Values);
                _arrived.Clear();
                Forget();
            }

            var deferred = FindDeferred() is { } first && first.Positions.Keys.Any(name => IsWanted(name, first)) ? first : null;
            if (deferred is null && !_isInstalling && _arrived.Count > 0)
            {
                (due, _isInstalling) = (_arrived.GetAt(0).Value, true);
            }

            next = NextRequest(deferred, isArriving);
        }

        Delete(outrun);
        if (due is not null)
        {
            Due?.Invoke(due);
        }

        // Repeated while a snapshot arrives, so that a sender that stopped responding is replaced.
        if (next is var (from, request))
        {
            receiver.Want(from, request);
        }
    }

    private static void Delete(List<ReceivedSnapshot> snapshots) => snapshots.ForEach(unused => FileRemoval.DeleteFolder(unused.Folder));

    /// <summary>The request that is due and its donor, or null. The caller holds the lock.</summary>
    private (NodeId Donor, SnapshotRequest Request)? NextRequest(ReceivedSnapshot? deferred, bool isArriving)
    {
        // Wait for the cluster's file from the leader first, because it determines which databases are missing.
        var awaitsCluster = _arrived.ContainsKey(DatabaseName.Cluster) || (deferral.LacksEntries && health.CanServe(DatabaseName.Cluster));
        if (((awaitsCluster || _arrived.Count >= ArrivedMax) && deferred is null) || time.GetTickMs() < _pausedUntilMs)
        {
            turns.End();
            return null;
        }

        // Recently written databases come first, because clients are probably waiting for them.
        bool IsWantedNow(string name) => IsWanted(name, deferred);
        var names = deferred?.Positions.Keys ?? databases.Missing.All.Keys.Concat(Kept).Append(DatabaseName.Cluster);
        turns.Advance(isArriving, IsWantedNow, round: names.Where(IsWantedNow).OrderByDescending(databases.PositionOf));
        if (turns.Current is not { } turn)
        {
            return null;
        }

        // After a start, the cluster's file may already contain operations that the lanes have not reached yet, and will skip.
        var reached = LogIndex.Max(position.Dispatched, new(databases.PositionOf(DatabaseName.Cluster)));
        _minIndexes.TryAdd(turn.Name, deferred?.Index ?? reached);
        return (turn.Donor, new(_minIndexes[turn.Name], turn.Name));
    }

    /// <summary>The received cluster's file, if its installation may wait for the changed databases. The caller holds the lock.</summary>
    private ReceivedSnapshot? FindDeferred() =>
        !_isInstalling
        && _arrived.Values.FirstOrDefault() is { IsOfCluster: true } first
        && deferral.Applies
        && position.Applied > LogIndex.Zero
        && first.Index > position.Dispatched
        && health.CanServe(DatabaseName.Cluster)
            ? first
            : null;

    /// <summary>Whether a copy of a file must still be fetched. The caller holds the lock.</summary>
    /// <param name="deferred">The result of <see cref="FindDeferred"/>.</param>
    private bool IsWanted(string name, ReceivedSnapshot? deferred)
    {
        if (_arrived.ContainsKey(name) || health.Of(name).IsBeyondRepair)
        {
            return false;
        }

        if (_minIndexes.ContainsKey(DatabaseName.Cluster))
        {
            return name == DatabaseName.Cluster;
        }

        return deferred is null
            ? databases.Missing.Contains(name) || health.Of(name).AwaitsReplacement
            : databases.Names.Contains(name)
                && !databases.Missing.Contains(name)
                && deferred.Positions.GetValueOrDefault(name) > databases.PositionOf(name);
    }

    /// <summary>The caller holds the lock.</summary>
    private void Forget()
    {
        _minIndexes.Clear();
        turns.End(endsRound: true);
    }
}
