using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Requests.Maintenance;

/// <summary>
/// On the leader, deletes the changes that are older than <see cref="WriteOptions.ChangesAgeMax"/> from the change feeds, and the
/// expired results of writes with an idempotency key. This cannot be left to the next write, because a database may never get one.
/// </summary>
internal sealed partial class ChangeExpiry(
    TimeSpan ageMax,
    TimeSpan requestTimeout,
    DatabaseSet databases,
    ChangeReader changes,
    WriteService writer,
    EntryClock clock,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>Long enough not to slow down the start, but short, because a node in an application may never run for an hour.</summary>
    private const long FirstDelayMs = 5000;

    /// <summary>A change is deleted at most this much later than it expires. Each purge of a database is a write.</summary>
    private readonly TimeSpan _interval = TimeSpan.FromTicks(Math.Min(ageMax.Ticks / 2, TimeSpan.TicksPerHour));

    // For each database, a time before which nothing expires, so that idle files need not be opened in each round. The time also holds for
    // a new database with the same name, because its records are newer. Only the running round uses this.
    private Dictionary<string, long> _expiresMs = [];
    private long _resetIndex;
    private long _dueMs = runtime.Time.GetTickMs() + FirstDelayMs;
    private Task _running = Task.CompletedTask;

    /// <summary>Looks for expired changes if the interval has passed. Called every few dozen milliseconds.</summary>
    /// <param name="mayPurge">Whether this node is a ready leader, and the cluster's protocol has purges.</param>
    public void Sweep(bool mayPurge)
    {
        if (mayPurge && _running.IsCompleted && runtime.Time.GetTickMs() >= _dueMs)
        {
            _dueMs = runtime.Time.GetTickMs() + (long)_interval.TotalMilliseconds;

            // A read runs on its caller's thread. On a slow disk, it would hold up all other sweeps, and the node would not be ready.
            _running = runtime.Run(PurgeAsync).LogFailureAsync(logger, "Deleting expired changes");
        }
    }

    private async Task PurgeAsync()
    {
        // Use the agreed time, because a leader with a fast clock would delete changes that clients have yet to read.
        var (known, nowMs) = (_expiresMs, clock.Read(0));
        var expiredMs = Math.Max(0, nowMs - (long)ageMax.TotalMilliseconds);
        var resetIndex = databases.Time.Current.ResetIndex;
        known = resetIndex == _resetIndex ? known : [];
        (_expiresMs, _resetIndex) = ([], resetIndex);
        foreach (var database in databases.Names.Where(name => !DatabaseName.IsStaging(name) && databases.RefusalToWrite(name) is null))
        {
            var expiresMs = known.GetValueOrDefault(database) is var last && last > nowMs ? last : await FindExpiryAsync(database, nowMs);
            _expiresMs[database] = expiresMs ?? 0;
            if (
                expiresMs <= nowMs
                && await writer.WriteAsync(ChangePurge.Create(database, expiredMs), requestTimeout, memory: null, CancellationToken.None)
                    is WriteResult.NotDone { Failure: var failure }
            )
            {
                LogFailed(database, failure.Detail);
            }
        }
    }

    /// <returns>When a database's oldest record expires, or a new record would; null if the database cannot be read now.</returns>
    private async Task<long?> FindExpiryAsync(string database, long nowMs)
    {
        if (await changes.ReadOldestAsync(database) is not { } oldest)
        {
            return null;
        }

        var (changeMs, resultMs) = (oldest.ChangeMs ?? nowMs, oldest.ResultMs ?? nowMs);

        // Such a record predates a reset of the log's time. Any write gives it a new time, even a purge that deletes nothing.
        var isOfFuture = Math.Max(changeMs, resultMs) > Math.Max(nowMs, databases.LastTimeMs) + LogTime.LeadMaxMs;
        return isOfFuture
            ? nowMs
            : Math.Min(changeMs + (long)ageMax.TotalMilliseconds, resultMs + (long)DatabaseOptions.RequestRetention.TotalMilliseconds);
    }

    [LoggerMessage(
        EventId = 482,
        Level = LogLevel.Information,
        Message = "The expired changes of \"{Database}\" were not deleted from its change feed; the node will try again later: {Reason}"
    )]
    private partial void LogFailed(string database, string reason);
}
