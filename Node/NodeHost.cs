using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using DistDb.Master;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Calls;
using DistDb.Node.Api.Changes;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Monitoring;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Api.Status;
using DistDb.Node.Api.WebConsole;
using DistDb.Node.Archive;
using DistDb.Node.Backups;
using DistDb.Node.Database;
using DistDb.Node.Database.Native;
using DistDb.Node.Database.Writes;
using DistDb.Node.ObjectStorage;
using DistDb.Node.Platform;
using DistDb.Node.Recovery;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Status;
using DistDb.Node.Replication.Transfers;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Tls;
using DistDb.Node.Transport;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Net.Http.Headers;

namespace DistDb.Node;

/// <summary>Creates a node's components and its web server, and runs them until the node is stopped or fails.</summary>
internal static partial class NodeHost
{
    // Reads block their thread, and the pool adds threads only slowly. This many are left for other requests and for the other nodes.
    private const int SpareThreads = 40;

    private const int RequestBufferBytes = 64 * 1024;
    private const int HeadersBytesMax = 16 * 1024;
    private const int HeaderCountMax = 64;

    /// <summary>Enough for the filters of <c>GET /history</c>.</summary>
    private const int RequestLineBytesMax = 8 * 1024;

    /// <summary>Even a very slow mobile connection is faster.</summary>
    private const int BodyBytesPerSecondMin = 1024;

    private static readonly TimeSpan _headersTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _bodyGracePeriod = TimeSpan.FromSeconds(5);

    /// <summary>When the node has been stopping for this long, the web server closes all connections.</summary>
    private static readonly TimeSpan _shutdownTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Requests that still wait for the cluster then fail, so that they get a response before the connections close.</summary>
    private static readonly TimeSpan _requestsShutdownTimeout = _shutdownTimeout - TimeSpan.FromSeconds(1.5);

    /// <summary>
    /// Longer than common clients and proxies keep idle connections in their pools, so that no request is sent on a connection that is
    /// being closed.
    /// </summary>
    private static readonly TimeSpan _keepAliveTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Runs a node and returns the process's exit code.</summary>
    public static async Task<int> RunAsync(NodeSettings settings, CancellationToken cancellationToken)
    {
        var threadsMin = SpareThreads + settings.Database.QueryThreads.CountMax + settings.Database.CompilerThreads.CountMax;
        ThreadPool.SetMinThreads(threadsMin, threadsMin);
        HostSystem.Current.ReturnLargeBlocks();
        PrivateFiles.RestrictNewFiles();
        try
        {
            RequireFreePort(settings.Location);
            using var traces = StartTraces(settings);
            var app = Build(settings);
            await using (app.ConfigureAwait(false))
            {
                var logger = app.Services.GetRequiredService<ILoggerFactory>().CreateLogger(typeof(NodeHost).FullName!);
                SetFilesAside(settings, logger);

                // Open the node's files first, so that errors in them are reported before any request is served.
                var node = app.Services.GetRequiredService<ClusterNode>();
                RequireTokens(settings, node);
                RequireNoVote(settings, node);

                // Cancellation must act like a signal. If it only cancelled the start, the host would report its services as failed.
                using var stopping = cancellationToken.Register(app.Lifetime.StopApplication);
                try
                {
                    await app.StartAsync(CancellationToken.None).ConfigureAwait(false);
                }
                catch (OperationCanceledException) when (app.Lifetime.ApplicationStopping.IsCancellationRequested)
                {
                    // The node was stopped during its start, or failed.
                    PrepareToRejoin(settings, node, logger);
                    return node.HasFailed ? 1 : 0;
                }

                ReportStart(settings, [.. Banner(settings, node, app.Services.GetRequiredService<AccessControl>().Mode)], logger);
                var shutdown = app.WaitForShutdownAsync(cancellationToken);
                await ShowGeneratedTokenAsync(settings, node, shutdown).ConfigureAwait(false);
                await shutdown.ConfigureAwait(false);
                PrepareToRejoin(settings, node, logger);

                // If a service fails, the host stops and treats this as a normal shutdown.
                var hasFailed = app
                    .Services.GetServices<IHostedService>()
                    .OfType<BackgroundService>()
                    .Any(s => s.ExecuteTask is { IsFaulted: true });
                return hasFailed || node.HasFailed ? 1 : 0;
            }
        }
        catch (Exception e) when (DescribeFailure(e, settings.Location.Port) is not null)
        {
            await Console.Error.WriteLineAsync(DescribeFailure(e, settings.Location.Port)).ConfigureAwait(false);
            return 1;
        }
    }

