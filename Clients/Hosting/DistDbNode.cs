using System.Diagnostics.Metrics;
using DistDb.Data;
using DistDb.Data.Threading;
using DistDb.Node.Api.Calls;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Status;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Storage;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace DistDb.Hosting;

/// <summary>
/// A node in this process. It starts before the application's web server and stops after it. If <see cref="DistDbOptions.Nodes"/> is set,
/// it has its own port for the other nodes, the command-line tools and the web console.
/// </summary>
public sealed class DistDbNode : IHostedService, IAsyncDisposable, IDisposable
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(5);

    private readonly IOptions<DistDbOptions> _options;
    private readonly ILoggerFactory _loggers;
    private readonly IMeterFactory? _meters;
    private readonly Lazy<Task> _start;

    /// <summary>Sends requests to the process that already runs this node; null if there is none.</summary>
    private readonly Lazy<Task<HttpMessageInvoker?>> _otherProcess;
    private WebApplication? _app;
    private TemporaryFolder? _temporary;
    private volatile bool _isStopped;
    private IHostApplicationLifetime? _lifetime;
    private Task _shutdown = Task.CompletedTask;
    private volatile HttpMessageInvoker? _invoker;
    private volatile HttpMessageInvoker? _network;
    private volatile CallEndpoint? _endpoint;

    /// <summary>Creates the node. It is started with the application, or by an earlier connection, such as that of a migration.</summary>
    /// <param name="options">The settings.</param>
    /// <param name="loggers">The application's log.</param>
    /// <param name="meters">Creates the meter; null for a global one.</param>
    public DistDbNode(IOptions<DistDbOptions> options, ILoggerFactory loggers, IMeterFactory? meters)
    {
        _options = options;
        _loggers = loggers;
        _meters = meters;
        _start = new(() => _isStopped ? Task.CompletedTask : OwnThreads.Run(StartOnceAsync).Unwrap());
        _otherProcess = new(() => new NodePipe(options.Value).FindNodeAsync());
    }

    /// <summary>Whether the node can serve requests.</summary>
    public bool IsReady => Running is { Readiness.IsReady: true };

    /// <summary>Whether the node has stopped because of an error. The log contains the reason.</summary>
    public bool HasFailed => Cluster is { HasFailed: true };

    /// <summary>The node; null before its start, and from the moment when it stops or fails: its data is no longer current then.</summary>
    internal ClusterNode? Running =>
        _lifetime is { ApplicationStopping.IsCancellationRequested: false } && Cluster is { HasFailed: false } node ? node : null;

    /// <summary>Executes the application's calls; null unless the node is <see cref="Running"/>.</summary>
    internal CallEndpoint? Endpoint => Running is null ? null : _endpoint;

    /// <summary>Cancelled when the node begins to stop.</summary>
    internal CancellationToken Stopping => _lifetime?.ApplicationStopping ?? default;

    private ClusterNode? Cluster { get; set; }

    /// <summary>Starts an empty node for a test; see <see cref="DistDbOptions.Temporary"/>. Dispose it to delete its data.</summary>
    /// <param name="configure">Sets further options.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public static async Task<DistDbNode> StartTemporaryAsync(
        Action<DistDbOptions>? configure = null,
        CancellationToken cancellationToken = default
    )
    {
        var options = new DistDbOptions();
        configure?.Invoke(options);
        options.Temporary = true;
        var node = new DistDbNode(Options.Create(options), NullLoggerFactory.Instance, meters: null);
        try
        {
            await node.OpenAsync(cancellationToken).ConfigureAwait(false);
            return node;
        }
        catch
        {
            await node.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <inheritdoc/>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    /// <exception cref="IOException">Another process runs the node.</exception>
    /// <exception cref="InvalidOperationException">The application has used SQLite before <c>AddDistDb</c>.</exception>
    public Task StartAsync(CancellationToken cancellationToken) => Blocking.Wait(_start.Value, cancellationToken);

    /// <inheritdoc/>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        _isStopped = true;

        // The caller of a start receives its error. The node's code must not run in the application's context, which Dispose blocks.
        await StartAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        if (Running is { } node && !_options.Value.Temporary)
        {
            // Once the node is stopping, the application can no longer reach it. Background services may still have transactions.
            node.BeginDrain();
            await node.Transactions.DrainAsync(cancellationToken).ConfigureAwait(false);
        }

        _lifetime?.StopApplication();
        await _shutdown.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        // A host that was never started does not stop its services.
        await StopAsync(CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        _invoker?.Dispose();
        _network?.Dispose();
        if (_app is not null)
        {
            await _app.DisposeAsync().ConfigureAwait(false);
        }

        _temporary?.Dispose();
        if (_otherProcess.IsValueCreated)
        {
            (await _otherProcess.Value.ConfigureAwait(false))?.Dispose();
        }
    }

    /// <inheritdoc/>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    /// <summary>Creates a source of connections to one of the node's databases. They use no network.</summary>
    /// <param name="database">The name of the database.</param>
    public DistDbDataSource CreateDataSource(string database) => CreateDataSource(database, _options.Value.Offline);

    /// <inheritdoc cref="CreateDataSource(string)"/>
    /// <param name="database">The name of the database.</param>
    /// <param name="offline">Replaces <see cref="DistDbOptions.Offline"/> for these connections.</param>
    public DistDbDataSource CreateDataSource(string database, bool offline)
    {
        var settings = new DistDbConnectionStringBuilder { Servers = Sender.Address, Database = database };
        if (_options.Value.AcceptUtc)
        {
            settings.AcceptUtc = true;
        }

        if (offline)
        {
            settings.Offline = true;
        }
        else if (_options.Value.Consistency is { } consistency)
        {
            settings.Consistency = consistency;
        }

        var cluster = Data.Cluster.Of(ParsedConnectionString.Of(settings.ConnectionString), new Sender(this));
        cluster.Transport = new LocalTransport(this, cluster.Current, cluster.Network);
        cluster.StartLocalNode = async cancellation =>
        {
            await OpenAsync(cancellation).ConfigureAwait(false);
            return SqliteLibrary.Bundled.Version;
        };
        return new(settings.ConnectionString, cluster);
    }

    /// <summary>
    /// Writes a backup of a database while it is in use: a plain SQLite file with all writes that were acknowledged before the call. The
    /// file appears only when it is complete and on disk. This requires a majority of the nodes.
    /// </summary>
    /// <param name="path">The file to create. It must not exist.</param>
    /// <param name="database">The name of the database.</param>
    /// <param name="cancellationToken">Cancels the backup.</param>
    /// <exception cref="ArgumentException">The name of the database is invalid.</exception>
    /// <exception cref="DistDbException">The database does not exist, or the node cannot make a backup now.</exception>
    /// <exception cref="IOException">The file exists, or cannot be written.</exception>
    public async Task BackUpAsync(string path, string database = "main", CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        if (!DatabaseName.TryParse(database, out _))
        {
            throw new ArgumentException($"\"{database}\" is not a valid database name: {DatabaseName.Rule}.", nameof(database));
        }

        await OpenAsync(cancellationToken).ConfigureAwait(false);
        using var sender = new HttpMessageInvoker(new Sender(this));
        await BackupDownload.SaveAsync(sender, new(Sender.Address), database, path, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Starts the node unless another process runs it, and waits for what takes any time on a busy machine or with much data: a restore,
    /// and the recovery of a single node. The wait for other nodes is left to commands, which have a timeout, or do not need them.
    /// </summary>
    internal async Task OpenAsync(CancellationToken cancellationToken)
    {
        _ = await StartOrFindAsync(cancellationToken).ConfigureAwait(false);
        while (Running is { Readiness.IsReady: false } node && (node.Readiness.AwaitsRestore || IsAlone(node)))
        {
            await Blocking.Delay(_pollInterval, cancellationToken).ConfigureAwait(false);
        }

        bool IsAlone(ClusterNode node) =>
            node.Topology.Peers.Count == 0 && _options.Value is { Temporary: true } or { Nodes.Count: <= 1, Join.Count: 0 };
    }

    /// <summary>
    /// Returns the way to another process that runs the node, or starts it and returns null. Only EF's tools use another process: a second
    /// instance of the application would migrate the database of the first, and then fail to start.
    /// </summary>
    private async ValueTask<HttpMessageInvoker?> StartOrFindAsync(CancellationToken cancellationToken)
    {
        if (
            !_start.IsValueCreated
            && _options.Value is { IsDesignTime: true, Temporary: false }
            && await _otherProcess.Value.WaitAsync(cancellationToken).ConfigureAwait(false) is { } other
        )
        {
            return other;
        }

        await StartAsync(cancellationToken).ConfigureAwait(false);
        return null;
    }

    private static ClusterNode OpenFiles(WebApplication app, NodeLocation location, bool isDesignTime)
    {
        try
        {
            return app.Services.GetRequiredService<ClusterNode>();
        }
        catch (NodeLockedException e)
        {
            throw new IOException(
                $"Another process already runs node {location.Id} in {Path.GetFullPath(location.DataFolder)}. Nothing was changed; stop "
                    + (
                        isDesignTime
                            ? "that process, or run this tool with its user, its temporary directory and the same path in DataFolder."
                            : "that process, or set another NodeId or DataFolder."
                    ),
                e
            );
        }
    }

    private async Task StartOnceAsync()
    {
        SqliteLibrary.Initialize();
        var options = _options.Value;
        if (!options.Temporary && !SqliteLibrary.Bundled.LimitsStatements)
        {
            // The tests of an application use SQLite in any order, and their nodes have no data to lose.
            throw new InvalidOperationException(
                "The application has used SQLite before AddDistDb, so the node could neither protect its file locks nor limit the memory "
                    + "of statements. Nothing was changed; call AddDistDb first, for example before you open a log that uses SQLite."
            );
        }

        _temporary = options.Temporary ? new() : null;
        var settings = SettingsFactory.Create(_temporary is null ? options : options.ForTemporaryNode(_temporary.Path));
        var logger = _loggers.CreateLogger<DistDbNode>();
        _app = WebServer.Build(settings, builder =>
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
        NodeProcess.SetFilesAside(settings, logger);
        StartupBanner.WarnAboutLimits(logger);
        Cluster = OpenFiles(_app, settings.Location, options.IsDesignTime);
        NodeProcess.RequireNoVote(settings, Cluster);
        await _app.StartAsync().ConfigureAwait(false);
        if (settings.OpensPort)
        {
            StartupBanner.WarnAboutAccess(settings, _app.Services.GetRequiredService<AccessControl>().Mode, logger);
        }

        // The application's exporters need the gauges without a request to /metrics, which otherwise creates them.
        _ = _app.Services.GetRequiredService<NodeGauges>();

        var listener = _app.Services.GetRequiredService<InProcessListener>();
        var pipe = options.Temporary
            ? Task.CompletedTask
            : new NodePipe(options).ListenAsync(listener, logger, _lifetime.ApplicationStopping);

        // Also closes the port if the node fails.
        _shutdown = Task.WhenAll(pipe, _app.WaitForShutdownAsync(CancellationToken.None));
        _network = new(
            new SocketsHttpHandler
            {
                UseProxy = false,
                UseCookies = false,
                SslOptions = settings.Tls.Trust.CreateClientOptions(),
            }
        );
        _endpoint = _app.Services.GetRequiredService<CallEndpoint>();
        _invoker = new(InProcessListener.CreateHandler(_ => new(listener.Connect())));
    }

    /// <summary>Sends requests to the node in this process without a network, and to others if the node names them.</summary>
    private sealed class Sender(DistDbNode node) : HttpMessageHandler
    {
        /// <summary>Stands for the node in this process.</summary>
        public const string Address = $"http://{Host}";

        private const string Host = "in-process";

        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            var other = await node.StartOrFindAsync(cancellationToken).ConfigureAwait(false);
            var isOwn = request.RequestUri!.Host == Host;
            var invoker = node.Running is null ? (isOwn ? other : null) : (isOwn ? node._invoker : node._network);
            return invoker is not null
                ? await invoker.SendAsync(request, cancellationToken).ConfigureAwait(false)
                : throw new HttpRequestException(
                    HttpRequestError.ConnectionError,
                    node.HasFailed ? "the node in this application has failed; see the log" : "the node in this application is not running"
                );
        }
    }
}
