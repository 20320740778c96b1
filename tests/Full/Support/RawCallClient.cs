using System.Net.WebSockets;
using DistDb.Data.Calls;
using DistDb.Data.Core;

namespace DistDb.Tests.Support;

/// <summary>Sends any bytes on a connection for calls, and reads only when the test wants. It uses .NET's own WebSocket client.</summary>
internal sealed class RawCallClient : IDisposable
{
    private readonly ClientWebSocket _socket = new();
    private readonly List<byte> _received = [];

    /// <summary>Why the node has closed the connection, or null.</summary>
    public string? CloseReason => _socket.CloseStatusDescription;

    public static async Task<RawCallClient> OpenAsync(Uri node)
    {
        var client = new RawCallClient();
        client._socket.Options.AddSubProtocol(Frame.Protocol);
        client._socket.Options.Proxy = null;
        await client._socket.ConnectAsync(new($"ws://{node.Authority}{Frame.Path}"), CancellationToken.None);
        return client;
    }

    /// <summary>Encodes a frame.</summary>
    public static byte[] Bytes(Frame frame)
    {
        var bytes = new WireWriter();
        frame.WriteTo(bytes);
        return bytes.ToArray();
    }

    /// <summary>Encodes a short call as a frame.</summary>
    public static byte[] Bytes(uint number, Call call)
    {
        var message = new WireWriter();
        CallCodec.Write(message, call);
        return Bytes(new(FrameKind.Call, number, message.Written.Span));
    }

    /// <summary>Encodes a query of the database <c>main</c> as a frame.</summary>
    public static byte[] Query(uint number, string sql) =>
        Bytes(number, new(CallKind.Query, [new(sql, [])]) { Database = "main", TimeoutMs = 120_000 });

    public Task SendAsync(byte[] bytes) => _socket.SendAsync(bytes, WebSocketMessageType.Binary, true, CancellationToken.None);

    /// <summary>Returns the next frame other than a sign of life; null if the connection has ended.</summary>
    public async Task<(FrameKind Kind, uint Call, byte[] Payload)?> ReadAsync()
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        var buffer = new byte[Frame.PayloadBytesMax];
        while (true)
        {
            while (Frame.TryRead(_received.ToArray(), out var frame))
            {
                _received.RemoveRange(0, Frame.HeaderBytes + frame.Payload.Length);
                if (frame.Kind != FrameKind.Alive)
                {
                    return (frame.Kind, frame.Call, frame.Payload.ToArray());
                }
            }

            try
            {
                var read = await _socket.ReceiveAsync(buffer, limit.Token);
                _received.AddRange(buffer.AsSpan(0, read.Count));
                if (read.MessageType == WebSocketMessageType.Close)
                {
                    return null;
                }
            }
            catch (WebSocketException)
            {
                return null;
            }
        }
    }

    /// <summary>Returns the code of the next frame, which must be an error.</summary>
    public async Task<string> ReadErrorAsync()
    {
        var (kind, _, payload) = (await ReadAsync())!.Value;
        kind.Should().Be(FrameKind.Error);
        return CallCodec.ReadError(payload).Code;
    }

    /// <summary>Sends the closing frame, but stays connected.</summary>
    public Task CloseOutputAsync() => _socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, CancellationToken.None);

    public void Dispose() => _socket.Dispose();
}
