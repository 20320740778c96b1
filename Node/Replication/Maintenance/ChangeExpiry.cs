using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Platform;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Maintenance;

/// <summary>
/// On the leader, deletes the changes that are older than <see cref="WriteOptions.ChangesAgeMax"/> from the change feeds. This cannot be
/// left to the next write, because a database may never get one.
/// </summary>
internal sealed partial class ChangeExpiry(
    TimeSpan ageMax,
    TimeSpan requestTimeout,
    DatabaseSet databases,
    ChangeReader changes,
    WriteService writer,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>Long enough not to slow down the start, but short, because a node in an application may never run for an hour.</summary>
    private const long FirstDelayMs = 5000;

    /// <summary>A change is deleted at most this much later than it expires. Each purge of a database is a write.</summary>
    private readonly TimeSpan _interval = TimeSpan.FromTicks(Math.Min(ageMax.Ticks / 2, TimeSpan.TicksPerHour));

    // No change of a database is older than its time here, so idle files need not be opened in each round. That also holds for a new
    // database with the same name, because its feed begins later. Only the running round uses this.
    private Dictionary<string, long> _oldestMs = [];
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
        var (known, nowMs) = (_oldestMs, runtime.Time.GetUtcNow().ToUnixTimeMilliseconds());
        var expiredMs = nowMs - (long)ageMax.TotalMilliseconds;
        _oldestMs = [];
        foreach (var database in databases.Names.Where(name => !DatabaseName.IsStaging(name) && databases.RefusalToWrite(name) is null))
        {
            var oldestMs =
                known.GetValueOrDefault(database) is var last && last > expiredMs ? last : await ReadOldestMsAsync(database, nowMs);
            _oldestMs[database] = oldestMs ?? 0;
            if (
                oldestMs <= expiredMs
                && await writer.WriteAsync(ChangePurge.Create(database, expiredMs), requestTimeout, memory: null, CancellationToken.None)
                    is WriteResult.NotDone { Failure: var failure }
            )
            {
                LogFailed(database, failure.Detail);
            }
        }
    }

    /// <returns>The time of a database's oldest change; the given one if it has none; null if it cannot be read now.</returns>
    private async Task<long?> ReadOldestMsAsync(string database, long nowMs)
    {
        var result = await changes.ReadChangesAsync(database, default, CancellationToken.None);
        if (result is ChangesResult.Gone { Oldest: var oldest })
        {
            result = await changes.ReadChangesAsync(database, new(oldest), CancellationToken.None);
        }

        return result is not ChangesResult.Read { Pieces: var pieces } ? null
            : pieces.Count > 0 ? pieces[0].TimeMs
            : nowMs;
    }

    [LoggerMessage(
        EventId = 482,
        Level = LogLevel.Information,
        Message = "The expired changes of \"{Database}\" were not deleted from its change feed, and will be later: {Reason}"
    )]
    private partial void LogFailed(string database, string reason);
}
