using DistDb.Node.Commands;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Backups;

/// <summary>Makes one scheduled backup of all databases, and then deletes the backups that have expired.</summary>
/// <param name="store">Writes to the target.</param>
/// <param name="pin">Takes a snapshot of all databases, like <see cref="DatabaseBackups.PinAsync"/>.</param>
/// <param name="workFolder">A directory for temporary files; created if necessary.</param>
/// <param name="time">The time of day must be the cluster's agreed time, because it decides which backups are deleted.</param>
internal sealed partial class BackupMaker(
    BackupScheduleOptions options,
    IBackupTarget target,
    BackupStore store,
    BackupWatch watch,
    Func<CancellationToken, Task<(IBackupSnapshot? Snapshot, Failure? Failure)>> pin,
    string workFolder,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>Deletes a timeline's archived log before an entry; null to keep it.</summary>
    public Func<Guid, long, CancellationToken, Task>? PruneArchive { get; init; }

    /// <summary>Makes the backup. The caller has the target's lock, and the watch has looked at the target since.</summary>
    /// <returns>False if the timeline has just changed, or is about to.</returns>
    /// <exception cref="BackupPostponedException">A copy had no room, and <paramref name="mayPostpone"/> is set.</exception>
    /// <exception cref="IOException">The target or the disk has failed, or the databases cannot be read.</exception>
    public async Task<bool> TryMakeAsync(bool mayPostpone, CancellationToken cancellationToken)
    {
        var folder = Path.Combine(workFolder, Guid.NewGuid().ToString("n"));
        try
        {
            // Before the snapshot, which keeps write-ahead logs growing while it is open.
            var (suspects, checkedAt) = (watch.Suspects, time.GetUtcNow());
            var damaged = watch.List is ({ } listName, { } previous)
                ? await store.FindDamageAsync(
                    previous,
                    listName.MadeAt,
                    checkedAt,
                    options.VerificationPeriod,
                    [.. suspects],
                    cancellationToken
                )
                : [];
            Directory.CreateDirectory(folder);
            var (snapshot, failure) = await pin(cancellationToken);
            using var pinned = snapshot;
            if (snapshot is null)
            {
                throw new IOException(failure!.Detail);
            }

            // A restore relies on the name's time, so it must not be before the last entry's, even if this node's clock is slow.
            var name = BackupName.Of(snapshot.Databases[0].Backup) with { IsList = true };
            name = time.GetUtcNow() is var now && now > name.MadeAt ? name with { MadeAt = now } : name;
            if (!watch.Looked.IsCompared)
            {
                // The snapshot shows that this node has caught up, so the comparison can be completed now.
                await watch.FindNewestAsync(cancellationToken);
            }

            if (snapshot.Databases[0].Backup.Timeline is not { } timeline || watch.Looked != (timeline.Id, true))
            {
                return false;
            }

            BackupList list;
            long bytes;
            try
            {
                (list, bytes) = await store.WriteListAsync(
                    snapshot,
                    name,
                    watch.List.Content,
                    (checkedAt, damaged),
                    folder,
                    mayPostpone,
                    cancellationToken
                );
            }
            catch (Exception e) when (DiskFullException.Find(e) is not null && watch.List.Content is { } last)
            {
                // If the operator has lowered the limit to make room, no successful backup would ever delete the surplus. Age must not
                // count here, or repeated failures would use up the history without adding to it.
                await DeleteOldAsync(timeline, last, options with { KeptAge = null }, cancellationToken);
                throw;
            }

            damaged.ForEach(one => LogDamaged(one.Owner, one.Reason));
            LogRemovedNodes(list);
            watch.NoteMade(name, suspects);
            var failed = list.Databases.Where(database => database.Gap is not null).ToList();
            failed.ForEach(database => LogGap(database.Name, database.Gap!.Reason.TrimEnd('.')));
            var path = BackupSource.LocationIn(target.Name, name);
            LogMade(snapshot.Databases.Count - failed.Count, path, bytes, name.Index);
            await DeleteOldAsync(timeline, list, options, cancellationToken);
            return true;
        }
        finally
        {
            DeleteWork(folder);
        }
    }

    /// <summary>Logs which objects a new list has replaced because their nodes were removed from the cluster.</summary>
    private void LogRemovedNodes(BackupList list)
    {
        var orphans = (watch.List.Content?.Databases ?? []).Where(old => old.Gap is null && !store.IsMember(old.Node));
        foreach (var ofNode in orphans.IntersectBy(list.Databases.Select(one => one.Name), old => old.Name).GroupBy(old => old.Node))
        {
            var names = NameList.Abbreviate([.. ofNode.Select(old => old.Name)]);
            LogRemovedNode(ofNode.Key, names);
        }
    }

    private void DeleteWork(string folder)
    {
        try
        {
            TemporaryFile.DeleteFolder(folder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogWorkNotDeleted(folder, e.Message.TrimEnd('.'));
        }
    }

    /// <summary>Deletes the backups that have expired, and the archive before the others.</summary>
    /// <param name="newest">The timeline's newest backup. The earlier ones that fill its gaps are kept.</param>
    private async Task DeleteOldAsync(
        Timeline timeline,
        BackupList newest,
        BackupScheduleOptions limits,
        CancellationToken cancellationToken
    )
    {
        var gaps = newest.Databases.Where(database => database.Gap is not null).Select(database => database.Gap!).ToList();
        var needed = gaps.Select(gap => gap.EarlierBackup).ToHashSet();

        // While the cluster lacks a database, the backups of its ancestors are the only ones that can bring it back.
        timeline = gaps.Exists(gap => gap.IsLost) ? timeline with { Branch = null } : timeline;
        try
        {
            // If this node was paused since it got the lock, deleting is still safe: the others have already deleted the same backups.
            var backups = BackupRetention.FindOwned(await watch.ListAsync(cancellationToken), timeline, options, time.GetUtcNow());
            var expired = BackupRetention.FindExpired(backups, limits, time.GetUtcNow(), b => needed.Contains($"{b}"));
            await target.DeleteAsync(expired.Select(b => $"{b}"), cancellationToken);
            var neededAfter = await store.PruneAsync(timeline.ShortId, cancellationToken);
            if (PruneArchive is not null && backups.Count > 1)
            {
                // Count the backups that were just deleted, too: a tar archive does not say which earlier entries an upload needs.
                await PruneArchive(timeline.Id, Math.Min(neededAfter, backups.Min(b => b.Index)), cancellationToken);
            }

            foreach (var other in expired.Select(b => b.Timeline).Except([timeline.ShortId]))
            {
                _ = await store.PruneAsync(other, cancellationToken);
            }
        }
        catch (Exception e) when (e is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            LogNotDeleted(target.Name, e.Message.TrimEnd('.'));
        }
    }

    [LoggerMessage(
        EventId = 801,
        Level = LogLevel.Information,
        Message = "Backed up {Count} databases to {Path}: {Bytes} bytes stored, as of entry {Index}."
    )]
    private partial void LogMade(int count, string path, long bytes, long index);

    [LoggerMessage(
        EventId = 803,
        Level = LogLevel.Warning,
        Message = "Old backups in {Target} or their archived log could not be deleted: {Reason}. The next backup will retry."
    )]
    private partial void LogNotDeleted(string target, string reason);

    [LoggerMessage(
        EventId = 805,
        Level = LogLevel.Warning,
        Message = "Temporary backup files in {Folder} could not be deleted: {Reason}. They will be deleted at the next start of the node."
    )]
    private partial void LogWorkNotDeleted(string folder, string reason);

    [LoggerMessage(
        EventId = 806,
        Level = LogLevel.Warning,
        Message = "The database {Database} was not backed up: {Reason}. Its last good backup and the archive since then are kept."
    )]
    private partial void LogGap(string database, string reason);

    [LoggerMessage(
        EventId = 809,
        Level = LogLevel.Warning,
        Message = "The stored backup of {Owner} was damaged, so the new backup does not use it. {Reason} Check the storage of the "
            + "backups, and run distdb backup --check to see which earlier points can still be restored."
    )]
    private partial void LogDamaged(string owner, string reason);

    [LoggerMessage(
        EventId = 800,
        Level = LogLevel.Information,
        Message = "Node {Node} is no longer a member, so the databases that it had backed up were stored again: {Databases}."
    )]
    private partial void LogRemovedNode(int node, string databases);
}
