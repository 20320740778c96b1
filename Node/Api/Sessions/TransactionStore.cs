using System.Collections.Concurrent;
using DistDb.Node.Cluster;

namespace DistDb.Node.Api.Sessions;

/// <summary>The transactions of the JSON API and of calls that this node keeps between requests. Thread safe.</summary>
/// <param name="endedMax">
/// Number of ended transactions to keep, of about 1 KiB each; one with a long error counts several times. If there are more, the tokens
/// with the most lose their oldest.
/// </param>
internal sealed class TransactionStore(TransactionLimits limits, int endedMax = 100_000) : BackgroundService
{
    /// <summary>How long the result of a transaction is kept for clients that ask again.</summary>
    public static readonly TimeSpan EndKept = TimeSpan.FromMinutes(5);

    private readonly ConcurrentDictionary<Guid, KeptTransaction> _transactions = [];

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

        foreach (var transaction in _transactions.Values)
        {
            transaction.Transaction.Dispose();
        }
    }

    /// <summary>Removes what is too old or too much. Open transactions stay, because the node ends them by their own limits.</summary>
    internal void Sweep()
    {
        var now = Environment.TickCount64;
        var transactionMax = limits.Timeout + EndKept;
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
