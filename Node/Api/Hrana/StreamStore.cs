using System.Collections.Concurrent;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// The streams that this node keeps between requests. Thread safe. A stream is here only while it has a transaction or stored texts; all
/// else is in its <see cref="Baton"/>.
/// </summary>
/// <param name="streamsMax">
/// Maximum number of streams. Each needs a few hundred bytes in addition to its stored texts. If there are more, the token with the most
/// loses the one that was idle for the longest time. Streams with a live transaction are exempt, because transactions have their own limit.
/// </param>
/// <param name="storedCharsMax">Maximum number of characters of stored texts in all streams.</param>
internal sealed class StreamStore(TransactionLimits limits, int streamsMax = 10_000, long storedCharsMax = 16 << 20) : BackgroundService
{
    /// <summary>Streams that were idle for longer lose their stored texts.</summary>
    private static readonly TimeSpan _idleMax = TimeSpan.FromMinutes(30);

    private readonly ConcurrentDictionary<Guid, HranaStream> _streams = [];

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
    }

    /// <summary>Removes idle streams. Open transactions stay, because the node ends them by their own limits.</summary>
    private void Sweep()
    {
        var now = Environment.TickCount64;
        var transactionMax = limits.Timeout + TransactionStore.EndKept;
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
    }
}
