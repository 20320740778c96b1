using System.Buffers.Binary;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Database.Files;

/// <summary>The first 100 bytes of a SQLite file (https://sqlite.org/fileformat.html#the_database_header).</summary>
internal sealed class FileHeader
{
    private readonly byte[] _bytes = new byte[100];

    private FileHeader() { }

    /// <summary>The size of a page; meaningless in a damaged file.</summary>
    public int PageBytes => BinaryPrimitives.ReadUInt16BigEndian(_bytes.AsSpan(16)) is var size and not 1 ? size : 65_536;

    /// <summary>The bytes at the end of each page that SQLite leaves to an extension, for checksums or encryption.</summary>
    public int ReservedBytes => _bytes[20];

    /// <summary>Whether its pages have the room for a <see cref="PageChecksum"/>.</summary>
    public bool HasChecksums => PageChecksum.IsDeclaredBy(_bytes);

    /// <summary>Whether the schema format is one that ignores DESC in indexes. The format is 0 in a file without tables.</summary>
    public bool HasLegacyFormat => IntegerAt(44) is > 0 and < 4;

    /// <summary>Whether texts are UTF-8. The encoding is 0 in a file without tables.</summary>
    public bool IsUtf8 => IntegerAt(56) is 0 or 1;

    /// <summary>The value of <c>PRAGMA user_version</c>.</summary>
    public int UserVersion => IntegerAt(60);

    /// <summary>The value of <c>PRAGMA application_id</c>.</summary>
    public int ApplicationId => IntegerAt(68);

    /// <summary>Reads the header of a file; null if it is not a SQLite file.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static FileHeader? Read(string path)
    {
        var header = new FileHeader();
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        var isComplete = file.ReadAtLeast(header._bytes, header._bytes.Length, throwOnEndOfStream: false) == header._bytes.Length;
        return isComplete && DatabaseFile.HasSignature(path) ? header : null;
    }

    private int IntegerAt(int offset) => BinaryPrimitives.ReadInt32BigEndian(_bytes.AsSpan(offset));
}
