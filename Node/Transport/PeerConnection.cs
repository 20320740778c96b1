using System.Net.Security;
using System.Net.Sockets;
using DistDb.Data.Core;

namespace DistDb.Node.Transport;

/// <summary>The dialer's end of an authenticated connection. One caller at a time may send, and one may read.</summary>
/// <param name="stream">The stream of the socket, with or without TLS. <see cref="Dispose"/> closes both.</param>
internal sealed class PeerConnection(Socket socket, Stream stream, PeerHandshake handshake) : IDisposable
{
    private readonly FrameAuthenticator _authenticator = new(handshake.DeriveSessionKey());

    /// <summary>The cluster secret that both nodes proved in the handshake.</summary>
    public byte[] Secret { get; } = handshake.Secret;

    /// <summary>The identity that the other node reported in the handshake.</summary>
    public PeerIdentity Peer { get; } = handshake.Peer!;

    /// <summary>Completes and sends a frame that was begun with <see cref="PeerFrames.Begin"/>.</summary>
    public async ValueTask SendAsync(WireWriter frame)
    {
        PeerFrames.WriteLength(frame);
        if (frame.BytesWritten > PeerFrames.PartBytesMax)
        {
            // Hashing takes a millisecond per MiB, too long for the calling thread.
            await Task.Yield();
        }

        // Send a large frame in parts, so that the first ones are in transit while the others are being hashed.
        var sent = 0;
        for (; frame.BytesWritten - sent > PeerFrames.PartBytesMax; sent += PeerFrames.PartBytesMax)
        {
            Authenticate(frame, sent, PeerFrames.PartBytesMax);
            await stream.WriteAsync(frame.Written.Slice(sent, PeerFrames.PartBytesMax));
        }

        Authenticate(frame, sent, frame.BytesWritten - sent);
        AddTag(frame);
        await stream.WriteAsync(frame.Written[sent..]);
    }

    /// <summary>Reads bytes from the other node. Returns 0 when it has closed the connection.</summary>
    public ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken) =>
        stream.ReadAsync(buffer, cancellationToken);

    /// <summary>Closes the sending direction.</summary>
    public async Task ShutdownAsync(CancellationToken cancellationToken)
    {
        if (stream is SslStream tls)
        {
            await tls.ShutdownAsync().WaitAsync(cancellationToken);
        }

        socket.Shutdown(SocketShutdown.Send);
    }

    /// <summary>Closes the connection, which ends a send or read that is in progress. Thread safe.</summary>
    public void Close() => stream.Dispose();

    /// <summary>Closes the connection. No send may be in progress.</summary>
    public void Dispose()
    {
        Close();
        _authenticator.Dispose();
    }

    /// <summary>Hashes a part of the frame, without its header.</summary>
    private void Authenticate(WireWriter frame, int start, int count) =>
        _authenticator.Add(frame.Written.Span.Slice(start, count)[(start == 0 ? PeerFrames.HeaderBytes : 0)..]);

    private void AddTag(WireWriter frame)
    {
        Span<byte> tag = stackalloc byte[FrameAuthenticator.TagBytes];
        _authenticator.Finish(tag);
        frame.WriteRaw(tag);
    }
}
