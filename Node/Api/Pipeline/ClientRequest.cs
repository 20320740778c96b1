using DistDb.Node.Commands;
using DistDb.Node.Database;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Common processing of requests that may be large or slow: limits of their number and memory, and error responses.</summary>
internal static class ClientRequest
{
    /// <summary>Serves a request, unless too many are in progress.</summary>
    /// <param name="context">The request.</param>
    /// <param name="gate">Limits the number of requests.</param>
    /// <param name="budget">Limits their memory.</param>
    /// <param name="refuse">Writes an error response, also for a <see cref="RequestRejectedException"/> of
    /// <paramref name="serve"/>.</param>
    /// <param name="serve">Serves the request, with its memory reservation.</param>
    public static async Task ServeAsync(
        HttpContext context,
        RequestGate gate,
        MemoryBudget budget,
        Func<HttpContext, Failure, Task> refuse,
        Func<MemoryReservation, Task> serve
    )
    {
        if (!gate.TryEnter(context))
        {
            await refuse(context, gate.Refusal).ConfigureAwait(false);
            return;
        }

        try
        {
            using var memory = budget.Open(ClientAccess.Of(context).Share);
            await serve(memory).ConfigureAwait(false);
        }
        catch (RequestRejectedException e)
        {
            await refuse(context, e.Failure).ConfigureAwait(false);
        }
        catch (BadHttpRequestException e)
        {
            await refuse(context, Problem.BodyUnreadable(e, "this node (--max-body)")).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (context.RequestAborted.IsCancellationRequested)
        {
            // The client has disconnected.
        }
        finally
        {
            gate.Leave(context);
        }
    }
}
