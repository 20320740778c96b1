using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Mvc;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Detects plain HTTP on a port with TLS, and responds with an explanation. TLS alone would close the connection without one.
/// </summary>
internal static class PlainHttpDetector
{
    /// <summary>The same as the timeout of the TLS handshake.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(10);

    private static readonly byte[] _answer = CreateAnswer();

    /// <summary>Passes TLS connections to <paramref name="next"/>.</summary>
    public static ConnectionDelegate Guard(ConnectionDelegate next) =>
        async connection =>
        {
            using var timeoutSource = CancellationTokenSource.CreateLinkedTokenSource(connection.ConnectionClosed);
            timeoutSource.CancelAfter(_timeout);
            try
            {
                if (await SpeaksHttpAsync(connection.Transport.Input, timeoutSource.Token))
                {
                    await connection.Transport.Output.WriteAsync(_answer, timeoutSource.Token);
                    await DrainAsync(connection.Transport, timeoutSource.Token);
                    return;
                }
            }
            catch (Exception e) when (e is OperationCanceledException or IOException)
            {
                // The client has disconnected, or sent nothing for too long.
                return;
            }

            await next(connection);
        };

    /// <summary>
    /// Whether the connection begins with a letter, as HTTP methods do; a TLS record begins with 22. The data is left in the pipe.
    /// </summary>
    private static async Task<bool> SpeaksHttpAsync(PipeReader input, CancellationToken cancellationToken)
    {
        var read = await input.ReadAsync(cancellationToken);
        var isHttp = !read.Buffer.IsEmpty && char.IsAsciiLetter((char)read.Buffer.FirstSpan[0]);
        input.AdvanceTo(read.Buffer.Start);
        return isHttp;
    }

    /// <summary>
    /// Reads until the client has closed the connection. If unread data remained, closing the socket would discard the response.
    /// </summary>
    private static async Task DrainAsync(IDuplexPipe transport, CancellationToken cancellationToken)
    {
        await transport.Output.CompleteAsync();
        ReadResult read;
        do
        {
            read = await transport.Input.ReadAsync(cancellationToken);
            transport.Input.AdvanceTo(read.Buffer.End);
        } while (!read.IsCompleted);
    }

    private static byte[] CreateAnswer()
    {
        var (code, status, title) = Problem.Of(FailureCode.BadRequest);
        var problem = new ProblemDetails
        {
            Type = Problem.TypeOf(code),
            Title = title,
            Status = status,
            Detail =
                "This port requires TLS: use https:// instead of http://. For a private CA, use --cacert with "
                + "curl, or --ca or DISTDB_CA with the distdb tools. Nothing was done.",
            Extensions = { ["code"] = code },
        };
        var body = JsonSerializer.Serialize(problem, ApiJsonContext.Default.ProblemDetails) + "\n";
        return Encoding.UTF8.GetBytes(
            $"HTTP/1.1 {status} Bad Request\r\nConnection: close, Upgrade\r\nUpgrade: "
                + $"{TlsFailure.UpgradeHeader}\r\nContent-Type: application/problem+json\r\nContent-Length: "
                + $"{Encoding.UTF8.GetByteCount(body)}\r\n\r\n{body}"
        );
    }
}
