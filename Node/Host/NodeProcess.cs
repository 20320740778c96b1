using System.Net;
using System.Net.Sockets;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Backups.Recovery;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Storage;

namespace DistDb.Node.Host;

/// <summary>
/// Runs a node as its own process. It checks that the node may start, runs it until it is stopped or fails, and chooses the exit code.
/// </summary>
internal static partial class NodeProcess
{
    // Reads block their thread, and the pool adds threads only slowly. This many are left for other requests and for the other nodes.
    private const int SpareThreads = 40;

    /// <summary>Runs a node and returns the process's exit code.</summary>
    public static async Task<int> RunAsync(NodeSettings settings, CancellationToken cancellationToken)
    {
        var threadsMin = SpareThreads + settings.Database.QueryThreads.CountMax + settings.Database.CompilerThreads.CountMax;
        ThreadPool.SetMinThreads(threadsMin, threadsMin);
        HostSystem.Current.ReturnLargeBlocks();
        AvailableMemory.LeaveRoomForSqlite();
        PrivateFiles.RestrictNewFiles();
        try
        {
            RequireFreePort(settings.Location);
            using var traces = StartTraces(settings);
            var app = Build(settings);

            // Disposed after the application, because closing the files waits for their statements too.
            using var watchdog = new CancellationTokenSource();
            using var stopLimit = app.Lifetime.ApplicationStopping.Register(() =>
                watchdog.CancelAfter(OrderlyStop.DurationMaxOf(settings))
            );
            await using (app)
            {
                var logger = app.Services.GetRequiredService<ILoggerFactory>().CreateLogger(typeof(NodeProcess).FullName!);
                SetFilesAside(settings, logger);

                // Open the node's files first, so that errors in them are reported before any request is served.
                var node = app.Services.GetRequiredService<ClusterNode>();
                watchdog.Token.Register(() => EndNow(node));
                RequireTokens(settings, node);
                RequireNoVote(settings, node);

                // Cancellation must act like a signal. If it only cancelled the start, the host would report its services as failed.
                using var stopping = cancellationToken.Register(app.Lifetime.StopApplication);
                try
                {
                    await app.StartAsync(CancellationToken.None);
                }
                catch (OperationCanceledException) when (app.Lifetime.ApplicationStopping.IsCancellationRequested)
                {
                    // The node was stopped during its start, or failed.
                    PrepareToRejoin(settings, node, logger);
                    return node.HasFailed ? 1 : 0;
                }

                StartupBanner.Show(settings, node, app.Services.GetRequiredService<AccessControl>().Mode, logger);
                var shutdown = app.WaitForShutdownAsync(cancellationToken);
                await ShowGeneratedTokenAsync(settings, node, shutdown);
                await shutdown;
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
            Console.Error.WriteLine(DescribeFailure(e, settings.Location.Port));
            return 1;
        }
    }

    /// <summary>Ends a process whose stop has reached its time limit. That is as safe as a crash, because the log has all writes.</summary>
    private static void EndNow(ClusterNode node)
    {
        // A log event might not be written in time.
        Console.Error.WriteLine(
            "The node did not stop in time, probably because a statement cannot be interrupted, so its process ends now. No acknowledged "
                + "write is lost: the next start continues from the log."
        );
        Environment.Exit(node.HasFailed ? 1 : 0);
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
    /// for an initial node, because a majority of these with empty directories could form another cluster.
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
            await Task.Delay(TimeSpan.FromMilliseconds(10));
        }

        if (node.Tokens.Current?.Find(BearerToken.HashOf(token)) is not null)
        {
            await Console.Error.WriteLineAsync($"The admin token is shown only once; store it safely: {token}");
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
                $"Node {node.Id} is a voter of its cluster, so it cannot start as a read replica. Nothing was changed. Start it as "
                    + $"before; or remove it (distdb members remove {node.Id}), then start it once with --rebuild and --join."
            );
        }
    }

    /// <summary>Creates all components of a process that only runs this node, without starting them. Opens no files.</summary>
    internal static WebApplication Build(NodeSettings settings) => WebServer.Build(settings, builder =>
        {
            // If systemd has started the process, this notifies it when the node is ready and when it stops. Must come before the
            // logging configuration, because it would set the log format.
            builder.Services.AddSystemd();
            var levels = new LogLevels(settings.LogLevel);
            builder.Services.AddSingleton(levels);
            NodeLogging.Configure(builder.Logging, settings.LogFormat, levels);
            builder.Services.AddHostedService<IdleMemory>();
        });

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
        EventId = 116,
        Level = LogLevel.Warning,
        Message = "Other processes, such as dotnet ef, cannot use this node while it runs: {Reason}"
    )]
    internal static partial void LogNoPipe(ILogger logger, string reason);
}
