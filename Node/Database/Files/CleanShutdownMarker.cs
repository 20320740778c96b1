using System.Globalization;
using System.Text;
using DistDb.Node.Platform;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Records the state of the database files when a node with verified content was shut down cleanly. If the files are unchanged at the next
/// start, no other program has modified them, and the node need not wait for a comparison with the other nodes. Valid for one start only,
/// so there is no marker after a crash.
/// <code>
/// one line per file: length, modification time in units of 100 ns, first 100 bytes in hexadecimal, name
/// </code>
/// The first 100 bytes are SQLite's header, which contains its change counter.
/// </summary>
internal static class CleanShutdownMarker
{
    private const int HeaderBytes = 100;

    /// <summary>Writes the marker after the databases were closed. Files and marker are on disk when this returns.</summary>
    /// <param name="folder">The folder of the databases.</param>
    /// <returns>False if the folder contains more than databases, because another program has one open. Then no marker is
    /// written.</returns>
    /// <exception cref="IOException">The files cannot be synced, or the marker cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">As above.</exception>
    public static bool Note(string folder, string note)
    {
        DeleteEmptyLogs(folder);
        var files = Directory.GetFileSystemEntries(folder);
        if (files.Any(file => Path.GetExtension(file) != DatabaseFile.Extension))
        {
            return false;
        }

        foreach (var file in files)
        {
            DurableFile.Flush(file);
        }

        FolderSync.Flush(folder);
        DurableFile.Write(note, Describe(folder));
        return true;
    }

    /// <summary>
    /// Whether the files have not changed since the marker was written. Deletes the marker, because they will change now.
    /// </summary>
    /// <param name="folder">The folder of the databases.</param>
    /// <param name="note">The marker file, if it exists.</param>
    /// <exception cref="IOException">The files cannot be read, or the marker cannot be deleted.</exception>
    /// <exception cref="UnauthorizedAccessException">As above.</exception>
    public static bool TakeNote(string folder, string note)
    {
        if (!File.Exists(note))
        {
            return false;
        }

        var areAsNoted = File.ReadAllText(note) == Describe(folder);
        File.Delete(note);
        FolderSync.Flush(Path.GetDirectoryName(note)!);
        return areAsNoted;
    }

    /// <summary>
    /// Deletes write-ahead logs that comparisons have left. Their connections only read, and if the database was not open otherwise, no
    /// other connection deleted the log. SQLite does it here, unless another program has the database open.
    /// </summary>
    private static void DeleteEmptyLogs(string folder)
    {
        foreach (var log in Directory.GetFiles(folder, "*-wal").Where(log => new FileInfo(log).Length == 0))
        {
            try
            {
                using var connection = PlainSqlite.Open(log[..^"-wal".Length], SqliteOpenMode.ReadWrite);
                PlainSqlite.Run(connection, "SELECT count(*) FROM sqlite_master");
            }
            catch (SqliteException)
            {
                // The log remains, so no marker is written, and the next start examines the file.
            }
        }
    }

    private static string Describe(string folder)
    {
        var text = new StringBuilder();
        foreach (var path in Directory.GetFiles(folder).Order(StringComparer.Ordinal))
        {
            var stamp = FileStamp.Of(path);
            text.Append(
                CultureInfo.InvariantCulture,
                $"{stamp.ByteCount} {stamp.WrittenAt.Ticks} {ReadHeader(path)} {Path.GetFileName(path)}\n"
            );
        }

        return text.ToString();
    }

    private static string ReadHeader(string path)
    {
        using var handle = File.OpenHandle(path);
        Span<byte> header = stackalloc byte[HeaderBytes];
        return Convert.ToHexString(header[..RandomAccess.Read(handle, header, 0)]);
    }
}
