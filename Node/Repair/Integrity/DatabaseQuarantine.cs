using System.Globalization;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Keeps damaged databases in a separate directory. If the cluster's file is bad, all databases are moved there, and a marker file records
/// that the node lacks them until a snapshot replaces them. A restart in between therefore neither opens the damaged files nor starts with
/// empty ones.
/// <code>
/// repairing                           "time min-index quarantine-directory * reason", one line
/// quarantine/databases-&lt;UTC time&gt;/    the damaged files, with their -wal and -shm
/// </code>
/// </summary>
internal static class DatabaseQuarantine
{
    /// <summary>File in the node's directory while its databases are being replaced.</summary>
    public const string MarkerName = "repairing";

    /// <summary>
    /// The number of directories to keep. Older ones are deleted, so that a disk that keeps damaging files does not fill up.
    /// </summary>
    private const int KeptMax = 5;

    /// <summary>The number of files to keep per database, so that one tenant's repairs do not evict other tenants' files.</summary>
    private const int KeptPerDatabaseMax = 2;

    /// <summary>The path of a new directory for damaged files.</summary>
    public static string NextFolder(NodeFolder folder, DateTimeOffset now) =>
        Path.Combine(folder.QuarantinePath, string.Create(CultureInfo.InvariantCulture, $"databases-{now:yyyyMMdd'T'HHmmss.fff'Z'}"));

    /// <summary>
    /// Records on disk that all files are being repaired. From then on, the repair is completed even if the node restarts.
    /// </summary>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <param name="minIndex">The last entry that the copy must include.</param>
    /// <returns>The health of the missing cluster's file.</returns>
    public static FileHealth Begin(NodeFolder folder, DateTimeOffset now, string reason, LogIndex minIndex)
    {
        var (quarantine, oneLine) = (NextFolder(folder, now), reason.ReplaceLineEndings(" "));
        Directory.CreateDirectory(quarantine);
        var line = $"{minIndex} {Path.GetFileName(quarantine)} * {oneLine}";
        DurableFile.Write(MarkerPath(folder), string.Create(CultureInfo.InvariantCulture, $"{now:O} {line}\n"));
        return FileHealth.Good.Condemned(oneLine, now).SetAside(quarantine, minIndex);
    }

    /// <summary>The health of the cluster's file if an earlier process has not finished its repair; otherwise null.</summary>
    public static FileHealth? Find(NodeFolder folder)
    {
        if (!File.Exists(MarkerPath(folder)))
        {
            return null;
        }

        var words = File.ReadAllText(MarkerPath(folder)).TrimEnd('\n').Split(' ', 5);
        var since = DateTimeOffset.Parse(words[0], CultureInfo.InvariantCulture);
        var minIndex = new LogIndex(long.Parse(words[1], CultureInfo.InvariantCulture));
        return FileHealth.Good.Condemned(words[4], since).SetAside(Path.Combine(folder.QuarantinePath, words[2]), minIndex);
    }

    /// <summary>Deletes the marker file, because the repair is complete.</summary>
    public static void End(NodeFolder folder)
    {
        File.Delete(MarkerPath(folder));
        FolderSync.Flush(folder.Path);
    }

    /// <summary>Deletes all but the newest directories.</summary>
    public static void DeleteOldest(NodeFolder folder)
    {
        var folders = Directory.Exists(folder.QuarantinePath) ? Directory.GetDirectories(folder.QuarantinePath, "databases-*") : [];
        foreach (var oldest in folders.OrderDescending().Skip(KeptMax))
        {
            FileRemoval.DeleteFolder(oldest);
        }
    }

    /// <summary>Deletes all but the newest of the directories that contain only the given database.</summary>
    public static void DeleteOldestOf(NodeFolder folder, string database)
    {
        var folders = Directory.Exists(folder.QuarantinePath) ? Directory.GetDirectories(folder.QuarantinePath, "databases-*") : [];
        var own = folders.Where(one =>
            Directory.GetFiles(one, "*" + DatabaseFile.Extension).SequenceEqual([DatabaseFile.PathIn(one, database)])
        );
        foreach (var oldest in own.OrderDescending().Skip(KeptPerDatabaseMax))
        {
            FileRemoval.DeleteFolder(oldest);
        }
    }

    private static string MarkerPath(NodeFolder folder) => Path.Combine(folder.Path, MarkerName);
}
