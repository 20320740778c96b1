using System.Collections.Concurrent;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Turns what comparisons, votes and lanes find into the <see cref="FileHealth"/> of each file, has bad files set aside, and transfers
/// leadership to a node with better ones (ADR 44). <see cref="CopyRequests"/> then fetches the copies.
/// </summary>
internal sealed partial class RepairCoordinator(
    NodeId self,
    ReplicationOptions options,
    DatabaseSet databases,
    ReplicaPosition position,
    HealthMonitor health,
    CopyRecords copies,
    MemberDirectory directory,
    RaftLoop raft,
    WriteWorkers writes,
    CopyRequests requests,
    SnapshotSender sender,
    ReplicaVerifier verifier,
    DivergenceResolver resolver,
    LeaderPreference preference,
    NodeInstruments instruments,
    ILogger logger
)
{
    /// <summary>The message for operators if there is no other node to copy the content from.</summary>
    public const string NoDonor = "No other node has a good copy: stop this node and restore its folder from a backup.";

    private const long TransferAgainMs = 1000;

    /// <summary>If only some databases wait. All wait during an attempt, which fails if the successor is far behind.</summary>
    private const long TransferRarelyMs = 10_000;

    /// <summary>Votes and small copies usually arrive at once. Only longer waits are logged, and are worth an election.</summary>
    private const long PatienceMs = 2000;

    private static readonly string _beyondRepair =
        $"This node has stopped repairing itself, because {FileHealth.RepairCountMax} copies in a row were bad after their arrival. "
        + "Check its disk and memory, and whether a SQLite extension computes other results on this machine. Then restart the node.";

    private readonly TimeProvider _time = options.Runtime.Time;

    // The databases whose content here is right by an operator's decision, while that is carried out.
    private readonly ConcurrentDictionary<string, bool> _kept = [];
    private long _transferAtMs = long.MinValue / 2;
    private long _soundAtMs;
    private bool _wasStalled;

    // As of the last sweep: the entries that nodes disagree about, and those of them that were logged.
    private volatile IReadOnlyList<OpenQuestion> _questions = [];
    private LogIndex[] _logged = [];

    /// <summary>The replacement of this node's files, or the pending decisions about them; null if there are none.</summary>
    public RepairView? Repair
    {
        get
        {
            static bool IsFine(FileHealth file) => file.CanServe && !file.IsDisputed;
            if (health.FindFailing(null, IsFine) is null or DatabaseName.Cluster)
            {
                return IsFine(health.Of(DatabaseName.Cluster)) ? null : Describe(DatabaseName.Cluster);
            }

            // A fault comes first, and then the copy that is in progress.
            var current = requests.Current;
            var files = health.Files.Where(f => !IsFine(f.Value)).OrderBy(f => (f.Value.IsOutdated, f.Key != current)).ToList();
            return files is [var (first, worst), ..]
                ? Describe(first) with
                {
                    Databases = [.. files.Take(RepairView.DatabasesMax).Select(file => file.Key)],
                    DatabaseCount = files.Count,
                    IsCatchingUp = worst.IsOutdated && !requests.IsStalled,
                }
                : null;
        }
    }

    /// <summary>Takes note of what the start has found.</summary>
    /// <param name="task">The replacement of all files, if it was necessary.</param>
    public void OnStarted(RepairTask? task)
    {
        _soundAtMs = _time.GetTickMs();
        databases.Missing.Lost += OnLost;
        if (task is not null)
        {
            health.Update(DatabaseName.Cluster, file => file.MustBeReplaced(task.Reason, task.Since));
            LogRepairBegins(task.Reason);
            OnMovedAside(task);
            return;
        }

        foreach (var (name, missing) in databases.Missing.All)
        {
            OnLost(name, missing);
        }

        if (copies.HasUnconfirmed)
        {
            verifier.Demand();
        }
    }

    /// <summary>The <see cref="Transport.SnapshotOffer.Origin"/> of a file for another node; null if it must not be copied.</summary>
    public ulong? OriginOfCopy(string name) =>
        !health.IsTrusted(name) ? null
        : copies.OriginOf(name) is var origin && origin == copies.LogId && verifier.IsConfirmed(name) ? 0
        : origin;

    /// <summary>
    /// Makes this node's content of a database the right one, whatever the others have. They move their files to quarantine and copy it.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled, or the node stops.</exception>
    public async Task<VerifyAnswer> KeepAsync(string database, Caller caller, CancellationToken cancellationToken)
    {
        // What the lane overrules cannot be undone, so a request that cannot succeed must end before that.
        var failure = databases.Files.Contains(database) ? await verifier.ProbeAsync(caller) : DatabaseSet.NoSuchDatabase(database);
        if (failure is not null)
        {
            return new VerifyAnswer.NotDone(failure);
        }

        if (health.Of(database).State == ContentState.BeingReplaced || !_kept.TryAdd(database, true))
        {
            var why = _kept.ContainsKey(database) ? "is already being kept" : "is bad";
            return new VerifyAnswer.NotDone(
                new(FailureCode.Conflict, $"This node's copy of \"{database}\" {why}. Nothing was changed; see GET /status.")
            );
        }

        try
        {
            await CatchUpAsync();
            var answer = await verifier.KeepAsync(database, caller, cancellationToken);

            // Until it has learned of the choice, the leader may have executed more writes on its own content.
            _ = await verifier.ProbeAsync(caller);
            await CatchUpAsync();
            return answer;
        }
        finally
        {
            _kept.TryRemove(database, out _);
        }

        // The lane must pass the entries at which it would wait for the voters. If that takes too long, its status says so.
        async Task CatchUpAsync()
        {
            using var timeout = _time.DeadlineAfter(options.RequestTimeout).CancelAfter(cancellationToken);
            await position.WaitForAsync(database, raft.CommitIndex, timeout.Token).SuppressThrowing();
        }
    }

    /// <summary>Why this node will not take part in a comparison soon, as a clause; null if it may.</summary>
    /// <param name="database">The database, if it is the only one in the comparison.</param>
    public string? FindObstacle(string? database) =>
        health.FindFailing(database, file => file.Divergence is null) is { } name
            ? $"it waits for the voters' decision about entry {health.Of(name).Divergence?.Index}"
        : writes.Repair is not null ? "its data is being replaced"
        : requests.LacksEntries ? "it needs a snapshot to catch up"
        : null;

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isUpToDate">Whether this node knows a leader, and has nearly caught up.</param>
    public void Sweep(bool isUpToDate)
    {
        ResolveDivergences();
        SweepLeadership();
        var isStalled = requests.IsStalled;
        if (isStalled && !_wasStalled && Repair is { Databases: [var first, ..] } view)
        {
            LogStalled(view.DatabaseCount, first, view.Step);
        }

        _wasStalled = isStalled;

        // If a verification without repair found a file bad, the operator decides.
        var mayVerify = isUpToDate && health.FindFailing(null, file => file.State != ContentState.Outvoted) is null;

        // While outdated databases arrive, a verification of all could not confirm this node.
        mayVerify &= !(requests.Current is { } name && health.Of(name).IsOutdated && !raft.Leadership.IsLeader);
        verifier.Sweep(mayVerify ? raft.Leadership.Leader : null);
    }

    /// <summary>A verification has ended, or has compared a database alone.</summary>
    /// <param name="result">The result.</param>
    /// <param name="isOfContent">Whether it is about this node's current content.</param>
    public void OnVerified(VerificationResult result, bool isOfContent)
    {
        if (isOfContent && result.Scope != VerificationScope.Changed && result.HealthOf(self) == ComparisonVerdict.Healthy)
        {
            copies.Confirm(result.Database, result.FirstIndex);
            if (result.Database is null && copies.HasUnconfirmed)
            {
                // A copy has arrived during the verification.
                verifier.Demand();
            }

            foreach (var name in health.Files.Keys.Where(name => name == (result.Database ?? name)))
            {
                health.Update(name, file => file.FoundEqual());
            }
        }

        if (result.Database is { } database)
        {
            OnCompared(result, database, isOfContent);
            return;
        }

        instruments.Verified(result.OutcomeName, result.Duration);
        var healthyCount = result.Nodes.Count(n => n.Health == ComparisonVerdict.Healthy);
        LogVerified(result.DatabaseCount, result.Index, (long)result.Duration.TotalMilliseconds, healthyCount, result.Nodes.Count);
        if (result.Nodes.FirstOrDefault(n => n.Node == self)?.Problem is { } problem)
        {
            LogUnchecked(problem);
        }
    }

    /// <summary>Called by a worker before a file is discarded.</summary>
    /// <exception cref="DatabaseTamperedException">There is no other node.</exception>
    public void OnRepairBegins(RepairRequest request)
    {
        if (directory.Peers.Count == 0)
        {
            throw new DatabaseTamperedException($"{request.Reason} {NoDonor}");
        }

        if (request.Database != DatabaseName.Cluster)
        {
            return;
        }

        MarkBad(DatabaseName.Cluster, request.Reason);
        LogRepairBegins(request.Reason);
        verifier.Forget();
        if (raft.Leadership.IsLeader)
        {
            LogTransfers();
            _ = options.Runtime.TryWait(raft.TransferLeadershipAsync(), options.TransferTimeout);
        }
    }

    /// <summary>All files were moved aside.</summary>
    public void OnMovedAside(RepairTask task)
    {
        requests.WantAll(task.MinIndex);
        LogMovedAside("all databases were", task.QuarantineFolder);
        ReportIfBeyondRepair(DatabaseName.Cluster);
    }

    /// <summary>A snapshot has replaced a file.</summary>
    public void OnInstalled(ReceivedSnapshot snapshot)
    {
        var (name, old) = (snapshot.Database, health.Of(snapshot.Database));
        var wasBad = old is { State: not ContentState.Good, IsOutdated: false };
        if (snapshot.IsOfCluster)
        {
            verifier.Forget();
            foreach (var other in health.Files.Keys.Where(other => other != name))
            {
                health.Update(other, file => databases.Names.Contains(other) ? file.DivergenceEnded() : FileHealth.Good);
            }
        }

        if (wasBad && !snapshot.IsOfCluster)
        {
            verifier.Replaced(name);
        }
        else if (wasBad || snapshot.Origin != 0 || options.Maintenance.VerifyInterval > TimeSpan.Zero)
        {
            verifier.Demand();
        }

        health.Update(name, file => file.Replaced(isOfConfirmed: snapshot.Origin == 0));
        if (wasBad)
        {
            LogRepaired(snapshot.IsOfCluster ? "for each database that arrives" : $"for the database \"{name}\" again");
        }
        else if (old.IsOutdated && databases.Missing.All.IsEmpty)
        {
            LogCaughtUp();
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
        if (!_kept.ContainsKey(divergence.Database))
        {
            LogOverruled(divergence.Index);
        }

        verifier.Demand();
    }

    private static string Describe(VerificationResult result)
    {
        var nodes = result.Nodes.Select(n =>
            n.Health switch
            {
                ComparisonVerdict.Damaged => $"node {n.Node} is damaged ({n.Damage})",
                ComparisonVerdict.Differs => $"node {n.Node} differs",
                ComparisonVerdict.Silent => $"node {n.Node} was not compared ({n.Problem})",
                ComparisonVerdict.Undecided => $"node {n.Node} is undecided",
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

    /// <summary>Refuses clients and peers a file from now on.</summary>
    private void MarkBad(string name, string reason, bool isOutdated = false)
    {
        health.Update(name, file => file.MustBeReplaced(reason, _time.GetUtcNow(), isOutdated));
        sender.Discard(name);
    }

    /// <summary>Has a file replaced, unless that has begun. Thread safe.</summary>
    /// <param name="name">The file.</param>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <param name="unfitDonors">The nodes whose files may be just as bad.</param>
    private void Discard(string name, string reason, IReadOnlyList<NodeId> unfitDonors)
    {
        if (health.Of(name).State != ContentState.BeingReplaced)
        {
            requests.Avoid(name, unfitDonors);
            MarkBad(name, reason);
            writes.Scheduler.Repair(new(reason, name));
        }
    }

    private void OnLost(string name, MissingFile missing)
    {
        MarkBad(name, missing.Reason, missing.IsOutdated);
        if (missing.IsOutdated)
        {
            return;
        }

        LogLost(missing.Reason, name);
        if (missing.QuarantineFolder is { } quarantine)
        {
            var what = $"the database \"{name}\" was";
            LogMovedAside(what, quarantine);
        }

        ReportIfBeyondRepair(name);
    }

    private void ReportIfBeyondRepair(string name)
    {
        if (health.Of(name) is { IsBeyondRepair: true, Reason: { } reason })
        {
            LogGivesUp(_beyondRepair, reason);
        }
    }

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

        NodeId[] healthy = [.. result.Nodes.Where(n => n.Health == ComparisonVerdict.Healthy).Select(n => n.Node)];
        if (result.IsOperatorsChoice)
        {
            resolver.Forget(database, _time.GetTickMs());
            if (!healthy.Contains(self))
            {
                var reason = $"At entry {result.Index}, an operator has chosen the database \"{database}\" of {Names(healthy)}.";
                Discard(database, reason, [.. directory.Peers.Except(healthy)]);
            }

            return;
        }

        // A single node has no healthy peer, and stops.
        if (!isOfContent || result.HealthOf(self) < ComparisonVerdict.Differs || (healthy.Length == 0 && result.Nodes.Count > 1))
        {
            return;
        }

        health.Update(database, file => file.FoundDifferent());
        sender.Discard(database);
        if (result.Repairs)
        {
            var what = result.Nodes.Single(n => n.Node == self).Damage is { } damage
                ? $"is damaged ({damage})"
                : $"differs from the majority ({Names(healthy)})";
            NodeId[] unfit = [.. result.Nodes.Where(n => n.Health >= ComparisonVerdict.Differs).Select(n => n.Node)];
            Discard(database, $"At entry {result.Index}, this node's database \"{database}\" {what}.", unfit);
        }
    }

    /// <summary>Transfers leadership if this leader cannot do its work, and another node can.</summary>
    private void SweepLeadership()
    {
        var now = _time.GetTickMs();
        _soundAtMs = health.FindFailing(null, file => file.IsSound) is null ? now : _soundAtMs;
        if (!raft.Leadership.IsLeader || now - _transferAtMs <= TransferAgainMs)
        {
            return;
        }

        // An election ends the transactions of all databases, so one database must have waited for a while.
        var hasWaited = now - _soundAtMs >= PatienceMs && now - _transferAtMs >= TransferRarelyMs;
        if (writes.Repair is not null || (hasWaited && preference.HasMoreTrouble) || preference.LacksRoom)
        {
            _transferAtMs = now;
            _ = raft.TransferLeadershipAsync();
        }
    }

    private void ResolveDivergences()
    {
        var now = _time.GetTickMs();
        _questions = resolver.Sweep(now);
        List<LogIndex> undecided = [];
        foreach (var question in _questions)
        {
            if (question.Majority == question.Own || (question.Majority is null && _kept.ContainsKey(question.Database)))
            {
                writes.Scheduler.Overrule(question.Index);
            }
            else if (question.Majority is { } majority)
            {
                var what = majority == LocalReplayResults.AsRecorded ? "the result that the leader recorded" : "a different result";
                var reason = $"{DescribeDifference(question)} A majority of the voters observed {what}: {question.Votes.Describe()}.";
                Discard(question.Database, reason, question.Votes.Opponents(majority));
            }
            else if (now - question.SinceMs >= PatienceMs)
            {
                undecided.Add(question.Index);
                OnUndecided(question);
            }
        }

        _logged = [.. undecided];
    }

    private void OnUndecided(OpenQuestion question)
    {
        if (!_logged.Contains(question.Index))
        {
            LogUndecided(question.Index, DescribeUndecided(question));
        }

        if (writes.Scheduler.BlocksOperation(question.Database))
        {
            Discard(question.Database, $"{DescribeDifference(question)} The database was dropped or restored before the decision.", []);
        }
    }

    private RepairView Describe(string name)
    {
        var file = health.Of(name);
        if (file.Reason is { } reason)
        {
            var quarantine =
                name == DatabaseName.Cluster
                    ? writes.Repair?.QuarantineFolder
                    : databases.Missing.All.GetValueOrDefault(name)?.QuarantineFolder;
            var step =
                writes.Repair is null && !databases.Missing.Contains(name) ? "The bad file will be moved aside."
                : file.IsBeyondRepair ? _beyondRepair
                : requests.Describe(name);
            return new(reason, file.Since, step, quarantine);
        }

        var question = _questions.FirstOrDefault(question => question.Database == name);
        return new(
            file.Divergence?.Reason ?? $"Another node observed a different result of a log entry in the database \"{name}\".",
            file.Divergence?.Since ?? _time.GetUtcNow().AddMilliseconds((question?.SinceMs - _time.GetTickMs()) ?? 0),
            question switch
            {
                null => "The voters are being asked.",
                { Majority: null } => DescribeUndecided(question),
                _ when question.Majority == question.Own => "A majority observed the same result as this node, which resumes immediately.",
                _ => "A majority observed a different result, so the bad file will be moved aside.",
            },
            QuarantineFolder: null
        );
    }

    private string DescribeDifference(OpenQuestion question) =>
        health.Of(question.Database).Divergence?.Reason
        ?? $"The data in {databases.PathOf(question.Database)} is wrong: entry {question.Index} had another result on other nodes.";

    private static string DescribeUndecided(OpenQuestion question) =>
        $"{question.Votes.Quorum} of {question.Votes.VoterCount} voters must observe the same result. So far: {question.Votes.Describe()}. "
        + "Nothing was changed. Start the missing nodes (a copy of another node's file does not count), or "
        + (
            question.Database == DatabaseName.Cluster
                ? "stop the node that you consider damaged and start it once with --rebuild."
                : $"choose a node's data with distdb verify --keep NODE --database {question.Database}."
        );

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
        EventId = 428,
        Level = LogLevel.Error,
        Message = "{Reason} This node rejects requests for the database \"{Database}\" until it has a copy from another node."
    )]
    private partial void LogLost(string reason, string database);

    [LoggerMessage(EventId = 426, Level = LogLevel.Information, Message = "Repair: {What} moved to {File}.")]
    private partial void LogMovedAside(string what, string file);

    [LoggerMessage(
        EventId = 429,
        Level = LogLevel.Information,
        Message = "Repair: the copy is installed, and this node accepts requests {Which}."
    )]
    private partial void LogRepaired(string which);

    [LoggerMessage(
        EventId = 439,
        Level = LogLevel.Warning,
        Message = "This node lacks {Count} databases, such as \"{Database}\", and has received nothing for 10 s. {Step}"
    )]
    private partial void LogStalled(int count, string database, string step);

    [LoggerMessage(EventId = 438, Level = LogLevel.Information, Message = "Catching up: all databases have arrived.")]
    private partial void LogCaughtUp();

    [LoggerMessage(
        EventId = 430,
        Level = LogLevel.Error,
        Message = "{Reason} This node rejects requests for that database until a majority of the voters confirms a result."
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
        Message = "The result of entry {Index} is undecided; strong reads and writes of its database wait: {State}"
    )]
    private partial void LogUndecided(LogIndex index, string state);
}
