using System.Collections.Concurrent;
using System.IO.Hashing;
using System.Text;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Backups;

/// <summary>
/// Writes backups to a target, and deletes their objects (docs/design/backups.md). A list is written after its objects, and deleted before
/// them, so each list is complete whenever a node is killed. The caller has locked the target for all changes. Methods throw the target's
/// exceptions.
/// </summary>
/// <param name="copyIndexOf">Returns the current <see cref="DatabaseVersion.CopyIndex"/> of a database.</param>
/// <param name="workFolder">A directory for temporary files; created if necessary.</param>
internal sealed class BackupStore(IBackupTarget target, BackupKeys? keys, int node, Func<string, long> copyIndexOf, string workFolder)
{
    /// <summary>Each object is written again once a week, so that no backup depends on a very old file.</summary>
    private const long RenewalS = 7 * 24 * 60 * 60;

    /// <summary>Whether a node is a member of the cluster, as far as this one knows.</summary>
    public Func<int, bool> IsMember { get; init; } = _ => true;

    /// <summary>Whether this node archives its log; null if that is unknown.</summary>
    public bool? HasArchive { get; init; }

    /// <summary>
    /// Waits until the archive has an entry, or gives up if it fails. A list is published only after that, so that a check can tell an
    /// archive that has lost its end from one that merely lags.
    /// </summary>
    public Func<long, CancellationToken, Task> ArchiveAsync { get; init; } = (_, _) => Task.CompletedTask;

    /// <inheritdoc cref="BackupList.FetchAsync"/>
    public Task<BackupList> ReadAsync(BackupName name, bool isTrusted, CancellationToken cancellation) =>
        BackupList.FetchAsync(target, name, keys, isTrusted, workFolder, cancellation);

    /// <summary>
    /// Whether an object may have wrong rows although no entry has changed its database. That is so if this node has made it from a file
    /// that it has replaced since, as in a repair, which no other node knows. It is also so if the object's node was removed: that node
    /// may have been removed because its files were bad, and it can no longer say so.
    /// </summary>
    public bool IsSuspect(ListedDatabase database) =>
        database.Gap is null
        && (
            database.Node == node
                ? copyIndexOf(database.Name) is not 0 and var index && index != database.CopyIndex
                : !IsMember(database.Node)
        );

    /// <summary>
    /// Checks the objects that the next backup could share with a list. It compares the sizes of all, and reads a part of them back.
    /// Without this, one damaged object of an idle database would be passed on from list to list, until all good backups have expired.
    /// </summary>
    /// <param name="list">The timeline's newest list.</param>
    /// <param name="madeAt">The time of that list, in case it does not say when its objects were checked.</param>
    /// <param name="period">Each object is read once in this time; zero for each backup.</param>
    /// <param name="suspects">The names of objects to read in any case.</param>
    public async Task<List<DamagedObject>> FindDamageAsync(
        BackupList list,
        DateTimeOffset madeAt,
        DateTimeOffset now,
        TimeSpan period,
        IReadOnlyCollection<string> suspects,
        CancellationToken cancellation
    )
    {
        var sizes = await target.ListObjectsAsync(cancellation);
        var periodS = (long)period.TotalSeconds;
        ConcurrentBag<DamagedObject> damaged = [];
        Directory.CreateDirectory(workFolder);
        await Parallel.ForEachAsync(list.Contents, BackupObject.Transfers(cancellation), async (content, token) =>
        {
            var (owner, stored) = content;

            // After a change of the key, all objects are stored again anyway, and the old key may be gone.
            var isDue =
                list.Key == keys?.CurrentId
                && (periodS == 0 || PeriodOf(list.CheckedAt ?? madeAt, owner, periodS) != PeriodOf(now, owner, periodS));
            var reason =
                !sizes.TryGetValue(stored.Name, out var bytes) ? $"The file {stored.Name} is missing."
                : bytes is not null && stored.Bytes is not null && bytes != stored.Bytes
                    ? $"The file {stored.Name} has {bytes} bytes instead of {stored.Bytes}."
                : isDue || suspects.Contains(stored.Name) ? await ReadBackAsync(stored, token)
                : null;
            if (reason is not null)
            {
                damaged.Add(new(stored.Name, owner, reason, now));
            }
        });
        return [.. damaged.OrderBy(one => one.Owner, StringComparer.Ordinal)];
    }

