using DistDb.Data.Core;

namespace DistDb.Node.Database;

/// <summary>
/// Records in a database's file that an entry produced a different result there than on its leader (docs/design/integrity.md). It is
/// committed with that entry, and copies of the file keep it. It is removed by a repair, or by a restore that discards the internal tables.
/// </summary>
/// <param name="Id">Changes with each further difference, so that a repair does not clear a mark that it has not seen.</param>
/// <param name="Index">The entry of the first difference.</param>
/// <param name="IsOfRejection">Whether the only differences are entries whose commit SQLite has rejected.</param>
/// <param name="Reason">The first difference, as sentences for operators.</param>
internal sealed record FileMark(ulong Id, long Index, bool IsOfRejection, string Reason)
{
    /// <summary>Decodes what <see cref="Encode"/> has returned; null for no bytes.</summary>
    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static FileMark? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        return bytes.IsEmpty ? null : new(reader.ReadFixed64(), reader.ReadSigned(), reader.ReadBool(), reader.ReadText());
    }

    /// <summary>The form in which files store it, and nodes send it.</summary>
    public byte[] Encode()
    {
        var writer = new WireWriter();
        writer.WriteFixed64(Id);
        writer.WriteSigned(Index);
        writer.WriteBool(IsOfRejection);
        writer.WriteText(Reason);
        return writer.ToArray();
    }

    /// <summary>Combines this new difference with the file's earlier mark, which may be null.</summary>
    public FileMark After(FileMark? earlier) =>
        earlier is null || (earlier.IsOfRejection && !IsOfRejection) ? this : earlier with { Id = unchecked((31 * earlier.Id) + Id) };
}
