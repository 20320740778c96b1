using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Maintenance;

/// <summary>
/// On the master, runs <c>ANALYZE</c> for tables with indexes whose number of rows has changed much since the last time, so that SQLite
/// chooses good query plans. It is an ordinary write, so all nodes have the same statistics and plans.
/// </summary>
internal sealed partial class TableStatistics(
    MaintenanceOptions options,
    TimeSpan requestTimeout,
    DatabaseSet databases,
    ReplicaPosition position,
    ReadService reads,
    WriteService writer,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>SQLite scans smaller tables fast enough without an index.</summary>
    private const int RowsMin = 100;

    /// <summary>
    /// Other writes to the database wait while <c>ANALYZE</c> reads a table, about 50 ms for this many rows. The statistics of a table that
    /// grows beyond it remain useful, because they are mostly ratios.
    /// </summary>
    private const int RowsMax = 300_000;

    /// <summary>Smaller changes of a table rarely change a plan.</summary>
    private const int GrowthMin = 10;

    private static readonly Statement _findTables = Sql(
        """
        SELECT name FROM pragma_table_list AS t
        WHERE schema = 'main' AND type = 'table' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
            AND EXISTS (SELECT 1 FROM pragma_index_list(t.name))
        """
    );

    private static readonly Statement _findStatistics = Sql("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_stat1'");
    private static readonly Statement _readStatistics = Sql("SELECT tbl, max(CAST(stat AS INTEGER)) FROM sqlite_stat1 GROUP BY tbl");

    private long _lastMs = time.GetTickMs();

    // Databases that have not changed since this entry need no look.
    private long _examinedUpTo;
    private Task _running = Task.CompletedTask;

    /// <summary>Looks for such tables if the interval has passed. Called every few dozen milliseconds.</summary>
    /// <param name="isMaster">Whether this node is the master, and ready.</param>
    public void Sweep(bool isMaster)
    {
        if (
            isMaster
            && options.AnalyzeInterval > TimeSpan.Zero
            && _running.IsCompleted
            && time.GetTickMs() - _lastMs >= options.AnalyzeInterval.TotalMilliseconds
        )
        {
            _lastMs = time.GetTickMs();
            _running = UpdateAsync().LogFailureAsync(logger, "Updating the statistics of tables");
        }
    }

    private async Task UpdateAsync()
    {
        var after = _examinedUpTo;
        _examinedUpTo = position.Applied.Value;
        foreach (
            var database in databases.FindChangedAfter(after).Where(n => !DatabaseName.IsStaging(n) && databases.RefusalToWrite(n) is null)
        )
        {
            var known =
                (await ReadAsync(database, _findStatistics)).Count == 0
                    ? []
                    : (await ReadAsync(database, _readStatistics)).ToDictionary(r => r[0].Text, r => r[1].Integer);
            foreach (var row in await ReadAsync(database, _findTables))
            {
                var table = row[0].Text;
                var name = SqlName.Quote(table);
                if (
                    await ReadAsync(database, Sql($"SELECT count(*) FROM (SELECT 1 FROM {name} LIMIT {RowsMax + 1})"))
                        is [[{ Integer: >= RowsMin and <= RowsMax and var count }]]
                    && !(known.TryGetValue(table, out var before) && count < before * GrowthMin && before < count * GrowthMin)
                )
                {
                    await AnalyzeAsync(database, table, name);
                }
            }
        }
    }

    private async Task AnalyzeAsync(string database, string table, string name)
    {
        var write = new WriteCommand { Database = database, Statements = [Sql($"ANALYZE {name}")] };
        var result = await writer.WriteAsync(write, requestTimeout, memory: null, CancellationToken.None);
        if (result is WriteResult.NotDone { Failure: var failure })
        {
            _examinedUpTo = 0;
            LogFailed(table, database, failure.Detail);
        }
        else
        {
            LogAnalyzed(table, database);
        }
    }

    /// <summary>Reads rows. None if the database cannot be read now: the next attempt is after its next change.</summary>
    private async Task<IReadOnlyList<SqlValue[]>> ReadAsync(string database, Statement query) =>
        await reads.QueryAsync(
            database,
            query,
            new(IsStrong: false, LogIndex.Zero),
            new(requestTimeout) { RowsMax = long.MaxValue },
            CancellationToken.None
        )
            is QueryResult.Done { Rows.Rows: var rows }
            ? rows
            : [];

    private static Statement Sql(string text) => new(text, StatementParameters.None);

    [LoggerMessage(
        EventId = 480,
        Level = LogLevel.Information,
        Message = "Updated the statistics of the table \"{Table}\" in \"{Database}\" for better query plans (ANALYZE)."
    )]
    private partial void LogAnalyzed(string table, string database);

    [LoggerMessage(
        EventId = 481,
        Level = LogLevel.Information,
        Message = "The statistics of the table \"{Table}\" in \"{Database}\" were not updated, and will be later: {Reason}"
    )]
    private partial void LogFailed(string table, string database, string reason);
}
