using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Encodes a write's results for the table of idempotency keys: a version byte, then the format of <see cref="StatementResultCodec"/>. They
/// are part of the database file, so a change needs a new version unless stored results keep their meaning.
/// </summary>
internal static class ResultCodec
{
    private const byte Version = 1;

    public static ReadOnlyMemory<byte> Encode(IReadOnlyList<StatementResult> results)
    {
        var writer = new WireWriter();
        writer.WriteByte(Version);
        StatementResultCodec.Write(writer, results);
        return writer.Written;
    }

    /// <exception cref="InvalidDataException">The bytes are damaged, or from a later version.</exception>
    public static IReadOnlyList<StatementResult> Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        return reader.ReadByte() is var version && version == Version
            ? StatementResultCodec.Read(ref reader)
            : throw new InvalidDataException(
                $"Unknown version {version} of stored results; they may have been written by a newer release."
            );
    }
}
