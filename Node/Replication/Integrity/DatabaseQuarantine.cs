using System.Globalization;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Keeps damaged databases in a separate folder, and records on disk that the node lacks them until a snapshot replaces them. So a restart
/// in between neither opens the damaged files nor starts with empty ones.
/// <code>
/// repairing                           "time min-index quarantine-folder database reason", one line; the database is * for all
/// quarantine/databases-&lt;UTC time&gt;/    the damaged files, with their -wal and -shm
/// </code>
/// </summary>
internal static class DatabaseQuarantine
{
    /// <summary>File in the node's folder while its databases are being replaced.</summary>
    public const string MarkerName = "repairing";

    /// <summary>
    /// Number of folders to keep. Older ones are deleted, so that a disk that damages files again and again does not fill up.
    /// </summary>
    private const int KeptMax = 5;

    private const string All = "*";
    private const string CopySuffix = "-copy";

    /// <summary>Records a repair on disk. From here on it is completed, even after a restart.</summary>
    /// <param name="folder">The node's folder.</param>
    /// <param name="now">The time.</param>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <param name="minIndex">The last entry that the copy must include.</param>
    /// <param name="database">The damaged database; null for all. With the cluster's file, which lists them, all are replaced.</param>
    public static RepairTask Begin(NodeFolder folder, DateTimeOffset now, string reason, LogIndex minIndex, string? database = null)
    {
        database = database == DatabaseName.Cluster ? null : database;
        Directory.CreateDirectory(folder.QuarantinePath);
        var name = string.Create(CultureInfo.InvariantCulture, $"databases-{now:yyyyMMdd'T'HHmmss.fff'Z'}");
        var task = new RepairTask(reason.ReplaceLineEndings(" "), minIndex, now, Path.Combine(folder.QuarantinePath, name), database);
        Write(folder, task);
        DeleteOldest(folder);
        return task;
    }

    /// <summary>The unfinished repair of an earlier process, or null.</summary>
    public static RepairTask? Find(NodeFolder folder)
    {
        if (!File.Exists(MarkerPath(folder)))
        {
            return null;
        }

        var words = File.ReadAllText(MarkerPath(folder)).TrimEnd('\n').Split(' ', 5);
        return new(
            words[4],
            new(long.Parse(words[1], CultureInfo.InvariantCulture)),
            DateTimeOffset.Parse(words[0], CultureInfo.InvariantCulture),
            Path.Combine(folder.QuarantinePath, words[2]),
            words[3] == All ? null : words[3]
        );
    }

    /// <summary>
    /// Records on disk that the copy of a single database is about to be put in place, so that this node does not vote on its entries. If
    /// a crash repeats the repair, the copy is moved to another folder than the damaged file.
    /// </summary>
    /// <param name="index">The last entry that the copy includes.</param>
    public static void NoteCopied(NodeFolder folder, RepairTask task, LogIndex index)
    {
        DurableFile.Write(CopiedPath(folder), LogIndex.Max(index, FindCopied(folder)).Value.ToString(CultureInfo.InvariantCulture));
        if (!task.QuarantineFolder.EndsWith(CopySuffix, StringComparison.Ordinal))
        {
            Write(folder, task with { QuarantineFolder = task.QuarantineFolder + CopySuffix });
        }
    }

    /// <summary>The last entry that a copy of a single database has included; zero if there was none.</summary>
    public static LogIndex FindCopied(NodeFolder folder) =>
        new(File.Exists(CopiedPath(folder)) ? long.Parse(File.ReadAllText(CopiedPath(folder)), CultureInfo.InvariantCulture) : 0);

    /// <summary>The repair is complete.</summary>
    public static void End(NodeFolder folder)
    {
        File.Delete(MarkerPath(folder));
        FolderSync.Flush(folder.Path);
    }

    private static void Write(NodeFolder folder, RepairTask task) =>
        DurableFile.Write(
            MarkerPath(folder),
            string.Create(
                CultureInfo.InvariantCulture,
                $"{task.Since:O} {task.MinIndex.Value} {Path.GetFileName(task.QuarantineFolder)} {task.Database ?? All} {task.Reason}\n"
            )
        );

    private static void DeleteOldest(NodeFolder folder)
    {
        foreach (var oldest in Directory.GetDirectories(folder.QuarantinePath, "databases-*").OrderDescending().Skip(KeptMax - 1))
        {
            FileRemoval.DeleteFolder(oldest);
        }
    }

    /// <summary>Next to the databases, so that it is replaced with them.</summary>
    private static string CopiedPath(NodeFolder folder) => Path.Combine(folder.DatabasesPath, "copied-index");

    private static string MarkerPath(NodeFolder folder) => Path.Combine(folder.Path, MarkerName);
}
