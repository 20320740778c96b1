using DistDb.Node.Api.Pipeline;
using DistDb.Node.Requests.Readiness;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using CheckStatus = Microsoft.Extensions.Diagnostics.HealthChecks.HealthStatus;

namespace DistDb.Node.Api.Status;

/// <summary>
/// <c>GET /health/live</c> shows that the process responds, and <c>GET /health/ready</c> whether this node serves clients. With
/// <c>?verbose</c>, clients that may read all databases also get the result of each check.
/// </summary>
internal static class HealthEndpoints
{
    private const string Ready = "ready";
    private const string Live = "live";

    /// <summary>Registers the checks, with their names in <c>?verbose</c>.</summary>
    public static void AddChecks(IServiceCollection services)
    {
        var checks = services.AddHealthChecks();
        foreach (var aspect in Enum.GetValues<ReadinessAspect>())
        {
            checks.AddTypeActivatedCheck<ReadinessHealthCheck>(aspect.ToString().ToLowerInvariant(), failureStatus: null, [Ready], aspect);
        }

        checks.AddCheck<AccessHealthCheck>("tokens", tags: [Ready]);
    }

    public static void Map(IEndpointRouteBuilder routes)
    {
        // The shorter path is that of libSQL's server.
        foreach (var path in (string[])["/health/live", "/health"])
        {
            routes
                .MapGet(path, (HttpContext context, HealthCheckService checks, INodeMonitor monitor) =>
                    AnswerAsync(Live, context, checks, monitor)
                )
                .Accepts("verbose")
                .IsOpenToAll();
        }

        routes
            .MapGet("/health/ready", (HttpContext context, HealthCheckService checks, INodeMonitor monitor) =>
                AnswerAsync(Ready, context, checks, monitor)
            )
            .Accepts("verbose")
            .IsOpenToAll();
    }

    private static async Task<IResult> AnswerAsync(string what, HttpContext context, HealthCheckService checks, INodeMonitor monitor)
    {
        var report = await checks.CheckHealthAsync(c => c.Tags.Contains(what), context.RequestAborted);
        var isGood = report.Status == CheckStatus.Healthy;

        // The reasons can name any database.
        var mayKnow = context.Features.Get<ClientAccess>() is { Databases.Count: 0 };
        var problems = report.Entries.Values.Select(e => e.Description).OfType<string>().ToList();
        return Results.Json(
            new HealthStatus(
                isGood ? what
                    : monitor.View.Repair is not null ? "repairing"
                    : "not_ready",
                mayKnow && problems.Count > 0 ? string.Join(' ', problems) : null,
                mayKnow && QueryFlag.Read(context.Request, "verbose") == true
                    ?
                    [
                        .. report.Entries.Select(e => new HealthCheckStatus(
                            e.Key,
                            e.Value.Status == CheckStatus.Healthy,
                            e.Value.Description
                        )),
                    ]
                    : null
            ),
            ApiJsonContext.Default.HealthStatus,
            statusCode: isGood ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable
        );
    }
}
