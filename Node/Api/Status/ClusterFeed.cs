using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Threading.Channels;
using DistDb.Node.Api.Pipeline;

namespace DistDb.Node.Api.Status;

/// <summary>
/// Sends the cluster's status to all subscribers twice a second. It is created once for all of them, and not at all if there are none. A
/// slow subscriber skips to the newest status. Thread safe.
/// </summary>
internal sealed class ClusterFeed(StatusBuilder status) : BackgroundService
{
    // A node counts as unreachable after a second without messages, so subscribers see that within two seconds.
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(500);

    private readonly Lock _lock = new();
    private readonly List<Channel<ClusterStatusSnapshot>> _listeners = [];
    private TaskCompletionSource _wanted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Returns the content of <c>GET /cluster</c> immediately and then repeatedly, until cancelled.</summary>
    public async IAsyncEnumerable<ClusterStatusSnapshot> ListenAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        yield return new(status.Cluster(listsDatabases: false));
        var channel = Channel.CreateBounded<ClusterStatusSnapshot>(
            new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest, SingleReader = true }
        );
        lock (_lock)
        {
            _listeners.Add(channel);
            _wanted.TrySetResult();
        }

        try
        {
            await foreach (var picture in channel.Reader.ReadAllAsync(cancellationToken))
            {
                yield return picture;
            }
        }
        finally
        {
            lock (_lock)
            {
                _listeners.Remove(channel);
                if (_listeners.Count == 0)
                {
                    _wanted = new(TaskCreationOptions.RunContinuationsAsynchronously);
                }
            }
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(_interval);
        try
        {
            while (true)
            {
                Task wanted;
                lock (_lock)
                {
                    wanted = _wanted.Task;
                }

                await wanted.WaitAsync(stoppingToken);
                await timer.WaitForNextTickAsync(stoppingToken);
                Publish();
            }
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The node stops.
        }
    }

    private void Publish()
    {
        var picture = new ClusterStatusSnapshot(status.Cluster(listsDatabases: false));
        lock (_lock)
        {
            foreach (var listener in _listeners)
            {
                // The channel is never full, because it drops the oldest status.
                listener.Writer.TryWrite(picture);
            }
        }
    }
}

/// <summary>The cluster's status at one moment.</summary>
internal sealed class ClusterStatusSnapshot(ClusterStatus status)
{
    private readonly Lazy<byte[]> _whole = new(() => Write(status));

    /// <summary>Returns the JSON for a client. It is serialized only once for all clients that can use all databases.</summary>
    public byte[] WriteFor(ClientAccess access) => access.Databases.Count == 0 ? _whole.Value : Write(status.For(access));

    private static byte[] Write(ClusterStatus status) => JsonSerializer.SerializeToUtf8Bytes(status, ApiJsonContext.Default.ClusterStatus);
}
