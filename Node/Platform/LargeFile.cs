namespace DistDb.Node.Platform;

/// <summary>
/// Removes files without waiting until their space is free, which takes seconds for gigabytes. The file system frees a file when its last
/// handle is closed, so another thread does that.
/// </summary>
internal static class LargeFile
{
    /// <summary>Smaller files are freed within milliseconds.</summary>
    private const long BytesMin = 16 << 20;

    /// <summary>Deletes a file, if it exists.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void Delete(string path) => Remove(path, () => File.Delete(path));

    /// <summary>Renames a file atomically, and replaces the target if it exists.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void Move(string source, string target) => Remove(target, () => File.Move(source, target, overwrite: true));

    private static void Remove(string path, Action remove)
    {
        // Windows cannot replace an open file.
        var handle =
            !OperatingSystem.IsWindows() && new FileInfo(path) is { Exists: true, Length: >= BytesMin }
                ? File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete)
                : null;
        try
        {
            remove();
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
