using System.Runtime.CompilerServices;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Storage;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Checks each promise of docs/consistency.md when it is made, with the state of all machines. A client sees a broken one only after a
/// second coincidence, such as a power failure at that very moment, which needs thousands of seeds. Each check ends the run at once.
/// </summary>
internal sealed class PromiseChecker
{
    /// <summary>A node has installed the cluster's file.</summary>
    private const int InstalledEvent = 406;

    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(25);

    /// <summary>Two round trips of a ready node, on a clock that is slow.</summary>
    private static readonly TimeSpan _readyAgeMax = TimeSpan.FromSeconds(7);

    /// <summary>The last answer to a ready node on slow links, its pause, and its next round trip, on a clock that is slow.</summary>
    private static readonly TimeSpan _muteMax = TimeSpan.FromSeconds(5.3);

    /// <summary>A node notices that it has no leader within this time.</summary>
    private static readonly TimeSpan _leaderlessMin = TimeSpan.FromMilliseconds(200);

    /// <summary>A node's clock is at most this much slower than the true one.</summary>
    private const double ClockErrorMax = 1.12;

    private readonly RandomCluster _cluster;
    private readonly MessageChecker _messages;
    private readonly LogChecker _log;
    private readonly List<MachineWatch> _watches = [];
    private readonly Dictionary<string, SortedSet<long>> _written = RandomCluster.Databases.ToDictionary(
        name => name,
        _ => new SortedSet<long>()
    );
    private readonly Dictionary<(SimulatedProcess, string Database), LogIndex> _seen = [];

    // What was committed at each look.
    private readonly Queue<(TimeSpan At, LogIndex Committed)> _history = [];
    private readonly Dictionary<ClusterNode, (TimeSpan HadLeaderAt, LogIndex Missed)> _absences = [];
    private readonly Dictionary<SimulatedMachine, (ClusterNode Node, LogIndex Base, LogIndex Copy)> _installed = [];
    private LogIndex _committed;
    private Guid _clusterId;

    public PromiseChecker(RandomCluster cluster)
    {
        _cluster = cluster;
        _log = new(cluster);
        _messages = new(
            cluster.Loop,
            node => _watches[node.Value].SyncedLog,
            node => cluster.Machines[node.Value].Node?.Replica.Storage.Log
        );
        _ = cluster.Time.CreateTimer(_ => Look(), null, _interval, _interval);
    }

    /// <summary>The machines that have lost files since the cluster was last healthy. They are the minority that may fail.</summary>
    public HashSet<int> Harmed { get; } = [];

    /// <summary>
    /// The fewest logs that are a majority. A node's membership may be one change behind, which makes no difference with three or five
    /// voters. One of two voters may continue alone.
    /// </summary>
    private int MajorityMin =>
        _cluster.Running.Select(node => node.Topology.Membership.Voters.Count()).Where(count => count > 0).DefaultIfEmpty().Min()
            is > 2
                and var count
            ? Quorum.Size(count - 1)
            : 1;

    /// <summary>Watches the next machine.</summary>
    public void Add(SimulatedMachine machine) => _watches.Add(new(machine));

    /// <inheritdoc cref="MachineWatch.LogOptions"/>
    public RaftStorageOptions LogOptionsOf(SimulatedMachine machine) => _watches[machine.Id].LogOptions;

    /// <summary>Notes what is true when a request begins.</summary>
    public Start Begin(SimulatedProcess process, string database) =>
        new(process, database, _cluster.Loop.Now, CheckCommits(), MajorityMin, _seen.GetValueOrDefault((process, database)))
        {
            Alarm = _cluster.Running.Select(node => AlarmOf(node, database)).Distinct().ToList() is [var known] ? known : null,
        };

    /// <summary>Checks the promises between nodes.</summary>
    public void CheckMessage(Letter letter)
    {
        _log.Check(letter);
        CheckLeases();
        if (letter.Raft is { } message && _messages.Check(message) is { } finding)
        {
            _cluster.Fail(finding);
        }
    }

