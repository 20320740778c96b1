using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;

namespace DistDb.Node.Lanes;

/// <summary>The errors for a write that has timed out at the leader before its execution.</summary>
internal static class WriteTimeouts
{
    public static Failure OfSuspectFile { get; } =
        new(
            FailureCode.Timeout,
            "The leader does not accept writes to this database, because its copy is being replaced, or is waiting to be compared. "
                + "The write was not executed; send it again in a moment."
        );

    /// <param name="longest">How long the longest step in the write's lanes has run.</param>
    /// <param name="blocker">The id of the transaction or write that holds the write lock of its database, or null.</param>
    public static Failure Behind(TimeSpan longest, string? blocker)
    {
        var cause =
            longest >= WorkerPool.LongStep ? $"a write to this database that has run for {(long)longest.TotalSeconds} s"
            : blocker is not null && ActivityId.IsOfTransaction(blocker) ? "another client's transaction"
            : "earlier writes";
        return new(
            FailureCode.Timeout,
            $"The write exceeded its time limit while waiting for {cause}{ActivityId.Mention(blocker)}. It was not executed; send it again."
        );
    }
}
