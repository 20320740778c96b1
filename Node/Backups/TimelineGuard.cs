using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Backups;

/// <inheritdoc cref="ITimelineGuard"/>
internal sealed partial class TimelineGuard(
    AppliedState applied,
    DirectoryCopy copy,
    ILogStore log,
    ReplicaPosition position,
    RaftLoop raft,
    PendingWrites pending,
    RequestTimeouts timeouts,
    EntryClock clock,
    NodeRuntime runtime,
    ILogger logger
) : ITimelineGuard
{
    /// <summary>Short, because callers ask again regularly, and must not be blocked while there is no majority.</summary>
    private static readonly TimeSpan _majorityWaitMax = TimeSpan.FromSeconds(1);

    public Timeline? Current => copy.MayBeOtherCluster ? null : applied.Timeline;

    public long BaseIndex => log.BaseIndex.Value;

    /// <inheritdoc cref="Lineage.LacksMain"/>
    public bool LacksMain => applied.Rules.Lineage.LacksMain;

    /// <inheritdoc cref="LastWrite.In"/>
    public long? LastWriteAt(long index) => LastWrite.In(log, new(index));

    /// <summary>
    /// Asks a majority where the log ends now, for at most a second. Null without an answer, or if the timeline is unknown.
    /// </summary>
    public async Task<LogEnd?> ConfirmEndAsync(CancellationToken cancellationToken)
    {
        using var timeout = runtime.Time.DeadlineAfter(_majorityWaitMax).CancelAfter(cancellationToken);

        // With a fast clock, the marker would promise that nothing is written for days, and a restore would believe it.
        var nowMs = Math.Min(clock.Read(0), runtime.Time.GetUtcNow().ToUnixTimeMilliseconds());
        try
        {
            var index = await raft.ReadIndexAsync(timeout.Token);
            return Current is { } timeline ? new(timeline.Id, index.Value, nowMs) : null;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // Without a majority, this node cannot know whether the others write.
            return null;
        }
    }

    public async Task<bool?> ContainsAsync(long index, long? lastWrite, CancellationToken cancellationToken) =>
        // A node whose disk was replaced is behind its own archive too, but then the rest of the cluster has these entries.
        index > position.Dispatched.Value
        && index > (await ConfirmEndAsync(cancellationToken))?.Index
            ? false
        : index > position.Dispatched.Value ? null
        : !LastWrite.Differ(lastWrite, LastWriteAt(index));

    public async Task BranchAsync(Timeline parent, long lastIndex, string evidence, CancellationToken cancellationToken)
    {
        var timeline = parent.BranchAt(runtime.NewGuid(), lastIndex, clock.Read(0), sharesLog: true);
        var result = await SubmitAsync(timeline).WaitAsync(cancellationToken);
        if (result is not WriteResult.NotDone { Failure: var failure })
        {
            LogBranched(evidence, timeline.ShortId, parent.ShortId, lastIndex);
        }
        else if (Current?.Id == parent.Id)
        {
            throw new IOException(
                $"{evidence} contains writes that this cluster does not have, so the cluster must begin a new timeline first. "
                    + failure.Detail
            );
        }
    }

    /// <summary>Whether the cluster has yet to leave the timeline that it had at an entry, as far as this node knows.</summary>
    public bool LacksBranchAt(long index) => !(applied.Timeline?.Branch is { SharesLog: true } branch && branch.LastIndex >= index);

    /// <summary>
    /// Tries to begin a new timeline for a cluster that runs on copied directories. The other nodes try too, and only one succeeds, so the
    /// caller repeats this while the cluster <see cref="LacksBranchAt"/> the entry.
    /// </summary>
    /// <param name="lastIndex">The last entry in the copies.</param>
    public async Task BranchCopyAsync(long lastIndex)
    {
        if (applied.Timeline is { } parent && LacksBranchAt(lastIndex))
        {
            var timeline = parent.BranchAt(runtime.NewGuid(), lastIndex, clock.Read(0), sharesLog: true);
            if (await SubmitAsync(timeline) is not WriteResult.NotDone)
            {
                LogCopyBranched(timeline.ShortId, parent.ShortId, lastIndex);
            }
        }
    }

    private Task<WriteResult> SubmitAsync(Timeline timeline) =>
        pending.SubmitAsync(
            new() { Operation = new SetTimelineOperation(timeline, timeline.Branch!.Parent.Id), Caller = Caller.Node },
            timeouts.NewDeadline(),
            abandoned: CancellationToken.None
        );

    [LoggerMessage(
        EventId = 497,
        Level = LogLevel.Warning,
        Message = "All voters run on copies of their data directories. The cluster continues on the new timeline {Timeline}, which "
            + "branches from {Parent} after entry {Index}. If the original cluster still runs, give this one its own --backup-to and "
            + "--archive."
    )]
    private partial void LogCopyBranched(string timeline, string parent, long index);

    [LoggerMessage(
        EventId = 468,
        Level = LogLevel.Warning,
        Message = "{File} contains writes that this cluster does not have. Its nodes probably run on old copies of their data directories. "
            + "The cluster continues on the new timeline {Timeline}, which branches from {Parent} after entry {Index}. The other "
            + "writes stay in the backups and the archive; to restore them, add --timeline with the old timeline to distdb restore."
    )]
    private partial void LogBranched(string file, string timeline, string parent, long index);
}
