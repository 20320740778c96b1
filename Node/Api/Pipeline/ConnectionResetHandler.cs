using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Diagnostics;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Ends a request whose client reset the connection while its body was read. The read can fail before
/// <see cref="HttpContext.RequestAborted"/> is cancelled, and ASP.NET Core would then log an error of the server.
/// </summary>
internal sealed class ConnectionResetHandler : IExceptionHandler
{
    public ValueTask<bool> TryHandleAsync(HttpContext httpContext, Exception exception, CancellationToken cancellationToken)
    {
        if (exception is not ConnectionResetException)
        {
            return new(false);
        }

        httpContext.Response.StatusCode = StatusCodes.Status499ClientClosedRequest;
        httpContext.Abort();
        return new(true);
    }
}
