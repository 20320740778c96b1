using System.Globalization;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Restores a database to a point in time, from an earlier backup and the archived entries after it. Does not need a running node.
/// </summary>
internal static class PointInTime
{
    /// <summary>Restores a database to a new file.</summary>
    /// <param name="backupPath">A backup of the database; not modified.</param>
    /// <param name="archiveFolders">The log archives of nodes of the same cluster; directories, or locations in object
    /// stores.</param>
    /// <param name="outputPath">The file to create; must not exist. It is a normal backup, which can be used for <c>POST /restore</c> or as
    /// the start of another restore.</param>
    /// <param name="extensions">The extensions that the nodes had loaded.</param>
    /// <param name="keys">The keys for an encrypted archive, or null.</param>
    /// <param name="progress">Receives the finished and the total work; may be null.</param>
    /// <param name="cancellationToken">Cancels the operation between two entries.</param>
    /// <exception cref="PointInTimeException">The database cannot be restored; nothing was written.</exception>
    /// <exception cref="IOException">A temporary file cannot be written; nothing was written.</exception>
    /// <exception cref="OperationCanceledException">Cancelled; nothing was written.</exception>
    public static PointInTimeReport Rebuild(
        string backupPath,
        IReadOnlyList<string> archiveFolders,
        PointInTimeTarget target,
        string outputPath,
        SqliteExtensions extensions,
        BackupKeys? keys,
        Action<long, long?>? progress,
        CancellationToken cancellationToken
    )
    {
        SqliteLibrary.Initialize();
        var backup = ReadBackup(backupPath);
        if (File.Exists(outputPath))
        {
            throw new PointInTimeException($"The file {outputPath} already exists. Choose another name.");
        }

        RequireEarlier(backup, target);
        var work = NewFolderBeside(outputPath);
        using var downloads = new ArchiveDownloads(work, keys, cancellationToken);
        using var spool = new EntrySpool(Path.Combine(work, "entries"));
        var log = ArchivedLog.Open(archiveFolders, LogOf(backup, target), downloads);
        var plan = ArchivePlan.Make(log, backup, target, name => name == backup.Database, spool, tokens: null, cancellationToken);
        var total = plan.Index - backup.Index;
        var result = Rebuild(backupPath, log, plan, outputPath, extensions, done => progress?.Invoke(done, total), cancellationToken);
        return new([result], [.. log.Warnings]) { Point = plan.Describe(backup) };
    }

