using DistDb.Node.Api.Pipeline;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.TestHost;

namespace DistDb.Hosting;

/// <summary>Serves the same API to other processes over HTTP, and to this one without a network.</summary>
/// <param name="web">For other processes; null if the node opens no port.</param>
/// <param name="local">For this process.</param>
internal sealed class InProcessServer(IServer? web, TestServer local) : IServer
{
    public IFeatureCollection Features => (web ?? local).Features;

    public async Task StartAsync<TContext>(IHttpApplication<TContext> application, CancellationToken cancellationToken)
        where TContext : notnull
    {
        await ((IServer)local).StartAsync(application, cancellationToken).ConfigureAwait(false);
        if (web is not null)
        {
            await web.StartAsync(application, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Creates a handler for requests of this process, which need no token.</summary>
    public HttpMessageHandler CreateHandler() =>
        local.CreateHandler(context =>
        {
            context.Features.Set(ClientAccess.Application);
            context.Features.Set<IHttpMaxRequestBodySizeFeature>(new BodySizeFeature());
            context.Connection.Id = nameof(InProcessServer);
        });

    public Task StopAsync(CancellationToken cancellationToken) => web?.StopAsync(cancellationToken) ?? Task.CompletedTask;

    public void Dispose()
    {
        web?.Dispose();
        local.Dispose();
    }

    /// <summary>The application may send requests of any size.</summary>
    private sealed class BodySizeFeature : IHttpMaxRequestBodySizeFeature
    {
        public bool IsReadOnly => false;

        public long? MaxRequestBodySize { get; set; }
    }
}
