using System.IO.Hashing;
using static System.Buffers.Binary.BinaryPrimitives;

namespace DistDb.Node.Storage;

/// <summary>
/// The header of a <see cref="LogFile"/>. It is written to the first two pages in turn, so a failed write leaves the previous one.
/// <code>
/// "DistDb Raft log\0", then format, generation, salt, start, end and checksum, each as 8 bytes, little endian
/// </code>
/// </summary>
/// <param name="Generation">Increases with each change.</param>
/// <param name="Salt">A secret random number in all other checksums, so that clients' data cannot look like a record.</param>
/// <param name="Start">The position of the first record.</param>
/// <param name="End">All records before this position were synced. More may follow.</param>
internal readonly record struct LogHeader(long Generation, long Salt, long Start, long End)
{
    /// <summary>The format of a log whose cluster has changed to this release's protocol, which the previous release must refuse.</summary>
    public const long NewestFormat = 11;

    /// <summary>The format of a new log, which the previous release can read.</summary>
    public const long CompatibleFormat = 10;

    /// <summary>The oldest format that can be read. The node raises it before it opens its databases.</summary>
    public const long OldestFormat = 7;

    /// <summary>The space for both copies.</summary>
    public const int ReservedBytes = 2 * PageBytes;

    private const int PageBytes = 4096;
    private const int Bytes = 64;

    /// <summary>The version of the file format and of its commands. An older build refuses the log instead of misreading it.</summary>
    public long Format { get; init; } = CompatibleFormat;

    private static ReadOnlySpan<byte> Magic => "DistDb Raft log\0"u8;

    /// <summary>Reads the newest valid copy.</summary>
    /// <exception cref="InvalidDataException">There is none.</exception>
    /// <exception cref="NotSupportedException">The file has another format.</exception>
    public static LogHeader Read(DiskFile file) =>
        new[] { ReadCopy(file, 0), ReadCopy(file, PageBytes) }.MaxBy(copy => copy?.Generation)
        ?? throw new InvalidDataException("it has no valid header");

    /// <summary>Writes the header without a sync.</summary>
    public void Write(DiskFile file)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        Magic.CopyTo(bytes);
        WriteInt64LittleEndian(bytes[16..], Format);
        WriteInt64LittleEndian(bytes[24..], Generation);
        WriteInt64LittleEndian(bytes[32..], Salt);
        WriteInt64LittleEndian(bytes[40..], Start);
        WriteInt64LittleEndian(bytes[48..], End);
        WriteUInt64LittleEndian(bytes[56..], XxHash3.HashToUInt64(bytes[..56]));
        file.Write(Generation % 2 * PageBytes, bytes);
    }

    private static LogHeader? ReadCopy(DiskFile file, long offset)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        if (!file.TryRead(offset, bytes) || ReadUInt64LittleEndian(bytes[56..]) != XxHash3.HashToUInt64(bytes[..56]))
        {
            return null;
        }

        var format = ReadInt64LittleEndian(bytes[16..]);
        return format is < OldestFormat or > NewestFormat
            ? throw new NotSupportedException(
                $"has format {format}, but this version of DistDb reads formats {OldestFormat} to {NewestFormat}"
            )
            : new(
                ReadInt64LittleEndian(bytes[24..]),
                ReadInt64LittleEndian(bytes[32..]),
                ReadInt64LittleEndian(bytes[40..]),
                ReadInt64LittleEndian(bytes[48..])
            )
            {
                Format = format,
            };
    }
}
