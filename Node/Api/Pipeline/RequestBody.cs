using System.Buffers;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Replication;
using Microsoft.AspNetCore.Http.Features;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Reads the bodies of requests that may be large, within the node's memory budget.</summary>
internal static class RequestBody
{
    /// <summary>Reads a whole body.</summary>
    /// <param name="memory">The request's memory reservation.</param>
    /// <exception cref="RequestRejectedException">The timeout is reached, or there is not enough memory.</exception>
    public static async Task<T> ReadAsync<T>(HttpContext context, TimeSpan limit, MemoryReservation memory, Parser<T> parse)
    {
        // If the length is known, reserve the memory in advance. So of many large bodies some succeed, instead of all failing halfway.
        long counted = 0;
        if (
            context.Request.ContentLength is { } length
            && !(length > context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize)
        )
        {
            Count(memory, length);
            counted = length;
        }

        // Most bodies arrive with their headers, and need no timer.
        var deadline = TimeProvider.System.DeadlineAfter(limit);
        CancellationTokenSource? timeout = null;
        var reader = context.Request.BodyReader;
        try
        {
            while (true)
            {
                if (!reader.TryRead(out var read))
                {
                    timeout ??= deadline.CancelAfter(context.RequestAborted);
                    read = await reader.ReadAsync(timeout.Token).ConfigureAwait(false);
                }

                var consumed = read.Buffer.End;
                try
                {
                    if (read.Buffer.Length > counted)
                    {
                        Count(memory, read.Buffer.Length - counted);
                        counted = read.Buffer.Length;
                    }

                    if (read.IsCompleted)
                    {
                        return parse(read.Buffer.IsSingleSegment ? read.Buffer.FirstSpan : read.Buffer.ToArray());
                    }

                    consumed = read.Buffer.Start;
                }
                finally
                {
                    // Also for rejected requests, because ASP.NET Core reuses the connection only after that.
                    reader.AdvanceTo(consumed, read.Buffer.End);
                }
            }
        }
        catch (OperationCanceledException) when (!context.RequestAborted.IsCancellationRequested)
        {
            throw new RequestRejectedException(
                FailureCode.Timeout,
                "The request body did not arrive within the time limit of this node (--timeout). Nothing was done."
            );
        }
        finally
        {
            timeout?.Dispose();
        }
    }

    /// <summary>Parses a body.</summary>
    public delegate T Parser<T>(ReadOnlySpan<byte> body);

    private static void Count(MemoryReservation memory, long bytes)
    {
        if (!memory.TryGrow(bytes))
        {
            throw new RequestRejectedException(
                FailureCode.Overloaded,
                $"This node has reached its memory limit for requests (--request-memory), {SharedLimit.OrShare}. "
                    + "Nothing was done; try again in a moment."
            );
        }
    }
}
