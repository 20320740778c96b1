using System.Buffers.Binary;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Sessions;

/// <summary>
/// Identifies a stream or transaction that one node keeps between requests, so that any node can find its owner.
/// <code>
/// node: 4 bytes, id: 16 bytes, sequence: 4 bytes
/// </code>
/// </summary>
/// <param name="Sequence">For a stream, the number of responses, so that only the newest baton continues it. 0 for a transaction.</param>
internal readonly record struct StreamId(NodeId Node, Guid Id, int Sequence)
{
    /// <summary>The length of the binary form.</summary>
    public const int Bytes = 24;

    /// <summary>Reads the binary form.</summary>
    public static StreamId Read(ReadOnlySpan<byte> bytes) =>
        new(new(BinaryPrimitives.ReadInt32LittleEndian(bytes)), new(bytes[4..20]), BinaryPrimitives.ReadInt32LittleEndian(bytes[20..]));

    /// <summary>Writes the binary form.</summary>
    public void Write(Span<byte> bytes)
    {
        var (node, id, sequence) = this;
        BinaryPrimitives.WriteInt32LittleEndian(bytes, node.Value);
        id.TryWriteBytes(bytes[4..]);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[20..], sequence);
    }
}
