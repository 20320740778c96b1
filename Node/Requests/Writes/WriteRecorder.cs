using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;

namespace DistDb.Node.Requests.Writes;

/// <summary>Counts the writes of this node's clients in its metrics and in the statistics of statements. Thread safe.</summary>
internal sealed class WriteRecorder(Authority authority, RequestMeter meter, StatementStatistics statistics, TimeProvider time)
{
    /// <summary>The database that a write is counted for. Call this before the write, because the name may be reused later.</summary>
    public DatabaseId? DatabaseOf(WriteCommand write) => authority.IdOf(write.Database);

    /// <summary>Counts a write that has ended.</summary>
    /// <param name="known">What <see cref="DatabaseOf"/> returned before the write.</param>
    /// <param name="started">When the write arrived, as a timestamp.</param>
    public void Add(WriteCommand write, DatabaseId? known, WriteResult result, long started)
    {
        if (result is WriteResult.Done)
        {
            meter.CountWrite(started);
        }

        // This node may have learned of the database only during the write.
        known ??= result is WriteResult.Done ? DatabaseOf(write) : null;
        if (write is { Client: not null, Operation: null } && !ImportPart.IsHidden(write) && known is { } database)
        {
            var (results, failure) = ((result as WriteResult.Done)?.Results ?? [], (result as WriteResult.NotDone)?.Failure);
            if (write.Interactive is null)
            {
                statistics.Add(database, write.Statements, StatementCall.Of(time.GetElapsedTime(started), results, failure));
            }
            else
            {
                // The rows of a transaction's statements were already counted when the client sent those statements.
                statistics.Add(database, "COMMIT", StatementCall.Of(time.GetElapsedTime(started), [], failure));
            }
        }
    }
}
