using System.Globalization;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Records the log entry up to which all databases of a folder are on disk, so that a start must examine only those that changed later. The
/// file itself is not synced: if it is lost, old or truncated, the number is lower, which only costs time.
/// </summary>
internal static class SyncedIndexFile
{
    /// <summary>Its name in the folder.</summary>
    public const string Name = "synced-index";

    /// <exception cref="IOException">It cannot be written.</exception>
    public static void Write(string folder, long index) =>
        File.WriteAllText(Path.Combine(folder, Name), index.ToString(CultureInfo.InvariantCulture));

    /// <summary>The entry; 0 if it is unknown.</summary>
    /// <exception cref="IOException">It cannot be read.</exception>
    public static long Read(string folder) =>
        Path.Combine(folder, Name) is var path
        && File.Exists(path)
        && long.TryParse(File.ReadAllText(path), NumberStyles.None, CultureInfo.InvariantCulture, out var index)
            ? index
            : 0;
}
