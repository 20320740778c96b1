using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Replaces a database file by renaming another one. SQLite would apply the old write-ahead log to the new file, and the old file is
/// incomplete without it, so no single rename is safe. Instead, the new file first gets the name <c>x.db.new</c>. That is the commit point:
/// a crash before it leaves the old content, and after it the next start completes the replacement.
/// </summary>
internal static class FileReplacement
{
    private const string DraftSuffix = ".draft";
    private const string CommittedSuffix = ".new";

    /// <summary>The path of an incomplete file next to a database. <see cref="Recover"/> deletes it.</summary>
    public static string DraftOf(string path) => path + DraftSuffix;

    /// <summary>Moves the new file next to the database, which may still be open. <see cref="Complete"/> must follow.</summary>
    /// <param name="closedFile">The new file, without a write-ahead log.</param>
    /// <exception cref="IOException">It failed; the next start has the old or the new content.</exception>
    public static void Commit(string path, string closedFile) => Move(closedFile, DraftOf(path), path + CommittedSuffix);

    /// <summary>Puts a file in place if there is no old content, so that one rename is safe. It is on disk when this returns.</summary>
    /// <param name="closedFile">The new file, without a write-ahead log. It is moved.</param>
    /// <exception cref="IOException">It failed; the next start has the whole file or none.</exception>
    public static void Add(string path, string closedFile)
    {
        // Another program may have put files there, and SQLite would apply their write-ahead log.
        if (DatabaseFile.HasAnyPart(path))
        {
            DatabaseFile.Delete(path);
        }

        Move(closedFile, DraftOf(path), path);
    }

    /// <summary>
    /// Puts the committed file in place. No connection may write or open the database meanwhile; open read transactions keep the old
    /// content. The result is on disk when this returns.
    /// </summary>
    /// <exception cref="IOException">It failed; the next start completes it.</exception>
    public static void Complete(string path)
    {
        var folder = Path.GetDirectoryName(path)!;
        FileRemoval.Delete(path + "-wal");
        FileRemoval.Delete(path + "-shm");
        FolderSync.Flush(folder);
        FileRemoval.Replace(path + CommittedSuffix, path);
        DiskAccount.Of(path).ForgetDamage(path);
        FolderSync.Flush(folder);
    }

    /// <summary>Completes committed replacements and deletes drafts, before the databases of a directory are opened.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void Recover(string folder)
    {
        // The last process may have ended between a rename and its sync.
        FolderSync.Flush(folder);
        foreach (var committed in Directory.GetFiles(folder, $"*{DatabaseFile.Extension}{CommittedSuffix}"))
        {
            Complete(committed[..^CommittedSuffix.Length]);
        }

        // This includes SQLite's journals, which would be applied to the next draft.
        foreach (var draft in Directory.GetFiles(folder, $"*{DatabaseFile.Extension}{DraftSuffix}*"))
        {
            FileRemoval.Delete(draft);
        }
    }

    private static void Move(string closedFile, string draft, string target)
    {
        // From another disk, the file is copied, which is not atomic.
        FileRemoval.Replace(closedFile, draft);
        DurableFile.Flush(draft);
        FileRemoval.Replace(draft, target);
        FolderSync.Flush(Path.GetDirectoryName(target)!);
    }
}
