using DistDb.Node.Machine.Platform;
using DistDb.Node.Storage;

namespace DistDb.Node.Cluster.Members;

/// <summary>
/// Shows whether a node's directory is a copy. The directory contains two empty files whose names end with their own
/// <see cref="FileIdentity"/>, so the name of a copy of such a file is wrong.
/// <code>
/// identity-start-*    lasts while the node runs, so that a copy that is made meanwhile cannot miss it
/// identity-recent-*   is replaced while the log grows. A copy that is written over the original directory therefore adds a file, instead
///                     of only overwriting files that keep their identities
/// </code>
/// </summary>
internal sealed class CopyMark(NodeFolder folder)
{
    /// <summary>Matches the names of the files.</summary>
    public const string Pattern = "identity-*";

    /// <summary>Whether the directory is a copy. One without a mark is not: it is new, or was written by a release without marks.</summary>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public bool ShowsCopy() =>
        Array.Exists(Directory.GetFiles(folder.Path, Pattern), path =>
            !path.EndsWith($"-{FileIdentity.Of(path)}", StringComparison.Ordinal)
        );

    /// <summary>
    /// Marks the directory as the original. This needs no sync, because after a power failure the previous mark is at worst too cautious.
    /// </summary>
    /// <exception cref="IOException">The disk failed or is full.</exception>
    /// <exception cref="UnauthorizedAccessException">The directory cannot be written.</exception>
    public void Renew()
    {
        Replace("identity-start-");
        Refresh();
    }

    /// <summary>Replaces only the recent file.</summary>
    /// <inheritdoc cref="Renew" path="/exception"/>
    public void Refresh() => Replace("identity-recent-");

    private void Replace(string prefix)
    {
        var draft = Path.Combine(folder.Path, "identity");
        File.Delete(draft);
        File.WriteAllBytes(draft, []);
        var mark = Path.Combine(folder.Path, prefix + FileIdentity.Of(draft));
        File.Move(draft, mark, overwrite: true);
        foreach (var other in Directory.GetFiles(folder.Path, prefix + "*").Where(path => path != mark))
        {
            File.Delete(other);
        }
    }
}