    /// <summary>Starts to export spans, if a collector is configured. Errors omit the values, which may contain passwords.</summary>
    /// <exception cref="SettingsException">One of OpenTelemetry's variables is invalid.</exception>
    private static TraceExport? StartTraces(NodeSettings settings)
    {
        if (TraceExport.Collector is null)
        {
            return TraceExport.Endpoint is null
                ? null
                : throw new SettingsException(
                    "OTEL_EXPORTER_OTLP_ENDPOINT or OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is invalid; use a URL such as http://localhost:4318."
                );
        }

        try
        {
            return new(settings.Location.Id.Value, BuildVersion.Current);
        }
        catch (Exception e)
        {
            // The library does not document its exceptions.
            var names = Environment
                .GetEnvironmentVariables()
                .Keys.Cast<string>()
                .Where(n => n.StartsWith("OTEL_", StringComparison.Ordinal));
            throw new SettingsException(
                $"OpenTelemetry rejects its settings ({e.GetType().Name}); check {string.Join(", ", names.Order(StringComparer.Ordinal))}."
            );
        }
    }

    /// <summary>
    /// Checks the port first. Otherwise the conflict would be detected last, after the node has moved its files or even become leader.
    /// </summary>
    /// <exception cref="SocketException">Another process uses the port.</exception>
    private static void RequireFreePort(NodeLocation location)
    {
        using var listener = new TcpListener(
            location.Host == "localhost" ? IPAddress.Loopback : IPAddress.Parse(location.Host),
            location.Port
        );
        listener.Start();
    }

    /// <summary>
    /// Moves the old files away for a rebuild, or completes an interrupted move. The remaining files must not be used as this node's state.
    /// </summary>
    internal static void SetFilesAside(NodeSettings settings, ILogger logger)
    {
        var folder = new NodeFolder(settings.Location.DataFolder, settings.Location.Id);
        if (
            (settings.IsRebuilding || Quarantine.IsUnfinished(folder))
            && Quarantine.SetAside(folder, DateTimeOffset.UtcNow) is { } quarantine
        )
        {
            LogSetAside(logger, quarantine);
        }
    }

    /// <summary>
    /// If a removed node is in a StatefulSet, its next start is that of a new node. It cannot return with its old log. The operator decides
    /// for an initial node, because a majority of these with empty folders could form another cluster.
    /// </summary>
    private static void PrepareToRejoin(NodeSettings settings, ClusterNode node, ILogger logger)
    {
        if (settings.StatefulSet is not null && node.Members.WasRemoved && !settings.Location.IsInitial)
        {
            var quarantine = Quarantine.Begin(new(settings.Location.DataFolder, node.Id), DateTimeOffset.UtcNow);
            LogWillRejoin(logger, quarantine);
        }
    }