    /// <summary>Writes the objects of the databases that have changed, and then the list. A database that fails gets a gap.</summary>
    /// <param name="previous">The timeline's newest list, or null.</param>
    /// <param name="check">When the objects of that list were checked, and which of them are damaged.</param>
    /// <param name="folder">An empty directory for temporary files.</param>
    /// <param name="mayPostpone">Whether to give up instead of starting a new gap, if this node has no room for a database's copy.</param>
    /// <returns>The list, and the bytes that were stored.</returns>
    /// <exception cref="BackupPostponedException">It has given up, and has stored nothing.</exception>
    public async Task<(BackupList List, long Bytes)> WriteListAsync(
        IBackupSnapshot snapshot,
        BackupName name,
        BackupList? previous,
        (DateTimeOffset At, IReadOnlyList<DamagedObject> Damaged) check,
        string folder,
        bool mayPostpone,
        CancellationToken cancellation
    )
    {
        var point = snapshot.Databases[0].Backup with { Database = DatabaseName.Main.Value, ForeignKeys = true, Origin = null };
        previous = previous?.Point.TimelineId == point.TimelineId ? previous : null;
        var backups = await target.ListAsync(cancellation);
        var oldestAt = backups.Where(backup => backup.Timeline == name.Timeline).Min(backup => (DateTimeOffset?)backup.MadeAt);
        List<DamagedObject> damaged = [.. (previous?.Damaged ?? []).Where(one => one.FoundAt > oldestAt).Concat(check.Damaged)];
        var existing = (await target.ListObjectsAsync(cancellation)).Keys.Except(damaged.Select(one => one.Object)).ToHashSet();
        var earlier = (previous?.Databases ?? []).ToDictionary(database => database.Name);
        ConcurrentDictionary<string, ListedDatabase> listed = [];
        foreach (var database in snapshot.Databases)
        {
            if (
                Find(database) is { Gap: null } old
                && database.Problem is null
                && old.Position == database.Position
                && !IsSuspect(old)
                && MayKeep(old.Object, old.Name)
            )
            {
                listed[database.Name] = old with { Origin = database.Backup.Origin };
                snapshot.Skip(database);
            }
        }

        ConcurrentDictionary<string, long> written = [];
        using var writing = new SemaphoreSlim(1);
        var mayBePublished = false;
        try
        {
            await Parallel.ForEachAsync(
                snapshot.Databases.Where(one => !listed.ContainsKey(one.Name)).ToList(),
                BackupObject.Transfers(cancellation),
                BackUpAsync
            );
            await FindEarlierAsync(snapshot, listed, backups.Where(backup => backup.Timeline == name.Timeline), existing, cancellation);
            TokenFile.Write(folder, snapshot.Tokens);
            var tokens = await StoreAsync(
                Path.Combine(folder, TokenFile.Name),
                MayKeep(previous?.Tokens, TokenFile.Name) ? previous!.Tokens : null,
                cancellation
            );
            var list = new BackupList(point, tokens, [.. snapshot.Databases.Select(database => listed[database.Name])], keys?.CurrentId)
            {
                UploadIndex = snapshot.UploadIndex,
                HasArchive = HasArchive,
                CheckedAt = check.At,
                Damaged = damaged is [] ? null : damaged,
            };
            await ArchiveAsync(point.Index, cancellation);
            if (
                (await target.ListAsync(cancellation)).Except(backups).FirstOrDefault(other => other.Timeline == name.Timeline) is { } rival
            )
            {
                // This node was paused, and has lost its lock. The other one may be deleting objects that this list names.
                throw new IOException($"Another node has made the backup {rival} in the meantime");
            }

            mayBePublished = true;
            return (list, written.Values.Sum() + await PublishAsync(list, name, cancellation));
        }
        catch (IOException e) when (!written.IsEmpty && (!mayBePublished || e is DiskFullException))
        {
            // Only a complete backup deletes unused objects. If the target is full, there would never be one.
            await target.DeleteAsync(written.Keys, cancellation);
            throw;
        }

        // A database that was created after the previous list must not inherit the object of another tenant with its name.
        ListedDatabase? Find(DatabaseVersion database) =>
            database.Creation <= previous?.Point.Index ? earlier.GetValueOrDefault(database.Name) : null;

        bool MayKeep(BackupObject? kept, string owner) =>
            kept is not null
            && existing.Contains(kept.Name)
            && (previous!.Key, previous.Point.SqliteVersion) == (keys?.CurrentId, point.SqliteVersion)
            && PeriodOf(BackupObject.OriginOf(kept.Name)!.MadeAt, owner, RenewalS) == PeriodOf(name.MadeAt, owner, RenewalS);

        async ValueTask BackUpAsync(DatabaseVersion database, CancellationToken token)
        {
            var fresh = new ListedDatabase(database.Name, database.Position, database.Backup.ForeignKeys, node, database.CopyIndex)
            {
                Origin = database.Backup.Origin,
            };
            if (database.IsLost)
            {
                listed[database.Name] = fresh with { Gap = new(point.Index, point.TimeMs, database.Problem!) { IsLost = true } };
                return;
            }

            string? path = null;
            try
            {
                path = await WriteAsync(database, token);
                listed[database.Name] = fresh with { Object = await StoreAsync(path, kept: null, token) };
            }
            catch (Exception e)
                when ((path is null ? PinnedDatabases.IsOfStorage(e) : e is DiskFullException) && !token.IsCancellationRequested)
            {
                var old = Find(database);
                var lacksRoom = path is null && e is DiskFullException or StorageFailedException { SqliteCode: SqliteErrors.Full };
                if (mayPostpone && lacksRoom && old?.Gap is null)
                {
                    throw new BackupPostponedException(database.Name, e.Message);
                }

                // Smaller databases may still fit into the target. Its other failures affect all.
                listed[database.Name] = Inherit(old, previous, existing, e.Message)
                    ?? fresh with
                    {
                        Gap = new(database.Creation > point.Index ? 0 : Math.Max(0, database.Creation - 1), TimeMs: 0, e.Message)
                        {
                            EarlierBackup = old?.Gap?.EarlierBackup,
                        },
                    };
            }
        }

        async Task<string> WriteAsync(DatabaseVersion database, CancellationToken token)
        {
            await writing.WaitAsync(token);
            try
            {
                return snapshot.Write(database, folder, token);
            }
            finally
            {
                writing.Release();
            }
        }

        async Task<BackupObject> StoreAsync(string path, BackupObject? kept, CancellationToken token)
        {
            var stored = await BackupObject.OfAsync(path, name, token);
            if (stored.Sha256 == kept?.Sha256)
            {
                return kept;
            }

            try
            {
                await using var file = File.OpenRead(path);
                written[stored.Name] = await target.WriteAsync(stored.Name, file.Length, stream => file.CopyToAsync(stream, token), token);
                return stored with { Bytes = written[stored.Name] };
            }
            finally
            {
                TemporaryFile.Delete(path);
            }
        }
    }

