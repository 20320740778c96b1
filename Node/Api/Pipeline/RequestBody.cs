using System.Buffers;
using System.IO.Pipelines;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using Microsoft.AspNetCore.Http.Features;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Reads the bodies of requests within the node's memory budget.</summary>
internal static class RequestBody
{
    /// <summary>The memory for a parsed value in addition to its text. In JSON, a value can have as few as two bytes.</summary>
    private const int ValueBytes = 32;

    /// <summary>The values of a shorter body fit into the free bytes of its request.</summary>
    private const int UncountedLengthMax = 1024;

    private static readonly SearchValues<byte> _structure = SearchValues.Create(",[{\""u8);

    /// <summary>The error if a body is incomplete at the node's time limit.</summary>
    public static Failure TimedOut { get; } =
        new(FailureCode.Timeout, "The request body did not arrive within the time limit of this node (--timeout). Nothing was done.");

    /// <summary>Reads a whole body.</summary>
    /// <exception cref="RequestRejectedException">The time is over, it has too many values, or memory is short.</exception>
    public static async Task<T> ReadAsync<T>(HttpContext context, TimeSpan limit, MemoryReservation memory, Parser<T> parse)
    {
        // If the length is known, reserve the memory in advance. So of many large bodies some succeed, instead of all failing halfway.
        long counted = 0;
        if (context.Request.ContentLength is { } length)
        {
            RequireAllowed(context, length);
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
                    // After a read that a token has cancelled, ASP.NET Core cannot skip the rest of the body, and logs an error.
                    timeout ??= deadline.CancelAfter(context.RequestAborted);
                    using (timeout.Token.UnsafeRegister(static r => ((PipeReader)r!).CancelPendingRead(), reader))
                    {
                        read = await reader.ReadAsync();
                    }
                }

                var consumed = read.Buffer.End;
                try
                {
                    timeout?.Token.ThrowIfCancellationRequested();
                    if (read.Buffer.Length > counted)
                    {
                        Count(memory, read.Buffer.Length - counted);
                        counted = read.Buffer.Length;
                    }

                    if (read.IsCompleted)
                    {
                        var body = read.Buffer.IsSingleSegment ? read.Buffer.FirstSpan : read.Buffer.ToArray();
                        if (body.Length > UncountedLengthMax)
                        {
                            ReserveValues(memory, CountValues(body), counted);
                        }

                        // Editors on Windows save JSON with a byte order mark, which a parser may ignore (RFC 8259, 8.1).
                        return parse(body.StartsWith("\ufeff"u8) ? body[3..] : body);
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
            throw new RequestRejectedException(TimedOut);
        }
        finally
        {
            timeout?.Dispose();
        }
    }

    /// <summary>
    /// Creates a reservation that lasts until the response is complete, for endpoints that return it instead of writing it.
    /// </summary>
    public static MemoryReservation OpenMemory(HttpContext context)
    {
        var memory = context.RequestServices.GetRequiredService<MemoryBudget>().Open(ClientAccess.Of(context).Share);
        context.Response.RegisterForDispose(memory);
        return memory;
    }

    public delegate T Parser<T>(ReadOnlySpan<byte> body);

    /// <summary>Reserves the memory for the parsed values of a body, in addition to that for its bytes.</summary>
    /// <exception cref="RequestRejectedException">It has too many values, or memory is short.</exception>
    public static void ReserveValues(MemoryReservation memory, long valueCount, long textBytes)
    {
        // Less than a token's share, so that each valid body can be accepted.
        var bytesMax = memory.BytesMax * 3 / 8;
        if (valueCount * ValueBytes > bytesMax)
        {
            throw new RequestRejectedException(
                FailureCode.TooLarge,
                $"The request body has about {valueCount} values, and this node accepts {bytesMax / ValueBytes} (--request-memory). "
                    + "Nothing was done; send fewer values in each request, or send a long list as one JSON string."
            );
        }

        Count(memory, Math.Min(valueCount * ValueBytes, Math.Max(0, bytesMax - textBytes)));
    }

    /// <summary>
    /// Refuses a body that is too large. ASP.NET Core would close the connection, and a client that is still sending would see a network
    /// error instead of the reason. So it gets permission to discard a body that a node with more memory could have accepted.
    /// </summary>
    /// <exception cref="BadHttpRequestException">It is too large.</exception>
    private static void RequireAllowed(HttpContext context, long length)
    {
        var size = context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>();
        if (length > size.MaxRequestBodySize)
        {
            if (!size.IsReadOnly && length <= HttpLimits.BodyBytesLimit)
            {
                size.MaxRequestBodySize = length;
            }

            throw new BadHttpRequestException("The request body is too large.", StatusCodes.Status413PayloadTooLarge);
        }
    }

    private static void Count(MemoryReservation memory, long bytes)
    {
        if (!memory.TryResize(memory.Bytes + bytes))
        {
            throw new RequestRejectedException(MemoryBudget.Exhausted);
        }
    }

    /// <summary>The approximate number of values in JSON: that of the commas and opening brackets outside of strings.</summary>
    private static long CountValues(ReadOnlySpan<byte> json)
    {
        long count = 0;
        var isInString = false;
        while ((isInString ? json.IndexOfAny((byte)'"', (byte)'\\') : json.IndexOfAny(_structure)) is >= 0 and var at)
        {
            var found = json[at];
            json = json[Math.Min(at + (found == '\\' ? 2 : 1), json.Length)..];
            isInString ^= found == '"';
            count += found is (byte)'"' or (byte)'\\' ? 0 : 1;
        }

        return count;
    }
}
