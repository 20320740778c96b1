using System.Net;
using System.Net.Sockets;
using Aspire.Hosting.ApplicationModel;
using DistDb.Data;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Aspire.Hosting;

/// <summary>Adds DistDb (replicated SQLite) to an app host.</summary>
public static partial class DistDbBuilderExtensions
{
    /// <summary>
    /// Adds a DistDb cluster on this machine. It is empty whenever the app host starts, unless <see cref="WithDataFolder"/> is called.
    /// Requires the program <c>distdb</c>.
    /// </summary>
    /// <param name="builder">The app host's builder.</param>
    /// <param name="name">The name of the resource and of the connection string for the database <c>main</c>.</param>
    /// <param name="nodes">The number of nodes. Three continue if one fails.</param>
    /// <param name="port">The port of the first node; the others have the next ones. By default, free ports are chosen.</param>
    /// <param name="executable">The program, if it is not in the <c>PATH</c>.</param>
    public static IResourceBuilder<DistDbResource> AddDistDb(
        this IDistributedApplicationBuilder builder,
        [ResourceName] string name,
        int nodes = 3,
        int? port = null,
        string executable = "distdb"
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfLessThan(nodes, 1);
        var resource = new DistDbResource(name) { HasFixedPorts = port is not null };
        var check = $"{name}_check";
        builder.Services.AddHealthChecks().Add(new(check, _ => new DistDbHealthCheck(resource), failureStatus: null, tags: null));
        var cluster = builder.AddResource(resource).WithHealthCheck(check).WithIconName("DatabaseMultiple");
        Manage(cluster, "DistDb", (_, _) => Task.CompletedTask);

        int[] ports = port is { } first ? [.. Enumerable.Range(first, nodes)] : FindFreePorts(nodes);
        var peers = string.Join(',', ports.Select((p, id) => $"{id}=http://127.0.0.1:{p}"));
        for (var id = 0; id < nodes; id++)
        {
            var node = new DistDbNodeResource($"{name}-{id}", executable, builder.AppHostDirectory);
            string[] role = id == 0 ? ["master", $"{nodes - 1}"] : ["node", $"{id}", $"{nodes - 1}"];
            string[] address = ["--base-port", $"{ports[id] - id}", "--peers", peers];
            builder
                .AddResource(node)
                .WithArgs([.. role, .. address, "--data"])
                .WithArgs(context => context.Args.Add(resource.DataFolder))
                .WithHttpEndpoint(ports[id], name: node.Endpoint.EndpointName, isProxied: false)
                .WithHttpHealthCheck("/health/ready")
                .WithOtlpExporter()
                .WithParentRelationship(resource)
                .ExcludeFromManifest();
            resource.Add(node);
        }

        return cluster;
    }

    /// <summary>Adds a database, which is created when the cluster has started.</summary>
    /// <param name="builder">The cluster.</param>
    /// <param name="name">The name of the resource and of the connection string.</param>
    /// <param name="databaseName">The name of the database. Default: <paramref name="name"/>.</param>
    public static IResourceBuilder<DistDbDatabaseResource> AddDatabase(
        this IResourceBuilder<DistDbResource> builder,
        [ResourceName] string name,
        string? databaseName = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        var resource = new DistDbDatabaseResource(name, databaseName ?? name, builder.Resource);
        var database = builder.ApplicationBuilder.AddResource(resource).WithIconName("Database");
        Manage(database, "DistDb database", async (start, cancellationToken) =>
        {
            await start.Notifications.WaitForResourceHealthyAsync(builder.Resource.Name, cancellationToken).ConfigureAwait(false);
            await CreateAsync(resource, cancellationToken).ConfigureAwait(false);
        });
        return database;
    }

    /// <summary>Keeps the data in a directory when the app host stops.</summary>
    /// <param name="builder">The cluster. Its first port must be set, because the nodes store their addresses with the data.</param>
    /// <param name="path">The directory, relative to the app host's directory.</param>
    /// <exception cref="InvalidOperationException"><see cref="AddDistDb"/> was called without a port.</exception>
    public static IResourceBuilder<DistDbResource> WithDataFolder(this IResourceBuilder<DistDbResource> builder, string path)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(path);
        if (!builder.Resource.HasFixedPorts)
        {
            throw new InvalidOperationException(
                $"The nodes of \"{builder.Resource.Name}\" have random ports, but they store their addresses with the data. Set the "
                    + "parameter \"port\" of AddDistDb, for example to 8080."
            );
        }

        builder.Resource.DataFolder = Path.GetFullPath(path, builder.ApplicationBuilder.AppHostDirectory);
        return builder;
    }

    /// <summary>Reports the state of a resource that is not a process of its own.</summary>
    /// <param name="builder">The resource.</param>
    /// <param name="type">Its type in the dashboard.</param>
    /// <param name="startAsync">Completes when it runs.</param>
    private static void Manage<T>(
        IResourceBuilder<T> builder,
        string type,
        Func<InitializeResourceEvent, CancellationToken, Task> startAsync
    )
        where T : IResourceWithConnectionString =>
        builder
            .ExcludeFromManifest()
            .WithInitialState(
                new()
                {
                    ResourceType = type,
                    State = KnownResourceStates.Starting,
                    Properties = [],
                }
            )
            .OnInitializeResource(
                async (resource, start, cancellationToken) =>
                {
                    var state = KnownResourceStates.Running;
                    try
                    {
                        await start
                            .Eventing.PublishAsync(new ConnectionStringAvailableEvent(resource, start.Services), cancellationToken)
                            .ConfigureAwait(false);
                        await start
                            .Eventing.PublishAsync(new BeforeResourceStartedEvent(resource, start.Services), cancellationToken)
                            .ConfigureAwait(false);
                        await startAsync(start, cancellationToken).ConfigureAwait(false);
                    }
                    catch (Exception e) when (e is DistDbException or DistributedApplicationException)
                    {
                        LogFailure(start.Logger, e);
                        state = KnownResourceStates.FailedToStart;
                    }

                    await start.Notifications.PublishUpdateAsync(resource, s => s with { State = state }).ConfigureAwait(false);
                }
            );

    private static async Task CreateAsync(DistDbDatabaseResource database, CancellationToken cancellationToken)
    {
        await using var connection = new DistDbConnection(
            await database.Parent.ConnectionStringExpression.GetValueAsync(cancellationToken).ConfigureAwait(false)
        );
        await connection.OpenAsync(cancellationToken).ConfigureAwait(false);
        await using var command = connection.CreateCommand();
        command.CommandText = $"CREATE DATABASE IF NOT EXISTS \"{database.DatabaseName}\"";
        await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }

    private static int[] FindFreePorts(int count)
    {
        // All at the same time, so that they are different.
        var listeners = Enumerable.Range(0, count).Select(_ => new TcpListener(IPAddress.Loopback, 0)).ToList();
        listeners.ForEach(listener => listener.Start());
        int[] ports = [.. listeners.Select(listener => ((IPEndPoint)listener.LocalEndpoint).Port)];
        listeners.ForEach(listener => listener.Dispose());
        return ports;
    }

    [LoggerMessage(EventId = 1, Level = LogLevel.Error, Message = "The database could not be created.")]
    private static partial void LogFailure(ILogger logger, Exception e);
}
