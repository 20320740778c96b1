using System.Net;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Calls;
using DistDb.Node.Api.Changes;
using DistDb.Node.Api.Csv;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Monitoring;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Status;
using DistDb.Node.Api.WebConsole;
using DistDb.Node.Cluster;
using DistDb.Node.Machine.Tls;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Net.Http.Headers;

namespace DistDb.Node.Host;

/// <summary>
/// Configures a node's web server: its limits, its connections, the middleware that every request passes through, and its endpoints.
/// </summary>
internal static class WebServer
{
    private const int RequestBufferBytes = 64 * 1024;
    private const int HeadersBytesMax = 16 * 1024;
    private const int HeaderCountMax = 64;

    /// <summary>Enough for the filters of <c>GET /history</c>.</summary>
    private const int RequestLineBytesMax = 8 * 1024;

    /// <summary>Even a very slow mobile connection is faster.</summary>
    private const int BodyBytesPerSecondMin = 1024;

    private static readonly TimeSpan _headersTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan _bodyGracePeriod = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Longer than common clients and proxies keep idle connections in their pools, so that no request is sent on a connection that is
    /// being closed.
    /// </summary>
    private static readonly TimeSpan _keepAliveTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Creates all components without starting them. Opens no files.</summary>
    /// <param name="configureProcess">Adds what affects the whole process, such as logging.</param>
    public static WebApplication Build(NodeSettings settings, Action<WebApplicationBuilder> configureProcess)
    {
        // Use an empty builder. The standard ones read settings from the working directory and ASP.NET's environment variables, and watch
        // all subdirectories.
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel => Configure(kestrel, settings));
        builder.Services.AddRoutingCore();
        NodeServices.Add(builder.Services, settings);
        configureProcess(builder);

        var app = builder.Build();
        UseMiddleware(app);
        MapEndpoints(app);
        return app;
    }

    private static void MapEndpoints(WebApplication app)
    {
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
        ImportEndpoint.Map(app);
        MoveEndpoints.Map(app);
        OpenApiEndpoint.Map(app);
        TokenEndpoints.Map(app);
        AccessEndpoint.Map(app);
    }

    private static void UseMiddleware(WebApplication app)
    {
        app.Use(HranaEndpoints.RemoveDoubleSlashAsync);
        app.UseRouting();
        app.Use(AnswerHeaders.ProtectAsync);
        app.Use(FinalNewline.InvokeAsync);

        // Must come before the error handlers, so that it sees their responses.
        app.Use(ConnectionLimit.CloseAnonymousAsync);
        Use<ClientConnections>(app, connections => connections.InvokeAsync);
        Use<RequestMetrics>(app, metrics => metrics.InvokeAsync);
        app.UseExceptionHandler();
        app.UseStatusCodePages();

        // Must come before access control, because a browser's preflight requests have no token.
        app.UseWhen(context => context.Request.Headers.Origin.Count > 0, UseCors);

        // Must come before access control: "invalid token" would hide that the client has reached another cluster.
        Use<ClusterTopology>(app, topology => (context, next) => ClusterGuard.InvokeAsync(topology.ClusterId, context, next));
        Use<AccessControl>(app, access => access.InvokeAsync);
        app.Use(RequestErrors.InvokeAsync);
        Use<ClusterTopology>(app, topology => (context, next) =>
            {
                AnswerHeaders.NameLeader(context, topology.Self, topology.Leader);
                return next(context);
            });
        app.Use(RequestNames.InvokeAsync);
    }

    private static void Configure(KestrelServerOptions kestrel, NodeSettings settings)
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

    /// <summary>
    /// Allows the web console of one node to access the other nodes, and rejects pages from any other origin (docs/design/security.md).
    /// </summary>
    private static void UseCors(IApplicationBuilder app)
    {
        // Evaluated at the first request, because it needs the node, whose files must not be opened earlier.
        app.UseCors(cors =>
            cors.SetIsOriginAllowed(origin => app.ApplicationServices.GetRequiredService<ClusterOrigins>().Contains(origin))
                .WithMethods(HttpMethods.Get, HttpMethods.Post, HttpMethods.Put, HttpMethods.Delete)
                .WithHeaders(
                    HeaderNames.Authorization,
                    HeaderNames.ContentType,
                    ChangesRequest.LastEventId,
                    RequestNames.ZoneHeader,
                    RequestNames.KeyHeader
                )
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
}