    /// <summary>
    /// Rolls the backups of all databases forward to the same entry. Adds the databases that were created until then, and deletes those
    /// that were dropped. If one of all databases cannot be rolled forward, its file is deleted too, and the others continue.
    /// A <see cref="TokenFile"/> in the directory is rolled forward too.
    /// </summary>
    /// <param name="folder">The backups, each as <c>&lt;database&gt;.db</c>.</param>
    /// <param name="main">Their entry. A database whose last backups have failed has an earlier one.</param>
    /// <param name="only">The only database to roll forward, or null for all. It is an error if it was dropped.</param>
    /// <param name="isLost">Selects the databases whose files are lacking. They must not be taken for new, empty ones.</param>
    /// <param name="archives">The log archives; directories, or locations in object stores.</param>
    /// <param name="extensions">The extensions that the nodes had loaded.</param>
    /// <param name="keys">The keys for an encrypted archive, or null.</param>
    /// <param name="progress">Receives the finished and the total work; may be null.</param>
    /// <param name="cancellationToken">Cancels the operation between two entries.</param>
    /// <exception cref="PointInTimeException">The archive, the disk or the only database failed. The files must not be used.</exception>
    /// <exception cref="IOException">A file cannot be read or written. The files must not be used.</exception>
    /// <exception cref="InvalidDataException">The <see cref="TokenFile"/> is invalid.</exception>
    internal static PointInTimeReport RollForward(
        string folder,
        BackupDescription main,
        string? only,
        Func<string, bool> isLost,
        IReadOnlyList<string> archives,
        PointInTimeTarget target,
        SqliteExtensions extensions,
        BackupKeys? keys,
        Action<long, long?>? progress,
        CancellationToken cancellationToken
    )
    {
        RequireEarlier(main, target);
        var draft = Path.Combine(folder, "draft");
        var work = NewFolderBeside(draft);
        using var downloads = new ArchiveDownloads(work, keys, cancellationToken);
        using var spool = new EntrySpool(Path.Combine(work, "entries"));
        var log = ArchivedLog.Open(archives, LogOf(main, target), downloads);
        var plan = ArchivePlan.Make(log, main, target, Includes, spool, TokenFile.Read(folder), cancellationToken);
        if (plan.Tokens is { } tokens)
        {
            TokenFile.Write(folder, tokens);
        }

        foreach (
            var (name, (foreignKeys, origin)) in plan.Added.Where(a => Includes(a.Key) && !File.Exists(DatabaseFile.PathIn(folder, a.Key)))
        )
        {
            // A new database starts from an empty backup.
            BackupFile.Write(
                draft,
                DatabaseFile.PathIn(folder, name),
                main with
                {
                    Database = name,
                    ForeignKeys = foreignKeys,
                    Origin = origin,
                },
                extensions,
                cancellation: cancellationToken
            );
        }

        foreach (var name in plan.Dropped.Where(name => name != only))
        {
            File.Delete(DatabaseFile.PathIn(folder, name));
        }

        List<PointInTimeResult> results = [];
        List<(string, string)> failures = [];
        var paths = Directory.GetFiles(folder, "*.db").Where(p => Includes(Path.GetFileNameWithoutExtension(p))).ToList();
        var entryCount = plan.Index - main.Index;
        foreach (var (number, path) in paths.Order(StringComparer.Ordinal).Index())
        {
            try
            {
                var start = ReadBackup(path);
                using var own = start.Index < main.Index ? new EntrySpool(Path.Combine(work, $"entries-{number}")) : null;
                var entries = own is null
                    ? plan
                    : ArchivePlan.Make(
                        log,
                        start,
                        PointInTimeTarget.At(plan.Index),
                        name => name == start.Database,
                        own,
                        tokens: null,
                        cancellationToken
                    );
                results.Add(Rebuild(path, log, entries, draft, extensions, Report, cancellationToken));
                FileRemoval.Replace(draft, path);
            }
            catch (PointInTimeException e) when (only is null && !IsOfMachine(e.InnerException))
            {
                failures.Add((Path.GetFileNameWithoutExtension(path), e.Message));
                File.Delete(path);
            }

            void Report(long done) => progress?.Invoke((number * entryCount) + done, paths.Count * entryCount);
        }

        return new(results, [.. log.Warnings]) { Failures = failures, Point = plan.Describe(main) };

        bool Includes(string name) => name == (only ?? name) && !isLost(name);
    }

    /// <summary>Whether a failure is not caused by the database, so that another attempt may restore it.</summary>
    private static bool IsOfMachine(Exception? cause) =>
        cause is IOException or UnauthorizedAccessException or StorageFailedException { IsDamage: false };

    /// <summary>The timelines whose log leads from a backup towards a target.</summary>
    private static IReadOnlyList<TimelinePart> LogOf(BackupDescription backup, PointInTimeTarget target)
    {
        var own = backup.Timeline ?? throw new PointInTimeException("The backup names no timeline.");
        var wanted = target.Timeline ?? own;
        return wanted.Contains(own.Id, backup.Index)
            ? wanted.LogOf(own.Id)
            : throw new PointInTimeException(
                $"The backup was made at {Describe(backup.Index, backup.TimeMs)} on the timeline {own}, which is not a part of the "
                    + $"timeline {wanted}. Use another backup, or follow the backup's own timeline with --timeline {own}."
            );
    }

    private static void RequireEarlier(BackupDescription backup, PointInTimeTarget target)
    {
        if (target.Index < backup.Index || target.TimeMs < backup.TimeMs)
        {
            throw new PointInTimeException(
                $"The backup was made at {Describe(backup.Index, backup.TimeMs)}, which is after {target}. Use an older backup."
            );
        }
    }

