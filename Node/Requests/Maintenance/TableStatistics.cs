using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Requests.Maintenance;

/// <summary>
/// Keeps the statistics of tables current, so that SQLite chooses good query plans (docs/design/determinism.md). It sends a
/// <see cref="StatisticsUpdate"/> for <c>PRAGMA optimize</c>, after a new index, and regularly for each database that has changed. Thread
/// safe, except for <see cref="Sweep"/>.
/// </summary>
/// <param name="interval">See <see cref="MaintenanceOptions.AnalyzeInterval"/>.</param>
internal sealed partial class TableStatistics(
    TimeSpan interval,
    TimeSpan requestTimeout,
    DatabaseSet databases,
    RaftLoop raft,
    AppliedState applied,
    WriteService writer,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>
    /// The node does not automatically create the first statistics for tables with fewer rows than this. They would help little, and
    /// mislead SQLite as soon as an import has filled the table.
    /// </summary>
    private const int RowsMin = 100;

    /// <summary>Programs optimize when they close a connection, which must not hang behind a transaction or a lost majority.</summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();

    // The last update of each database, and the database's position when that update began.
    private readonly Dictionary<string, (Task Task, long Position, long RowsMin)> _updates = [];
    private long _lastMs = runtime.Time.GetTickMs();
    private Task _round = Task.CompletedTask;

    /// <summary>Does what <c>PRAGMA optimize</c> asks for. If that takes long, it continues in the background.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async Task OptimizeAsync(string database, CancellationToken cancellationToken)
    {
        using var timeout = runtime.Time.DeadlineAfter(_waitMax).CancelAfter(cancellationToken);
        await UpdateAsync(database, rowsMin: 0).WaitAsync(timeout.Token).SuppressThrowing();
        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep(bool isReady)
    {
        foreach (var (path, rowsMin) in databases.Options.Requests.TakeAnalyses())
        {
            if (databases.NameOf(path) is { } database && (rowsMin == 0 || interval > TimeSpan.Zero))
            {
                // The request comes from a write that may not be committed yet, so an earlier update does not cover it.
                _ = UpdateAsync(database, rowsMin, isForced: true);
            }
        }

        var isDue = interval > TimeSpan.Zero && runtime.Time.GetTickMs() - _lastMs >= interval.TotalMilliseconds;
        if (isDue && isReady && raft.Leadership.IsLeader && _round.IsCompleted)
        {
            _lastMs = runtime.Time.GetTickMs();
            _round = UpdateAllAsync().LogFailureAsync(logger, "Updating the statistics of tables");
        }
    }

    private async Task UpdateAllAsync()
    {
        lock (_lock)
        {
            _updates.Keys.Where(name => !databases.Names.Contains(name)).ToList().ForEach(name => _updates.Remove(name));
        }

        foreach (var database in databases.FindChangedAfter(0).ToList().TakeWhile(_ => raft.Leadership.IsLeader))
        {
            await UpdateAsync(database, RowsMin);
        }
    }

    /// <summary>Begins an update, unless the database is unchanged since an update that was at least as thorough.</summary>
    private Task UpdateAsync(string database, long rowsMin, bool isForced = false)
    {
        var mayWrite =
            raft.Leadership.Leader is not null
            && !applied.Rules.Moves.ContainsKey(database)
            && !DatabaseName.IsStaging(database)
            && databases.RefusalToWrite(database) is null;
        if (!mayWrite)
        {
            return Task.CompletedTask;
        }

        lock (_lock)
        {
            var position = databases.PositionOf(database);
            if (!isForced && _updates.TryGetValue(database, out var last) && last.Position >= position && last.RowsMin <= rowsMin)
            {
                return last.Task;
            }

            var update = runtime
                .Run(() => SendAsync(database, position, rowsMin))
                .LogFailureAsync(logger, "Updating the statistics of tables");
            _updates[database] = (update, position, rowsMin);
            return update;
        }
    }

    private async Task SendAsync(string database, long position, long rowsMin)
    {
        var result = await writer.WriteAsync(
            StatisticsUpdate.Request(database, rowsMin),
            requestTimeout,
            memory: null,
            CancellationToken.None
        );
        lock (_lock)
        {
            if (_updates.TryGetValue(database, out var last) && (last.Position, last.RowsMin) == (position, rowsMin))
            {
                // The update's own entry does not call for another update, but a failure does.
                _updates[database] = last with { Position = result is WriteResult.Done done ? Math.Max(position, done.Index.Value) : -1 };
            }
        }

        if (result is WriteResult.NotDone { Failure: var failure })
        {
            LogFailed(database, failure.Detail);
        }
        else if (result is WriteResult.Done { Index.Value: > 0 })
        {
            LogAnalyzed(database);
        }
    }

    [LoggerMessage(EventId = 480, Level = LogLevel.Information, Message = "Updated statistics in \"{Database}\" for better query plans.")]
    private partial void LogAnalyzed(string database);

    [LoggerMessage(
        EventId = 481,
        Level = LogLevel.Information,
        Message = "The statistics in \"{Database}\" were not updated; the node will try again later: {Reason}"
    )]
    private partial void LogFailed(string database, string reason);
}
