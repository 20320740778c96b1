using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Api.Calls;

/// <summary>Gives calls the limits that the web server gives requests. Thread safe.</summary>
internal sealed class CallAdmission(
    RequestTimeouts timeouts,
    Authority authority,
    Gates gates,
    MemoryBudget budget,
    HttpLimits limits,
    NodeRuntime runtime
)
{
    /// <summary>The time in which a long call must arrive.</summary>
    public TimeSpan UploadTimeout => timeouts.Default;

    /// <summary>Admits a call within the node's limits of requests and memory.</summary>
    /// <param name="shownToken">The client's token as sent, or null.</param>
    /// <exception cref="RequestRejectedException">It exceeds a limit.</exception>
    public RunningCall Admit(ClientAccess access, string? shownToken, long bytes)
    {
        if (bytes > limits.BodyBytesMax && !access.IsApplication)
        {
            throw new RequestRejectedException(Problem.BodyTooLarge(RequestErrors.BodyLimit));
        }

        var running = new RunningCall(access, shownToken, gates, budget, authority, runtime);
        if (!running.Memory.TryResize(bytes))
        {
            running.Dispose();
            throw new RequestRejectedException(MemoryBudget.Exhausted);
        }

        return running;
    }
}
