using System.Collections.Concurrent;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Sessions;

/// <summary>
/// The streams and transactions that this node keeps between requests. Thread safe. A stream is here only while it has a transaction or
/// stored texts; all else is in its <see cref="Baton"/>.
/// </summary>
/// <param name="streamsMax">
/// Maximum number of streams. Each needs a few hundred bytes in addition to its stored texts. If there are more, the token with the most
/// loses the one that was idle for the longest time. Streams with a live transaction are exempt, because transactions have their own limit.
/// </param>
/// <param name="storedCharsMax">Maximum number of characters of stored texts in all streams.</param>
/// <param name="endedMax">
/// Number of ended transactions to keep, of about 1 KiB each; one with a long error counts several times. If there are more, the tokens
/// with the most lose their oldest.
/// </param>
internal sealed class StreamStore(TransactionLimits limits, int streamsMax = 10_000, long storedCharsMax = 16 << 20, int endedMax = 100_000)
    : BackgroundService
{
    /// <summary>Streams that were idle for longer lose their stored texts.</summary>
    private static readonly TimeSpan _idleMax = TimeSpan.FromMinutes(30);

    /// <summary>How long the result of a transaction is kept for clients that ask again.</summary>
    private static readonly TimeSpan _endKept = TimeSpan.FromMinutes(5);

    private readonly ConcurrentDictionary<Guid, HranaStream> _streams = [];
    private readonly ConcurrentDictionary<Guid, KeptTransaction> _transactions = [];

    /// <summary>The characters of stored texts in all streams.</summary>
    public SharedLimit StoredChars { get; } = new(storedCharsMax);

    /// <summary>Stores a stream after a request.</summary>
    public void Keep(HranaStream stream)
    {
        stream.UsedAtMs = Environment.TickCount64;
        _streams[stream.Id] = stream;
        if (
            _streams.Count > streamsMax
            && _streams.Values.Where(s => !s.HasLiveTransaction).GroupBy(s => s.Token?.Id).MaxBy(own => own.Count())?.MinBy(s => s.UsedAtMs)
                is { } oldest
            && _streams.TryRemove(oldest.Id, out _)
        )
        {
            oldest.Dispose();
        }
    }

    /// <summary>
    /// Removes a stream, and returns it if the id is from its newest baton. With an older one, the client has missed a response and does
    /// not know what its transaction contains, so that is rolled back.
    /// </summary>
    public HranaStream? Take(StreamId id)
    {
        if (!_streams.TryRemove(id.Id, out var stream) || stream.Sequence == id.Sequence)
        {
            return stream;
        }

        stream.Dispose();
        return null;
    }

    public void Keep(KeptTransaction transaction) => _transactions[transaction.Id] = transaction;

    public KeptTransaction? Find(Guid id) => _transactions.GetValueOrDefault(id);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(5));
        try
        {
            while (await timer.WaitForNextTickAsync(stoppingToken))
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

    /// <summary>Removes what is too old or too much. Open transactions stay, because the node ends them by their own limits.</summary>
    internal void Sweep()
    {
        var now = Environment.TickCount64;
        var transactionMax = limits.Timeout + _endKept;
        foreach (
            var stream in _streams.Values.Where(s =>
                !s.HasLiveTransaction && now - s.UsedAtMs > (long)(s.IsAutocommit ? _idleMax : transactionMax).TotalMilliseconds
            )
        )
        {
            if (_streams.TryRemove(KeyValuePair.Create(stream.Id, stream)))
            {
                stream.Dispose();
            }
        }

        var expired = _transactions.Values.Where(t =>
            t is { IsInUse: false, Transaction.IsOver: true } && now - t.UsedAtMs > (long)transactionMax.TotalMilliseconds
        );
        var ended = _transactions.Values.Where(t => t.Transaction.IsOver).GroupBy(t => t.Transaction.Options.Token?.Id);
        var ranked = ended.SelectMany(own => Accumulate(own.OrderByDescending(t => t.UsedAtMs))).OrderBy(t => t.Weight);
        var surplus = Accumulate(ranked.Select(t => t.Transaction)).Where(t => t.Weight > endedMax).Select(t => t.Transaction);
        foreach (var transaction in expired.Union(surplus))
        {
            _transactions.TryRemove(transaction.Id, out _);
            transaction.Transaction.Dispose();
        }
    }

    /// <summary>Adds to each transaction the weight of itself and those before it.</summary>
    private static IEnumerable<(KeptTransaction Transaction, long Weight)> Accumulate(IEnumerable<KeptTransaction> transactions)
    {
        const int ErrorLengthPerWeight = 512;
        long weight = 0;
        foreach (var transaction in transactions)
        {
            weight += 1 + ((transaction.Transaction.Loss?.Detail.Length ?? 0) / ErrorLengthPerWeight);
            yield return (transaction, weight);
        }
    }
}
