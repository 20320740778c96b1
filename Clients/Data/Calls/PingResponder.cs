using System.Buffers.Binary;
using System.Security.Cryptography;

namespace DistDb.Data.Calls;

/// <summary>
/// Answers the pings in the bytes that a WebSocket client receives, and hides them from .NET's WebSocket (RFC 6455, sections 5.2 and 5.5).
/// That class would send the pong under its own lock. If a caller were sending at that moment, one of the two would continue in the thread
/// pool, and a blocked pool would stall the whole connection (docs/design/dotnet.md). Only the reading thread uses this class.
/// </summary>
/// <param name="send">Sends a complete frame, without blocking.</param>
internal sealed class PingResponder(Action<byte[]> send)
{
    private const byte Ping = 0x89;
    private const byte Pong = 0x8a;
    private const byte Masked = 0x80;
    private const int MaskBytes = 4;

    /// <summary>The largest length that fits into a frame's second byte. The next two values announce a length of 2 or 8 bytes.</summary>
    private const int ShortLengthMax = 125;

    // The beginning of the current frame: its header, and also the payload of a ping.
    private readonly byte[] _start = new byte[2 + ShortLengthMax];
    private int _startBytes;

    // The rest of the current frame's payload.
    private ulong _skippedBytes;

    /// <summary>Takes the next received bytes. It turns each ping in them into a pong, which a WebSocket ignores.</summary>
    public void Receive(Span<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var count = (int)Math.Min(_skippedBytes, (ulong)bytes.Length);
            _skippedBytes -= (ulong)count;
            if (count == 0)
            {
                (_start[_startBytes++], count) = (bytes[0], 1);
                bytes[0] = (_startBytes, bytes[0]) == (1, Ping) ? Pong : bytes[0];
                EndStartIfComplete();
            }

            bytes = bytes[count..];
        }
    }

    private void EndStartIfComplete()
    {
        var length = _start[1] & ~Masked;
        var isPing = _start[0] == Ping && length <= ShortLengthMax;
        var restBytes =
            isPing ? length
            : length <= ShortLengthMax ? 0
            : length == ShortLengthMax + 1 ? sizeof(ushort)
            : sizeof(ulong);
        if (_startBytes < 2 + restBytes)
        {
            return;
        }

        var rest = _start.AsSpan(2, restBytes);
        _startBytes = 0;
        if (isPing)
        {
            Answer(rest);
            return;
        }

        _skippedBytes = restBytes switch
        {
            0 => (ulong)length,
            sizeof(ushort) => BinaryPrimitives.ReadUInt16BigEndian(rest),
            _ => BinaryPrimitives.ReadUInt64BigEndian(rest),
        };
    }

    private void Answer(ReadOnlySpan<byte> payload)
    {
        var mask = RandomNumberGenerator.GetBytes(MaskBytes);
        send([
            Pong,
            (byte)(Masked | payload.Length),
            .. mask,
            .. payload.ToArray().Select((each, i) => (byte)(each ^ mask[i % MaskBytes])),
        ]);
    }
}
