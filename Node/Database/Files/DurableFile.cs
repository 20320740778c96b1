using System.Text;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database.Files;

/// <summary>Writes files so that they survive a power failure.</summary>
internal static class DurableFile
{
    /// <summary>Syncs a closed file to disk.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void Flush(string path)
    {
        using var handle = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite);
        FileSync.Sync(handle, path);
    }

    /// <summary>Appends text and syncs the file. A crash may leave part of the text. Waits if the disk is full.</summary>
    /// <exception cref="IOException">It cannot be written.</exception>
    public static void Append(string path, string text)
    {
        using var handle = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite);
        var (bytes, end) = (Encoding.UTF8.GetBytes(text), RandomAccess.GetLength(handle));
        WriteWhenThereIsRoom(path, bytes.Length, () => RandomAccess.Write(handle, bytes, end));
        FileSync.Sync(handle, path);
    }

    /// <summary>Writes or replaces a file atomically, and syncs the file and its directory. Waits if the disk is full.</summary>
    /// <exception cref="IOException">It cannot be written.</exception>
    public static void Write(string path, string text)
    {
        var draft = path + ".draft";
        var bytes = Encoding.UTF8.GetBytes(text);
        WriteWhenThereIsRoom(path, bytes.Length, () => File.WriteAllBytes(draft, bytes));
        Flush(draft);
        FileRemoval.Replace(draft, path);
        FolderSync.Flush(Path.GetDirectoryName(path)!);
    }

    private static void WriteWhenThereIsRoom(string path, int byteCount, Action write)
    {
        using var scope = new DiskScope(DiskUse.Essential) { Waits = true };
        CountedFile.Write(DiskAccount.Of(path), byteCount, write);
    }
}
