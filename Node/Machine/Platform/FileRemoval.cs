namespace DistDb.Node.Machine.Platform;

/// <summary>
/// Deletes and replaces files. It waits for programs that prevent this for a moment, but not until the space is free, which takes seconds
/// for gigabytes. The file system frees a file when its last handle is closed, so another thread does that.
/// </summary>
internal static class FileRemoval
{
    /// <summary>Smaller files are freed within milliseconds.</summary>
    private const long BytesMin = 16 << 20;

    /// <summary>Deletes a file, if it exists.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void Delete(string path) => Remove(path, () => File.Delete(path));

    /// <summary>Renames a file atomically, and replaces the target if it exists.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void Replace(string source, string target) => Remove(target, () => File.Move(source, target, overwrite: true));

    /// <summary>Deletes a directory with its content.</summary>
    /// <exception cref="IOException">It failed, or the directory does not exist.</exception>
    public static void DeleteFolder(string path) => HostSystem.Current.Remove(() => Directory.Delete(path, recursive: true));

    /// <exception cref="IOException">It failed.</exception>
    public static void DeleteFolderIfExists(string path)
    {
        if (Directory.Exists(path))
        {
            DeleteFolder(path);
        }
    }

    private static void Remove(string path, Action remove)
    {
        var handle =
            HostSystem.Current.CanRemoveOpenFiles && new FileInfo(path) is { Exists: true, Length: >= BytesMin }
                ? File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete)
                : null;
        try
        {
            HostSystem.Current.Remove(remove);
        }
        finally
        {
            if (handle is not null)
            {
                ThreadPool.QueueUserWorkItem(static file => file.Dispose(), handle, preferLocal: false);
            }
        }
    }
}
