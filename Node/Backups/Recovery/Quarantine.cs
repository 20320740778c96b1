using System.Globalization;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Storage;
using DistDb.Node.Upgrades;

namespace DistDb.Node.Backups.Recovery;

/// <summary>
/// Moves a stopped node's files to a separate directory. The node then starts as a new one, with an empty log that has another id, and
/// copies all data from its peers. Nothing is deleted: operators can analyze the files and delete the directory later.
/// <code>
/// quarantine/&lt;UTC time&gt;/   raft.db*, databases/*, snapshots/*
/// quarantine/unfinished    the name of that directory, while files are being moved to it
/// </code>
/// </summary>
internal static class Quarantine
{
    /// <summary>
    /// Whether an earlier call was interrupted. Some files are then still in their old place, and the node must not be started before
    /// <see cref="SetAside"/> has completed.
    /// </summary>
    public static bool IsUnfinished(NodeFolder folder) => File.Exists(MarkerPath(folder));

    /// <summary>Moves the files, or the remaining ones after a crash. Everything is on disk when this returns.</summary>
    /// <param name="folder">The directory of a stopped node.</param>
    /// <param name="now">The current time, which becomes the name of the new directory.</param>
    /// <returns>The new directory, or null if there was nothing to move.</returns>
    /// <exception cref="NodeLockedException">The node is running.</exception>
    /// <exception cref="IOException">A file cannot be moved; call this again after the cause is removed.</exception>
    /// <exception cref="UnauthorizedAccessException">A file cannot be moved.</exception>
    public static string? SetAside(NodeFolder folder, DateTimeOffset now)
    {
        using var held = NodeLock.Acquire(folder.Path);
        string target;
        if (IsUnfinished(folder))
        {
            target = Path.Combine(folder.QuarantinePath, File.ReadAllText(MarkerPath(folder)).Trim());
        }
        else if (Files(folder).Any())
        {
            target = Begin(folder, now);
        }
        else
        {
            return null;
        }

        // Each move is atomic and can be resumed after a crash, so the order does not matter.
        string[] parts = ["", .. FoldersWithin];
        foreach (var part in parts)
        {
            Directory.CreateDirectory(Path.Combine(target, part));
        }

        FolderSync.Flush(folder.QuarantinePath);
        HashSet<string> foldersWithin = [];
        foreach (var file in Files(folder).ToList())
        {
            var place = Path.Combine(target, Path.GetRelativePath(folder.Path, file));
            if (foldersWithin.Add(Path.GetDirectoryName(place)!))
            {
                Directory.CreateDirectory(Path.GetDirectoryName(place)!);
            }

            HostSystem.Current.Remove(() => File.Move(file, place));
        }

        foreach (var within in foldersWithin)
        {
            FolderSync.Flush(within);
        }

        // Directories of snapshots that were being sent or received. They are empty now.
        foreach (var left in FoldersWithin.SelectMany(f => Directory.GetDirectories(Path.Combine(folder.Path, f))))
        {
            FileRemoval.DeleteFolder(left);
        }

        foreach (var part in parts)
        {
            FolderSync.Flush(Path.Combine(target, part));
            FolderSync.Flush(Path.Combine(folder.Path, part));
        }

        File.Delete(MarkerPath(folder));
        FolderSync.Flush(folder.QuarantinePath);
        return target;
    }

    private static IEnumerable<string> FoldersWithin => ["databases", "snapshots"];

    /// <summary>Creates the marker, and returns the new directory. From now on, the next start completes the move.</summary>
    /// <exception cref="IOException">The marker cannot be written.</exception>
    public static string Begin(NodeFolder folder, DateTimeOffset now)
    {
        Directory.CreateDirectory(folder.QuarantinePath);
        FolderSync.Flush(folder.Path);
        var name = now.UtcDateTime.ToString("yyyy-MM-dd'T'HHmmss.fff'Z'", CultureInfo.InvariantCulture);
        DurableFile.Write(MarkerPath(folder), name + "\n");
        return Path.Combine(folder.QuarantinePath, name);
    }

    /// <summary>The files that contain the node's state.</summary>
    private static IEnumerable<string> Files(NodeFolder folder) =>
        Directory
            .EnumerateFiles(folder.Path, Path.GetFileName(folder.RaftLogPath) + "*")
            .Concat(Directory.EnumerateFiles(folder.Path, DatabaseQuarantine.MarkerName))
            .Concat(Directory.EnumerateFiles(folder.Path, CopyRecords.FileName))
            .Concat(Directory.EnumerateFiles(folder.Path, ChecksumUpgrade.DifferencesName))
            .Concat(
                FoldersWithin.SelectMany(f => Directory.EnumerateFiles(Path.Combine(folder.Path, f), "*", SearchOption.AllDirectories))
            );

    private static string MarkerPath(NodeFolder folder) => Path.Combine(folder.QuarantinePath, "unfinished");
}
