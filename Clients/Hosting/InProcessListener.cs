using System.Buffers;
using System.Net;
using System.Threading.Channels;
using DistDb.Node.Api.Pipeline;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.Hosting;

/// <summary>Connects the application to the node's web server in memory. Requests on these connections need no token.</summary>
internal sealed class InProcessListener(IMemoryPoolFactory<byte> pools)
    : IConnectionListenerFactory,
        IConnectionListenerFactorySelector,
        IConnectionListener,
        IMemoryPoolFeature,
        IStartupFilter
{
    private static readonly UriEndPoint _endPoint = new(new("memory:in-process"));

    private readonly Channel<ConnectionContext> _waiting = Channel.CreateUnbounded<ConnectionContext>();

    public EndPoint EndPoint => _endPoint;

    /// <summary>For responses, as with the connections of the node's port.</summary>
    public MemoryPool<byte> MemoryPool { get; } = pools.Create();

    /// <summary>Adds the listener to a node. Must come after the port's transport, because Kestrel tries the last one first.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<InProcessListener>();
        services.AddSingleton<IConnectionListenerFactory>(provider => provider.GetRequiredService<InProcessListener>());
        services.AddSingleton<IStartupFilter>(provider => provider.GetRequiredService<InProcessListener>());
        services.Configure<KestrelServerOptions>(kestrel => kestrel.Listen(_endPoint, listen =>
            {
                listen.Protocols = HttpProtocols.Http1;
                var connections = listen.ApplicationServices.GetRequiredService<ClientConnections>();
                listen.Use(next => connection => connections.TrackAsync(connection, next));
            }));
    }

    /// <summary>Creates a handler that sends all requests to a listener.</summary>
    /// <param name="connect">Opens a connection to it.</param>
    public static HttpMessageHandler CreateHandler(Func<CancellationToken, ValueTask<Stream>> connect) =>
        new SocketsHttpHandler
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ActivityHeadersPropagator = null,

            // Closing a reader early ends its query immediately.
            MaxResponseDrainSize = 0,
            ConnectCallback = (_, cancellation) => connect(cancellation),
        };

    /// <summary>Opens a connection with the permissions of the application.</summary>
    /// <exception cref="IOException">The node has stopped.</exception>
    public Stream Connect()
    {
        var connection = new InProcessConnection();

        // Requests inherit the features of their connection.
        connection.Features.Set(ClientAccess.Application);
        connection.Features.Set<IMemoryPoolFeature>(this);
        return _waiting.Writer.TryWrite(connection)
            ? connection.OpenClient()
            : throw new IOException("the node in this application is not running");
    }

    public bool CanBind(EndPoint endpoint) => endpoint == _endPoint;

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) => new(this);

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
        await _waiting.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false) && _waiting.Reader.TryRead(out var connection)
            ? connection
            : null;

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
    {
        _waiting.Writer.TryComplete();
        return default;
    }

    public ValueTask DisposeAsync()
    {
        MemoryPool.Dispose();
        return UnbindAsync();
    }

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.Use(RemoveLimitsAsync));

    /// <summary>The application may send requests of any size, and may send and read at any speed.</summary>
    private static Task RemoveLimitsAsync(HttpContext context, RequestDelegate next)
    {
        if (context.Features.Get<ClientAccess>() is { IsApplication: true })
        {
            context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = null;
            context.Features.GetRequiredFeature<IHttpMinRequestBodyDataRateFeature>().MinDataRate = null;
            context.Features.GetRequiredFeature<IHttpMinResponseDataRateFeature>().MinDataRate = null;
        }

        return next(context);
    }
}
