using System.Buffers.Binary;

namespace DistDb.Data.Calls;

/// <summary>What a <see cref="Frame"/> contains. The numbers are part of the format.</summary>
internal enum FrameKind : byte
{
    /// <summary>From either side: the length of a message that needs several frames.</summary>
    Long = 1,

    /// <summary>From either side: a piece of a long message. Its last piece has the message's kind, or <see cref="CallEnd"/>.</summary>
    Part = 2,

    /// <summary>From the client: a <see cref="Calls.Call"/>.</summary>
    Call = 3,

    /// <summary>From the client: the last piece of a long call. A node that has rejected the call must not take it for a new one.</summary>
    CallEnd = 4,

    /// <summary>From the client: it needs nothing more of a call.</summary>
    Cancel = 5,

    /// <summary>From the client: it has consumed this many bytes of <see cref="Rows"/>, so the node may send as many again.</summary>
    Credit = 6,

    /// <summary>From the node: an <see cref="Calls.Answer"/>.</summary>
    Answer = 7,

    /// <summary>From the node: further rows of an answer, as their values one after the other.</summary>
    Rows = 8,

    /// <summary>From the node: the last rows of an answer.</summary>
    LastRows = 9,

    /// <summary>From the node: a <see cref="CallError"/>. It is never long, and ends an incomplete message.</summary>
    Error = 10,

    /// <summary>From the node: it is still working on calls.</summary>
    Alive = 11,

    /// <summary>From the node: it will close the connection, so new calls must use another one.</summary>
    Closing = 12,
}

/// <summary>
/// The unit in which calls share a connection (docs/design/protocol.md). Numbers are little-endian.
/// <code>
/// offset 0: length of the payload, 2 bytes
/// offset 2: kind, 1 byte
/// offset 3: number of the call, 4 bytes
/// offset 7: payload
/// </code>
/// </summary>
/// <param name="kind">What it contains.</param>
/// <param name="call">The client's number for the call; 0 if it is about the connection.</param>
/// <param name="payload">At most <see cref="PayloadBytesMax"/> bytes.</param>
internal readonly ref struct Frame(FrameKind kind, uint call, ReadOnlySpan<byte> payload)
{
    /// <summary>The path at which nodes accept connections.</summary>
    public const string Path = "/calls";

    /// <summary>The WebSocket subprotocol. An incompatible format needs another name.</summary>
    public const string Protocol = "distdb.1";

    /// <summary>The header with which the handshake's response says that the node is a read replica.</summary>
    public const string ReadReplicaHeader = "X-DistDb-Read-Replica";

    /// <summary>The header with which the handshake's response says that the node knows <see cref="CallOptions.Resumable"/>.</summary>
    public const string ResumesHeader = "X-DistDb-Resumes";

    /// <summary>The header of the handshake's response that has the node's version of SQLite.</summary>
    public const string SqliteHeader = "X-DistDb-Sqlite";

    public const int HeaderBytes = 7;

    /// <summary>
    /// Small enough that a large value does not delay other calls on a slow link, and that connections need little memory.
    /// </summary>
    public const int PayloadBytesMax = 32 << 10;

    /// <summary>The bytes of rows that a node sends without credit. At a round trip of 10 ms, this allows 100 MB a second.</summary>
    public const int WindowBytes = 1 << 20;

    public FrameKind Kind { get; } = kind;

    public uint Call { get; } = call;

    public ReadOnlySpan<byte> Payload { get; } = payload;

    /// <summary>The payload of <see cref="FrameKind.Credit"/> and <see cref="FrameKind.Long"/>: a number of bytes, at least 1.</summary>
    /// <exception cref="InvalidDataException">The payload is something else.</exception>
    public int ByteCount =>
        Payload.Length == sizeof(int) && BinaryPrimitives.ReadInt32LittleEndian(Payload) is > 0 and var count && count <= Array.MaxLength
            ? count
            : throw new InvalidDataException("A frame has an invalid number of bytes.");

    public static Frame OfByteCount(FrameKind kind, uint call, int count)
    {
        var payload = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(payload, count);
        return new(kind, call, payload);
    }

    /// <summary>Reads the first frame of some bytes; false if it is incomplete.</summary>
    /// <exception cref="InvalidDataException">It is too long.</exception>
    public static bool TryRead(ReadOnlySpan<byte> bytes, out Frame frame)
    {
        frame = default;
        if (bytes.Length < HeaderBytes)
        {
            return false;
        }

        var length = BinaryPrimitives.ReadUInt16LittleEndian(bytes);
        if (length > PayloadBytesMax)
        {
            throw new InvalidDataException("A frame is too long.");
        }

        if (bytes.Length < HeaderBytes + length)
        {
            return false;
        }

        frame = new((FrameKind)bytes[2], BinaryPrimitives.ReadUInt32LittleEndian(bytes[3..]), bytes.Slice(HeaderBytes, length));
        return true;
    }

    /// <summary>Writes the header and the payload.</summary>
    public void WriteTo(Core.WireWriter writer)
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        BinaryPrimitives.WriteUInt16LittleEndian(header, (ushort)Payload.Length);
        header[2] = (byte)Kind;
        BinaryPrimitives.WriteUInt32LittleEndian(header[3..], Call);
        writer.WriteRaw(header);
        writer.WriteRaw(Payload);
    }

    /// <summary>The error for a frame that its receiver cannot get now.</summary>
    public InvalidDataException Unexpected() => new($"A frame of the kind {Kind} is not expected for call {Call}.");
}