    /// <summary>An acknowledged write is on the disks of a majority, and an error about the data was confirmed by one.</summary>
    public void CheckWrite(Start start, WriteCommand write, WriteResult? result)
    {
        if (result is WriteResult.Done { Index: var index } done)
        {
            Require(IsCommitted(start.Process, index), $"Node {start.Process.Id} has acknowledged entry {index}, which is not committed.");
            if (write.Operation is null && !done.IsDuplicate)
            {
                CheckAlarm(start, index);
            }

            if (write.Operation is null && _written.TryGetValue(write.Database, out var indexes))
            {
                Require(
                    done.IsDuplicate || index > start.Committed,
                    $"A write has got entry {index}, which was committed before it was sent."
                );
                Require(
                    !start.Process.IsRunning || start.Process.Node!.Position.AcknowledgedOf(write.Database) >= index,
                    $"Node {start.Process.Id} has acknowledged entry {index}, but its reads would not wait for that."
                );
                indexes.Add(index.Value);
                See(start, index);
            }
        }
        else if (result is WriteResult.NotDone { Failure.Code: FailureCode.Constraint or FailureCode.UnexpectedRows })
        {
            RequireMajoritySince(start, "an error about the data");
        }
    }

    /// <summary>An offline write is on its node's disk.</summary>
    public void CheckOfflineWrite(SimulatedMachine machine) =>
        Require(
            !machine.Disk.HasUnsyncedBytes(machine.Folder.OutboxPath + "-wal"),
            $"Node {machine.Id} has acknowledged an offline write that is not on its disk."
        );

    /// <summary>A node that starts alone after a power failure has each offline write that it has reported as committed.</summary>
    public void CheckOfflineCommit(SimulatedProcess process, LogIndex index) =>
        Require(
            !process.IsRunning || process.Node!.Replica.Storage.Log.CommitIndex >= index,
            $"Node {process.Id} has acknowledged the offline write of entry {index} before it has stored that commit index."
        );

    /// <summary>The change feed shows only committed entries.</summary>
    public void CheckChange(SimulatedProcess process, LogIndex index) =>
        Require(IsCommitted(process, index), $"A feed shows entry {index}, which is not committed.");

    /// <summary>A read shows only committed entries, never goes back on its node, and has the consistency that it asks for.</summary>
    public void CheckRead(Start start, ReadConsistency consistency, LogIndex index)
    {
        var what = $"A read of {start.Database} on node {start.Process.Id} with {consistency} shows entry {index}";
        Require(IsCommitted(start.Process, index), $"{what}, which is not committed.");
        Require(index >= consistency.MinIndex, $"{what}.");

        // The index of a database may stay behind entries of others.
        var known = LogIndex.Max(start.Seen, consistency.IsStrong ? start.Committed : FindOlder(start, consistency.StalenessMax));
        if (_written.TryGetValue(start.Database, out var indexes) && known > index)
        {
            var missed = indexes.GetViewBetween(index.Value + 1, known.Value);
            Require(missed.Count == 0, $"{what}, but must show the acknowledged entry {missed.Max}.");
        }

        See(start, index);
        if (consistency is { IsStrong: true, MayUseLease: false })
        {
            RequireMajoritySince(start, "a strong read");
        }
    }

    /// <summary>The index for a strong read includes all that was committed before, and a majority has confirmed it.</summary>
    public void CheckReadIndex(Start start, LogIndex index)
    {
        Require(index >= start.Committed, $"Node {start.Process.Id} would read at entry {index}, after {start.Committed} was committed.");
        RequireMajoritySince(start, "the index of a read");
    }

