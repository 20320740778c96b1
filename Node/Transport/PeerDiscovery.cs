using DistDb.Node.Machine.Telemetry;

namespace DistDb.Node.Transport;

/// <summary>
/// Resolves the seeds again and again while this node is joining or cannot reach a peer (docs/design/membership.md). DNS only says where to
/// look: the handshake proves which node runs there.
/// </summary>
internal sealed partial class PeerDiscovery(PeerTransportOptions options, PeerDirectory directory, ILogger logger)
{
    private readonly SeedResolver _resolver = new(options.DnsServer);
    private readonly LogThrottle _throttle = new(TimeProvider.System);

    /// <summary>Runs until cancelled; returns immediately if there are no seeds.</summary>
    public Task RunAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(options.Seeds.Distinct().Select(seed => WatchAsync(seed, cancellationToken)));

    private async Task WatchAsync(Uri seed, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(options.ReconnectDelayMax);
        do
        {
            try
            {
                directory.SetDiscovered(seed, directory.IsSearching ? await _resolver.ResolveAsync(seed, cancellationToken) : []);
            }
            catch (IOException e)
            {
                // The previous result stays in use.
                if (_throttle.IsDue($"{seed} {e.Message}"))
                {
                    LogUnresolved(seed.Host, e.Message);
                }
            }
        } while (await timer.WaitForNextTickAsync(cancellationToken));
    }

    [LoggerMessage(EventId = 306, Level = LogLevel.Warning, Message = "Cannot resolve {Name} to find other nodes: {Problem}. Retrying.")]
    private partial void LogUnresolved(string name, string problem);
}