    /// <summary>Deletes a timeline's objects that none of its lists names.</summary>
    /// <param name="timeline">The <see cref="BackupName.Timeline"/>.</param>
    /// <returns>The entry after which these lists need the archive; <see cref="long.MaxValue"/> if there are none.</returns>
    /// <exception cref="InvalidDataException">A list cannot be read, so nothing was deleted.</exception>
    public async Task<long> PruneAsync(string? timeline, CancellationToken cancellation)
    {
        var lists = (await target.ListAsync(cancellation)).Where(backup => backup.IsList && backup.Timeline == timeline).ToList();
        if (lists is not [.., var newest])
        {
            return long.MaxValue;
        }

        // Later objects may belong to a backup that is being made, if this node was paused and has lost its lock.
        var unused = (await target.ListObjectsAsync(cancellation))
            .Keys.Where(name =>
                BackupObject.OriginOf(name) is { } origin
                && origin.Timeline == timeline
                && (origin.Index, origin.MadeAt).CompareTo((newest.Index, newest.MadeAt)) < 0
            )
            .ToHashSet();
        var oldestIndex = long.MaxValue;
        foreach (var name in lists)
        {
            var list = await ReadAsync(name, isTrusted: false, cancellation);
            unused.ExceptWith(list.Objects);
            oldestIndex = Math.Min(oldestIndex, list.OldestIndex);
        }

        await target.DeleteAsync(unused, cancellation);
        return oldestIndex;
    }

