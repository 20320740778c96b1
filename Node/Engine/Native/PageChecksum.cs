using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// The checksum at the end of each page of a database (docs/design/integrity.md). It occupies bytes that the file's header reserves, so
/// other programs ignore it. <see cref="CountedVfs"/> stores it at each write, and checks it at each read.
/// <code>
/// offset  bytes
/// 4080    4      a: the low 24 bits of the content's XXH3, combined with the page's number by XOR, and then the byte 0xff
/// 4084    4      b: the high 32 bits of that hash
/// 4088    4      -(2a + b)
/// 4092    4      -(a + b)
/// </code>
/// <para>SQLite computes the checksum of a frame in its write-ahead log before the VFS sees the page. That checksum is linear
/// (https://sqlite.org/fileformat.html#checksum_algorithm), and these four words add nothing to it, whatever a and b are. The VFS can
/// therefore replace them without invalidating the frame, and a page keeps its checksum even if <c>sqlite3</c> copies it from the log into
/// the file.</para>
/// </summary>
internal static class PageChecksum
{
    /// <summary>The size of a page. Files with a different page size have no checksums.</summary>
    public const int PageBytes = 4096;

    /// <summary>The bytes that the checksum takes of each page.</summary>
    public const int Bytes = 16;

    private const int PageSizeAt = 16;
    private const int ReservedBytesAt = 20;

    /// <summary>
    /// This byte occurs in no UTF-8 text. Without checksums, page 1 ends with a part of the schema, which a tenant could otherwise make
    /// look like a checksum.
    /// </summary>
    private const uint Mark = 0xff00_0000;

    /// <summary>Whether a file's header reserves the bytes for checksums.</summary>
    /// <param name="header">At least the first 100 bytes of the file.</param>
    public static bool IsDeclaredBy(ReadOnlySpan<byte> header) =>
        header[PageSizeAt..] is [PageBytes >> 8, 0, ..] && header[ReservedBytesAt] == Bytes;

    /// <summary>Whether a page ends with a checksum, which may be wrong.</summary>
    public static bool IsPresentIn(ReadOnlySpan<byte> page) =>
        MemoryMarshal.Cast<byte, uint>(page[^Bytes..]) is [>= Mark and var a, var b, var c, var d] && (c, d) == Counterweights(a, b);

    /// <summary>Stores the checksum of a page in its last bytes.</summary>
    /// <param name="number">The page's number in the database, beginning with 1.</param>
    public static void Store(Span<byte> page, uint number)
    {
        var words = MemoryMarshal.Cast<byte, uint>(page[^Bytes..]);
        (words[0], words[1]) = Compute(page, number);
        (words[2], words[3]) = Counterweights(words[0], words[1]);
    }

    /// <summary>Whether a page has the right size and checksum.</summary>
    /// <param name="number">The page's number; null if it is unknown, as in the write-ahead log. Then only 32 bits are compared.</param>
    public static bool IsValid(ReadOnlySpan<byte> page, uint? number)
    {
        if (page.Length != PageBytes || !IsPresentIn(page))
        {
            return false;
        }

        var words = MemoryMarshal.Cast<byte, uint>(page[^Bytes..]);
        var (a, b) = Compute(page, number ?? 0);
        return words[1] == b && (number is null || words[0] == a);
    }

    /// <summary>Whether the whole content of a file has the right checksums, or has none.</summary>
    public static bool IsValidFile(ReadOnlySpan<byte> file)
    {
        var hasChecksums = file.Length >= PageBytes && (IsDeclaredBy(file) || IsPresentIn(file[..PageBytes]));
        for (var offset = 0; hasChecksums && offset < file.Length; offset += PageBytes)
        {
            if (!IsValid(file[offset..Math.Min(offset + PageBytes, file.Length)], NumberAt(offset)))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The number of the page at an offset of a database file.</summary>
    public static uint NumberAt(long offset) => (uint)(offset / PageBytes) + 1;

    private static (uint A, uint B) Compute(ReadOnlySpan<byte> page, uint number)
    {
        var hash = XxHash3.HashToUInt64(page[..^Bytes]);
        return unchecked((((uint)hash ^ number) | Mark, (uint)(hash >> 32)));
    }

    private static (uint C, uint D) Counterweights(uint a, uint b) => unchecked((0 - ((2 * a) + b), 0 - (a + b)));
}
