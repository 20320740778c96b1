using System.Globalization;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Reacts to problems with this replica's content: starts verifications, replaces bad content with a copy from another node, and transfers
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
    LeaderPreference preference,
    RaftLoop raft,
    WriteLoop writes,
    SnapshotReceiver receiver,
    SnapshotSender sender,
    ReplicaVerifier verifier,
    VerificationSchedule schedule,
    DivergenceResolver resolver,
    NodeInstruments instruments,
    ILogger logger
)
{
    /// <summary>The message for operators if there is no other node to copy the content from.</summary>
    public const string NoDonor = "No other node has a good copy: stop this node and restore its folder from a backup.";

    private const long DonorTimeoutMs = 2000;
    private const long TransferAgainMs = 1000;

    // Longer than a verification of a small database takes. A peer that needs a copy requests one every second.
    private const long CopyRefusedTimeoutMs = 3000;
    private const long CopyRefusedAgainMs = 15_000;
    private const long CopyAskedAgainMs = 2000;

    /// <summary>Votes arrive at once if all nodes are up, so only longer waits are logged.</summary>
    private const long UndecidedTimeoutMs = 2000;

    private static readonly string _beyondRepair =
        $"This node has stopped repairing itself, because {ReplicaHealth.RepairCountMax} copies in a row were bad after their arrival. "
        + "Check its disk and memory, and whether a SQLite extension computes other results on this machine. Then restart the node.";

    private NodeId? _donor;
    private long _transferAtMs;
    private long _copyRefusedSinceMs;
    private long _copyRefusedAtMs;
    private volatile IReadOnlyList<NodeId> _unfitDonors = [];
    private LogIndex? _undecidedLogged;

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

    /// <summary>Whether this node may send a copy of its content to a peer; see <see cref="ReplicaHealth.MayBeCopied"/>.</summary>
    public bool MayGiveSnapshotTo(NodeId peer)
    {
        NodeId[] voters = [.. directory.Membership.Voters];
        var connected = voters.Count(v => v != peer && (v == self || transport.StateOf(v).IsConnected));
        return health.Current.MayBeCopied(canBeVerified: connected > voters.Length / 2);
    }

    /// <summary>
    /// Whether a peer has needed a copy for a while that this node must not send. The peer's vote may be needed to find out which content
    /// is right, but while this node leads, the peer cannot get the entries that another node may still have.
    /// </summary>
    private bool BlocksPeer
    {
        get
        {
            var now = Environment.TickCount64;
            return !health.Current.IsVerified
                && now - Interlocked.Read(ref _copyRefusedAtMs) < CopyAskedAgainMs
                && now - Interlocked.Read(ref _copyRefusedSinceMs) > CopyRefusedTimeoutMs
                && now - _transferAtMs > CopyRefusedAgainMs;
        }
    }

    /// <summary>
    /// Whether a divergence is so new that it will probably be resolved in a moment, so that an election is not worthwhile.
    /// </summary>
    private bool WillResolveSoon =>
        health.Current is { State: not ContentState.BeingReplaced, Divergence.Since: var since }
        && (DateTimeOffset.UtcNow - since).TotalMilliseconds < UndecidedTimeoutMs;

    /// <summary>A peer requested a copy that this node must not send.</summary>
    public void NoteCopyRefused()
    {
        var now = Environment.TickCount64;
        if (now - Interlocked.Exchange(ref _copyRefusedAtMs, now) > CopyAskedAgainMs)
        {
            Interlocked.Exchange(ref _copyRefusedSinceMs, now);
        }
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isReady">Whether this node serves clients.</param>
    /// <param name="verify">Starts a verification on all nodes.</param>
    public void Sweep(bool isReady, Action verify)
    {
        ResolveDivergences();
        SweepRepair();
        SweepVerification(isReady, verify);
    }

    /// <summary>A verification has finished.</summary>
    /// <param name="repairReason">Why this node's content must be replaced; null if it is fine.</param>
    public void OnVerified(VerificationResult result, string? repairReason)
    {
        if (
            result.Nodes.FirstOrDefault(n => n.Node == self) is { Health: NodeHealth.Differs or NodeHealth.Damaged }
            && result.Nodes.Any(n => n.Health == NodeHealth.Healthy)
        )
        {
            health.Update(h => h.FoundDifferent());
            sender.Discard();
            verifier.Invalidate();
        }

        instruments.Verified(result.OutcomeName, result.Duration);
        var healthyCount = result.Nodes.Count(n => n.Health == NodeHealth.Healthy);
        switch (result.Outcome)
        {
            case VerificationOutcome.Equal or VerificationOutcome.Incomplete when result.Nodes.All(n => n.Damage is null):
                LogVerified(result.Index, (long)result.Duration.TotalMilliseconds, healthyCount, result.Nodes.Count);
                break;
            case VerificationOutcome.NoMajority:
                LogNoMajority(result.Index, Describe(result));
                break;
            default:
                LogDifferences(result.Index, Describe(result));
                break;
        }

        if (repairReason is not null)
        {
            health.Update(h => h.MustBeReplaced(repairReason, DateTimeOffset.UtcNow));
            writes.DiscardDatabase(repairReason);
        }
    }

    /// <summary>Called on the write loop's thread before the databases are discarded.</summary>
    public void OnRepairBegins(string reason)
    {
        if (directory.Peers.Count == 0)
        {
            throw new DatabaseTamperedException($"{reason} {NoDonor}");
        }

        health.Update(h => h.MustBeReplaced(reason, DateTimeOffset.UtcNow));
        LogRepairBegins(reason);
        sender.Discard();
        verifier.ReleaseSnapshots();
        if (raft.Leadership.IsLeader)
        {
            LogTransfers();
            raft.TransferLeadershipAsync().Wait(transferTimeout);
        }
    }

    /// <summary>A snapshot has replaced the content.</summary>
    public void OnContentReplaced()
    {
        // The sender's content may be unverified, and the clean shutdown of this node no longer says anything about the files.
        var wasBad = health.Current.State == ContentState.BeingReplaced;
        verifier.Invalidate();
        health.Update(h => h.Replaced(mustCompare: options.VerifyInterval > TimeSpan.Zero));
        schedule.Restart();
        _unfitDonors = [];
        if (wasBad)
        {
            LogRepaired();
        }
    }

    /// <summary>Called on the write loop's thread.</summary>
    public void OnDiffered(Divergence divergence)
    {
        if (directory.Membership.Voters.Any(v => v != self))
        {
            LogDiffers(divergence.Reason);
        }
        else if (divergence.IsOfCommit)
        {
            writes.Overrule(divergence.Index);
        }
        else
        {
            // There is no other node, so the result recorded in the log decides.
            writes.DiscardDatabase(divergence.Reason);
        }
    }

    /// <summary>Called on the write loop's thread.</summary>
    public void OnOverruled(Divergence divergence)
    {
        LogOverruled(divergence.Index);
        schedule.Demand(Environment.TickCount64);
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
        LogMovedAside(task.QuarantineFolder, task.MinIndex);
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
                NodeHealth.Silent => $"node {n.Node} did not report",
                NodeHealth.Undecided => $"node {n.Node} is undecided",
                _ => $"node {n.Node} is healthy",
            }
        );
        var tables = result.Differences.Select(d =>
            d.Keys.Count == 0 ? $"table {d.Table}: {d.Detail}" : $"table {d.Table}: {d.Detail}, {string.Join("; ", d.Keys)}"
        );
        return string.Join("; ", nodes.Concat(tables));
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
        NodeId? donor = donors.Length == 0 ? null : donors[Environment.TickCount64 / DonorTimeoutMs % donors.Length];
        if (donor is { } asked)
        {
            if (asked != _donor && receiver.Progress is null)
            {
                LogAsks(asked, repair.MinIndex);
            }

            // Repeated while a snapshot arrives, so that a sender that stopped responding is replaced.
            receiver.Want(asked, repair.MinIndex);
        }

        if (donor is null && _donor is not null)
        {
            LogNoDonor();
        }

        _donor = donor;
    }

    /// <summary>Transfers leadership if this leader cannot do its work, or another node can do it sooner.</summary>
    private void SweepLeadership()
    {
        if (!raft.Leadership.IsLeader || Environment.TickCount64 - _transferAtMs <= TransferAgainMs)
        {
            return;
        }

        // This node was elected because its log is complete, but it can neither execute writes nor send snapshots.
        var isUseless = (!health.Current.IsSound && !WillResolveSoon) || BlocksPeer;
        if (isUseless || (preference.HasLowPriority && health.Current is { CanServe: true, IsDisputed: false }))
        {
            // An unverified node can lead once it is verified. So only a verified node may take over, or leadership would go round in
            // circles.
            _transferAtMs = Environment.TickCount64;
            _ = raft.TransferLeadershipAsync(onlyToVerified: !isUseless);
        }
    }

    /// <summary>
    /// Connected peers that may have a good copy, the best first: those that a verification found healthy, then the leader.
    /// </summary>
    private IEnumerable<NodeId> FindDonors()
    {
        var verdicts = verifier.Last?.Nodes.ToDictionary(n => n.Node, n => n.Health) ?? [];
        return directory
            .Peers.Where(p =>
                transport.StateOf(p).IsConnected
                && !_unfitDonors.Contains(p)
                && verdicts.GetValueOrDefault(p) is not (NodeHealth.Differs or NodeHealth.Damaged)
            )
            .OrderByDescending(p => verdicts.TryGetValue(p, out var health) && health == NodeHealth.Healthy)
            .ThenByDescending(p => p == raft.Leadership.Leader)
            .ThenBy(p => p);
    }

    private void SweepVerification(bool isReady, Action verify)
    {
        // If a verification without repair found this replica bad, the operator decides.
        var current = health.Current;
        if (
            current.IsSound
            && schedule.IsDue(
                Environment.TickCount64,
                isReady,
                raft.Leadership.IsLeader,
                current.State == ContentState.Unverified,
                verifier
            )
        )
        {
            // The result is known when the entry is applied. If the request is lost, it is repeated.
            verify();
        }
    }

    private void ResolveDivergences()
    {
        foreach (var question in resolver.Sweep(Environment.TickCount64))
        {
            switch (question)
            {
                case { Majority: null }:
                    ReportUndecided(question);
                    break;
                case { Majority: var majority } when majority == question.Own:
                    writes.Overrule(question.Index);
                    break;
                default:
                    DiscardContent(question);
                    break;
            }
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
        var difference =
            writes.ReplayResults.Divergence is { } divergence && divergence.Index == question.Index
                ? divergence.Reason
                : $"The data in {databases.Folder} is wrong: entry {question.Index} had a different result on this "
                    + "node than on other nodes.";
        var reason = $"{difference} A majority of the voters observed {what}: {question.Votes.Describe()}.";
        _unfitDonors = question.Votes.Opponents(majority);
        health.Update(h => h.MustBeReplaced(reason, DateTimeOffset.UtcNow));
        writes.DiscardDatabase(reason);
    }

    /// <summary>Logs each undecided entry once.</summary>
    private void ReportUndecided(OpenQuestion question)
    {
        if (Environment.TickCount64 - question.SinceMs < UndecidedTimeoutMs || _undecidedLogged == question.Index)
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
        Message = "Verified at entry {Index} in {Ms} ms: {Healthy} of {Count} nodes have identical data."
    )]
    private partial void LogVerified(LogIndex index, long ms, int healthy, int count);

    [LoggerMessage(EventId = 421, Level = LogLevel.Error, Message = "Verification at entry {Index}: {Findings}.")]
    private partial void LogDifferences(LogIndex index, string findings);

    [LoggerMessage(
        EventId = 422,
        Level = LogLevel.Error,
        Message = "Verification at entry {Index} found no majority of nodes with identical data, so nothing was changed: {Findings}."
    )]
    private partial void LogNoMajority(LogIndex index, string findings);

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
        Message = "Repair: the bad file was moved to {File}; a copy up to entry {MinIndex} or later is required."
    )]
    private partial void LogMovedAside(string file, LogIndex minIndex);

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
        Message = "Repair: the copy is installed, and this node accepts requests again; strong reads wait until the copy is verified."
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
