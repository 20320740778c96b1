using System.Globalization;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Archive;

/// <summary>What to replay to reach a point in time.</summary>
/// <param name="TimeMs">The time of that entry, in milliseconds since 1970 UTC.</param>
/// <param name="Loads">The files that were loaded into the database in between.</param>
internal sealed record ArchivePlan(string Database, long Index, long TimeMs, List<ArchivedLoad> Loads)
{
    /// <summary>The databases that were created or loaded in between, and whether the first such entry enabled foreign keys.</summary>
    public Dictionary<string, bool> Added { get; private init; } = [];

    /// <summary>The databases that were dropped in between, and not created again.</summary>
    public HashSet<string> Dropped { get; private init; } = [];

    /// <summary>Whether a staging database belongs to one of these files.</summary>
    public bool IsWanted(string staging) => Loads.Exists(l => l.Staging == staging);

    /// <summary>Reads the archive from a backup to the target.</summary>
    /// <exception cref="PointInTimeException">The archive does not reach the target, or the target is before the first write.</exception>
    public static ArchivePlan Make(ArchivedLog log, BackupDescription backup, PointInTimeTarget target, CancellationToken cancellationToken)
    {
        var (index, timeMs) = (backup.Index, backup.TimeMs);
        List<ArchivedLoad> loads = [];
        Dictionary<string, long> created = [];
        Dictionary<string, bool> added = [];
        HashSet<string> dropped = [];
        var isReached = target.Index == index;
        if (!isReached)
        {
            foreach (var (entry, _, _) in log.Read(new(index + 1)))
            {
                cancellationToken.ThrowIfCancellationRequested();
                var batch = BatchOf(entry);
                if (batch?.TimeMs > target.TimeMs)
                {
                    isReached = true;
                    break;
                }

                (index, timeMs) = (entry.Index.Value, Math.Max(batch?.TimeMs ?? 0, timeMs));
                foreach (var write in batch?.Writes ?? [])
                {
                    switch (write.Command.Operation)
                    {
                        case CreateDatabaseOperation { Name: var name } when DatabaseName.IsStaging(name):
                            created[name] = index;
                            break;
                        case CreateDatabaseOperation create:
                            Add(create.Name, create.ForeignKeys);
                            break;
                        case DropDatabaseOperation drop:
                            dropped.Add(drop.Name);
                            break;
                        case LoadDatabaseOperation load:
                            Add(load.Name, load.ForeignKeys);
                            if (load.Name == backup.Database)
                            {
                                loads.Add(new(load.Staging, created.TryGetValue(load.Staging, out var at) ? at : null));
                            }

                            break;
                    }
                }

                if (index == target.Index)
                {
                    isReached = true;
                    break;
                }
            }
        }

        if (!isReached)
        {
            RequireEnd(log, backup, index, timeMs, target);
        }

        // Only entries with writes have a time. Without one, the target may be any time before the cluster existed.
        if (target.TimeMs is not null && timeMs == 0)
        {
            throw new PointInTimeException(
                $"The backup's cluster has no writes up to {target}. Use an older backup, or choose a later point."
            );
        }

        return new(backup.Database, index, timeMs, loads) { Added = added, Dropped = dropped };

        void Add(string name, bool foreignKeys)
        {
            added.TryAdd(name, foreignKeys);
            dropped.Remove(name);
        }
    }

    /// <summary>The writes in an entry; null if it contains none.</summary>
    public static WriteBatch? BatchOf(Raft.Entry entry) =>
        entry.Kind == Raft.EntryKind.Command ? LogCommandCodec.Decode(entry.Data.Span) as WriteBatch : null;

    /// <summary>Checks that the target is the last archived entry, because the archive has nothing after it.</summary>
    private static void RequireEnd(ArchivedLog log, BackupDescription backup, long index, long timeMs, PointInTimeTarget target)
    {
        var idleUntilMs = log
            .Ends.Append(target.CurrentEnd)
            .Max(e => e?.ClusterId == backup.ClusterId && e?.Index <= index ? e.TimeMs : (long?)null);
        if (target.TimeMs <= idleUntilMs)
        {
            return;
        }

        if (log.FirstAfter(new(index + 1)) is { } first)
        {
            throw new PointInTimeException(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"The archive lacks the entries {index + 1} to {first.Previous}. Add the archives of other "
                        + $"nodes, or use a backup that was made at entry {first.Previous} or later. The latest point "
                        + $"that can be restored is {PointInTime.Describe(index, timeMs)}."
                )
            );
        }

        if (target.Index is not null || target.TimeMs > timeMs)
        {
            var idle = idleUntilMs > timeMs ? $" Nothing was written until {PointInTimeTarget.Describe(idleUntilMs.Value)}." : "";
            throw new PointInTimeException(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"The archive ends at {PointInTime.Describe(index, timeMs)}, before {target}.{idle} For a recent point, "
                        + $"try again in a minute (--archive-every). Otherwise, add the archives of other nodes, or choose an earlier "
                        + $"point or \"last\"."
                )
            );
        }
    }
}

/// <summary>A file that was loaded into the database.</summary>
/// <param name="Staging">The staging database that contained the file.</param>
/// <param name="CreatedAt">The entry that created the staging database; null if it already existed when the backup was created.</param>
internal readonly record struct ArchivedLoad(string Staging, long? CreatedAt);
