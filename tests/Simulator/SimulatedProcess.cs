using DistDb.Node.Cluster;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Storage;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Simulator;

/// <summary>One process of a node: the real <see cref="ClusterNode"/>, with what its host would give it.</summary>
internal sealed class SimulatedProcess(SimulatedMachine machine, SimulatedRuntime runtime) : IHostApplicationLifetime, ILogger<ClusterNode>
{
    /// <summary>As in <c>StatusReporter</c>.</summary>
    private static readonly TimeSpan _reportInterval = TimeSpan.FromMilliseconds(250);

    private ITimer? _reporter;
    private int _requestCount;

    /// <summary>The node; null while it opens its files, and if that has failed.</summary>
    public ClusterNode? Node { get; private set; }

    /// <summary>The id of its node.</summary>
    public int Id => machine.Id;

    public SimulatedRuntime Runtime => runtime;

    /// <summary>Whether it accepts requests.</summary>
    public bool IsRunning => machine.Process == this;

    /// <summary>Whether it was killed. Its threads still run until <see cref="EndAsync"/> has returned, but have no effect.</summary>
    public bool IsKilled { get; set; }

    /// <summary>Whether the node has asked its host to stop, because of an error or its removal.</summary>
    public bool HasStoppedItself { get; private set; }

    CancellationToken IHostApplicationLifetime.ApplicationStarted => default;

    CancellationToken IHostApplicationLifetime.ApplicationStopping => default;

    CancellationToken IHostApplicationLifetime.ApplicationStopped => default;

    /// <summary>Opens the node's files, and starts it. For the errors, see <see cref="ClusterNode"/>.</summary>
    public void Start(
        NodeFolder folder,
        ClusterSettings cluster,
        ReplicationOptions options,
        DatabaseOptions databases,
        SimulatedTransport transport
    )
    {
        var node = Node = new(folder, cluster, options with { Runtime = runtime }, databases, machine.Archive, transport, this, this);
        _ = node.StartAsync(CancellationToken.None);
        _reporter = runtime.Time.CreateTimer(_ => node.Monitor.Report(default), null, _reportInterval, _reportInterval);
        transport.IsListening = true;
    }

    /// <summary>Runs a client's request.</summary>
    /// <returns>Null if the process was killed, or was frozen and then stopped, so that the client has no answer.</returns>
    public async Task<T?> RequestAsync<T>(Func<ClusterNode, Task<T>> request)
        where T : class
    {
        while (IsRunning && machine.Clock.IsFrozen)
        {
            await machine.Loop.DelayAsync(SimulatedClock.ThawCheckInterval);
            if (!IsRunning)
            {
                return null;
            }
        }

        _requestCount++;
        try
        {
            var answer = await request(Node!);
            return IsKilled ? null : answer;
        }
        finally
        {
            _requestCount--;
        }
    }

    /// <summary>Stops the node, and closes its files. As in the real host, the requests end first.</summary>
    public async Task EndAsync()
    {
        _reporter?.Dispose();
        if (Node is { } node)
        {
            node.StopRequests();
            await node.StopAsync(CancellationToken.None);
            while (_requestCount > 0)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(10), runtime.Time);
            }

            node.Dispose();
        }
    }

    void IHostApplicationLifetime.StopApplication() => HasStoppedItself = true;

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        if (!IsKilled)
        {
            machine.Log(logLevel, eventId, formatter(state, exception), exception);
        }
    }
}
