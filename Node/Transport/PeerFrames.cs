using System.Buffers.Binary;
using DistDb.Data.Core;

namespace DistDb.Node.Transport;

/// <summary>
/// The format of a connection between two nodes. After a byte from each side, it consists of frames. The messages of
/// <see cref="PeerHandshake"/> come first, one in each frame. After that, only the dialer sends frames, and each contains one or more
/// messages with their tag. On a bulk connection, each contains one message, and the acceptor sends receipts.
/// <code>
/// dialer   -> 1 byte      0, or 1 if it begins TLS after the acceptor's byte
/// acceptor -> 1 byte      1 if it requires TLS, otherwise 0; the connection is closed if the two differ
/// frame       4 bytes LE  length of the content
///             content     a message of the handshake, or messages of <see cref="PeerMessageCodec"/> and their
///                         <see cref="FrameAuthenticator"/> tag
/// receipt     1 byte      0 if a part of a frame has arrived, 1 if a whole frame has
/// </code>
/// </summary>
internal static class PeerFrames
{
    /// <summary>The first byte of a connection without TLS. HTTP requests begin with a letter, and TLS connections with 22.</summary>
    public const byte PlainGreeting = 0;

    /// <summary>The first byte of a connection with TLS.</summary>
    public const byte TlsGreeting = 1;

    /// <summary>The receipt for a part of a frame. It shows that a slow bulk connection still works.</summary>
    public const byte PartReceipt = 0;

    /// <summary>The receipt for a whole frame. Receipts have no tag, because a forged one can only cause a delay or a repetition.</summary>
    public const byte FrameReceipt = 1;

    /// <summary>
    /// Maximum size of a received frame, in bytes: enough for the largest log entry (a request body of 16 MiB) with a margin.
    /// </summary>
    public const int FrameBytesMax = 64 << 20;

    /// <summary>Maximum size of a handshake message, in bytes. Small, because the sender is not authenticated yet.</summary>
    public const int HandshakeBytesMax = 4096;

    /// <summary>Maximum size of the buffer that a connection keeps between frames, in each direction, in bytes.</summary>
    public const int KeptBytesMax = 1 << 20;

    /// <summary>
    /// Large frames are sent and received in parts of this size, in bytes. On a slow connection, the parts must arrive more often than the
    /// election timeout.
    /// </summary>
    public const int PartBytesMax = 32 << 10;

    /// <summary>The size of the length before each frame's content, in bytes.</summary>
    public const int HeaderBytes = 4;

    /// <summary>Sends a message of the handshake.</summary>
    public static void Send(Stream stream, ReadOnlySpan<byte> message) => stream.Write(Create(message));

    /// <inheritdoc cref="Send"/>
    public static ValueTask SendAsync(Stream stream, ReadOnlyMemory<byte> message, CancellationToken cancellationToken) =>
        stream.WriteAsync(Create(message.Span), cancellationToken);

    /// <summary>
    /// Receives the next frame's content into <paramref name="buffer"/>, which is cleared first. False if the other node closed the
    /// connection.
    /// </summary>
    /// <param name="bytesMax">Maximum size of the content, in bytes.</param>
    /// <param name="partReceived">Called after every part except the last.</param>
    /// <exception cref="PeerRefusedException">The frame is longer than <paramref name="bytesMax"/>.</exception>
    /// <exception cref="IOException">The connection failed, or was closed within a frame.</exception>
    public static bool Receive(Stream stream, FrameBuffer buffer, int bytesMax, Action? partReceived = null)
    {
        buffer.Clear();
        Span<byte> header = stackalloc byte[HeaderBytes];
        if (stream.Read(header[..1]) == 0)
        {
            return false;
        }

        stream.ReadExactly(header[1..]);
        for (var missing = ReadLength(header, bytesMax); missing > 0; )
        {
            var space = buffer.GetMemory().Span;
            var count = stream.Read(space[..Math.Min(space.Length, Math.Min(missing, PartBytesMax))]);
            missing -= count > 0 ? count : throw new EndOfStreamException();
            buffer.Advance(count);
            if (missing > 0)
            {
                partReceived?.Invoke();
            }
        }

        return true;
    }

    /// <summary>Receives a message of the handshake. False if the other node closed the connection.</summary>
    /// <inheritdoc cref="Receive" path="/exception"/>
    public static async ValueTask<bool> ReceiveAsync(Stream stream, FrameBuffer buffer, CancellationToken cancellationToken)
    {
        buffer.Clear();
        var header = new byte[HeaderBytes];
        if (await stream.ReadAtLeastAsync(header, HeaderBytes, throwOnEndOfStream: false, cancellationToken) == 0)
        {
            return false;
        }

        var length = ReadLength(header, HandshakeBytesMax);
        await stream.ReadExactlyAsync(buffer.GetMemory()[..length], cancellationToken);
        buffer.Advance(length);
        return true;
    }

    /// <summary>Begins a frame with messages. Its length is not known yet.</summary>
    public static void Begin(WireWriter frame)
    {
        frame.Clear();
        frame.WriteRaw(stackalloc byte[HeaderBytes]);
    }

    /// <summary>Writes the length of a frame that has all its messages, but not its tag yet.</summary>
    public static void WriteLength(WireWriter frame)
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        BinaryPrimitives.WriteInt32LittleEndian(header, frame.BytesWritten - HeaderBytes + FrameAuthenticator.TagBytes);
        frame.Overwrite(0, header);
    }

    private static byte[] Create(ReadOnlySpan<byte> message)
    {
        var frame = new byte[HeaderBytes + message.Length];
        BinaryPrimitives.WriteInt32LittleEndian(frame, message.Length);
        message.CopyTo(frame.AsSpan(HeaderBytes));
        return frame;
    }

    private static int ReadLength(ReadOnlySpan<byte> header, int bytesMax) =>
        BinaryPrimitives.ReadUInt32LittleEndian(header) is var length && length <= bytesMax
            ? (int)length
            : throw new PeerRefusedException("the peer sent a frame that is too long");
}
