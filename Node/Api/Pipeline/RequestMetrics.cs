using System.Diagnostics;
using System.Globalization;
using DistDb.Data.Calls;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Middleware that reports client requests to <see cref="NodeInstruments"/>, traces, the <see cref="AuditLog"/>, and the log at level
/// <c>debug</c>. The metrics have a limited number of distinct values whatever clients send: route patterns, names of commands, and HTTP
/// status codes.
/// </summary>
internal sealed partial class RequestMetrics(NodeInstruments instruments, AuditLog audit, NodeId node, ILogger<RequestMetrics> logger)
{
    /// <summary>The limit of W3C Trace Context. A span outlives its call, so it must not keep a text of any size.</summary>
    private const int TraceStateLengthMax = 512;

    /// <summary>Routes that are polled by machines, or whose responses do not end.</summary>
    private static readonly HashSet<string> _untraced =
    [
        "/health",
        "/health/live",
        "/health/ready",
        "/metrics",
        "/events",
        Frame.Path,
        "/cluster/samples",
    ];

    private static readonly string[] _codes = [.. Enumerable.Range(0, 600).Select(code => code.ToString(CultureInfo.InvariantCulture))];

    public async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        var started = Stopwatch.GetTimestamp();
        var endpoint = context.GetEndpoint() as RouteEndpoint;
        var route = endpoint?.RoutePattern.RawText ?? "";
        using var span = _untraced.Contains(route) ? null : StartSpan(context.Request, route);
        try
        {
            await next(context);
        }
        finally
        {
            var response = context.Response;
            var code =
                !response.HasStarted && context.RequestAborted.IsCancellationRequested
                    ? StatusCodes.Status499ClientClosedRequest
                    : response.StatusCode;
            var command = context.Features.Get<CommandSchema>()?.Name ?? "";
            EndSpan(span, command, code);
            audit.AddRequest(context, endpoint, code);
            var isEndless = response.ContentType == EventStreamRefusal.ContentType || code == StatusCodes.Status101SwitchingProtocols;
            instruments.RequestAnswered(route, command, _codes[code], isEndless ? null : started);
            if (logger.IsEnabled(LogLevel.Debug))
            {
                // Escaped as received, so that clients cannot forge log lines.
                var (path, ms) = (context.Request.Path.ToUriComponent(), Stopwatch.GetElapsedTime(started).TotalMilliseconds);
                LogAnswered(context.Request.Method, path, code, ms);
            }
        }
    }

    /// <summary>Starts the span of a call of the provider; null if nothing is traced.</summary>
    public Activity? StartCall(string? traceParent, string? traceState) =>
        NodeTracing
            .StartRequest("CALL", Frame.Path, traceParent, traceState?.Length <= TraceStateLengthMax ? traceState : null)
            ?.SetTag("http.route", Frame.Path)
            .SetTag("distdb.node", node.Value);

    /// <summary>Reports a call like a request.</summary>
    /// <param name="code">The HTTP status that its outcome would have.</param>
    /// <param name="started">The timestamp of its beginning.</param>
    public void EndCall(Activity? span, string command, int code, long started)
    {
        EndSpan(span, command, code);
        instruments.RequestAnswered(Frame.Path, command, _codes[code], started);
        if (logger.IsEnabled(LogLevel.Debug))
        {
            var ms = Stopwatch.GetElapsedTime(started).TotalMilliseconds;
            LogAnswered("CALL", command, code, ms);
        }
    }

    private Activity? StartSpan(HttpRequest request, string route)
    {
        var span = NodeTracing.StartRequest(request.Method, route, request.Headers.TraceParent, request.Headers.TraceState);
        return span?.SetTag("http.request.method", request.Method).SetTag("http.route", route).SetTag("distdb.node", node.Value);
    }

    private static void EndSpan(Activity? span, string command, int code)
    {
        span?.SetTag("http.response.status_code", code)
            .SetTag("distdb.command", command.Length > 0 ? command : null)
            .SetStatus(code >= StatusCodes.Status500InternalServerError ? ActivityStatusCode.Error : ActivityStatusCode.Unset);
    }

    [LoggerMessage(EventId = 502, Level = LogLevel.Debug, Message = "{Method} {Path} returned {Code} in {Ms:0.0} ms.")]
    private partial void LogAnswered(string method, string path, int code, double ms);
}
