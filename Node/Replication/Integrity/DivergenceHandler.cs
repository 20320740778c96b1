using System.Collections.Concurrent;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Acts on the votes about an entry whose effect differs between nodes (ADR 9). The lane continues if this node's result wins, and its file
/// is replaced if another one does. If nothing is decided, the lane continues too, but the file serves no clients until a comparison or an
/// operator has confirmed it. <see cref="DivergenceResolver"/> collects the votes.
/// </summary>
internal sealed partial class DivergenceHandler(
    DatabaseSet databases,
    HealthMonitor health,
    MemberDirectory directory,
    WriteScheduler scheduler,
    DivergenceResolver resolver,
    ReplicaVerifier verifier,
    RepairCoordinator repair,
    Func<NodeId, bool> isConnected,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>Votes usually arrive at once. Only longer waits are logged.</summary>
    private const long PatienceMs = 2000;

    /// <summary>How long a lane waits for a voter that does not answer. That is enough for a restart.</summary>
    private const long AbsenceMaxMs = 10_000;

    /// <summary>How long a survivor waits for a connected learner. One with a full disk, or with version 0.5, may never answer.</summary>
    private const long LearnerWaitMaxMs = 30_000;

    // The databases whose content here is right by an operator's decision, while that is carried out.
    private readonly ConcurrentDictionary<string, bool> _kept = [];

    // As of the last sweep: the entries that nodes disagree about, and those of them that were logged.
    private volatile IReadOnlyList<OpenQuestion> _questions = [];
    private LogIndex[] _logged = [];

    /// <summary>The last entry that had another effect on this node than on its leader, decided or not; null if there was none.</summary>
    public Divergence? Last { get; private set; }

    /// <summary>Whether an operator's choice of this node's content is being carried out. Thread safe.</summary>
    public bool IsKept(string database) => _kept.ContainsKey(database);

    /// <summary>Lets undecided entries of a database pass with this node's result. False if that has already begun. Thread safe.</summary>
    public bool TryBeginKeeping(string database) => _kept.TryAdd(database, true);

    /// <summary>Reverses <see cref="TryBeginKeeping"/>.</summary>
    public void EndKeeping(string database) => _kept.TryRemove(database, out _);

    /// <summary>An entry has a different effect here than recorded, and its lane waits. Called by that lane's worker.</summary>
    public void OnDiffered(Divergence divergence)
    {
        if (health.Of(divergence.Database).Divergence is { IsApplied: true } && !divergence.IsOfBug)
        {
            // The file already differs, so a vote about this entry would show nothing new.
            scheduler.Overrule(divergence.Index, Ruling.Undecided);
            return;
        }

        Last = divergence.IsOfBug ? Last : divergence;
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

    /// <summary>The effect that a divergent entry has here is applied, and recorded as the right one. Called by a worker.</summary>
    /// <param name="divergence">The entry.</param>
    /// <param name="ruling">Why it has won.</param>
    public void OnOverruled(Divergence divergence, Ruling ruling)
    {
        repair.EndDivergence(divergence.Database);
        if (ruling == Ruling.Survivor)
        {
            repair.EndDifference(divergence.Database, new(long.MaxValue));
            LogSurvives(divergence.Index, divergence.Database);
        }
        else if (!_kept.ContainsKey(divergence.Database))
        {
            LogOverruled(divergence.Index);
        }

        verifier.Demand();
    }

    /// <summary>
    /// An entry is about to be applied with this node's effect, although nothing is decided. Called by its lane's worker.
    /// </summary>
    /// <param name="name">Its database.</param>
    /// <param name="index">The entry.</param>
    /// <param name="divergence">The vote that remains open, which may be about an earlier entry; null if that has just ended.</param>
    public void OnUndecided(string name, LogIndex index, Divergence? divergence)
    {
        repair.ContinueUndecided(name, index, divergence);
        if (divergence is { IsApplied: false })
        {
            LogContinues(index, name);
        }
    }

    /// <summary>Acts on the votes that have arrived. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        var now = time.GetTickMs();
        _questions = resolver.Sweep(now);
        List<LogIndex> undecided = [];
        foreach (var question in _questions)
        {
            var waitedMs = now - question.SinceMs;
            if (!Act(question, waitedMs) && waitedMs >= PatienceMs)
            {
                undecided.Add(question.Index);
                if (!_logged.Contains(question.Index))
                {
                    LogUndecided(question.Index, DescribeUndecided(question));
                }
            }
        }

        _logged = [.. undecided];
        foreach (var (name, file) in health.Contested.Where(contested => contested.Value.IsStopped))
        {
            var since = file.Divergence?.Since ?? file.Since;
            if (file.IsSuperseded && databases.IsDroppedAfter(name, file.LostVoteAt.Value))
            {
                // The drop was applied just before the vote ended, so no copy will ever come.
                repair.Forget(name);
            }
            else if ((time.GetUtcNow() - since).Duration().TotalMilliseconds >= PatienceMs && scheduler.BlocksOperation(name))
            {
                // A drop or restore waits behind the disputed entry, and all later operations of the cluster behind that one. The file is
                // about to be replaced anyway, so its vote no longer matters.
                var reason = $"{file.Reason ?? file.Divergence!.Reason} An operation on the database cannot wait for the decision.";
                repair.Condemn(new(reason, name) { IsObsolete = true });
            }
        }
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
        if (question is null && file is { Divergence: null, DifferenceAt: { } index })
        {
            return RepairStatus.Of(
                $"At entry {index}, this node's database \"{name}\" differed from another node's.",
                file.Since,
                "It accepts no writes until a comparison shows which file is right. If that finds no majority, start the missing nodes, or "
                    + $"choose a node's data with distdb verify --keep NODE --database {name}."
            );
        }

        return RepairStatus.Of(
            file.Divergence?.Reason ?? $"Another node observed a different result of a log entry in the database \"{name}\".",
            file.Divergence?.Since ?? time.GetUtcNow().AddMilliseconds((question?.SinceMs - time.GetTickMs()) ?? 0),
            question switch
            {
                null => "The voters are being asked.",
                _ when question.Majority is null || file.IsStoppedByBug => DescribeUndecided(question),
                _ when question.Majority == question.Own => "A majority observed the same result as this node, which resumes immediately.",
                _ => "The voters have decided for a different result, so this file will be replaced with a copy.",
            }
        );
    }

    /// <summary>Draws the consequences of the votes so far.</summary>
    /// <returns>Whether the vote has a winner.</returns>
    private bool Act(OpenQuestion question, long waitedMs)
    {
        var (file, votes) = (health.Of(question.Database), question.Votes);

        // All databases depend on the cluster's file, so that one never continues without a majority.
        var mayContinue =
            file.Divergence is { IsOfBug: false } own && own.Index == question.Index && question.Database != DatabaseName.Cluster;
        if (question.Majority == question.Own || (question.Majority is null && _kept.ContainsKey(question.Database)))
        {
            Win(question, Ruling.Majority);
            return !file.IsStoppedByBug;
        }

        // A node that has lost its disk returns as a learner, and may get the recorded result again when it replays the log. It would then
        // see no reason to ask, and would keep another content than the survivor's.
        var mayStillAnswer =
            question.SurvivorAgeMs < LearnerWaitMaxMs && directory.Peers.Any(peer => isConnected(peer) && !votes.HasAnswerOf(peer));
        if (question.Majority is null && mayContinue && votes.Survivor == directory.Self && !mayStillAnswer)
        {
            Win(question, Ruling.Survivor);
            return true;
        }

        if (WinsTie(question))
        {
            scheduler.Uphold(question.Index);
            return true;
        }

        var isOverdue = waitedMs >= (votes is { IsComplete: true, IsTie: false, Survivor: null } ? PatienceMs : AbsenceMaxMs);
        var winner = question.Majority ?? (votes.ShouldYield(directory.Self, isOverdue) ? LocalReplayResults.AsRecorded : null);
        if (winner is { } effect && (votes.HasFileWith(effect) || !(mayContinue && isOverdue)))
        {
            var what = effect == LocalReplayResults.AsRecorded ? "the result that the leader recorded" : "a different result";
            var reason = $"{DescribeDifference(question)} The voters have decided for {what}: {votes.Describe()}.";
            repair.Supersede(question.Database, question.Index, reason, votes.Opponents(effect));
            return true;
        }

        if (mayContinue && isOverdue)
        {
            // A lane that waited any longer would keep the node from truncating its log, which all databases share.
            repair.Reinstate(question.Database);
            scheduler.Overrule(question.Index, Ruling.Undecided);
        }

        return false;
    }

    private void Win(OpenQuestion question, Ruling ruling)
    {
        if (health.Of(question.Database).Divergence is not { IsOfBug: false } divergence || divergence.Index != question.Index)
        {
            return;
        }

        repair.Reinstate(question.Database);
        if (divergence.IsApplied)
        {
            scheduler.Uphold(question.Index, ruling);
        }
        else
        {
            scheduler.Overrule(question.Index, ruling);
        }
    }

    /// <summary>
    /// Whether this node ends a tie, because it has the result that the leader's client was told. The others will copy its file, so that
    /// must not be suspect for another reason, such as an earlier entry. A learner does so only if no voter has that result, for
    /// example when it has replayed the log after the loss of its disk. The voters wait for its file then.
    /// </summary>
    private bool WinsTie(OpenQuestion question) =>
        question is { Own: LocalReplayResults.AsRecorded, Votes.IsTie: true }
        && (directory.Membership.IsVoter(directory.Self) || !question.Votes.HasRecordedResult)
        && health.Of(question.Database).IsSound
        && _questions.First(open => open.Database == question.Database) == question;

    private string DescribeDifference(OpenQuestion question) =>
        health.Of(question.Database).Divergence?.Reason
        ?? $"The data in {databases.PathOf(question.Database)} is wrong: entry {question.Index} had another result on other nodes.";

    private string DescribeUndecided(OpenQuestion question) =>
        health.Of(question.Database).IsStoppedByBug
            ? "The file and the log are kept until the voters confirm the result of another node. Start the missing nodes. If no node can "
                + "apply the entry, restart them with a version that fixes the bug, or restore or drop the database."
            : $"{question.Votes.Quorum} of {question.Votes.VoterCount} voters must observe the same result. "
                + $"So far: {question.Votes.Describe()}. "
                + "No file was replaced. Start the missing nodes (a copy of another node's file does not count), or "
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
            + "results replace their files with a copy. Make a new backup: the archive may not lead to this result."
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
        EventId = 476,
        Level = LogLevel.Warning,
        Message = "No node is left that has the recorded result of entry {Index}, so this node's result is now the content of the database "
            + "\"{Database}\". The client of that write may have received another one. Check the data, and make a new backup."
    )]
    private partial void LogSurvives(LogIndex index, string database);

    [LoggerMessage(
        EventId = 477,
        Level = LogLevel.Warning,
        Message = "The vote about entry {Index} has no winner yet. This node applies it with its own result, so that the log can be "
            + "truncated, but rejects requests for the database \"{Database}\" until a majority or an operator confirms that result."
    )]
    private partial void LogContinues(LogIndex index, string database);

    [LoggerMessage(
        EventId = 432,
        Level = LogLevel.Error,
        Message = "The result of entry {Index} is undecided; strong reads and writes of its database wait: {State}"
    )]
    private partial void LogUndecided(LogIndex index, string state);
}
