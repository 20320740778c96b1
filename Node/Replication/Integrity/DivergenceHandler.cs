using System.Collections.Concurrent;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Acts on the votes about an entry whose effect differs between nodes: the lane continues if the majority agrees with this node, and its
/// file is replaced if not. <see cref="DivergenceResolver"/> collects the votes.
/// </summary>
internal sealed partial class DivergenceHandler(
    DatabaseSet databases,
    HealthMonitor health,
    MemberDirectory directory,
    WriteScheduler scheduler,
    DivergenceResolver resolver,
    ReplicaVerifier verifier,
    RepairCoordinator repair,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>Votes usually arrive at once. Only longer waits are logged.</summary>
    private const long PatienceMs = 2000;

    // The databases whose content here is right by an operator's decision, while that is carried out.
    private readonly ConcurrentDictionary<string, bool> _kept = [];

    // As of the last sweep: the entries that nodes disagree about, and those of them that were logged.
    private volatile IReadOnlyList<OpenQuestion> _questions = [];
    private LogIndex[] _logged = [];

    /// <summary>Whether an operator's choice of this node's content is being carried out. Thread safe.</summary>
    public bool IsKept(string database) => _kept.ContainsKey(database);

    /// <summary>Lets undecided entries of a database pass with this node's result. False if that has already begun. Thread safe.</summary>
    public bool TryBeginKeeping(string database) => _kept.TryAdd(database, true);

    /// <summary>Reverses <see cref="TryBeginKeeping"/>.</summary>
    public void EndKeeping(string database) => _kept.TryRemove(database, out _);

    /// <summary>An entry has a different effect here than recorded, and its lane waits. Called by that lane's worker.</summary>
    public void OnDiffered(Divergence divergence)
    {
        repair.Diverge(divergence);
        if (divergence.IsOfBug || directory.Membership.Voters.Any(v => v != directory.Self))
        {
            LogDiffers(divergence.Reason);
        }
        else if (divergence.IsOfCommit)
        {
            scheduler.Overrule(divergence.Index);
        }
        else
        {
            // There is no other node, so the result recorded in the log decides.
            repair.Condemn(new(divergence.Reason, divergence.Database));
        }
    }

    /// <summary>The divergent entry was applied with the effect that it has here. Called by its lane's worker.</summary>
    public void OnOverruled(Divergence divergence)
    {
        repair.EndDivergence(divergence.Database);
        if (!_kept.ContainsKey(divergence.Database))
        {
            LogOverruled(divergence.Index);
        }

        verifier.Demand();
    }

    /// <summary>Acts on the votes that have arrived. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        var now = time.GetTickMs();
        _questions = resolver.Sweep(now);
        List<LogIndex> undecided = [];
        foreach (var question in _questions)
        {
            var isRight = question.Majority == question.Own || (question.Majority is null && _kept.ContainsKey(question.Database));
            if (isRight && !health.Of(question.Database).IsStoppedByBug)
            {
                scheduler.Overrule(question.Index);
            }
            else if (!isRight && question.Majority is { } majority)
            {
                var what = majority == LocalReplayResults.AsRecorded ? "the result that the leader recorded" : "a different result";
                var reason = $"{DescribeDifference(question)} The voters have decided for {what}: {question.Votes.Describe()}.";
                repair.Condemn(new(reason, question.Database), question.Votes.Opponents(majority));
            }
            else if (WinsTie(question))
            {
                scheduler.Uphold(question.Index);
            }
            else if (now - question.SinceMs >= PatienceMs)
            {
                undecided.Add(question.Index);
                OnUndecided(question);
            }
        }

        _logged = [.. undecided];
    }

    /// <summary>
    /// Whether another voter has applied the entry at which a bug has stopped a database here. That voter reports its file as suspect until
    /// the vote is decided, although nothing is wrong with it. Thread safe.
    /// </summary>
    public bool IsAppliedByPeer(string name) =>
        health.Of(name).Divergence is { IsOfBug: true } bug
        && _questions.Any(open => open.Index == bug.Index && open.Votes.HasRecordedResult);

    /// <summary>The state of a database that waits for the voters. Thread safe.</summary>
    public RepairStatus Describe(string name)
    {
        var file = health.Of(name);
        var question = _questions.FirstOrDefault(question => question.Database == name);
        return RepairStatus.Of(
            file.Divergence?.Reason ?? $"Another node observed a different result of a log entry in the database \"{name}\".",
            file.Divergence?.Since ?? time.GetUtcNow().AddMilliseconds((question?.SinceMs - time.GetTickMs()) ?? 0),
            question switch
            {
                null => "The voters are being asked.",
                _ when question.Majority is null || file.IsStoppedByBug => DescribeUndecided(question),
                _ when question.Majority == question.Own => "A majority observed the same result as this node, which resumes immediately.",
                _ => "The voters have decided for a different result, so the bad file will be moved aside.",
            }
        );
    }

    /// <summary>
    /// Whether this node ends a tie, because it has the result that the leader's client was told. The others will copy its file, so that
    /// must not be suspect for another reason, such as an earlier entry.
    /// </summary>
    private bool WinsTie(OpenQuestion question) =>
        question is { Own: LocalReplayResults.AsRecorded, Votes.IsTie: true }
        && directory.Membership.IsVoter(directory.Self)
        && health.Of(question.Database).IsSound
        && _questions.First(open => open.Database == question.Database) == question;

    private void OnUndecided(OpenQuestion question)
    {
        if (!_logged.Contains(question.Index))
        {
            LogUndecided(question.Index, DescribeUndecided(question));
        }

        if (scheduler.BlocksOperation(question.Database))
        {
            // A drop or restore waits behind the disputed entry, and all later operations of the cluster behind that one. The file is about
            // to be replaced anyway, so its vote no longer matters.
            var reason = $"{DescribeDifference(question)} The database was dropped or restored before the decision.";
            repair.Condemn(new(reason, question.Database) { IsObsolete = true });
        }
    }

    private string DescribeDifference(OpenQuestion question) =>
        health.Of(question.Database).Divergence?.Reason
        ?? $"The data in {databases.PathOf(question.Database)} is wrong: entry {question.Index} had another result on other nodes.";

    private string DescribeUndecided(OpenQuestion question) =>
        health.Of(question.Database).IsStoppedByBug
            ? "The file and the log are kept until the voters confirm the result of another node. Start the missing nodes. If no node can "
                + "apply the entry, restart them with a version that fixes the bug, or restore or drop the database."
            : $"{question.Votes.Quorum} of {question.Votes.VoterCount} voters must observe the same result. "
                + $"So far: {question.Votes.Describe()}. "
                + "Nothing was changed. Start the missing nodes (a copy of another node's file does not count), or "
                + (
                    question.Database == DatabaseName.Cluster
                        ? "stop the node that you consider damaged and start it once with --rebuild."
                        : $"choose a node's data with distdb verify --keep NODE --database {question.Database}."
                );

    /// <summary>Called by a worker when this node has ended a tie.</summary>
    [LoggerMessage(
        EventId = 443,
        Level = LogLevel.Warning,
        Message = "No result of entry {Index} can get a majority, so the one that the leader recorded wins. The nodes with other "
            + "results move their files to quarantine. Make a new backup: the archive may not lead to this result."
    )]
    public partial void LogUpheld(LogIndex index);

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
