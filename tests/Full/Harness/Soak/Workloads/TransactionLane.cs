using System.Collections.Concurrent;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Checkers.Serializability;
using DistDb.Tests.Harness.Soak.Clients;

namespace DistDb.Tests.Harness.Soak.Workloads;

/// <summary>
/// A group of clients that run transactions of all modes on a few lists, and after some seconds on the next ones. Each history is checked
/// for serializability, and again with a later read before its lists are removed.
/// </summary>
internal sealed class TransactionLane : ILane
{
    /// <summary>The lane's own database, because an interrupted transaction blocks the writes to it for seconds.</summary>
    public const string Database = "transactions";

    /// <summary>Few enough for frequent conflicts, and enough for transactions that overlap without one.</summary>
    private const int KeyCount = 6;
    private const int ClientCount = 6;
    private const int TransactionsMax = 300;
    private const int ThinkTimeMaxMs = 20;

    private static readonly TimeSpan _lifetime = TimeSpan.FromSeconds(5);

    private readonly SoakContext _context;
    private readonly SoakClient[] _senders;
    private readonly TransactionClient[] _clients;
    private readonly Queue<(long[] Keys, List<Operation<ListTransaction>> History)> _archive = [];

    /// <param name="context">The state shared by all clients.</param>
    /// <param name="seed">Determines the clients' requests.</param>
    public TransactionLane(SoakContext context, int seed)
    {
        _context = context;
        _senders =
        [
            .. Enumerable
                .Range(0, ClientCount)
                .Select(i => new SoakClient($"transaction client {i}", context, isLossy: i % 2 == 1, new(seed + i))),
        ];
        _clients = [.. _senders.Select(sender => new TransactionClient(sender, context, Database))];
    }

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            long[] keys = [.. Enumerable.Range(0, KeyCount).Select(_ => _context.NextNumber())];
            var history = await UseAsync(keys, stop);
            await CheckAsync(keys, history);
            _archive.Enqueue((keys, history));
            if (_archive.Count > _context.Options.ArchivedPerLane)
            {
                var oldest = _archive.Dequeue();
                await CheckAsync(oldest.Keys, oldest.History);
                var removal = new SqlRequest(false, ("DELETE FROM lists WHERE key <= ?", [oldest.Keys[^1]])) { Database = Database };
                await _senders[0].WriteAsync(_senders[0].DrawNode(), removal, id: null);
            }
        }
    }

    public async Task RecheckAllAsync()
    {
        while (_context.Findings.IsEmpty && _archive.TryDequeue(out var oldest))
        {
            await CheckAsync(oldest.Keys, oldest.History);
        }
    }

    public void Dispose() => Array.ForEach(_senders, sender => sender.Dispose());

    private static FindingKind KindOf(AnomalyKind anomaly) =>
        anomaly switch
        {
            AnomalyKind.Duplicate => FindingKind.Doubled,
            AnomalyKind.AbortedRead => FindingKind.Phantom,
            AnomalyKind.RealTime => FindingKind.NotLinearizable,
            _ => FindingKind.NotSerializable,
        };

    private async Task<List<Operation<ListTransaction>>> UseAsync(long[] keys, CancellationToken stop)
    {
        var (first, index) = await _clients[0].ReadUntilDoneAsync(keys);
        var history = new ConcurrentQueue<Operation<ListTransaction>>([first]);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        end.CancelAfter(_lifetime);
        await Task.WhenAll(_clients.Select((client, i) => RepeatAsync(client, _senders[i].Random)));
        return [.. history];

        async Task RepeatAsync(TransactionClient client, Random random)
        {
            while (!end.IsCancellationRequested && history.Count < TransactionsMax)
            {
                history.Enqueue(await client.RunAsync(keys, index));
                await Task.Delay(random.Next(ThinkTimeMaxMs), CancellationToken.None);
            }
        }
    }

    /// <summary>Adds a read of all lists to a history, and checks it.</summary>
    private async Task CheckAsync(long[] keys, List<Operation<ListTransaction>> history)
    {
        history.Add((await _clients[0].ReadUntilDoneAsync(keys)).Read);
        var anomalies = SerializabilityChecker.Check(history);
        _context.Statistics.CheckedTransactions();
        await _context.ReportAsync($"transactions-{keys[0]}", history, [.. anomalies.Select(a => (KindOf(a.Kind), a.ToString()))]);
    }
}
