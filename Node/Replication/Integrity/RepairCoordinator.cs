using System.Collections.Concurrent;
using System.Globalization;
using DistDb.Node.Database;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Reacts to problems with this replica's content: replaces bad content with a copy from another node, and transfers
/// leadership to a healthy node. <see cref="ReplicaHealth"/> decides what the replica may do in the meantime.
/// </summary>
internal sealed partial class RepairCoordinator(
    NodeId self,
    MaintenanceOptions options,
    TimeSpan transferTimeout,
    DatabaseSet databases,
    HealthMonitor health,
    MemberDirectory directory,
    IPeerTransport transport,
    RaftLoop raft,
    WriteLoop writes,
    SnapshotReceiver receiver,
    SnapshotSender sender,
    ReplicaVerifier verifier,
    DivergenceResolver resolver,
    LeaderPreference preference,
    RaftStorage log,
    NodeInstruments instruments,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>The message for operators if there is no other node to copy the content from.</summary>
    public const string NoDonor = "No other node has a good copy: stop this node and restore its folder from a backup.";

    private const long DonorTimeoutMs = 2000;
    private const long TransferAgainMs = 1000;

    // Writes wait meanwhile if a voter needs a copy, and another one is silent.
    private const long SilenceMaxMs = 1000;

    // A peer that needs a copy requests one every second.
    private const long CopyAskedAgainMs = 2000;
    private const long CopyRefusedAgainMs = 15_000;

    /// <summary>Votes arrive at once if all nodes are up, so only longer waits are logged.</summary>
    private const long UndecidedTimeoutMs = 2000;

    private static readonly string _beyondRepair =
        $"This node has stopped repairing itself, because {ReplicaHealth.RepairCountMax} copies in a row were bad after their arrival. "
        + "Check its disk and memory, and whether a SQLite extension computes other results on this machine. Then restart the node.";

    private readonly ConcurrentDictionary<NodeId, long> _copyRequestedAtMs = [];
    private NodeId? _donor;
    private long _transferAtMs;
    private volatile bool _lacksEntries;
    private long _copyRefusedAtMs;
    private volatile IReadOnlyList<NodeId> _unfitDonors = [];
    private LogIndex? _undecidedLogged;

    // The entries on which the voters have not been able to decide for a while.
    private volatile LogIndex[] _undecided = [];

    /// <summary>The replacement of this node's content, or the pending decision about it; null if there is none.</summary>
    public RepairView? Repair
    {
        get
        {
            var current = health.Current;
            return current.Reason is { } reason ? new(reason, current.Since, DescribeRepair(), writes.Repair?.QuarantineFolder)
                : current.Divergence is { } divergence ? new(divergence.Reason, divergence.Since, Describe(divergence), null)
                : null;
        }
    }

    /// <summary>
    /// Whether a peer needs a copy that this node must not send, because a verification found no majority. The peer's vote would decide,
    /// but while this node leads, the peer cannot get the entries that another node may still have.
    /// </summary>
    private bool BlocksPeer =>
        runtime.Time.GetTickMs() - Interlocked.Read(ref _copyRefusedAtMs) < CopyAskedAgainMs
        && runtime.Time.GetTickMs() - _transferAtMs > CopyRefusedAgainMs
        && (verifier.Last?.Outcome == VerificationOutcome.NoMajority || health.Current.IsDisputed);

    /// <summary>
    /// Whether a divergence is so new that it will probably be resolved in a moment, so that an election is not worthwhile.
    /// </summary>
    private bool WillResolveSoon =>
        health.Current is { State: not ContentState.BeingReplaced, Divergence.Since: var since }
        && (runtime.Time.GetUtcNow() - since).TotalMilliseconds < UndecidedTimeoutMs;

    /// <summary>Sends a peer the copy that it requests, or has the content compared first. The peer asks again.</summary>
    public Task OfferSnapshotAsync(NodeId peer, SnapshotRequest request)
    {
        // If this node has no such database, the peer gets all of them.
        var database = request.Database is { } name && databases.Names.Contains(name) ? name : null;
        NodeId[] voters = [.. directory.Membership.Voters];
        var now = _copyRequestedAtMs[peer] = runtime.Time.GetTickMs();

        // Nodes that wait for a copy cannot be compared. They ask each donor in turn.
        bool NeedsCopy(NodeId node) => _copyRequestedAtMs.TryGetValue(node, out var at) && now - at <= voters.Length * DonorTimeoutMs;
        var comparableCount = voters.Count(v => v == self || (IsConnectedWithItsLog(v) && !IsSilent(v) && !NeedsCopy(v)));
        var canBeCompared = comparableCount >= Quorum.Size(voters.Length);

        // Nor can those that wait for the peer's vote. It needs its copy for that, which must not influence the vote.
        canBeCompared &= database is null || _undecided is not [_, ..] undecided || undecided.Any(index => MayWrite(index, database));
        if (health.Current.MayBeCopied(verifier.IsConfirmed(database), canBeCompared))
        {
            return sender.OfferAsync(peer, request.MinIndex, database);
        }

        if (database is null)
        {
            Interlocked.Exchange(ref _copyRefusedAtMs, runtime.Time.GetTickMs());
            verifier.Hurry();
        }
        else
        {
            verifier.Hurry(database);
        }

        return Task.CompletedTask;
    }

    /// <summary>The leader no longer has the entries that this node needs next.</summary>
    public void OnSnapshotWanted(NodeId leader, LogIndex minIndex)
    {
        _lacksEntries = true;
        receiver.Want(leader, minIndex);
    }

    /// <summary>Why this node will not take part in a comparison soon, as a clause; null if it may.</summary>
    /// <param name="database">The database, if it is the only one in the comparison.</param>
    public string? FindObstacle(string? database) =>
        (health.Current, writes.Repair) switch
        {
            ({ Divergence: { } divergence }, _) => $"it waits for the voters' decision about entry {divergence.Index}",
            ({ State: ContentState.BeingReplaced }, { } repair) when repair.Database is null || repair.Database == database =>
                "its data is being replaced",
            _ when _lacksEntries && receiver.IsBusy => "it is receiving a copy of all databases",
            _ => null,
        };

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isUpToDate">Whether this node knows a leader, and has nearly caught up.</param>
    public void Sweep(bool isUpToDate)
    {
        ResolveDivergences();
        SweepRepair();

        // If a verification without repair found this replica bad, the operator decides.
        verifier.Sweep(isUpToDate && health.Current.IsSound ? raft.Leadership.Leader : null);
    }

    /// <summary>A verification has ended, or has compared a database alone.</summary>
    /// <param name="result">The result.</param>
    /// <param name="isOfContent">Whether it is about this node's current content.</param>
    public void OnVerified(VerificationResult result, bool isOfContent)
    {
        if (result.Database is { } database)
        {
            OnCompared(result, database, isOfContent);
            return;
        }

        if (isOfContent && result.Scope == VerificationScope.All && result.HealthOf(self) == NodeHealth.Healthy)
        {
            health.Update(h => h.FoundEqual());
        }

        instruments.Verified(result.OutcomeName, result.Duration);
        var healthyCount = result.Nodes.Count(n => n.Health == NodeHealth.Healthy);
        LogVerified(result.DatabaseCount, result.Index, (long)result.Duration.TotalMilliseconds, healthyCount, result.Nodes.Count);
        if (result.Nodes.FirstOrDefault(n => n.Node == self)?.Problem is { } problem)
        {
            LogUnchecked(problem);
        }
    }

    /// <summary>Marks the content as bad, and has it replaced. Thread safe.</summary>
    /// <inheritdoc cref="RepairRequest" path="/param"/>
    private void Discard(string reason, string? database)
    {
        health.Update(h => h.MustBeReplaced(reason, runtime.Time.GetUtcNow()));
        writes.Scheduler.Repair(new(reason, database));
    }

    /// <summary>Called by a worker before the databases are discarded.</summary>
    public void OnRepairBegins(string reason)
    {
        if (directory.Peers.Count == 0)
        {
            throw new DatabaseTamperedException($"{reason} {NoDonor}");
        }

        health.Update(h => h.MustBeReplaced(reason, runtime.Time.GetUtcNow()));
        LogRepairBegins(reason);
        sender.Discard();
        verifier.Forget();
        if (raft.Leadership.IsLeader)
        {
            LogTransfers();
            _ = runtime.TryWait(raft.TransferLeadershipAsync(), transferTimeout);
        }
    }

    /// <summary>A snapshot has replaced the content.</summary>
    /// <param name="isOfAll">Whether it has replaced all databases, not just one.</param>
    public void OnContentReplaced(bool isOfAll)
    {
        var wasBad = health.Current.State != ContentState.Good;
        if (wasBad || options.VerifyInterval > TimeSpan.Zero)
        {
            verifier.Forget();
            verifier.Demand();
        }

        health.Update(h => h.Replaced(isOfAll));
        _lacksEntries = false;
        _unfitDonors = [];
        if (wasBad)
        {
            LogRepaired();
        }
    }

    /// <summary>Called by a worker.</summary>
    public void OnDiffered(Divergence divergence)
    {
        if (directory.Membership.Voters.Any(v => v != self))
        {
            LogDiffers(divergence.Reason);
        }
        else if (divergence.IsOfCommit)
        {
            writes.Scheduler.Overrule(divergence.Index);
        }
        else
        {
            // There is no other node, so the result recorded in the log decides.
            writes.Scheduler.Repair(new(divergence.Reason, divergence.Database));
        }
    }

    /// <summary>Called by a worker.</summary>
    public void OnOverruled(Divergence divergence)
    {
        LogOverruled(divergence.Index);
        verifier.Demand();
    }

    /// <summary>The node starts without databases, because the existing ones cannot be used.</summary>
    public void OnStartedWithout(RepairTask task)
    {
        LogRepairBegins(task.Reason);
        OnMovedAside(task);
    }

    /// <summary>The bad files were moved aside.</summary>
    public void OnMovedAside(RepairTask task)
    {
        LogMovedAside(
            task.Database is { } name ? $"the database \"{name}\" was" : "all databases were",
            task.QuarantineFolder,
            task.MinIndex
        );
        if (health.Current.IsBeyondRepair)
        {
            LogGivesUp(_beyondRepair, task.Reason);
        }
    }

    private static string Describe(VerificationResult result)
    {
        var nodes = result.Nodes.Select(n =>
            n.Health switch
            {
                NodeHealth.Damaged => $"node {n.Node} is damaged ({n.Damage})",
                NodeHealth.Differs => $"node {n.Node} differs",
                NodeHealth.Silent => $"node {n.Node} was not compared ({n.Problem})",
                NodeHealth.Undecided => $"node {n.Node} is undecided",
                _ => $"node {n.Node} is healthy",
            }
        );
        var tables = result.Differences.Select(d =>
            d.Keys.Count == 0 ? $"table {d.Table}: {d.Detail}" : $"table {d.Table}: {d.Detail}, {string.Join("; ", d.Keys)}"
        );
        return string.Join("; ", nodes.Concat(tables));
    }

    /// <summary>Nodes as text, such as <c>nodes 1 and 2</c>.</summary>
    internal static string Names(IReadOnlyList<NodeId> nodes) =>
        nodes.Count == 1 ? $"node {nodes[0]}" : $"nodes {string.Join(", ", nodes.SkipLast(1))} and {nodes[^1]}";

    private void OnCompared(VerificationResult result, string database, bool isOfContent)
    {
        if (result.Outcome == VerificationOutcome.NoMajority)
        {
            LogNoMajority(database, result.Index, Describe(result));
        }
        else if (result.HasFindings)
        {
            LogDifferences(database, result.Index, Describe(result));
        }

        // A single node has no healthy peer, and stops.
        NodeId[] healthy = [.. result.Nodes.Where(n => n.Health == NodeHealth.Healthy).Select(n => n.Node)];
        if (!isOfContent || result.HealthOf(self) < NodeHealth.Differs || (healthy.Length == 0 && result.Nodes.Count > 1))
        {
            return;
        }

        health.Update(h => h.FoundDifferent());
        sender.Discard();
        if (result.Repairs)
        {
            var what = result.Nodes.Single(n => n.Node == self).Damage is { } damage
                ? $"is damaged ({damage})"
                : $"differs from the majority ({Names(healthy)})";
            _unfitDonors = [.. result.Nodes.Where(n => n.Health >= NodeHealth.Differs).Select(n => n.Node)];
            Discard($"At entry {result.Index}, this node's database \"{database}\" {what}.", database);
        }
    }

    private void SweepRepair()
    {
        SweepLeadership();
        if (writes.Repair is not { } repair || health.Current.IsBeyondRepair)
        {
            return;
        }

        NodeId[] donors = [.. FindDonors()];

        // If a node does not answer, the next one is asked.
        NodeId? donor = donors.Length == 0 ? null : donors[runtime.Time.GetTickMs() / DonorTimeoutMs % donors.Length];
        if (donor is { } asked)
        {
            if (asked != _donor && receiver.Progress is null)
            {
                LogAsks(asked, repair.MinIndex);
            }

            // Repeated while a snapshot arrives, so that a sender that stopped responding is replaced.
            receiver.Want(asked, repair.MinIndex, _lacksEntries ? null : repair.Database);
        }

        if (donor is null && _donor is not null)
        {
            LogNoDonor();
        }

        _donor = donor;
    }

    /// <summary>Transfers leadership if this leader cannot do its work.</summary>
    private void SweepLeadership()
    {
        if (!raft.Leadership.IsLeader || runtime.Time.GetTickMs() - _transferAtMs <= TransferAgainMs)
        {
            return;
        }

        // This node was elected because its log is complete, but it can neither execute writes nor send snapshots, or has no room.
        if ((!health.Current.IsSound && !WillResolveSoon) || BlocksPeer || preference.LacksRoom)
        {
            _transferAtMs = runtime.Time.GetTickMs();
            _ = raft.TransferLeadershipAsync();
        }
    }

    /// <summary>
    /// Connected peers that may have a good copy, the best first: those that a verification found healthy, then the leader.
    /// </summary>
    private IEnumerable<NodeId> FindDonors() =>
        directory
            .Peers.Where(p => transport.StateOf(p).IsConnected && !_unfitDonors.Contains(p))
            .OrderByDescending(p => verifier.Last?.HealthOf(p) == NodeHealth.Healthy)
            .ThenByDescending(p => p == raft.Leadership.Leader)
            .ThenBy(p => p);

    private void ResolveDivergences()
    {
        var now = runtime.Time.GetTickMs();
        var questions = resolver.Sweep(now);
        _undecided = [.. questions.Where(q => q.Majority is null && now - q.SinceMs >= UndecidedTimeoutMs).Select(q => q.Index)];
        foreach (var question in questions)
        {
            switch (question)
            {
                case { Majority: null }:
                    ReportUndecided(question);
                    break;
                case { Majority: var majority } when majority == question.Own:
                    writes.Scheduler.Overrule(question.Index);
                    break;
                default:
                    DiscardContent(question);
                    break;
            }
        }
    }

    /// <summary>The connection to a node that is frozen or cut off stays open. Only the leader notices that it does not respond.</summary>
    private bool IsSilent(NodeId member) => raft.Leadership.IsLeader && raft.SilenceOf(member).TotalMilliseconds > SilenceMaxMs;

    /// <summary>A member that has lost its log has no content, and requests none until a majority has added it again.</summary>
    private bool IsConnectedWithItsLog(NodeId member) =>
        transport.StateOf(member).IsConnected
        && directory.Membership.Find(member) is { LogId: var recorded }
        && (recorded == 0 || recorded == transport.IdentityOf(member)?.LogId);

    /// <summary>Whether an entry can change a database. If it is no longer in the log, that is assumed.</summary>
    private bool MayWrite(LogIndex index, string database)
    {
        try
        {
            return log.Read(index, index, bytesMax: 0)[0].ReadScope()?.Includes(database) == true;
        }
        catch (ArgumentOutOfRangeException)
        {
            return true;
        }
    }

    /// <summary>Discards the content, because a majority of the voters saw a different effect than this node.</summary>
    private void DiscardContent(OpenQuestion question)
    {
        if (health.Current.State == ContentState.BeingReplaced)
        {
            return;
        }

        var majority = question.Majority!.Value;
        var what = majority == LocalReplayResults.AsRecorded ? "the result that the leader recorded" : "a different result";
        var divergence = writes.ReplayResults.DivergenceAt(question.Index);
        var difference = divergence?.Reason
            ?? $"The data in {databases.Folder} is wrong: entry {question.Index} had a different result on this node than on other nodes.";
        _unfitDonors = question.Votes.Opponents(majority);

        // If the majority overrules the leader, it records that in the cluster's file.
        var database = majority == LocalReplayResults.AsRecorded ? divergence?.Database : null;
        Discard($"{difference} A majority of the voters observed {what}: {question.Votes.Describe()}.", database);
    }

    /// <summary>Logs each undecided entry once.</summary>
    private void ReportUndecided(OpenQuestion question)
    {
        if (!_undecided.Contains(question.Index) || _undecidedLogged == question.Index)
        {
            return;
        }

        _undecidedLogged = question.Index;
        LogUndecided(question.Index, DescribeUndecided(question.Votes));
    }

    private string Describe(Divergence divergence) =>
        resolver.VotesOn(divergence.Index) switch
        {
            { Majority: null } tally => DescribeUndecided(tally),
            { Majority: var majority } when majority == divergence.Effect =>
                "A majority observed the same result as this node, which will resume immediately.",
            _ => "A majority observed a different result, so the bad file will be moved aside.",
        };

    private static string DescribeUndecided(ReplayVoteTally tally) =>
        $"{tally.Quorum} of {tally.VoterCount} voters must observe the same result. So far: {tally.Describe()}. "
        + "Nothing was changed. Start the missing nodes (a node that has copied the data since then cannot vote), or "
        + "stop the node that you consider damaged and start it once with --rebuild.";

    private string DescribeRepair() =>
        (receiver.Progress, _donor) switch
        {
            _ when writes.Repair is null => "The bad file will be moved aside.",
            _ when health.Current.IsBeyondRepair => _beyondRepair,
            ({ } progress, _) => string.Create(CultureInfo.InvariantCulture, $"{progress.Arrived} of {progress.Total} bytes have arrived."),
            (_, { } donor) => $"Requesting a copy from node {donor}.",
            _ => "No node with a good copy can be reached; retrying.",
        };

    [LoggerMessage(
        EventId = 420,
        Level = LogLevel.Information,
        Message = "Verified {Databases} databases up to entry {Index} in {Ms} ms: {Healthy} of {Count} nodes have identical data."
    )]
    private partial void LogVerified(int databases, LogIndex index, long ms, int healthy, int count);

    [LoggerMessage(EventId = 421, Level = LogLevel.Error, Message = "Comparison of \"{Database}\" at entry {Index}: {Findings}.")]
    private partial void LogDifferences(string database, LogIndex index, string findings);

    [LoggerMessage(
        EventId = 422,
        Level = LogLevel.Error,
        Message = "The comparison of \"{Database}\" at entry {Index} found no majority of nodes with identical data, so nothing was "
            + "changed: {Findings}."
    )]
    private partial void LogNoMajority(string database, LogIndex index, string findings);

    [LoggerMessage(EventId = 434, Level = LogLevel.Information, Message = "This node was not compared completely, because {Problem}.")]
    private partial void LogUnchecked(string problem);

    [LoggerMessage(
        EventId = 424,
        Level = LogLevel.Error,
        Message = "{Reason} This node rejects requests until its data is replaced with a copy from another node."
    )]
    private partial void LogRepairBegins(string reason);

    [LoggerMessage(EventId = 435, Level = LogLevel.Error, Message = "{Advice} The last problem: {Reason}")]
    private partial void LogGivesUp(string advice, string reason);

    [LoggerMessage(EventId = 425, Level = LogLevel.Information, Message = "Repair: transferring leadership first.")]
    private partial void LogTransfers();

    [LoggerMessage(
        EventId = 426,
        Level = LogLevel.Information,
        Message = "Repair: {What} moved to {File}; a copy up to entry {MinIndex} or later is required."
    )]
    private partial void LogMovedAside(string what, string file, LogIndex minIndex);

    [LoggerMessage(
        EventId = 427,
        Level = LogLevel.Information,
        Message = "Repair: requesting a copy up to entry {MinIndex} or later from node {Peer}."
    )]
    private partial void LogAsks(NodeId peer, LogIndex minIndex);

    [LoggerMessage(EventId = 428, Level = LogLevel.Warning, Message = "Repair: no node with a good copy can be reached; retrying.")]
    private partial void LogNoDonor();

    [LoggerMessage(
        EventId = 429,
        Level = LogLevel.Information,
        Message = "Repair: the copy is installed, and this node accepts requests again."
    )]
    private partial void LogRepaired();

    [LoggerMessage(
        EventId = 430,
        Level = LogLevel.Error,
        Message = "{Reason} This node rejects requests until a majority of the voters confirms a result."
    )]
    private partial void LogDiffers(string reason);

    [LoggerMessage(
        EventId = 431,
        Level = LogLevel.Warning,
        Message = "At entry {Index}, a majority observed the same result as this node, so the leader's recorded result is "
            + "wrong. This node accepts requests again."
    )]
    private partial void LogOverruled(LogIndex index);

    [LoggerMessage(
        EventId = 432,
        Level = LogLevel.Error,
        Message = "The result of entry {Index} is undecided; strong reads and writes wait: {State}"
    )]
    private partial void LogUndecided(LogIndex index, string state);
}
