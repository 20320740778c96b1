using System.Collections.Concurrent;
using DistDb.Node.Commands;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Transactions;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// The streams and transactions that this node keeps between requests. Thread safe. Idle streams are kept for long, because clients have
/// one for each of their connections and depend on it. Idle transactions are not (<see cref="ClientTransaction"/>).
/// </summary>
/// <param name="node">The node.</param>
internal sealed class StreamStore(ClusterNode node) : BackgroundService
{
    /// <summary>
    /// Maximum number of streams. Each needs a few hundred bytes in addition to its stored texts (<see cref="StoredCharsMax"/>). If there
    /// are more, the token with the most loses the one that was idle for the longest time.
    /// </summary>
    private const int StreamsMax = 10_000;

    /// <summary>Maximum number of characters of stored texts in all streams.</summary>
    private const long StoredCharsMax = 16 << 20;

    /// <summary>Streams that were idle for longer are removed; their clients open new ones.</summary>
    private static readonly TimeSpan _idleMax = TimeSpan.FromMinutes(30);

    /// <summary>How long the result of a transaction is kept for clients that ask again.</summary>
    private static readonly TimeSpan _endKept = TimeSpan.FromMinutes(5);

    private readonly ConcurrentDictionary<Guid, HranaStream> _streams = [];
    private readonly ConcurrentDictionary<Guid, HttpTransaction> _transactions = [];

    /// <summary>The characters of stored texts in all streams.</summary>
    public SharedLimit StoredChars { get; } = new(StoredCharsMax);

    /// <summary>Stores a stream after a request.</summary>
    public void Keep(HranaStream stream)
    {
        stream.UsedAtMs = Environment.TickCount64;
        _streams[stream.Id] = stream;
        if (
            _streams.Count > StreamsMax
            && _streams.Values.Where(s => s.IsAutocommit).GroupBy(s => s.Token?.Name).MaxBy(own => own.Count())?.MinBy(s => s.UsedAtMs)
                is { } oldest
            && _streams.TryRemove(oldest.Id, out _)
        )
        {
            oldest.Dispose();
        }
    }

    /// <summary>Returns the stream for a valid baton, which becomes invalid; null if there is none.</summary>
    public HranaStream? Take(StreamId id) =>
        _streams.TryGetValue(id.Id, out var stream)
        && stream.Sequence == id.Sequence
        && _streams.TryRemove(KeyValuePair.Create(id.Id, stream))
            ? stream
            : null;

    public void Keep(HttpTransaction transaction) => _transactions[transaction.Id] = transaction;

    public HttpTransaction? Find(Guid id) => _transactions.GetValueOrDefault(id);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(5));
        try
        {
            while (await timer.WaitForNextTickAsync(stoppingToken).ConfigureAwait(false))
            {
                Sweep();
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }

        foreach (var stream in _streams.Values)
        {
            stream.Dispose();
        }

        foreach (var transaction in _transactions.Values)
        {
            transaction.Transaction.Dispose();
        }
    }

    private void Sweep()
    {
        var now = Environment.TickCount64;
        var transactionMax = node.TransactionTimeout + _endKept;
        foreach (
            var stream in _streams.Values.Where(s =>
                now - s.UsedAtMs > (long)(s.IsAutocommit ? _idleMax : transactionMax).TotalMilliseconds
            )
        )
        {
            if (_streams.TryRemove(KeyValuePair.Create(stream.Id, stream)))
            {
                stream.Dispose();
            }
        }

        foreach (var transaction in _transactions.Values.Where(t => now - t.UsedAtMs > (long)transactionMax.TotalMilliseconds))
        {
            _transactions.TryRemove(transaction.Id, out _);
            transaction.Transaction.Dispose();
        }
    }
}