    /// <summary>
    /// Prints the token that this node has generated, when the cluster has stored it. It is not a log event, which the log level could
    /// hide. Prints nothing if the cluster has other tokens.
    /// </summary>
    private static async Task ShowGeneratedTokenAsync(NodeSettings settings, ClusterNode node, Task shutdown)
    {
        if (settings.Secrets is not { IsTokenGenerated: true, InitialToken: { } token })
        {
            return;
        }

        while (node.Tokens.AwaitsFirst && !shutdown.IsCompleted)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(10)).ConfigureAwait(false);
        }

        if (node.Tokens.Current?.Find(BearerToken.HashOf(token)) is not null)
        {
            await Console.Error.WriteLineAsync($"The admin token is shown only once; store it safely: {token}").ConfigureAwait(false);
        }
    }

    /// <summary>Logs the risks of a node's port, for a node in an application, which has no start-up banner.</summary>
    internal static void WarnAboutAccess(NodeSettings settings, AccessMode mode, ILogger logger)
    {
        if (mode is AccessMode.Open or AccessMode.Unknown)
        {
            LogOpen(logger, settings.Location.Port);
        }

        if (!settings.Location.IsLoopback && !settings.HasTls)
        {
            LogUnencrypted(logger, settings.Location.Port);
        }
    }

    /// <summary>Logs if an application has used SQLite too early for the limits of statements (docs/adr/0036).</summary>
    internal static void WarnAboutLimits(ILogger logger)
    {
        if (!SqliteAllocator.IsInstalled)
        {
            LogUnlimited(logger);
        }
    }

    /// <summary>Refuses to make a cluster without tokens available on a network.</summary>
    private static void RequireTokens(NodeSettings settings, ClusterNode node)
    {
        // A generated token would lock out the clients of other nodes without notice.
        var hasToken = settings.Secrets.InitialToken is not null && (!settings.Secrets.IsTokenGenerated || node.Topology.Peers.Count == 0);
        if (!settings.Location.IsLoopback && !hasToken && node.Tokens.FoundNone)
        {
            throw new SettingsException(
                $"Listening on \"{settings.Location.Host}\" is not allowed, because the cluster has no tokens and everyone "
                    + "could read and write. Set the initial token in DISTDB_TOKEN, or listen on localhost and create it "
                    + "with \"distdb token init\"."
            );
        }
    }

    /// <summary>
    /// Refuses to start a voter as a read replica. The other voters count on it, so they must agree to its removal first.
    /// </summary>
    internal static void RequireNoVote(NodeSettings settings, ClusterNode node)
    {
        if (settings.IsReadReplica && node.Topology.Membership.IsVoter(node.Id))
        {
            throw new SettingsException(
                $"Node {node.Id} is a voter of its cluster, so it cannot start as a read replica. Nothing was changed. Start it as before; "
                    + $"or remove it (distdb members remove {node.Id}), then start it with an empty data folder."
            );
        }
    }

    /// <summary>Creates all components of a process that only runs this node, without starting them. Opens no files.</summary>
    internal static WebApplication Build(NodeSettings settings) => Build(settings, builder =>
        {
            // If systemd has started the process, this notifies it when the node is ready and when it stops. Must come before the
            // logging configuration, because it would set the log format.
            builder.Services.AddSystemd();
            var levels = new LogLevels(settings.LogLevel);
            builder.Services.AddSingleton(levels);
            NodeLogging.Configure(builder.Logging, settings.LogFormat, levels);
            builder.Services.AddHostedService<IdleMemory>();
        });

    /// <summary>Creates all components without starting them. Opens no files.</summary>
    /// <param name="configureProcess">Adds what affects the whole process, such as logging.</param>
    internal static WebApplication Build(NodeSettings settings, Action<WebApplicationBuilder> configureProcess)
    {
        // Use an empty builder. The standard ones read settings from the working folder and ASP.NET's environment variables, and watch all
        // subfolders.
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder
            .WebHost.UseKestrelCore()
            .UseKestrelHttpsConfiguration()
            .ConfigureKestrel(kestrel =>
            {
                kestrel.AddServerHeader = false;
                kestrel.Limits.MaxRequestBodySize = settings.Http.BodyBytesMax;

                // The data that a connection may send before it is read. The default is 1 MB, and there may be thousands of connections.
                kestrel.Limits.MaxRequestBufferSize = RequestBufferBytes;

                // Limits for clients that are slow on purpose: a timeout for the headers, and a minimum data rate for the body.
                kestrel.Limits.RequestHeadersTimeout = _headersTimeout;
                kestrel.Limits.KeepAliveTimeout = _keepAliveTimeout;
                kestrel.Limits.MinRequestBodyDataRate = new(BodyBytesPerSecondMin, _bodyGracePeriod);
                kestrel.Limits.MaxRequestHeadersTotalSize = HeadersBytesMax;
                kestrel.Limits.MaxRequestHeaderCount = HeaderCountMax;
                kestrel.Limits.MaxRequestLineSize = RequestLineBytesMax;

                if (!settings.OpensPort)
                {
                    return;
                }

                var (host, port) = (settings.Location.Host, settings.Location.Port);
                if (host == "localhost")
                {
                    kestrel.ListenLocalhost(port, ConfigureConnections);
                }
                else
                {
                    kestrel.Listen(IPAddress.Parse(host), port, ConfigureConnections);
                }
            });
        builder.Services.AddRoutingCore();
        AddServices(builder.Services, settings);
        configureProcess(builder);

        var app = builder.Build();
        app.Use(AnswerHeaders.ProtectAsync);

        // Must come before the error handlers, so that it sees their responses.
        app.Use(ConnectionLimit.CloseAnonymousAsync);
        Use<ClientConnections>(app, connections => connections.InvokeAsync);
        Use<RequestMetrics>(app, metrics => metrics.InvokeAsync);
        app.UseExceptionHandler();
        app.UseStatusCodePages();

        // Must come before access control, because a browser's preflight requests have no token.
        app.UseWhen(context => context.Request.Headers.Origin.Count > 0, UseCors);

        Use<AccessControl>(app, access => access.InvokeAsync);
        app.Use(RequestErrors.InvokeAsync);
        Use<ClusterTopology>(app, topology => (context, next) =>
            {
                AnswerHeaders.NameLeader(context, topology.Self, topology.Leader);
                return next(context);
            });
        CallEndpoint.Map(app);
        ConsoleEndpoints.Map(app);
        QueryEndpoint.Map(app);
        OutboxEndpoints.Map(app);
        TransactionEndpoints.Map(app);
        HranaEndpoints.Map(app);
        StatusEndpoints.Map(app);
        ActivityEndpoints.Map(app);
        StatementEndpoints.Map(app);
        HealthEndpoints.Map(app);
        LogLevelEndpoint.Map(app);
        MetricsEndpoint.Map(app);
        EventsEndpoint.Map(app);
        ChangesEndpoint.Map(app);
        ClusterEndpoints.Map(app);
        DatabasesEndpoint.Map(app);
        SavedQueryEndpoints.Map(app);
        BackupEndpoints.Map(app);
        MoveEndpoints.Map(app);
        OpenApiEndpoint.Map(app);
        TokenEndpoints.Map(app);
        AccessEndpoint.Map(app);
        return app;
    }

    /// <summary>Adds a service as middleware. It is created when the web server starts, because it may open the node's files.</summary>
    private static void Use<T>(WebApplication app, Func<T, Func<HttpContext, RequestDelegate, Task>> select)
        where T : notnull =>
        app.Use(next =>
        {
            var invoke = select(app.Services.GetRequiredService<T>());
            return context => invoke(context, next);
        });

    private static void ConfigureConnections(ListenOptions listen)
    {
        // With HTTP/1.1, a connection has one request at a time. The limits depend on that, except those for calls (CallEndpoint).
        listen.Protocols = HttpProtocols.Http1;
        var limit = listen.ApplicationServices.GetRequiredService<ConnectionLimit>();
        listen.Use(next => connection => limit.TrackAsync(connection, next));
        var connections = listen.ApplicationServices.GetRequiredService<ClientConnections>();
        listen.Use(next => connection => connections.TrackAsync(connection, next));
        Secure(listen, listen.ApplicationServices.GetRequiredService<TlsStore>());
    }

    /// <summary>If the node has a certificate, accepts only TLS. Each new connection uses the current certificate.</summary>
    private static void Secure(ListenOptions listen, TlsStore tls)
    {
        if (tls.Current.ServerOptions is not null)
        {
            listen.Use(PlainHttpDetector.Guard);
            listen.UseHttps(new TlsHandshakeCallbackOptions { OnConnection = _ => ValueTask.FromResult(tls.Current.ServerOptions!) });
        }
    }

    /// <summary>Allows the web console of one node to access the other nodes, and rejects pages from any other origin (ADR 12).</summary>
    private static void UseCors(IApplicationBuilder app)
    {
        // Evaluated at the first request, because it needs the node, whose files must not be opened earlier.
        app.UseCors(cors =>
            cors.SetIsOriginAllowed(origin => app.ApplicationServices.GetRequiredService<ClusterOrigins>().Contains(origin))
                .WithMethods(HttpMethods.Get, HttpMethods.Post, HttpMethods.Put, HttpMethods.Delete)
                .WithHeaders(HeaderNames.Authorization, HeaderNames.ContentType, ChangesRequest.LastEventId)
                .WithExposedHeaders(
                    AnswerHeaders.Index,
                    AnswerHeaders.Node,
                    AnswerHeaders.Leader,
                    AnswerHeaders.Digest,
                    HeaderNames.ContentDisposition,
                    HeaderNames.RetryAfter
                )
                .SetPreflightMaxAge(TimeSpan.FromMinutes(10))
        );
    }

    private static void AddServices(IServiceCollection services, NodeSettings settings)
    {
        var (location, secrets) = (settings.Location, settings.Secrets);
        services.Configure<HostOptions>(host =>
            host.ShutdownTimeout = _shutdownTimeout + (settings.StatefulSet is null ? TimeSpan.Zero : ScaleDown.DurationMax)
        );
        services.ConfigureHttpJsonOptions(json => json.SerializerOptions.TypeInfoResolverChain.Insert(0, ApiJsonContext.Default));
        services.AddProblemDetails(Problem.AddCode);
        services.AddExceptionHandler<ConnectionResetHandler>();
        services.AddSingleton(_ => new NodeFolder(location.DataFolder, location.Id));
        services.AddSingleton(provider => new TlsStore(settings.Tls, provider.GetRequiredService<ILogger<TlsStore>>()));
        services.AddSingleton(provider => new ClusterSecretStore(
            secrets.ClusterSecrets,
            secrets.ClusterSecretFile,
            provider.GetRequiredService<ILogger<ClusterSecretStore>>()
        ));
        services.AddSingleton(provider => new PeerTransport(
            new()
            {
                Self = location.Id,
                GetSecrets = SecretsOf(provider),
                GetServerTlsOptions = () => provider.GetRequiredService<TlsStore>().Current.ServerOptions,
                CreateTlsOptions = () => provider.GetRequiredService<TlsStore>().Current.Trust.CreateClientOptions(),
                Hosts =
                [
                    .. settings.Join.Where(a => !SeedResolver.IsName(a)),
                    .. location.Addresses.Where(a => a.Key != location.Id).Select(a => a.Value),
                ],
                Seeds = [.. settings.Join.Where(SeedResolver.IsName), .. location.Seeds],
                DnsServer = location.DnsServer,
            },
            provider.GetRequiredService<ILogger<PeerTransport>>()
        ));
        services.AddSingleton(provider => new ClientConnections(
            new SharedPort(
                provider.GetRequiredService<PeerTransport>().Accept,
                provider.GetRequiredService<IMemoryPoolFactory<byte>>(),
                provider.GetRequiredService<ILogger<SharedPort>>()
            )
        ));
        services.AddSingleton<IConnectionListenerFactory>(provider => provider.GetRequiredService<ClientConnections>());
        services.AddSingleton(_ => new NodeInstruments());
        services.AddSingleton<MetricStore>();
        services.AddSingleton<NodeGauges>();
        services.AddSingleton(provider => new TokenUses(TokensOf(provider), settings.Replication.Runtime.Time));
        services.AddSingleton(provider => new AuditLog(
            TokensOf(provider),
            settings.Replication.Runtime.Time,
            provider.GetRequiredService<ILogger<AuditLog>>()
        ));
        services.AddSingleton(provider => new RequestMetrics(
            provider.GetRequiredService<MetricStore>().Instruments,
            provider.GetRequiredService<AuditLog>(),
            location.Id,
            provider.GetRequiredService<ILogger<RequestMetrics>>()
        ));
        services.AddSingleton(provider => new ClusterNode(
            provider.GetRequiredService<NodeFolder>(),
            new ClusterSettings(location.Addresses)
            {
                Nodes = location.Nodes,
                HasSeeds = location.Seeds.Count > 0,
                IsAdvertised = location.IsAdvertised,
                GivenAddresses = location.GivenAddresses,
                IsJoining = settings.Join.Count > 0 || settings.IsRebuilding,
                IsReadReplica = settings.IsReadReplica,
                Upstream = settings.Upstream,
                InitialTokenHash = secrets.InitialToken is { } token ? BearerToken.HashOf(token) : default(ReadOnlyMemory<byte>?),
            },
            settings.Replication with
            {
                Transactions = settings.Replication.Transactions with { Memory = provider.GetRequiredService<MemoryBudget>() },
            },
            settings.Database,
            provider.GetRequiredService<PeerTransport>(),
            provider.GetRequiredService<IHostApplicationLifetime>(),
            provider.GetRequiredService<ILogger<ClusterNode>>(),
            provider.GetRequiredService<MetricStore>().Instruments
        ));
        AddParts(services);
        services.AddSingleton<ClusterOrigins>();
        services.AddSingleton<BrowserGuard>();
        services.AddSingleton(provider => new ConnectionLimit(
            settings.Http.ConnectionsMax,
            settings.Http.ConnectionsPerAddressMax,
            provider.GetRequiredService<ILogger<ConnectionLimit>>()
        ));
        services.AddSingleton(provider => new AccessControl(
            provider.GetRequiredService<Authority>(),
            provider.GetRequiredService<TokenDirectory>(),
            provider.GetRequiredService<BrowserGuard>(),
            provider.GetRequiredService<ConnectionLimit>(),
            provider.GetRequiredService<TokenUses>(),
            SecretsOf(provider),
            location.IsLoopback
        ));
        services.AddSingleton<SchemaGate>();
        services.AddSingleton(_ => new Gates(settings.Http.RequestsMax));
        services.AddSingleton(_ => new MemoryBudget(settings.Http.RequestMemoryBytes, MemoryBudget.NodeFreeBytes));
        services.AddSingleton(new DetachedWrites(settings.Replication.Runtime.Time));
        services.AddSingleton<RowStreamWriter>();
        services.AddSingleton<QueryService>();
        services.AddSingleton<QueryEndpoint>();
        services.AddSingleton<TransactionService>();
        services.AddSingleton<TransactionEndpoints>();
        services.AddSingleton(settings.Http);
        services.AddSingleton<CallService>();
        services.AddSingleton<CallAdmission>();
        services.AddSingleton<CallEndpoint>();
        services.AddSingleton(provider => new StreamTokenSigner(SecretsOf(provider)));
        services.AddSingleton(settings.Replication.Transactions);
        services.AddSingleton<HranaBackend>();
        services.AddSingleton<BackupEndpoints>();
        services.AddSingleton<StreamStore>();
        services.AddSingleton<StreamOwnerProxy>();
        services.AddSingleton<ClusterPoll>();
        HealthEndpoints.AddChecks(services);
        services.AddSingleton(provider => new MachineMonitor(
            provider.GetRequiredService<LocalDatabases>(),
            provider.GetRequiredService<NodeMonitor>(),
            provider.GetRequiredService<TokenDirectory>(),
            CertificateExpiryOf(provider.GetRequiredService<TlsStore>()),
            provider.GetRequiredService<MetricStore>().Instruments,
            settings.DescribeMachine(),
            settings.Replication.Runtime.Time
        ));
        services.AddSingleton<StatusBuilder>();
        services.AddSingleton<ClusterFeed>();
        services.AddSingleton<ClusterSamples>();
        services.AddSingleton(provider => new StoredBackups(
            settings.Backups,
            settings.Replication.Log.Archive,
            provider.GetRequiredService<ClusterTopology>(),
            provider.GetRequiredService<RequestTimeouts>(),
            provider.GetRequiredService<LocalDatabases>(),
            provider.GetRequiredService<ReadBarrier>(),
            provider.GetRequiredService<NodeMonitor>()
        ));
        services.AddCors();
        services.AddSingleton<DatabaseCatalog>();

        // Services start in this order and stop in reverse order. The web server starts last and stops first.
        services.AddHostedService(provider => provider.GetRequiredService<TlsStore>());
        services.AddHostedService(provider => provider.GetRequiredService<ClusterSecretStore>());
        services.AddHostedService(provider => provider.GetRequiredService<ClusterNode>());
        services.AddHostedService(provider => provider.GetRequiredService<PeerTransport>());
        services.AddHostedService<StatusReporter>();
        services.AddHostedService(provider => provider.GetRequiredService<StreamStore>());
        services.AddHostedService(provider => provider.GetRequiredService<ClusterFeed>());
        if (settings.Backups is { } backups)
        {
            services.AddSingleton(provider => CreateBackupSchedule(backups, settings.Replication.Log.Archive, provider));
            services.AddHostedService(provider => provider.GetRequiredService<BackupSchedule>());
        }

        if (settings.Restore is { } restore)
        {
            services.AddHostedService(provider => new ClusterRestore(
                restore,
                settings.Replication.Log.Archive,
            provider.GetRequiredService<ClusterTopology>(),
            provider.GetRequiredService<LocalDatabases>(),
            provider.GetRequiredService<TransferFolder>(),
            provider.GetRequiredService<DatabaseLoader>(),
            provider.GetRequiredService<NodeReadiness>(),
                provider.GetRequiredService<ILogger<ClusterRestore>>()
            ));
        }

        services.AddSingleton(provider => new ScaleDown(
            settings,
            provider.GetRequiredService<ClusterNode>(),
            provider.GetRequiredService<ILogger<ScaleDown>>()
        ));
        services.AddHostedService<OrderlyStop>();
    }

    /// <summary>Offers the parts of the node to the endpoints. The first use of any part opens the node's files.</summary>
    private static void AddParts(IServiceCollection services)
    {
        Add(node => node.Topology);
        Add(node => node.Timeouts);
        Add(node => node.Databases);
        Add(node => node.Position);
        Add(node => node.Authority);
        Add(node => node.Barrier);
        Add(node => node.Reads);
        Add(node => node.Changes);
        Add(node => node.Recorder);
        Add(node => node.Writes);
        Add(node => node.Transactions);
        Add(node => node.Offline);
        Add(node => node.Tokens);
        Add(node => node.Members);
        Add(node => node.Verifications);
        Add(node => node.TransferFolder);
        Add(node => node.Backups);
        Add(node => node.Loader);
        Add(node => node.Templates);
        Add(node => node.Moves);
        Add(node => node.Readiness);
        Add(node => node.Activity);
        Add(node => node.Monitor);

        void Add<T>(Func<ClusterNode, T> select)
            where T : class => services.AddSingleton(provider => select(provider.GetRequiredService<ClusterNode>()));
    }

    /// <summary>Must not need the container, because an application's exporter may read gauges after the node was disposed.</summary>
    private static Func<DateTimeOffset?> CertificateExpiryOf(TlsStore tls) => () => tls.Current.Certificate?.NotAfter.ToUniversalTime();

    private static Func<TokenSet?> TokensOf(IServiceProvider provider)
    {
        var tokens = provider.GetRequiredService<TokenDirectory>();
        return () => tokens.Current;
    }

    private static Func<IReadOnlyList<byte[]>> SecretsOf(IServiceProvider provider)
    {
        var store = provider.GetRequiredService<ClusterSecretStore>();
        return () => store.Current;
    }

    private static BackupSchedule CreateBackupSchedule(BackupScheduleOptions options, LogArchiveOptions? archive, IServiceProvider provider)
    {
        var node = provider.GetRequiredService<ClusterNode>();
        return new(
            options,
            ObjectLocation.TryParse(options.Target) is { } location
                ? new BackupBucket(location, $"node-{node.Id}", () => ObjectStore.Open(location, TimeProvider.System), options.Keys)
                : new BackupFolder(options.Target, options.Keys),
            () => node.Topology.ClusterId,
            () => node.Readiness.IsReady,
            (folder, token) => BackupWriter.CollectAsync(node.Backups, isStrong: true, folder, token),
            node.TransferFolder.Path,
            TimeProvider.System,
            provider.GetRequiredService<ILogger<BackupSchedule>>()
        )
        {
            AwaitsRestore = () => node.Readiness.AwaitsRestore,
            PruneArchive = options.PrunesArchive && archive is not null ? PruneAsync : null,
        };

        async Task PruneAsync(long index, CancellationToken cancellationToken)
        {
            using var files = new ArchiveFiles(archive);
            await files.DeleteBeforeAsync(node.Topology.ClusterId, index, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Writes a start-up banner in text format, or a log message in other formats.</summary>
    private static void ReportStart(NodeSettings settings, string[] banner, ILogger logger)
    {
        if (settings.LogFormat == LogFormat.Text)
        {
            Console.WriteLine(banner[0]);
            foreach (var line in banner[1..])
            {
                Console.WriteLine("  " + line);
            }
        }
        else
        {
            var details = string.Join("; ", banner[1..].Select(line => Spaces().Replace(line, " ")));
            LogStarted(logger, banner[0], details);
        }
    }

    private static IEnumerable<string> Banner(NodeSettings settings, ClusterNode node, AccessMode mode)
    {
        var (location, secrets) = (settings.Location, settings.Secrets);
        yield return $"DistDb {BuildVersion.Current}, node {location.Id} of {location.Nodes.Count}; SQLite {node.Databases.SqliteVersion}";
        foreach (var line in settings.Describe())
        {
            yield return line;
        }

        yield return mode switch
        {
            AccessMode.Open or AccessMode.Unknown =>
                "open        the cluster has no tokens, so all users of this machine can read and write",
            AccessMode.ByToken => $"clients     token required; the cluster has {node.Tokens.Current!.All.Count}",
            _ when secrets.IsTokenGenerated => "clients     token required; if the cluster has none, a new one is printed",
            _ when secrets.InitialToken is not null =>
                "clients     token required; if the cluster has none, the one in the settings is added as \"initial\"",
            _ => "clients     token required; the tokens are not yet known",
        };
        if (
            mode == AccessMode.ByToken
            && secrets is { InitialToken: { } given, IsTokenGenerated: false }
            && node.Tokens.Current!.Find(BearerToken.HashOf(given)) is null
        )
        {
            yield return $"ignored     the token in {secrets.InitialTokenSource}: the cluster has other tokens";
        }

        if (!location.IsLoopback && !settings.HasTls)
        {
            yield return "unencrypted tokens and data can be intercepted on the network";
        }
    }

    /// <summary>A one-line message for errors that an operator can fix; null for bugs, which need a stack trace.</summary>
    private static string? DescribeFailure(Exception e, int port) =>
        e switch
        {
            NodeLockedException or RaftStorageException or StorageFailedException => e.Message,
            IOException { InnerException: Microsoft.AspNetCore.Connections.AddressInUseException }
            or SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse } =>
                $"Port {port} is in use by another process. Stop that process, or choose other ports with --base-port.",
            IOException or UnauthorizedAccessException or SocketException => $"The node cannot start: {e.Message}",
            _ => null,
        };

    /// <summary>
    /// Shuts the node down gracefully. Rejects new connections, and closes those of clients after their current response. Then transfers
    /// leadership, and completes the pending requests. The connections between nodes are closed last, because pending writes need them.
    /// </summary>
    private sealed class OrderlyStop(
        IServer server,
        ClientConnections connections,
        ClusterNode node,
        PeerTransport transport,
        ScaleDown scaleDown,
        ILogger<OrderlyStop> logger
    ) : IHostedLifecycleService
    {
        public async Task StoppingAsync(CancellationToken cancellationToken)
        {
            var isLeaving = await scaleDown.PrepareAsync().ConfigureAwait(false);
            LogStopping(logger);
            using var closing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            closing.CancelAfter(_shutdownTimeout);
            using var timeout = new CancellationTokenSource(_requestsShutdownTimeout);
            timeout.Token.Register(node.StopRequests);
            await connections.CloseAsync().ConfigureAwait(false);

            // Completes after the last request.
            var stopped = server.StopAsync(closing.Token);
            await node.DrainAsync().ConfigureAwait(false);
            await stopped.ConfigureAwait(false);
            if (isLeaving)
            {
                await scaleDown.LeaveAsync().ConfigureAwait(false);
            }

            transport.EndIncomingLinks();
        }

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }

    [GeneratedRegex("  +")]
    private static partial Regex Spaces();

    [LoggerMessage(EventId = 101, Level = LogLevel.Information, Message = "{What} started: {Settings}")]
    private static partial void LogStarted(ILogger logger, string what, string settings);

    [LoggerMessage(
        EventId = 102,
        Level = LogLevel.Information,
        Message = "The node is stopping: it rejects new requests, transfers leadership, and completes open requests."
    )]
    private static partial void LogStopping(ILogger logger);

    [LoggerMessage(
        EventId = 103,
        Level = LogLevel.Information,
        Message = "The node's files were moved to {Quarantine}; it copies all data from the other nodes."
    )]
    private static partial void LogSetAside(ILogger logger, string quarantine);

    [LoggerMessage(
        EventId = 104,
        Level = LogLevel.Information,
        Message = "This node is no longer a member. At its next start, it moves its files to {Quarantine}, and joins as a new node."
    )]
    private static partial void LogWillRejoin(ILogger logger, string quarantine);

    [LoggerMessage(
        EventId = 110,
        Level = LogLevel.Warning,
        Message = "Until the cluster has a token, all programs on this machine can read and write on port {Port}. Set InitialToken."
    )]
    private static partial void LogOpen(ILogger logger, int port);

    [LoggerMessage(
        EventId = 111,
        Level = LogLevel.Warning,
        Message = "Port {Port} has no TLS, so tokens and data can be intercepted on the network. Set CertificateFile and KeyFile."
    )]
    private static partial void LogUnencrypted(ILogger logger, int port);

    [LoggerMessage(
        EventId = 115,
        Level = LogLevel.Warning,
        Message = "Call AddDistDb before any use of SQLite. Now statements have no limits of memory and stack, and file locks can be lost."
    )]
    private static partial void LogUnlimited(ILogger logger);

    [LoggerMessage(
        EventId = 116,
        Level = LogLevel.Warning,
        Message = "Other processes, such as dotnet ef, cannot use this node while it runs: {Reason}"
    )]
    internal static partial void LogNoPipe(ILogger logger, string reason);
}
