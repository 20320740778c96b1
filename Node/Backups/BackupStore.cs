using System.Collections.Concurrent;
using System.IO.Hashing;
using System.Text;
using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Disk;
using DistDb.Node.Encryption;
using DistDb.Node.Replication.Transfers;

namespace DistDb.Node.Backups;

/// <summary>
/// Writes backups to a target, and deletes their objects (ADR 50). A list is written after its objects, and deleted before them, so each
/// list is complete whenever a node is killed. The caller has locked the target for all changes. Methods throw the target's exceptions.
/// </summary>
/// <param name="keys">The keys of the target, or null.</param>
/// <param name="node">The id of this node.</param>
/// <param name="copyIndexOf">Returns the current <see cref="DatabaseVersion.CopyIndex"/> of a database.</param>
/// <param name="workFolder">A folder for temporary files; created if necessary.</param>
internal sealed class BackupStore(IBackupTarget target, BackupKeys? keys, int node, Func<string, long> copyIndexOf, string workFolder)
{
    /// <summary>
    /// Each object is written again once a week, so that a damaged one does not spoil all backups of its database for long.
    /// </summary>
    private const long RenewalS = 7 * 24 * 60 * 60;

    /// <summary>Reads a list.</summary>
    /// <param name="isTrusted">Whether its objects will be used. Then it must be encrypted if the keys demand that.</param>
    /// <exception cref="InvalidDataException">It is missing or damaged, or its key is missing.</exception>
    public async Task<BackupList> ReadAsync(BackupName name, bool isTrusted, CancellationToken cancellation)
    {
        var plain = Path.Combine(Directory.CreateDirectory(workFolder).FullName, Guid.NewGuid().ToString("n"));
        var download = plain + ".download";
        try
        {
            var stored = await target.FetchAsync($"{name}", download, cancellation) ?? throw new InvalidDataException("It is missing.");
            var path = EncryptedFile.Decrypt(stored, plain, isTrusted || EncryptedFile.HasSignature(stored) ? keys : null, cancellation);
            return BackupList.Read(path) ?? throw new InvalidDataException("It is damaged.");
        }
        catch (InvalidDataException e)
        {
            throw new InvalidDataException($"{name} cannot be read. {e.Message}", e);
        }
        finally
        {
            File.Delete(download);
            File.Delete(plain);
        }
    }

    /// <summary>
    /// Whether this node has made an object from a file that it has replaced since, as in a repair. The object may then have wrong rows
    /// although no entry has changed its database, and no other node knows that.
    /// </summary>
    public bool IsSuspect(ListedDatabase database) =>
        database.Gap is null && database.Node == node && copyIndexOf(database.Name) is not 0 and var index && index != database.CopyIndex;

    /// <summary>Writes the objects of the databases that have changed, and then the list. A database that fails gets a gap.</summary>
    /// <param name="previous">The cluster's newest list, or null.</param>
    /// <param name="folder">An empty folder for temporary files.</param>
    /// <returns>The list, and the bytes that were stored.</returns>
    public async Task<(BackupList List, long Bytes)> WriteListAsync(
        IBackupSnapshot snapshot,
        BackupName name,
        BackupList? previous,
        string folder,
        CancellationToken cancellation
    )
    {
        var point = snapshot.Databases[0].Backup with { Database = DatabaseName.Main.Value, ForeignKeys = true };
        var (backups, existing) = (await target.ListAsync(cancellation), (await target.ListObjectsAsync(cancellation)).ToHashSet());
        var earlier = (previous?.Point.ClusterId == point.ClusterId ? previous!.Databases : []).ToDictionary(database => database.Name);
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
                listed[database.Name] = old;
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
            await FindEarlierAsync(snapshot, listed, backups.Where(backup => backup.Cluster == name.Cluster), existing, cancellation);
            TokenFile.Write(folder, snapshot.Tokens);
            var tokens = await StoreAsync(
                Path.Combine(folder, TokenFile.Name),
                MayKeep(previous?.Tokens, TokenFile.Name) ? previous!.Tokens : null,
                cancellation
            );
            var list = new BackupList(point, tokens, [.. snapshot.Databases.Select(database => listed[database.Name])], keys?.CurrentId)
            {
                UploadIndex = snapshot.UploadIndex,
            };
            if ((await target.ListAsync(cancellation)).Except(backups).FirstOrDefault(other => other.Cluster == name.Cluster) is { } rival)
            {
                // This node was paused, and has lost its lock. The other one may be deleting objects that this list names.
                throw new IOException($"Another node has made the backup {rival} meanwhile");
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
            && WeekOf(BackupObject.OriginOf(kept.Name)!, owner) == WeekOf(name, owner);

        async ValueTask BackUpAsync(DatabaseVersion database, CancellationToken token)
        {
            var fresh = new ListedDatabase(database.Name, database.Position, database.Backup.ForeignKeys, node, database.CopyIndex);
            string? path = null;
            try
            {
                path = await WriteAsync(database, token);
                listed[database.Name] = fresh with { Object = await StoreAsync(path, kept: null, token) };
            }
            catch (Exception e)
                when ((path is null ? PinnedDatabases.IsOfStorage(e) : e is DiskFullException) && !token.IsCancellationRequested)
            {
                // Smaller databases may still fit into the target. Its other failures affect all.
                var old = Find(database);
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

            await using var file = new FileStream(path, new FileStreamOptions { Options = FileOptions.DeleteOnClose });
            written[stored.Name] = await target.WriteAsync(stored.Name, file.Length, stream => file.CopyToAsync(stream, token), token);
            return stored;
        }
    }

    /// <summary>Deletes a cluster's objects that none of its lists names.</summary>
    /// <param name="cluster">The <see cref="BackupName.Cluster"/>.</param>
    /// <returns>The entry after which these lists need the archive; <see cref="long.MaxValue"/> if there are none.</returns>
    /// <exception cref="InvalidDataException">A list cannot be read, so nothing was deleted.</exception>
    public async Task<long> PruneAsync(string? cluster, CancellationToken cancellation)
    {
        var lists = (await target.ListAsync(cancellation)).Where(backup => backup.IsList && backup.Cluster == cluster).ToList();
        if (lists is not [.., var newest])
        {
            return long.MaxValue;
        }

        // Later objects may belong to a backup that is being made, if this node was paused and has lost its lock.
        var unused = (await target.ListObjectsAsync(cancellation))
            .Where(name =>
                BackupObject.OriginOf(name) is { } origin
                && origin.Cluster == cluster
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

    /// <summary>Each database's week begins at another time, so that no backup writes all of them.</summary>
    private static long WeekOf(BackupName backup, string owner) =>
        (backup.MadeAt.ToUnixTimeSeconds() + XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(owner))) / RenewalS;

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
    /// <param name="backups">The cluster's backups, oldest first.</param>
    /// <param name="existing">The names of the objects in the target.</param>
    private async Task FindEarlierAsync(
        IBackupSnapshot snapshot,
        ConcurrentDictionary<string, ListedDatabase> listed,
        IEnumerable<BackupName> backups,
        HashSet<string> existing,
        CancellationToken cancellation
    )
    {
        var lacking = snapshot.Databases.Where(one => listed[one.Name].Object is null).ToDictionary(one => one.Name, one => one.Creation);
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
        if (list.Objects.Except(await target.ListObjectsAsync(cancellation)).FirstOrDefault() is { } missing)
        {
            await target.DeleteAsync([$"{name}"], cancellation);
            throw new IOException($"{missing} was deleted during the backup; no other program or lifecycle rule may delete objects");
        }

        return bytes;
    }
}
