using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Storage;

namespace DistDb.Node.Upgrades;

/// <summary>
/// Adds the checksums to the databases of DistDb 0.6, when a node first starts on them (docs/design/integrity.md). The next start continues
/// after a crash or a full disk. Until then, a file without checksums works as it did before.
/// </summary>
internal sealed partial class ChecksumUpgrade(NodeFolder folder, SqliteExtensions extensions, TimeProvider time, ILogger logger)
{
    /// <summary>A file that exists while some databases may lack checksums. It saves later starts from reading all headers.</summary>
    public const string MarkerName = "adding-checksums";

    /// <summary>The file in which DistDb 0.6 listed the databases that were known to differ.</summary>
    public const string DifferencesName = "differences";

    /// <summary>The first format of a node whose databases have checksums. DistDb 0.6 would write pages without updating them.</summary>
    private const long LogFormat = 10;

    private static readonly TimeSpan _progressInterval = TimeSpan.FromSeconds(5);

    /// <summary>Rewrites the databases that need it. They must be closed.</summary>
    /// <exception cref="IOException">The disk has failed.</exception>
    /// <exception cref="RaftStorageException">The disk has failed while the log was being written.</exception>
    public void Run(RaftStorage log)
    {
        var marker = Path.Combine(folder.Path, MarkerName);
        if (log.Format < LogFormat)
        {
            RequireNoDifferences();

            // The format must change before any database does, so that DistDb 0.6 refuses this directory.
            DurableFile.Write(marker, "");
            log.RaiseFormat(LogFormat);
        }

        if (File.Exists(marker) && TryAddToAll())
        {
            File.Delete(marker);
        }
    }

    /// <summary>Refuses the upgrade if DistDb 0.6 knew a file to differ. That file has no mark, so this version would trust it.</summary>
    private void RequireNoDifferences()
    {
        var path = Path.Combine(folder.Path, DifferencesName);
        if (File.Exists(path) && File.ReadLines(path).FirstOrDefault()?.Split(' ') is [{ Length: > 0 } name, ..])
        {
            throw new IOException(
                $"DistDb 0.6 has found that the replicas of the database \"{name}\" differ, and the difference has not been resolved. "
                    + "Nothing was changed. Start all nodes with 0.6 again, and choose a copy with distdb verify --keep, or restore or "
                    + "drop the database. If other nodes have already been upgraded, start this one once with --rebuild instead."
            );
        }
    }

    private bool TryAddToAll()
    {
        FileReplacement.Recover(folder.DatabasesPath);
        var paths = Directory.GetFiles(folder.DatabasesPath, "*" + DatabaseFile.Extension).Order(StringComparer.Ordinal).ToList();
        var (totalBytes, doneBytes, failedCount) = (paths.Sum(path => new FileInfo(path).Length), 0L, 0);
        long? loggedAt = null;
        foreach (var path in paths)
        {
            var name = Path.GetFileNameWithoutExtension(path);
            if (loggedAt is not { } at || time.GetElapsedTime(at) >= _progressInterval)
            {
                var (done, total) = (DiskRoom.Format(doneBytes), DiskRoom.Format(totalBytes));
                LogProgress(done, total, name);
                loggedAt = time.GetTimestamp();
            }

            doneBytes += new FileInfo(path).Length;
            if (FileChecksums.Add(path, extensions) is { } problem)
            {
                LogNotAdded(name, problem);
                failedCount++;
            }
        }

        LogDone(paths.Count - failedCount, paths.Count);
        return failedCount == 0;
    }

    [LoggerMessage(
        EventId = 478,
        Level = LogLevel.Information,
        Message = "Adding checksums to the databases of the previous version: {Done} of {Total} are done, and \"{Database}\" is next."
    )]
    private partial void LogProgress(string done, string total, string database);

    [LoggerMessage(
        EventId = 479,
        Level = LogLevel.Warning,
        Message = "The database \"{Database}\" works, but still has no checksums. {Problem} Fix the problem; the node tries again "
            + "at its next start."
    )]
    private partial void LogNotAdded(string database, string problem);

    [LoggerMessage(EventId = 484, Level = LogLevel.Information, Message = "{Count} of {Total} database files now have checksums.")]
    private partial void LogDone(int count, int total);
}
