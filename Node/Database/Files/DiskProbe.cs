using System.Globalization;
using DistDb.Node.Platform;

namespace DistDb.Node.Database.Files;

/// <summary>
/// SQLite reports FULL both for a full disk and for an AUTOINCREMENT key at its maximum, which is the client's error. This tells them apart
/// by writing some bytes.
/// </summary>
internal static class DiskProbe
{
    /// <summary>More than the one or two pages of a failed write, and less than a used disk has left by chance.</summary>
    private const int ProbeBytes = 256 * 1024;

    /// <summary>
    /// Disk space needed per byte of an incoming file. It exists twice at any time: first with its rewritten copy, then as a staging
    /// database and a draft. The rest is for the log and SQLite's journals.
    /// </summary>
    private const double RoomPerByte = 2.5;

    /// <summary>
    /// Checks whether the disk has enough space for an incoming file. Returns what is missing, as the end of a sentence, or null.
    /// </summary>
    /// <param name="byteCount">The size of the file, or the bytes known so far.</param>
    /// <param name="arrivedCount">Bytes of it that are already on the disk.</param>
    public static string? DescribeMissingSpace(string folder, long byteCount, long arrivedCount)
    {
        var room = new DriveInfo(Path.GetFullPath(folder)).AvailableFreeSpace + arrivedCount;
        return room / RoomPerByte < byteCount
            ? string.Create(CultureInfo.InvariantCulture, $"has {room >> 20} MiB free, but this file temporarily requires at least ")
                + string.Create(CultureInfo.InvariantCulture, $"{(long)(byteCount * RoomPerByte) >> 20} MiB. ")
                + $"Nothing was changed; free disk space on all nodes, then send the file again."
            : null;
    }

    /// <summary>Whether some more bytes can be written next to a file. Leaves no file.</summary>
    public static bool HasRoom(string path)
    {
        var probe = $"{path}.probe";
        try
        {
            using var file = new FileStream(probe, FileMode.Create, FileAccess.Write, FileShare.None, 1, FileOptions.DeleteOnClose);
            file.Write(new byte[ProbeBytes]);
            FileSync.Sync(file);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
