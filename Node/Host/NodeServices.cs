using DistDb.Master;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Calls;
using DistDb.Node.Api.Csv;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Monitoring;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Api.Status;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Cluster;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Machine.Tls;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Readiness;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Storage;
using DistDb.Node.Transport;
using Microsoft.AspNetCore.Connections;

namespace DistDb.Node.Host;

/// <summary>
/// Registers the components of a node for dependency injection. The <c>distdb</c> program and embedded nodes use the same registrations.
/// </summary>
internal static class NodeServices
{
    /// <summary>Registers everything. Nothing is created yet, so no file is opened.</summary>
    public static void Add(IServiceCollection services, NodeSettings settings)
    {
        AddNode(services, settings);
        AddParts(services);
        AddApi(services, settings);
        AddHostedServices(services, settings);
    }

    /// <summary>The node, and what it needs: its directory, its secrets, its connections and its metrics.</summary>
    private static void AddNode(IServiceCollection services, NodeSettings settings)
    {
        var (location, secrets) = (settings.Location, settings.Secrets);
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
                Runtime = settings.Replication.Runtime,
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
                HasNewSecret = secrets.IsClusterSecretNew,
                InitialTokenHash = secrets.InitialToken is { } token ? BearerToken.HashOf(token) : default(ReadOnlyMemory<byte>?),
            },
            settings.Replication with
            {
                Transactions = settings.Replication.Transactions with { Memory = provider.GetRequiredService<MemoryBudget>() },
            },
            settings.Database,
            settings.Archive,
            provider.GetRequiredService<PeerTransport>(),
            provider.GetRequiredService<IHostApplicationLifetime>(),
            provider.GetRequiredService<ILogger<ClusterNode>>(),
            provider.GetRequiredService<MetricStore>().Instruments
        ));
    }

    private static void AddApi(IServiceCollection services, NodeSettings settings)
    {
        var location = settings.Location;
        services.ConfigureHttpJsonOptions(json => json.SerializerOptions.TypeInfoResolverChain.Insert(0, ApiJsonContext.Default));
        services.AddProblemDetails(Problem.AddCode);
        services.AddExceptionHandler<ConnectionResetHandler>();
        services.AddSingleton<NodeGauges>();
        services.AddSingleton(provider => new TokenUses(TokensOf(provider), settings.Replication.Runtime.Time));
        services.AddSingleton(provider => new AuditLog(
            TokensOf(provider),
            settings.Replication.Runtime.Time,
            provider.GetRequiredService<ILoggerFactory>().CreateLogger(LogLevels.Audit)
        ));
        services.AddSingleton(provider => new RequestMetrics(
            provider.GetRequiredService<MetricStore>().Instruments,
            provider.GetRequiredService<AuditLog>(),
            location.Id,
            provider.GetRequiredService<ILogger<RequestMetrics>>()
        ));
        services.AddSingleton<ClusterOrigins>();
        services.AddSingleton<BrowserGuard>();
        services.AddSingleton(provider => new ConnectionLimit(
            settings.Http.ConnectionsMax,
            settings.Http.EffectiveConnectionsPerAddressMax,
            provider.GetRequiredService<ILogger<ConnectionLimit>>()
        ));
        services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<AccessControl>(provider, SecretsOf(provider), location.IsLoopback)
        );
        services.AddSingleton<TokenConfirmation>();
        services.AddSingleton<SchemaGate>();
        services.AddSingleton(_ => new Gates(settings.Http.RequestsMax));
        services.AddSingleton(_ => new MemoryBudget(settings.Http.RequestMemoryBytes, MemoryBudget.NodeFreeBytes));
        services.AddSingleton(new DetachedWrites(settings.Replication.Runtime.Time));
        services.AddSingleton<RowStreamWriter>();
        services.AddSingleton<WriteRequests>();
        services.AddSingleton<QueryService>();
        services.AddSingleton<QueryEndpoint>();
        services.AddSingleton(settings.Replication.Runtime);
        services.AddSingleton<TransactionService>();
        services.AddSingleton<TransactionEndpoints>();
        services.AddSingleton(settings.Http);
        services.AddSingleton<CallService>();
        services.AddSingleton<CallAdmission>();
        services.AddSingleton<CallEndpoint>();
        services.AddSingleton(provider => new StreamTokenSigner(SecretsOf(provider)));
        services.AddSingleton(settings.Replication.Transactions);
        services.AddSingleton<HranaBackend>();
        services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<DatabaseRestores>(provider, provider.GetRequiredService<ClusterNode>().Replica.Storage.Log)
        );
        services.AddSingleton<BackupEndpoints>();
        services.AddSingleton<ImportEndpoint>();
        services.AddSingleton<StreamStore>();
        services.AddSingleton<TransactionStore>();
        services.AddSingleton<NodeProxy>();
        services.AddSingleton<ClusterPoll>();
        HealthEndpoints.AddChecks(services);
        services.AddSingleton(provider => new MachineMonitor(
            provider.GetRequiredService<LocalDatabases>(),
            provider.GetRequiredService<INodeMonitor>(),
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
            settings.Archive,
            provider.GetRequiredService<ClusterTopology>(),
            provider.GetRequiredService<RequestTimeouts>(),
            provider.GetRequiredService<LocalDatabases>(),
            provider.GetRequiredService<ReadBarrier>(),
            provider.GetRequiredService<ClusterNode>().Replica.Cluster.Raft,
            provider.GetRequiredService<ClusterNode>().Replica.Storage.Log,
            provider.GetRequiredService<ClusterNode>().Timelines,
            provider.GetRequiredService<ClusterNode>().AgreedTime,
            provider.GetRequiredService<ClusterNode>().ArchiveAsync,
            () =>
                provider.GetRequiredService<StatusBuilder>().FindLongerHistory() is { } node
                    ? (node.Id, node.Backups!.Target, node.Archive!.Target)
                    : null,
            objects => provider.GetService<BackupSchedule>()?.Watch.Suspect(objects)
        ));
        services.AddCors();
        services.AddSingleton<DatabaseCatalog>();
    }

    /// <summary>Services start in this order and stop in reverse order. The web server starts last and stops first.</summary>
    private static void AddHostedServices(IServiceCollection services, NodeSettings settings)
    {
        services.Configure<HostOptions>(host => host.ShutdownTimeout = OrderlyStop.DurationMaxOf(settings));
        services.AddHostedService(provider => provider.GetRequiredService<TlsStore>());
        services.AddHostedService(provider => provider.GetRequiredService<ClusterSecretStore>());
        services.AddHostedService(provider => provider.GetRequiredService<ClusterNode>());
        services.AddHostedService(provider => provider.GetRequiredService<PeerTransport>());
        services.AddHostedService<StatusReporter>();
        services.AddHostedService(provider => provider.GetRequiredService<StreamStore>());
        services.AddHostedService(provider => provider.GetRequiredService<TransactionStore>());
        services.AddHostedService(provider => provider.GetRequiredService<ClusterFeed>());
        if (settings.Backups is { } backups)
        {
            services.AddSingleton(provider => CreateBackupSchedule(backups, settings.Archive, provider));
            services.AddHostedService(provider => provider.GetRequiredService<BackupSchedule>());
        }

        if (settings.Restore is { } restore)
        {
            services.AddHostedService(provider => new ClusterRestore(
                restore,
                settings.Archive,
                provider.GetRequiredService<ClusterTopology>(),
                provider.GetRequiredService<LocalDatabases>(),
                provider.GetRequiredService<TransferFolder>(),
                provider.GetRequiredService<DatabaseLoader>(),
                provider.GetRequiredService<NodeReadiness>(),
                provider.GetRequiredService<TokenDirectory>(),
                provider.GetRequiredService<ILogger<ClusterRestore>>()
            ));
        }

        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<ScaleDown>(provider, settings));
        services.AddHostedService(provider => ActivatorUtilities.CreateInstance<OrderlyStop>(provider, settings.Http.ShutdownDelay));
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
    private static Func<DateTimeOffset?> CertificateExpiryOf(TlsStore tls) => () => tls.Current.ExpiresAt;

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
        IBackupTarget target = ObjectLocation.TryParse(options.Target) is { } location
            ? new BackupBucket(location, $"node-{node.Id}", () => ObjectStore.Open(location, TimeProvider.System), options.Keys)
            : new BackupFolder(options.Target, options.Keys);
        var (time, logger) = (node.AgreedTime, provider.GetRequiredService<ILogger<BackupSchedule>>());
        var store = new BackupStore(target, options.Keys, node.Topology.Self.Value, node.Backups.CopyIndexOf, node.TransferFolder.Path)
        {
            HasArchive = archive is not null,
            ArchiveAsync = (index, token) => node.ArchiveAsync(new(index), token),

            // A node that is catching up may know only an old membership, or none.
            IsMember = id => !node.Readiness.IsReady || node.Topology.Membership.Find(new(id)) is not null,
        };
        var watch = new BackupWatch(options, target, store, node.Timelines, time, logger)
        {
            Memory = new(node.Folder.UsedBackupsPath, target.Name),
            LacksMain = () => node.Timelines.LacksMain,
            KeptIndexOf = node.KeptIndexOf,
            TimeResetIndex = () => node.TimeResetIndex,
            IsCheckingArchive = () => node.IsCheckingArchive,
        };
        var maker = new BackupMaker(
            options,
            target,
            store,
            watch,
            token => node.Backups.PinAsync(name: null, isStrong: true, token),
            node.TransferFolder.Path,
            time,
            logger
        )
        {
            PruneArchive = options.PrunesArchive && archive is not null ? PruneAsync : null,
        };
        return new(options, target, watch, maker, () => node.Readiness is { IsReady: true, HasBestFiles: true }, time, logger)
        {
            AwaitsRestore = () => node.Readiness.AwaitsRestore,
        };

        async Task PruneAsync(Guid timeline, long index, CancellationToken cancellationToken)
        {
            using var files = new ArchiveFiles(archive);
            await files.DeleteBeforeAsync(timeline, index, cancellationToken);
        }
    }
}
