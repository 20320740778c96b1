using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace DistDb.Bench.Compare;

/// <summary>
/// As much of dqlite's protocol as the benchmark needs (https://canonical.com/dqlite/docs/reference/wire-protocol). Its own client exists
/// only for Go. Errors are <see cref="IOException"/>s and <see cref="SocketException"/>s.
/// </summary>
internal sealed class DqliteConnection : IDisposable
{
    private const int WordBytes = 8;

    private readonly TcpClient _client = new(AddressFamily.InterNetwork) { NoDelay = true };
    private readonly byte[] _buffer = new byte[4096];

    /// <summary>The types of requests.</summary>
    public enum Kind : byte
    {
        Leader = 0,
        Open = 3,
        Prepare = 4,
        Exec = 5,
        Query = 6,
        ExecSql = 8,
        Add = 12,
        Assign = 13,
    }

    /// <summary>Encodes a request. A number is one word, and a text ends with zeros up to the next word.</summary>
    public static byte[] Request(Kind kind, params object[] fields)
    {
        byte[] body = [.. fields.SelectMany(field => field is string text ? Pad(text) : BitConverter.GetBytes((long)(int)field))];
        return [.. BitConverter.GetBytes(body.Length / WordBytes), (byte)kind, 0, 0, 0, .. body];

        static byte[] Pad(string text) => [.. Encoding.ASCII.GetBytes(text), .. new byte[WordBytes - (text.Length % WordBytes)]];
    }

    /// <summary>Connects with version 1 of the protocol.</summary>
    public async Task ConnectAsync(int port, CancellationToken cancellation)
    {
        await _client.ConnectAsync(IPAddress.Loopback, port, cancellation);
        await _client.GetStream().WriteAsync(BitConverter.GetBytes(1L), cancellation);
    }

    /// <summary>Returns the body of the response, which is valid until the next request.</summary>
    public async ValueTask<ReadOnlyMemory<byte>> SendAsync(byte[] request, CancellationToken cancellation)
    {
        const byte Failure = 0;
        var stream = _client.GetStream();
        await stream.WriteAsync(request, cancellation);
        var received = await stream.ReadAtLeastAsync(_buffer, WordBytes, cancellationToken: cancellation);
        var end = WordBytes * (1 + BinaryPrimitives.ReadInt32LittleEndian(_buffer));
        await stream.ReadExactlyAsync(_buffer.AsMemory(received..end), cancellation);
        return _buffer[4] == Failure
            ? throw new IOException($"dqlite: {Encoding.UTF8.GetString(_buffer.AsSpan((2 * WordBytes)..end)).TrimEnd('\0')}")
            : _buffer.AsMemory(WordBytes..end);
    }

    public void Dispose() => _client.Dispose();
}