    /// <summary>Receives a node's log. What it has installed is on its disk.</summary>
    public void OnEvent(SimulatedMachine machine, int eventId)
    {
        if (eventId == InstalledEvent)
        {
            var path = machine.Folder.DatabasePath(DatabaseName.Cluster);
            Require(!machine.Disk.HasUnsyncedBytes(path), $"Node {machine.Id} has installed a snapshot that is not on its disk.");
        }
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_core")]
    private static extern ref RaftNode CoreOf(RaftLoop loop);

    private static Alarm? AlarmOf(ClusterNode node, string database) =>
        node.Replica.Cluster.Applied.Rules.Alarms.GetValueOrDefault(database);

    /// <summary>
    /// A write that is sent during an alarm succeeds only if an earlier entry has ended that alarm (docs/design/integrity.md).
    /// </summary>
    private void CheckAlarm(Start start, LogIndex index)
    {
        if (start is { Alarm: { } alarm, Process: { IsRunning: true, Node: { } node } } && node.Position.Applied >= index)
        {
            Require(AlarmOf(node, start.Database) != alarm, $"Entry {index} writes to {start.Database} in spite of its alarm.");
        }
    }

    /// <summary>A node that is stopping may still commit, which is not watched.</summary>
    private bool IsCommitted(SimulatedProcess process, LogIndex index) => index <= CheckCommits() || !process.IsRunning;

    /// <summary>An entry that was committed longer before a request than its limit; zero without one.</summary>
    private LogIndex FindOlder(Start start, TimeSpan? stalenessMax) =>
        stalenessMax is { } max ? _history.LastOrDefault(look => look.At < start.At - (max * ClockErrorMax)).Committed : LogIndex.Zero;

    private void See(Start start, LogIndex index) =>
        _seen[(start.Process, start.Database)] = LogIndex.Max(index, _seen.GetValueOrDefault((start.Process, start.Database)));

    private void RequireMajoritySince(Start start, string what) =>
        Require(
            1 + _messages.CountAnswersSince(start.At) >= Math.Min(start.MajorityMin, MajorityMin),
            $"Node {start.Process.Id} has answered with {what}, but no majority has spoken since the request."
        );

    private void Require(bool isKept, string finding)
    {
        if (!isKept)
        {
            _cluster.Fail(finding);
        }
    }

    private void Look()
    {
        _history.Enqueue((_cluster.Loop.Now, CheckCommits()));
        while (_cluster.Loop.Now - _history.Peek().At > _readyAgeMax)
        {
            _history.Dequeue();
        }

        _watches.ForEach(watch => watch.Look());
        CheckLeases();
        CheckDurability();
        foreach (var node in _cluster.Running)
        {
            if (_cluster.Machines[node.Id.Value].Clock.IsFrozen)
            {
                // A frozen node notices nothing. Otherwise an election of 3 ms just after it wakes would count as seconds without a leader.
                _absences[node] = _absences.GetValueOrDefault(node) with { HadLeaderAt = _cluster.Loop.Now };
                continue;
            }

            _log.Compare(node);
            CheckTruncation(node);
            CheckQuarantine(node);
            CheckMarks(node);
            CheckInstalled(node);
            CheckReadiness(node);
        }
    }

    /// <summary>
    /// A node with a lease, or one of two voters, would read all that any node has committed. Clients rarely read within the few
    /// milliseconds in which a broken rule shows, so this is checked at each message: a leader sends some with each commit. It includes
    /// frozen nodes, which may wake at any time.
    /// </summary>
    private void CheckLeases()
    {
        foreach (var node in _cluster.Running)
        {
            if (node.Replica.Cluster.Raft.Lease.FindIndex() is { } leased)
            {
                var index = LogIndex.Max(leased, node.Replica.Cluster.Raft.CommitIndex);
                if (_cluster.Running.Max(other => other.Replica.Cluster.Raft.CommitIndex) is var committed && committed > index)
                {
                    _cluster.Fail($"Under its lease, node {node.Id} would read at entry {index}, after {committed} was committed.");
                }
            }

            if (CoreOf(node.Replica.Cluster.Raft) is { KnowsAllCommits: true } core)
            {
                CheckOneOfTwo(core);
            }
        }
    }

    /// <summary>A voter that would read alone has all commits, and no leader has changed the voters behind its back.</summary>
    private void CheckOneOfTwo(RaftNode core)
    {
        if (core.CommitIndex < _committed)
        {
            _cluster.Fail($"As one of two voters, node {core.Id} would read at {core.CommitIndex}, after {_committed} was committed.");
        }

        foreach (var leader in _cluster.Running.Select(node => CoreOf(node.Replica.Cluster.Raft)).Where(other => other.Role == Role.Leader))
        {
            var isNewer = leader.Term >= core.Term && leader.MembershipIndex > core.CommitIndex;
            if (isNewer && !leader.Membership.Voters.SequenceEqual(core.Membership.Voters))
            {
                _cluster.Fail($"Node {core.Id} would read alone, although node {leader.Id} has changed the voters to {leader.Membership}.");
            }
        }
    }

    /// <summary>What a node takes for committed is on the disks of a majority. Returns the last such entry.</summary>
    private LogIndex CheckCommits()
    {
        foreach (var node in _cluster.Running.Where(node => node.Replica.Cluster.Raft.CommitIndex > _committed))
        {
            _log.Read(node, after: _committed);
            _committed = node.Replica.Cluster.Raft.CommitIndex;
            Require(
                MajorityMin == 1 || _committed <= _messages.FindStoredOn(MajorityMin),
                $"Node {node.Id} takes entry {_committed} for committed, which no majority has on disk."
            );
        }

        return _committed;
    }

    /// <summary>
    /// After the loss of any minority, some voter has a file of each database, and can get the later entries from whichever node leads.
    /// </summary>
    private void CheckDurability()
    {
        if (
            _cluster.Running.MaxBy(node => node.Replica.Cluster.Raft.CommitIndex) is not { } newest
            || newest.Replica.Cluster.Raft.CommitIndex < _committed
        )
        {
            // No node that runs knows who the voters are.
            return;
        }

        var voters = newest.Topology.Membership.Voters.Select(voter => voter.Value).ToList();
        var baseIndex = voters.Except(Harmed).Select(id => _watches[id].BaseIndex).DefaultIfEmpty().Max();
        foreach (var name in RandomCluster.Databases.Where(_ => voters.Count > 0))
        {
            var holders = voters.FindAll(id =>
                Harmed.Contains(id) || (_watches[id].LastIndex >= baseIndex && !_watches[id].Outdated.Contains(name))
            );
            if (holders.Count <= (voters.Count - 1) / 2)
            {
                Require(
                    false,
                    $"A log begins after entry {baseIndex}, so {name} would be lost with only node {string.Join(", ", holders)}."
                );
            }
        }
    }

    /// <summary>A copy of a database is on the disk when it is installed, and so is each file that describes the others.</summary>
    private void CheckInstalled(ClusterNode node)
    {
        var machine = _cluster.Machines[node.Id.Value];
        var state = (node, node.Replica.Storage.Log.BaseIndex, RandomCluster.Databases.Max(node.Replica.Storage.Copies.IndexOf));
        if (_installed.GetValueOrDefault(machine) == state)
        {
            return;
        }

        _installed[machine] = state;
        var (folder, disk) = (machine.Folder, machine.Disk);
        string[] records = [Path.Combine(folder.Path, "copies"), Path.Combine(folder.DatabasesPath, "checkpoint")];
        var copies = RandomCluster
            .Databases.Where(name => node.Replica.Storage.Copies.IndexOf(name) > LogIndex.Zero)
            .Select(folder.DatabasePath);
        var unsynced = records
            .Where(disk.HasUnsyncedBytes)
            .Concat(copies.Where(path => File.Exists(path) && disk.Synced!.Find(path) is null));
        foreach (var path in unsynced)
        {
            Require(false, $"Node {node.Id} relies on {Path.GetFileName(path)}, which is not on its disk.");
        }
    }

    /// <summary>
    /// A node gives up a file that nothing has damaged only because a verdict in the log says so (docs/design/integrity.md).
    /// </summary>
    private void CheckQuarantine(ClusterNode node)
    {
        foreach (
            var (name, missing) in node.Replica.Storage.Databases.Missing.All.Where(_ =>
                !_cluster.HasBugs && !Harmed.Contains(node.Id.Value)
            )
        )
        {
            Require(
                missing is { QuarantineFolder: null } or { HasMissedRestore: true }
                    || missing.Reason.StartsWith("At entry", StringComparison.Ordinal),
                $"Node {node.Id} has given up {name} without a verdict: {missing.Reason}"
            );
        }
    }

    /// <summary>Marks do not make a node a worse leader, or a tenant could cause elections at will (docs/design/integrity.md).</summary>
    private void CheckMarks(ClusterNode node)
    {
        var health = node.Replica.Cluster.Health;
        if (health.CanServe(DatabaseName.Cluster) && health.Files.Values.All(file => file is { CanRead: true, HasDamagedPage: false }))
        {
            Require(!node.Replica.Cluster.Preference.HasMoreTrouble, $"Node {node.Id} avoids the leadership only because of a mark.");
        }
    }

    /// <summary>A log gives up an entry only if its effect is on the disk.</summary>
    private void CheckTruncation(ClusterNode node)
    {
        var watch = _watches[node.Id.Value];
        foreach (var (name, indexes) in _written.Where(written => node.Replica.Cluster.Health.CanServe(written.Key)))
        {
            var synced = watch.SyncedUpTo(name);
            if (synced < watch.BaseIndex && indexes.GetViewBetween(synced.Value + 1, watch.BaseIndex.Value) is { Count: > 0 } deleted)
            {
                var wal = _cluster.Machines[node.Id.Value].Folder.DatabasePath(name) + "-wal";
                Require(
                    !_cluster.Machines[node.Id.Value].Disk.HasUnsyncedBytes(wal),
                    $"Node {node.Id} has deleted entry {deleted.Max} from its log before it has synced {name}."
                );
            }
        }
    }

    /// <summary>A ready node belongs to the one cluster, has a vote, and lacks no entries that it has missed.</summary>
    private void CheckReadiness(ClusterNode node)
    {
        var (now, (hadLeaderAt, missed)) = (_cluster.Loop.Now, _absences.GetValueOrDefault(node, (_cluster.Loop.Now, default)));
        _absences[node] = node.Topology.Leader is null
            ? (hadLeaderAt, now - hadLeaderAt > _leaderlessMin ? _committed : missed)
            : (now, missed);
        if (!node.Readiness.IsReady)
        {
            return;
        }

        _clusterId = _clusterId == Guid.Empty ? node.Topology.ClusterId : _clusterId;
        Require(node.Topology.ClusterId == _clusterId, $"Node {node.Id} is ready as a member of a second cluster.");
        Require(
            node.Topology.Membership.IsVoter(node.Id) || node.Topology.IsReadReplica(node.Id),
            $"Node {node.Id} is ready without a vote."
        );
        Require(
            node.Topology.Leader == node.Id || now - _cluster.Network.FindLastHeard(node.Id.Value) < _muteMax,
            $"Node {node.Id} is ready, although no other node hears it."
        );
        var due = LogIndex.Max(missed, now > _readyAgeMax ? _history.Peek().Committed : default);
        Require(node.Replica.Cluster.Raft.CommitIndex >= due, $"Node {node.Id} is ready, but has missed entry {due}.");
    }

    /// <summary>What was true when a request began.</summary>
    /// <param name="Process">The receiver of the request.</param>
    /// <param name="Database">Its database.</param>
    /// <param name="At">The virtual time.</param>
    /// <param name="Committed">The last entry that any node knew to be committed.</param>
    /// <param name="MajorityMin">See <see cref="PromiseChecker.MajorityMin"/>.</param>
    /// <param name="Seen">The last entry of the database that the process had shown to a client.</param>
    internal readonly record struct Start(
        SimulatedProcess Process,
        string Database,
        TimeSpan At,
        LogIndex Committed,
        int MajorityMin,
        LogIndex Seen
    )
    {
        /// <summary>The alarm of the database if all running nodes knew it; otherwise null.</summary>
        public Alarm? Alarm { get; init; }
    }
}