    private static string NewFolderBeside(string path)
    {
        var folder = Path.Combine(Path.GetDirectoryName(Path.GetFullPath(path))!, $".distdb-{Guid.NewGuid():n}");
        PrivateFiles.CreateFolder(folder);
        return folder;
    }

    /// <summary>Replays a plan on one database. Reports how many entries of the log it has passed since the backup.</summary>
    private static PointInTimeResult Rebuild(
        string backupPath,
        ArchivedLog log,
        ArchivePlan plan,
        string outputPath,
        SqliteExtensions extensions,
        Action<long> progress,
        CancellationToken cancellationToken
    )
    {
        var backup = ReadBackup(backupPath);
        var folder = NewFolderBeside(outputPath);
        try
        {
            long entryCount;
            bool foreignKeys;
            DatabaseOrigin? origin;
            var path = Path.Combine(folder, "database");
            using (var replay = ArchiveReplay.Begin(backupPath, backup, plan.Timeline, path, plan.StagingOf(backup.Database), extensions))
            {
                foreach (var archived in plan.Read(backup.Database))
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    replay.Apply(archived);
                    progress(Math.Max(0, archived.Entry.Index.Value - backup.Index));
                }

                replay.End(plan.Index);
                (entryCount, foreignKeys, origin) = (replay.EntryCount, replay.ForeignKeys, replay.Origin);
            }

            var made = Path.Combine(folder, "made");
            BackupFile.Write(
                path,
                made,
                plan.Describe(backup) with
                {
                    ForeignKeys = foreignKeys,
                    Origin = origin,
                },
                extensions,
                cancellation: cancellationToken
            );
            DurableFile.Flush(made);
            File.Move(made, outputPath);
            return new(
                backup.Database,
                plan.Index,
                plan.TimeMs,
                backup.Index,
                entryCount,
                foreignKeys,
                log.SqliteFingerprints.Any(f => SqliteLibrary.Find(f) is null)
            )
            {
                TimelineId = plan.Timeline.Id,
            };
        }
        catch (Exception e)
            when (e is StorageFailedException or IOException or UnauthorizedAccessException or SqliteException or InvalidDataException)
        {
            // The message of a damaged file advises an operator to restart a node, and no node has this file.
            var cause = e is StorageFailedException { IsDamage: true } damage
                ? $"its backup is damaged ({damage.Reason}). Use an earlier backup."
                : e.Message;
            throw new PointInTimeException($"The database could not be rebuilt: {cause}", e);
        }
        catch (ReplayMismatchException e)
        {
            var other = log.SqliteFingerprints.FirstOrDefault(f => SqliteLibrary.Find(f) is null) is { } fingerprint
                ? $" The entries were executed by another SQLite version ({fingerprint}), which may be the cause. Try "
                    + "again with the DistDb version that the nodes used."
                : " The backup does not match the cluster's data, or the write is not deterministic. "
                    + "Use a later backup. If the nodes had extensions, add --extensions.";
            throw new PointInTimeException(
                $"Entry {e.Entry} had a different result than in the cluster. {e.Message}{other} Points up to "
                    + $"entry {e.Entry - 1} can be restored.",
                e
            );
        }
        finally
        {
            FileRemoval.DeleteFolder(folder);
        }
    }

    /// <summary>Formats an entry and its time for messages.</summary>
    internal static string Describe(long index, long timeMs) =>
        string.Create(CultureInfo.InvariantCulture, $"entry {index} of {PointInTimeTarget.Describe(timeMs)}");

    private static BackupDescription ReadBackup(string path)
    {
        if (!File.Exists(path))
        {
            throw new PointInTimeException($"The file {path} does not exist.");
        }

        var backup = BackupFile.Describe(path);
        return backup is not { TimelineId: not null }
                ? throw new PointInTimeException(
                    $"{path} does not contain the timeline and log index that are required to roll it forward. "
                        + "Use an unmodified DistDb backup of a single database."
                )
            : backup.Database == DatabaseName.HistoryQuery.Value
                ? throw new PointInTimeException($"The database \"{backup.Database}\" is read-only and cannot be restored.")
            : backup;
    }
}
