using System.Collections.Concurrent;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Cluster.Monitoring;

/// <summary>One execution of a statement.</summary>
/// <param name="Time">From its arrival to its end, including all waiting.</param>
/// <param name="Rows">The rows that it has returned or changed.</param>
/// <param name="ScannedRows">The rows that it has scanned without an index.</param>
/// <param name="Failure">Its error, or null.</param>
internal readonly record struct StatementCall(TimeSpan Time, long Rows, long ScannedRows, FailureCode? Failure)
{
    /// <summary>The call that had these results, or this error.</summary>
    public static StatementCall Of(TimeSpan time, IReadOnlyList<StatementResult> results, Failure? failure)
    {
        var (rows, scannedRows) = (0L, 0L);
        for (var i = 0; i < results.Count; i++)
        {
            rows += Math.Max(results[i].RowsAffected, results[i].Rows?.Rows.Count ?? 0);
            scannedRows += results[i].ScannedRows;
        }

        return new(time, rows, scannedRows, failure?.Code);
    }
}

/// <summary>
/// Totals for each normalized statement that this node's clients have sent since its start. It also logs slow statements. Thread safe.
/// </summary>
internal sealed partial class StatementStatistics(TimeProvider time, ILogger logger)
{
    /// <summary>The maximum number of entries, of up to 9 KB each. At the limit, the 10 % with the least total time are removed.</summary>
    public const int CountMax = 1000;

    /// <summary>The text that represents a write includes at most this many distinct statements.</summary>
    private const int StatementsMax = 10;

    private static readonly TimeSpan _slow = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _logInterval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<(DatabaseId Database, string Sql), Entry> _entries = [];

    /// <summary>A cache of recently normalized statements, indexed by the hash of the SQL. Most calls need only this lookup.</summary>
    private readonly NormalForm?[] _recent = new NormalForm[1024];
    private readonly Lock _addLock = new();
    private long _loggedAt;

    /// <summary>Counts a call, unless it begins with <see cref="OwnQuery.Prefix"/>.</summary>
    public void Add(DatabaseId database, string sql, StatementCall call)
    {
        if (!sql.StartsWith(OwnQuery.Prefix, StringComparison.Ordinal))
        {
            AddNormalized(database, Normalize(sql), call);
        }
    }

    /// <summary>Counts a write. Its statements count as one, because they share their wait and their commit.</summary>
    public void Add(DatabaseId database, IReadOnlyList<Statement> statements, StatementCall call)
    {
        if (statements is [var only])
        {
            Add(database, only.Sql, call);
            return;
        }

        // An import has thousands of statements that differ only in their values.
        var sql = string.Join("; ", statements.Take(5 * StatementsMax).Select(s => Normalize(s.Sql)).Distinct().Take(StatementsMax));
        AddNormalized(database, sql.Length > SqlNormalizer.LengthMax ? sql[..SqlNormalizer.LengthMax] + SqlNormalizer.Cut : sql, call);
    }

    /// <summary>The current totals.</summary>
    /// <param name="includes">Selects the databases. Some may have been dropped.</param>
    /// <param name="sinceMs">A name in double quotes can be a string. A statement with one is left out unless it has run since this time,
    /// in milliseconds since 1970 UTC.</param>
    public IEnumerable<StatementTotals> List(Func<DatabaseId, bool> includes, long sinceMs = 0) =>
        _entries
            .Where(entry => includes(entry.Key.Database) && (entry.Value.LastMs >= sinceMs || !entry.Key.Sql.Contains('"')))
            .Select(entry => entry.Value.Read(entry.Key.Database.Name, entry.Key.Sql));

    private string Normalize(string sql)
    {
        if (sql.Length > SqlNormalizer.LengthMax)
        {
            return SqlNormalizer.Normalize(sql);
        }

        ref var slot = ref _recent[(uint)sql.GetHashCode(StringComparison.Ordinal) % _recent.Length];
        return (slot is { } known && known.Sql == sql ? known : slot = new(sql, SqlNormalizer.Normalize(sql))).Normalized;
    }

    private void AddNormalized(DatabaseId database, string sql, StatementCall call)
    {
        if (call.Failure == FailureCode.NoSuchDatabase)
        {
            return;
        }

        (_entries.TryGetValue((database, sql), out var entry) ? entry : Create(database, sql)).Add(
            call,
            time.GetUtcNow().ToUnixTimeMilliseconds()
        );
        if (
            call.Time >= _slow
            && Interlocked.Read(ref _loggedAt) is var last
            && (last == 0 || time.GetElapsedTime(last) >= _logInterval)
            && Interlocked.CompareExchange(ref _loggedAt, time.GetTimestamp(), last) == last
        )
        {
            LogSlow(logger, (long)call.Time.TotalMilliseconds, database.Name, call.ScannedRows, sql);
        }
    }

    private Entry Create(DatabaseId database, string sql)
    {
        lock (_addLock)
        {
            if (_entries.Count >= CountMax)
            {
                foreach (var (key, _) in _entries.ToArray().OrderBy(entry => entry.Value.Ticks).Take(CountMax / 10))
                {
                    _entries.TryRemove(key, out _);
                }
            }

            return _entries.GetOrAdd((database, sql), _ => new());
        }
    }

    [LoggerMessage(
        EventId = 490,
        Level = LogLevel.Information,
        Message = "A statement took {Ms} ms in \"{Database}\", and scanned {Rows} rows without an index: {Sql}"
    )]
    private static partial void LogSlow(ILogger logger, long ms, string database, long rows, string sql);

    private sealed record NormalForm(string Sql, string Normalized);

    private sealed class Entry
    {
        private readonly Lock _lock = new();
        private readonly long[] _histogram = new long[StatementTotals.BucketCount];
        private TimeSpan _max;
        private long _rows;
        private long _scannedRows;
        private long _errors;
        private long _conflicts;

        public long Ticks { get; private set; }

        /// <summary>The time of the last call, in milliseconds since 1970 UTC.</summary>
        public long LastMs { get; private set; }

        public void Add(StatementCall call, long nowMs)
        {
            LastMs = nowMs;
            var bucket = StatementTotals.BucketOf(call.Time);
            lock (_lock)
            {
                _histogram[bucket]++;
                Ticks += call.Time.Ticks;
                _max = call.Time > _max ? call.Time : _max;
                _rows += call.Rows;
                _scannedRows += call.ScannedRows;
                _errors += call.Failure is null ? 0 : 1;
                _conflicts += call.Failure == FailureCode.Busy ? 1 : 0;
            }
        }

        public StatementTotals Read(string database, string sql)
        {
            lock (_lock)
            {
                var histogram = _histogram[..(Array.FindLastIndex(_histogram, count => count > 0) + 1)];
                return new(database, sql, histogram.Sum(), new TimeSpan(Ticks).TotalMilliseconds, _rows, _scannedRows, _errors, _conflicts)
                {
                    P99Ms = StatementTotals.P99MsOf(histogram, _max.TotalMilliseconds),
                    MaxMs = Math.Round(_max.TotalMilliseconds, 3),
                    Histogram = histogram,
                };
            }
        }
    }
}
