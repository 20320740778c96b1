namespace DistDb.Tests.Support;

/// <summary>The files that this process has open.</summary>
internal static class OpenFiles
{
    /// <summary>Counts the open files whose path begins with <paramref name="path"/>.</summary>
    public static int CountWithPrefix(string path) =>
        Directory
            .GetFiles("/proc/self/fd")
            .Count(f => new FileInfo(f).LinkTarget is { } target && target.StartsWith(path, StringComparison.Ordinal));
}
