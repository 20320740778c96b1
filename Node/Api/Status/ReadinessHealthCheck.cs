using DistDb.Node.Api.Pipeline;
using DistDb.Node.Requests.Readiness;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace DistDb.Node.Api.Status;

/// <summary>Checks one condition for this node to serve clients.</summary>
internal sealed class ReadinessHealthCheck(NodeReadiness readiness, ReadinessAspect aspect) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(readiness.ProblemWith(aspect) is { } problem ? HealthCheckResult.Unhealthy(problem) : HealthCheckResult.Healthy());
}

/// <summary>Checks that this node knows the cluster's tokens.</summary>
internal sealed class AccessHealthCheck(AccessControl door) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(
            door.Mode is AccessMode.Open or AccessMode.ByToken
                ? HealthCheckResult.Healthy()
                : HealthCheckResult.Unhealthy("This node has not received the cluster's tokens yet.")
        );
}
