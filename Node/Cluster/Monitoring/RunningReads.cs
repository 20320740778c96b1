using System.Collections.Concurrent;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Monitoring;

/// <summary>The running queries of this node's clients, outside of transactions. Thread safe.</summary>
internal sealed class RunningReads(NodeId self, StatementStatistics statistics, NodeRuntime runtime)
{
    private readonly ConcurrentDictionary<long, Read> _reads = [];

    // Random, so that an id from before a restart matches no query.
    private long _lastNumber = runtime.NextRandom(int.MaxValue);

    /// <summary>Adds a query. The caller must dispose it.</summary>
    /// <param name="client">Cancelled when its client has disconnected.</param>
    public Read Begin(string database, string sql, Caller caller, CancellationToken client)
    {
        var read = new Read(this, Interlocked.Increment(ref _lastNumber), database, sql, caller, runtime.Time.GetTimestamp(), client);
        _reads[read.Number] = read;
        return read;
    }

    public IEnumerable<ActivityItem> List() =>
        _reads.Select(entry => entry.Value.Describe(self, runtime.Time.GetElapsedTime(entry.Value.Started)));

    /// <summary>Cancels a query. False if it has ended.</summary>
    public bool Cancel(string id) => _reads.FirstOrDefault(entry => ActivityId.OfRead(self.Value, entry.Key) == id).Value?.Cancel() == true;

    /// <summary>Cancels the queries of callers that are no longer accepted. Called every few dozen milliseconds.</summary>
    public void Sweep(Func<Caller, Failure?> check)
    {
        foreach (var (_, read) in _reads)
        {
            if (check(read.Caller) is { } refusal)
            {
                read.Refusal = refusal;
                _ = read.Cancel();
            }
        }
    }

    private void End(Read read, string sql)
    {
        if (_reads.TryRemove(read.Number, out _) && read is { IsCounted: true, Database: { } database })
        {
            statistics.Add(database, sql, new(runtime.Time.GetElapsedTime(read.Started), read.Rows, read.ScannedRows, read.Failure));
        }
    }

    /// <summary>A query. Only its request may use the setters.</summary>
    internal sealed class Read(
        RunningReads owner,
        long number,
        string database,
        string sql,
        Caller caller,
        long started,
        CancellationToken client
    ) : IDisposable
    {
        private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(client);

        /// <summary>Why the sweep has cancelled the query, such as a revoked token; otherwise null. Only the sweep sets it.</summary>
        public Failure? Refusal { get; set; }

        public long Number => number;

        public Caller Caller => caller;

        /// <summary>The database that it reads; null until that is known.</summary>
        public DatabaseId? Database { get; set; }

        /// <summary>When it arrived, as a timestamp.</summary>
        public long Started => started;

        /// <summary>Cancelled when its client has disconnected, or an operator has cancelled it.</summary>
        public CancellationToken Stopped => _stop.Token;

        /// <summary>Whether an operator has cancelled it, and its client waits for the error.</summary>
        public bool IsCancelled => _stop.IsCancellationRequested && !client.IsCancellationRequested;

        /// <inheritdoc cref="ActivityItem.WaitsFor"/>
        public string? WaitsFor { get; set; }

        /// <summary>Whether the query counts in the statistics. False if it turns out to be a write.</summary>
        public bool IsCounted { get; set; } = true;

        /// <summary>The rows that it has returned so far.</summary>
        public long Rows { get; set; }

        /// <summary>The rows that it has scanned without an index so far.</summary>
        public long ScannedRows { get; set; }

        public FailureCode? Failure { get; set; }

        public void Dispose()
        {
            owner.End(this, sql);
            _stop.Dispose();
        }

        internal ActivityItem Describe(NodeId node, TimeSpan age) =>
            new(
                ActivityId.OfRead(node.Value, number),
                "read",
                database,
                ActivityItem.Shorten(sql),
                caller.Token,
                caller.Client,
                node.Value,
                (long)age.TotalMilliseconds
            )
            {
                State = WaitsFor is null ? ActivityItem.Running : ActivityItem.Waiting,
                WaitsFor = WaitsFor,
                TokenId = caller.TokenId,
            };

        internal bool Cancel()
        {
            try
            {
                _stop.Cancel();
                return true;
            }
            catch (ObjectDisposedException)
            {
                // It has just ended.
                return false;
            }
        }
    }
}
