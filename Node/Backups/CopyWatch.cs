using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Backups;

/// <summary>
/// Turns a <see cref="DirectoryCopy"/> into an ordinary node. The node meets all voters, votes as if it had their newest log, and catches
/// up with that log. If all voters are copies, their cluster also begins its own timeline. Otherwise it would take the backups of its
/// original for its own, and delete them.
/// </summary>
/// <param name="searchTime">How long a single voter waits, because its cluster may have grown since the copy was made.</param>
internal sealed class CopyWatch(
    DirectoryCopy copy,
    RaftStorage storage,
    RaftLoop raft,
    TimelineGuard timelines,
    TimeSpan searchTime,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>A copy that overwrites the directory after a crash is recognized if it is older than this.</summary>
    private static readonly TimeSpan _markInterval = TimeSpan.FromSeconds(10);

    private readonly long _startedAt = runtime.Time.GetTimestamp();
    private (LogIndex Index, long At) _marked = (storage.LastIndex, runtime.Time.GetTimestamp());

    // Runs on another thread, because a hanging disk must not stop the node's periodic work.
    private Task _marking = Task.CompletedTask;
    private Task _branching = Task.CompletedTask;

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        if (!copy.IsUnconfirmed)
        {
            RefreshMark();
            return;
        }

        if (copy.Compared is not var (newest, isWholeCluster))
        {
            copy.Compare(mayBeAlone: runtime.Time.GetElapsedTime(_startedAt) >= searchTime);
            if (copy.Compared is { } result)
            {
                raft.VoteAsIf(result.Newest);
            }
        }
        else if (
            raft.Leadership.Leader is not null
            && storage.LastEntry.IsAtLeast(newest)
            && _branching.IsCompleted
            && _marking.IsCompleted
        )
        {
            if (isWholeCluster && timelines.LacksBranchAt(newest.Index.Value))
            {
                _branching = timelines.BranchCopyAsync(newest.Index.Value).LogFailureAsync(logger, "Beginning a new timeline");
            }
            else
            {
                _marking = runtime.Run(copy.Confirm).LogFailureAsync(logger, "Marking the data directory");
            }
        }
    }

    private void RefreshMark()
    {
        if (runtime.Time.GetElapsedTime(_marked.At) >= _markInterval && storage.LastIndex != _marked.Index && _marking.IsCompleted)
        {
            _marked = (storage.LastIndex, runtime.Time.GetTimestamp());
            _marking = runtime.Run(copy.RefreshMark).LogFailureAsync(logger, "Marking the data directory");
        }
    }
}
