using System.Diagnostics.Metrics;
using DistDb.Data;
using DistDb.Node;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Status;
using DistDb.Node.Database;
using DistDb.Node.Replication;
using DistDb.Node.Telemetry;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace DistDb.Hosting;

/// <summary>
/// A node in this process. It starts before the application's web server and stops after it. If <see cref="DistDbOptions.Nodes"/> is set,
/// it has its own port for the other nodes, the command-line tools and the web console.
/// </summary>
public sealed class DistDbNode : IHostedService, IAsyncDisposable
{
    private readonly IOptions<DistDbOptions> _options;
    private readonly ILoggerFactory _loggers;
    private readonly IMeterFactory _meters;
    private readonly Lazy<Task> _start;
    private WebApplication? _app;
    private volatile bool _isStopped;
    private IHostApplicationLifetime? _lifetime;
    private Task _shutdown = Task.CompletedTask;
    private volatile HttpMessageInvoker? _invoker;
    private volatile HttpMessageInvoker? _network;

    /// <summary>Creates the node. It is started with the application, or by an earlier request, such as a migration.</summary>
    public DistDbNode(IOptions<DistDbOptions> options, ILoggerFactory loggers, IMeterFactory meters)
    {
        _options = options;
        _loggers = loggers;
        _meters = meters;
        _start = new(() => _isStopped ? Task.CompletedTask : StartOnceAsync());
    }

    /// <summary>Whether the node can serve requests.</summary>
    public bool IsReady => Running is { IsReady: true };

    /// <summary>Whether the node has stopped because of an error. The log contains the reason.</summary>
    public bool HasFailed => Cluster is { HasFailed: true };

    private ClusterNode? Cluster { get; set; }

    /// <summary>The node; null before its start, and from the moment when it stops or fails: its data is no longer current then.</summary>
    private ClusterNode? Running =>
        _lifetime is { ApplicationStopping.IsCancellationRequested: false } && Cluster is { HasFailed: false } node ? node : null;

    /// <inheritdoc/>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public Task StartAsync(CancellationToken cancellationToken) => _start.Value.WaitAsync(cancellationToken);

    /// <inheritdoc/>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        _isStopped = true;

        // The caller of a start receives its error.
        await StartAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _lifetime?.StopApplication();
        await _shutdown.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        // A host that was never started does not stop its services.
        await StopAsync(CancellationToken.None).ConfigureAwait(false);
        _invoker?.Dispose();
        _network?.Dispose();
        if (_app is not null)
        {
            await _app.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Creates a source of connections to one of the node's databases. They use no network.</summary>
    /// <param name="database">The name of the database.</param>
    public DistDbDataSource CreateDataSource(string database) =>
        new(new() { Servers = $"http://{Sender.Host}", Database = database }, new Sender(this), new LocalNode(() => Running));

    private async Task StartOnceAsync()
    {
        SqliteLibrary.Initialize();
        var settings = SettingsFactory.Create(_options.Value);
        var logger = _loggers.CreateLogger<DistDbNode>();
        _app = NodeHost.Build(settings, builder =>
        {
            builder.Services.AddSingleton<IHostLifetime, NodeLifetime>();
            builder.Services.AddSingleton(_ => new NodeInstruments(_meters));
            builder.Services.AddSingleton(new LogLevels(settings.LogLevel));
            builder
                .Logging.SetMinimumLevel(LogLevel.Trace)
                .AddFilter("Microsoft", LogLevel.Warning)
                .AddFilter("System", LogLevel.Warning)
                .AddProvider(new ApplicationLog(_loggers));
            InProcessListener.AddTo(builder.Services);
        });
        _lifetime = _app.Lifetime;
        NodeHost.SetFilesAside(settings, logger);
        NodeHost.WarnAboutLimits(logger);
        Cluster = _app.Services.GetRequiredService<ClusterNode>();
        NodeHost.RequireNoVote(settings, Cluster);
        await _app.StartAsync().ConfigureAwait(false);
        if (settings.OpensPort)
        {
            NodeHost.WarnAboutAccess(settings, _app.Services.GetRequiredService<AccessControl>().Mode, logger);
        }

        // The application's exporters need the gauges without a request to /metrics, which otherwise creates them.
        _ = _app.Services.GetRequiredService<NodeGauges>();

        // Also closes the port if the node fails.
        _shutdown = _app.WaitForShutdownAsync(CancellationToken.None);
        _network = new(
            new SocketsHttpHandler
            {
                UseProxy = false,
                UseCookies = false,
                SslOptions = settings.Tls.Trust.CreateClientOptions(),
            }
        );
        _invoker = new(_app.Services.GetRequiredService<InProcessListener>().CreateHandler());
    }

    /// <summary>Sends requests to the node in this process without a network, and to others if the node names them.</summary>
    private sealed class Sender(DistDbNode node) : HttpMessageHandler
    {
        /// <summary>Stands for the node in this process.</summary>
        public const string Host = "in-process";

        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            await node.StartAsync(cancellationToken).ConfigureAwait(false);
            return node.Running is not null && (request.RequestUri!.Host == Host ? node._invoker : node._network) is { } invoker
                ? await invoker.SendAsync(request, cancellationToken).ConfigureAwait(false)
                : throw new HttpRequestException(
                    HttpRequestError.ConnectionError,
                    node.HasFailed ? "the node in this application has failed; see the log" : "the node in this application is not running"
                );
        }
    }
}
