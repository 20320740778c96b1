using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Members;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Maintenance;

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
    TimeProvider time,
    ILogger logger
)
{
    private readonly long _startedAt = time.GetTimestamp();
    private Task _branching = Task.CompletedTask;

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        if (!copy.IsUnconfirmed)
        {
            return;
        }

        if (copy.Compared is not var (newest, isWholeCluster))
        {
            copy.Compare(mayBeAlone: time.GetElapsedTime(_startedAt) >= searchTime);
            if (copy.Compared is { } result)
            {
                raft.VoteAsIf(result.Newest);
            }
        }
        else if (raft.Leadership.Leader is not null && storage.LastEntry.IsAtLeast(newest) && _branching.IsCompleted)
        {
            if (isWholeCluster && timelines.LacksBranchAt(newest.Index.Value))
            {
                _branching = timelines.BranchCopyAsync(newest.Index.Value).LogFailureAsync(logger, "Beginning a new timeline");
            }
            else
            {
                copy.Confirm();
            }
        }
    }
}
