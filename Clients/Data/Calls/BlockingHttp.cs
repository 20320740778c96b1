using System.Globalization;
using System.Net;
using System.Text;
using DistDb.Data.Threading;

namespace DistDb.Data.Calls;

/// <summary>
/// Exchanges one HTTP/1.1 request and its response over a <see cref="BlockingStream"/> (RFC 9112). <see cref="SocketsHttpHandler"/> opens
/// its connections in the thread pool, even for a synchronous request.
/// </summary>
internal static class BlockingHttp
{
    /// <summary>The limits for the head of a response. They protect against a server that is not an HTTP server.</summary>
    private const int LineBytesMax = 16 << 10;

    private const int HeadersMax = 200;

    /// <summary>Sends a request, and reads the head of its response. The response owns the stream.</summary>
    /// <param name="stream">A new connection.</param>
    /// <param name="request">The request. Its content must have a known length, and is sent when the server asks for it.</param>
    /// <param name="continueTimeout">After this time, the content is sent anyway.</param>
    /// <exception cref="IOException">The connection was lost, or the response is malformed.</exception>
    public static HttpResponseMessage Exchange(BlockingStream stream, HttpRequestMessage request, TimeSpan continueTimeout)
    {
        WriteHead(stream, request);

        // Another thread sends the content, so that this one notices a refusal at any time.
        var unsent = request.Content;
        Exception? uploadFailure = null;
        var delay = request.Headers.ExpectContinue == true ? continueTimeout : TimeSpan.Zero;
        using var upload = OwnTimers.Instance.CreateTimer(_ => Upload(), state: null, delay, Timeout.InfiniteTimeSpan);
        try
        {
            var response = ReadHead(stream);
            for (; response.StatusCode is < HttpStatusCode.OK and not HttpStatusCode.SwitchingProtocols; response = ReadHead(stream))
            {
                upload.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
            }

            return response;
        }
        catch (Exception) when (uploadFailure is not null)
        {
            throw new IOException("The request could not be sent.", uploadFailure);
        }

        void Upload()
        {
            try
            {
                Interlocked.Exchange(ref unsent, null)?.CopyTo(stream, context: null, CancellationToken.None);
            }
            catch (Exception e)
            {
                // The caller gets it. The server would otherwise wait for the rest.
                uploadFailure = e;
                stream.Dispose();
            }
        }
    }

    private static void WriteHead(Stream stream, HttpRequestMessage request)
    {
        var uri = request.RequestUri!;
        var host = (uri.HostNameType == UriHostNameType.IPv6 ? uri.Host : uri.IdnHost) + (uri.IsDefaultPort ? "" : $":{uri.Port}");
        List<string> lines = [$"{request.Method} {uri.PathAndQuery} HTTP/1.1", $"Host: {host}"];
        lines.AddRange(request.Headers.NonValidated.Select(header => $"{header.Key}: {header.Value}"));
        if (request.Method != HttpMethod.Get)
        {
            lines.Add($"Content-Length: {request.Content?.Headers.ContentLength ?? 0}");
        }

        stream.Write(Encoding.ASCII.GetBytes(string.Join("\r\n", lines) + "\r\n\r\n"));
    }

    private static HttpResponseMessage ReadHead(BlockingStream stream)
    {
        if (ReadLine(stream).Split(' ') is not ["HTTP/1.1" or "HTTP/1.0", { Length: 3 } code, ..] || !ushort.TryParse(code, out var status))
        {
            throw Malformed();
        }

        var response = new HttpResponseMessage((HttpStatusCode)status);
        response.Content = new Body(stream, response);
        for (var count = 0; ReadLine(stream) is not "" and var line; count++)
        {
            if (count == HeadersMax || line.Split(':', 2, StringSplitOptions.TrimEntries) is not [var name, var value])
            {
                throw Malformed();
            }

            _ = response.Headers.TryAddWithoutValidation(name, value) || response.Content.Headers.TryAddWithoutValidation(name, value);
        }

        return response;
    }

    /// <summary>Reads byte by byte, because whatever follows the head may belong to a WebSocket.</summary>
    private static string ReadLine(Stream stream)
    {
        var line = new StringBuilder();
        for (var next = stream.ReadByte(); next != '\n'; next = stream.ReadByte())
        {
            _ =
                next < 0 ? throw EndedEarly()
                : line.Length == LineBytesMax ? throw Malformed()
                : line.Append((char)next);
        }

        return line.ToString().TrimEnd('\r');
    }

    private static IOException Malformed() => new("its response is not HTTP");

    private static IOException EndedEarly() => new("it has closed the connection before the end of its response");

    /// <summary>The content of a response. After a switch of protocols, its stream is the connection itself.</summary>
    private sealed class Body(BlockingStream connection, HttpResponseMessage response) : HttpContent
    {
        protected override Task<Stream> CreateContentReadStreamAsync() =>
            response.StatusCode == HttpStatusCode.SwitchingProtocols
                ? Task.FromResult<Stream>(connection)
                : base.CreateContentReadStreamAsync();

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, CancellationToken.None);

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken cancellationToken)
        {
            SerializeToStream(stream, context, cancellationToken);
            return Task.CompletedTask;
        }

        protected override void SerializeToStream(Stream stream, TransportContext? context, CancellationToken cancellationToken)
        {
            using var aborting = cancellationToken.Register(connection.Dispose);
            try
            {
                CopyBody(stream);
            }
            finally
            {
                cancellationToken.ThrowIfCancellationRequested();
            }
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }

        protected override void Dispose(bool disposing)
        {
            connection.Dispose();
            base.Dispose(disposing);
        }

        private void CopyBody(Stream destination)
        {
            var buffer = new byte[64 << 10];
            if (response.Headers.TransferEncodingChunked == true)
            {
                while (ReadChunkSize() is > 0 and var size)
                {
                    Copy(size);
                    _ = ReadLine(connection);
                }
            }
            else if ((response.StatusCode == HttpStatusCode.NoContent ? 0 : Headers.ContentLength) is { } length)
            {
                Copy(length);
            }
            else
            {
                connection.CopyTo(destination);
            }

            void Copy(long count)
            {
                for (int read; count > 0; count -= read)
                {
                    read = connection.Read(buffer, 0, (int)Math.Min(count, buffer.Length));
                    destination.Write(buffer, 0, read > 0 ? read : throw EndedEarly());
                }
            }
        }

        private uint ReadChunkSize() =>
            uint.TryParse(ReadLine(connection).Split(';')[0], NumberStyles.HexNumber, CultureInfo.InvariantCulture, out var size)
                ? size
                : throw Malformed();
    }
}
