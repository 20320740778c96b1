using DistDb.Node.Platform;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Members;

/// <summary>
/// Shows whether a node's directory is a copy. The directory contains an empty file whose name ends with its own
/// <see cref="FileIdentity"/>, so the name of a copy of that file is wrong. The node replaces the file whenever it starts and stops. A copy
/// that is written over the original directory therefore adds a file too, instead of overwriting one that would keep its identity.
/// </summary>
internal sealed class CopyMark(NodeFolder folder)
{
    /// <summary>Matches the names of the files.</summary>
    public const string Pattern = Prefix + "*";

    private const string Prefix = "identity-";

    /// <summary>Whether the directory is a copy. One without a mark is not: it is new, or an operator has deleted the mark.</summary>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public bool ShowsCopy() => Array.Exists(Directory.GetFiles(folder.Path, Pattern), path => path != NameFor(path));

    /// <summary>
    /// Marks the directory as the original. This needs no sync, because after a power failure the previous mark is at worst too cautious.
    /// </summary>
    /// <exception cref="IOException">The disk failed or is full.</exception>
    /// <exception cref="UnauthorizedAccessException">The directory cannot be written.</exception>
    public void Renew()
    {
        var draft = Path.Combine(folder.Path, "identity");
        File.Delete(draft);
        File.WriteAllBytes(draft, []);
        var mark = NameFor(draft);
        File.Move(draft, mark, overwrite: true);
        foreach (var other in Directory.GetFiles(folder.Path, Pattern).Where(path => path != mark))
        {
            File.Delete(other);
        }
    }

    private string NameFor(string path) => Path.Combine(folder.Path, Prefix + FileIdentity.Of(path));
}
