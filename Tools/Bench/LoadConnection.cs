using System.Buffers;
using System.Buffers.Text;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using DistDb.Node.Machine.Tls;

namespace DistDb.Tools.Bench;

/// <summary>
/// A keep-alive HTTP/1.1 connection with one request at a time. The load generator shares CPU cores with the servers it measures, so
/// requests are built in advance, and responses are only scanned for their end.
/// </summary>
/// <param name="trust">CAs that may sign the node's certificate; null for the operating system's.</param>
internal sealed class LoadConnection(Uri node, CertificateTrust? trust = null) : IDisposable
{
    private readonly Socket _socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private Stream? _stream;
    private byte[] _buffer = new byte[4096];
    private int _filled;

    /// <summary>The body of the last response.</summary>
    public string ReadBody()
    {
        var body = new ArrayBufferWriter<byte>();
        _ = TryParse(_buffer.AsSpan(0, _filled), body);
        return Encoding.UTF8.GetString(body.WrittenSpan);
    }

    /// <summary>Builds the bytes of an HTTP request.</summary>
    public static byte[] Request(string method, string path, ReadOnlySpan<byte> body, string? token = null)
    {
        var authorization = token is null ? "" : $"Authorization: Bearer {token}\r\n";
        var head = body.IsEmpty
            ? $"{method} {path} HTTP/1.1\r\nHost: localhost\r\n{authorization}\r\n"
            : $"{method} {path} HTTP/1.1\r\nHost: localhost\r\n{authorization}Content-Type: "
                + $"application/json\r\nContent-Length: {body.Length}\r\n\r\n";
        return [.. Encoding.ASCII.GetBytes(head), .. body];
    }

    /// <exception cref="SocketException">The connection was refused or timed out.</exception>
    /// <exception cref="IOException">The connection failed.</exception>
    /// <exception cref="AuthenticationException">The node's certificate is not valid.</exception>
    public async Task ConnectAsync(CancellationToken cancellation)
    {
        await _socket.ConnectAsync(node.DnsSafeHost, node.Port, cancellation);
        _stream = new NetworkStream(_socket, ownsSocket: false);
        if (node.Scheme == Uri.UriSchemeHttps)
        {
            var tls = new SslStream(_stream);
            _stream = tls;
            var options = (trust ?? CertificateTrust.OfSystem).CreateClientOptions();
            options.TargetHost = node.DnsSafeHost;
            await tls.AuthenticateAsClientAsync(options, cancellation);
        }
    }

    /// <summary>Sends a request and waits for the complete response.</summary>
    /// <returns>The HTTP status.</returns>
    /// <exception cref="IOException">The connection failed, or the node closed it.</exception>
    public async ValueTask<int> SendAsync(ReadOnlyMemory<byte> request, CancellationToken cancellation)
    {
        await _stream!.WriteAsync(request, cancellation);
        _filled = 0;
        do
        {
            if (_filled == _buffer.Length)
            {
                Array.Resize(ref _buffer, _buffer.Length * 2);
            }

            var received = await _stream.ReadAsync(_buffer.AsMemory(_filled), cancellation);
            if (received == 0)
            {
                throw new IOException($"{node.Authority} closed the connection.");
            }

            _filled += received;
        } while (!TryParse(_buffer.AsSpan(0, _filled), content: null));

        // "HTTP/1.1 200 OK"
        return Utf8Parser.TryParse(_buffer.AsSpan(9, 3), out int status, out _)
            ? status
            : throw new IOException("The response is not valid HTTP.");
    }

    public void Dispose()
    {
        _stream?.Dispose();
        _socket.Dispose();
    }

    /// <param name="content">Receives the body without the sizes of its chunks.</param>
    /// <returns>Whether the response is complete.</returns>
    private static bool TryParse(ReadOnlySpan<byte> answer, ArrayBufferWriter<byte>? content)
    {
        var headEnd = answer.IndexOf("\r\n\r\n"u8);
        if (headEnd < 0)
        {
            return false;
        }

        var head = answer[..(headEnd + 2)];
        var body = answer[(headEnd + 4)..];
        var at = head.IndexOf("\r\nContent-Length: "u8);
        if (at >= 0)
        {
            content?.Write(body);
            return Utf8Parser.TryParse(head[(at + 18)..], out int length, out _) && body.Length >= length;
        }

        return head.IndexOf("\r\nTransfer-Encoding: chunked"u8) < 0 || TryParseChunks(body, content);
    }

    private static bool TryParseChunks(ReadOnlySpan<byte> body, ArrayBufferWriter<byte>? content)
    {
        // Each chunk: its length in hexadecimal, CR LF, that many bytes, CR LF. The last one is empty.
        while (Utf8Parser.TryParse(body, out int length, out var digits, 'x'))
        {
            var next = digits + 2 + length + 2;
            if (body.Length < next)
            {
                return false;
            }

            if (length == 0)
            {
                return true;
            }

            content?.Write(body.Slice(digits + 2, length));
            body = body[next..];
        }

        return false;
    }
}
