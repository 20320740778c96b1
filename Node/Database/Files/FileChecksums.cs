using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>Operations on the <see cref="PageChecksum"/>s of a whole file, which must be closed.</summary>
internal static class FileChecksums
{
    /// <summary>1 MiB.</summary>
    private const int PagesAtOnce = 256;

    /// <summary>Whether every page has the right checksum.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static bool AreValid(string path)
    {
        // SQLite never writes the page at this offset, because it has the bytes that are locked.
        const long LockPageOffset = 1 << 30;
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite, PagesAtOnce * PageChecksum.PageBytes);
        var page = new byte[PageChecksum.PageBytes];
        for (var offset = 0L; file.ReadAtLeast(page, page.Length, throwOnEndOfStream: false) is > 0 and var count; offset += count)
        {
            if (offset != LockPageOffset && !PageChecksum.IsValid(page.AsSpan(0, count), PageChecksum.NumberAt(offset)))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Stores the checksum of every page, and so accepts the content as it is. The file is not synced.</summary>
    /// <param name="path">A file that <see cref="FileHeader.HasChecksums"/>, without a write-ahead log.</param>
    /// <returns>The number of pages that had a checksum which was wrong.</returns>
    /// <exception cref="IOException">The file cannot be read or written.</exception>
    public static long Renew(string path, CancellationToken cancellationToken)
    {
        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite);
        var (buffer, disk) = (new byte[PagesAtOnce * PageChecksum.PageBytes], DiskAccount.Of(path));
        var wrongCount = 0L;
        var (offset, unsyncedBytes) = (0L, 0L);
        while (RandomAccess.Read(file, buffer, offset) / PageChecksum.PageBytes is > 0 and var pageCount)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var (byteCount, isChanged) = (pageCount * PageChecksum.PageBytes, false);
            for (var at = 0; at < byteCount; at += PageChecksum.PageBytes)
            {
                var page = buffer.AsSpan(at, PageChecksum.PageBytes);
                var (number, isPresent) = (PageChecksum.NumberAt(offset + at), PageChecksum.IsPresentIn(page));
                if (!isPresent || !PageChecksum.IsValid(page, number))
                {
                    (wrongCount, isChanged) = (wrongCount + (isPresent ? 1 : 0), true);
                    PageChecksum.Store(page, number);
                }
            }

            if (isChanged)
            {
                CountedFile.Write(disk, newBytes: 0, () => RandomAccess.Write(file, buffer.AsSpan(0, byteCount), offset));
                unsyncedBytes += byteCount;
            }

            offset += byteCount;
            if (disk != DiskAccount.None && unsyncedBytes >= TemporaryFile.UnsyncedBytesMax)
            {
                FileSync.Sync(file, path, onlyData: true);
                unsyncedBytes = 0;
            }
        }

        return wrongCount;
    }

    /// <summary>
    /// Rewrites a database file so that its pages have checksums. A crash leaves the old or the new file, after
    /// <see cref="FileReplacement.Recover"/>. Does nothing if the file already has checksums.
    /// </summary>
    /// <returns>Why the file still has no checksums, as a sentence; otherwise null.</returns>
    /// <exception cref="IOException">The disk has failed.</exception>
    public static string? Add(string path, SqliteExtensions extensions)
    {
        if (FileHeader.Read(path) is not { ReservedBytes: 0 })
        {
            return null;
        }

        // The copy must not take the space that a node needs to start, and to delete something.
        using var scope = new DiskScope(DiskUse.Temporary);
        var copy = FileReplacement.DraftOf(path) + "-checksums";
        try
        {
            using (var connection = PlainSqlite.Open(path, extensions: extensions, acceptsUris: true))
            {
                // This copies the write-ahead log into the file, and syncs the file.
                PlainSqlite.Run(connection, "PRAGMA journal_mode = DELETE");
                if (!CompactCopy.TryWrite(connection, copy, hasChecksums: true, mayKeepPages: true, CancellationToken.None))
                {
                    return CompactCopy.Uncopyable;
                }
            }

            FileReplacement.Commit(path, copy);
            FileReplacement.Complete(path);
            return null;
        }
        catch (SqliteException e) when (SqliteErrors.CauseOf(e.SqliteExtendedErrorCode) == SqliteErrors.Cause.FileSystem)
        {
            // After a failed sync, the content of the file is unknown, so the node must not continue with it.
            throw new IOException($"Checksums could not be added to {path}: {e.Message} Check the disk, then start the node again.", e);
        }
        catch (Exception e) when (e is DiskFullException or SqliteException)
        {
            return e.Message;
        }
        finally
        {
            DatabaseFile.Delete(copy);
        }
    }
}