    /// <summary>Each database's period begins at another time, so that no single backup reads or writes all of them.</summary>
    private static long PeriodOf(DateTimeOffset time, string owner, long periodS) =>
        (time.ToUnixTimeSeconds() + XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(owner))) / periodS;

    /// <summary>A database of an earlier list, with a gap since its last good backup; null if it has no object that exists.</summary>
    private static ListedDatabase? Inherit(ListedDatabase? old, BackupList? list, HashSet<string> existing, string reason)
    {
        if (list is null || old?.Object is null || !existing.Contains(old.Object.Name))
        {
            return null;
        }

        var gap = old.Gap ?? new(list.Point.Index, list.Point.TimeMs, reason) { UploadIndex = list.UploadIndex };
        return old with { Gap = gap with { Reason = reason } };
    }

    /// <summary>
    /// Gives each failed database without an object the one of an older list, or else a <see cref="BackupGap.EarlierBackup"/>. The newest
    /// backup may be useless for it, and keeping only that would let its last good one expire.
    /// </summary>
    /// <param name="backups">The timeline's backups, oldest first.</param>
    /// <param name="existing">The names of the objects in the target.</param>
    private async Task FindEarlierAsync(
        IBackupSnapshot snapshot,
        ConcurrentDictionary<string, ListedDatabase> listed,
        IEnumerable<BackupName> backups,
        HashSet<string> existing,
        CancellationToken cancellation
    )
    {
        var lacking = snapshot
            .Databases.Where(one => listed[one.Name].Object is null && !one.IsLost)
            .ToDictionary(one => one.Name, one => one.Creation);
        string? unreadable = null;
        foreach (var backup in backups.Reverse().TakeWhile(_ => lacking.Count > 0))
        {
            BackupList? list;
            try
            {
                list = backup.IsList ? await ReadAsync(backup, isTrusted: true, cancellation) : null;
            }
            catch (InvalidDataException)
            {
                unreadable ??= $"{backup}";
                continue;
            }

            foreach (var (name, _) in lacking.Where(creation => list is null || list.Point.Index < creation.Value).ToList())
            {
                Keep(name, $"{backup}");
                lacking.Remove(name);
            }

            foreach (var old in list?.Databases.Where(one => lacking.ContainsKey(one.Name)) ?? [])
            {
                if (Inherit(old, list, existing, listed[old.Name].Gap!.Reason) is { } inherited)
                {
                    listed[old.Name] = inherited;
                    lacking.Remove(old.Name);
                }
            }
        }

        foreach (var name in lacking.Keys)
        {
            // A list that cannot be read is better than none, because it may only need another key.
            Keep(name, listed[name].Gap!.EarlierBackup ?? unreadable);
        }

        void Keep(string name, string? backup)
        {
            var gap = listed[name].Gap! with { EarlierBackup = backup, UploadIndex = backup is null ? 0 : null };
            listed[name] = listed[name] with { Gap = gap };
        }
    }

    /// <summary>Why an object cannot be used, or null.</summary>
    private async Task<string?> ReadBackAsync(BackupObject stored, CancellationToken cancellation)
    {
        try
        {
            return await stored.FindDamageAsync(target, workFolder, keys, cancellation);
        }
        catch (IOException e) when (e is not ObjectStoreException { IsTransient: true })
        {
            // A bad sector, a missing permission or a full disk must not stop all backups. An object that cannot be checked is replaced.
            return $"The file {stored.Name} could not be read back: {e.Message}";
        }
    }

    /// <summary>Writes a list, and withdraws it if an object is gone by now. Returns its size.</summary>
    private async Task<long> PublishAsync(BackupList list, BackupName name, CancellationToken cancellation)
    {
        var content = list.ToBytes();
        var bytes = await target.WriteAsync(
            $"{name}",
            content.Length,
            stream => stream.WriteAsync(content, cancellation).AsTask(),
            cancellation
        );
        if (list.Objects.Except((await target.ListObjectsAsync(cancellation)).Keys).FirstOrDefault() is { } missing)
        {
            await target.DeleteAsync([$"{name}"], cancellation);
            throw new IOException($"{missing} was deleted during the backup; no other program or lifecycle rule may delete objects");
        }

        return bytes;
    }
}
