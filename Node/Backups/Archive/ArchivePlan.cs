using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;

namespace DistDb.Node.Backups.Archive;

/// <summary>What to replay to reach a point in time. It reads the archive once, and keeps the entries of each database.</summary>
internal sealed class ArchivePlan
{
    /// <summary>The name in the spool for entries that affect all databases.</summary>
    private const string All = "*";

    /// <summary>A recent entry may seem to be this far in the future, because the machine that restores has its own clock.</summary>
    private const long ClockErrorMaxMs = 60_000;

    private readonly EntrySpool _spool;
    private readonly Func<string, bool> _includes;

    /// <summary>The staging databases of the files that were loaded into each database.</summary>
    private readonly Dictionary<string, HashSet<string>> _loads = [];

    /// <summary>The staging databases that were created after the backup.</summary>
    private readonly HashSet<string> _newStaging = [];

    /// <summary>Why the entries before the backup cannot be read; null if they can, or are not needed.</summary>
    private PointInTimeException? _earlierFailure;

    private ArchivePlan(BackupDescription backup, Timeline timeline, Func<string, bool> includes, EntrySpool spool) =>
        (Index, TimeMs, LastWrite, Timeline, _includes, _spool) = (
            backup.Index,
            backup.TimeMs,
            backup.LastWrite,
            timeline,
            includes,
            spool
        );

    /// <summary>The newest timeline of the log.</summary>
    public Timeline Timeline { get; }

    /// <summary>The <see cref="Archive.LastWrite"/> at <see cref="Index"/>; null if unknown.</summary>
    public long? LastWrite { get; private set; }

    /// <summary>The last entry to replay.</summary>
    public long Index { get; private set; }

    /// <summary>The time of that entry, in milliseconds since 1970 UTC.</summary>
    public long TimeMs { get; private set; }

    /// <summary>The databases that were created or loaded in between, as the first such entry describes a new one.</summary>
    public Dictionary<string, (bool ForeignKeys, DatabaseOrigin Origin)> Added { get; } = [];

    /// <summary>The databases that were dropped in between, and not created again.</summary>
    public HashSet<string> Dropped { get; } = [];

    /// <summary>The tokens as of the last entry; null if those of the backup were not given.</summary>
    public TokenSet? Tokens { get; private set; }

    /// <summary>Reads the archive from a backup to the target.</summary>
    /// <param name="includes">Selects the databases that will be replayed.</param>
    /// <param name="spool">An empty spool, which is needed as long as the plan.</param>
    /// <param name="tokens">The tokens of the backup; null if they are not needed.</param>
    /// <exception cref="PointInTimeException">The archive does not reach the target, or the target is before the first write.</exception>
    /// <exception cref="IOException">The disk failed, or is full.</exception>
    public static ArchivePlan Make(
        ArchivedLog log,
        BackupDescription backup,
        PointInTimeTarget target,
        Func<string, bool> includes,
        EntrySpool spool,
        TokenSet? tokens,
        CancellationToken cancellationToken
    )
    {
        var plan = new ArchivePlan(backup, log.Head.Timeline, includes, spool) { Tokens = tokens };
        if (target.Index != backup.Index && !plan.TryReach(log, target, cancellationToken))
        {
            RequireEnd(log, plan.Index, plan.TimeMs, target);
        }

        // Only entries with writes have a time. Without one, the target may be any time before the cluster existed.
        if (target.TimeMs is not null && plan.TimeMs == 0)
        {
            throw new PointInTimeException(
                $"The backup's cluster has no writes up to {target}. Use an older backup, or choose a later point."
            );
        }

        plan.ReadEarlierUploads(log, backup, cancellationToken);
        return plan;
    }

    /// <summary>Describes a backup as of the last entry.</summary>
    public BackupDescription Describe(BackupDescription backup) =>
        backup.On(Timeline.At(Index)) with
        {
            Index = Index,
            TimeMs = TimeMs,
            LastWrite = LastWrite,
        };

    /// <summary>The staging databases of the files that were loaded into a database.</summary>
    public IReadOnlySet<string> StagingOf(string database) => _loads.GetValueOrDefault(database) ?? [];

    /// <summary>Reads the entries of a database and of its staging databases, which may begin before the backup.</summary>
    /// <exception cref="PointInTimeException">Such earlier entries are needed, but cannot be read.</exception>
    /// <exception cref="IOException">The disk failed.</exception>
    public IEnumerable<ArchivedEntry> Read(string database) =>
        _earlierFailure is { } failure && !_newStaging.IsSupersetOf(StagingOf(database))
            ? throw new PointInTimeException(failure.Message, failure.InnerException)
            : _spool.Read([All, database, .. StagingOf(database)]);

    /// <summary>The writes in an entry; null if it contains none.</summary>
    public static WriteBatch? BatchOf(Raft.Entry entry) =>
        entry.Kind == Raft.EntryKind.Command ? LogCommandCodec.Decode(entry.Data.Span) as WriteBatch : null;

    /// <summary>The time of an entry's writes, in milliseconds since 1970 UTC; null if it contains none.</summary>
    public static long? TimeOf(Raft.Entry entry) => entry.Kind == Raft.EntryKind.Command ? LogCommandCodec.TimeOf(entry.Data.Span) : null;

    /// <summary>Reads the entries up to the target. False if the archive ends first.</summary>
    private bool TryReach(ArchivedLog log, PointInTimeTarget target, CancellationToken cancellationToken)
    {
        using var entries = log.Read(new(Index + 1), LastWrite).GetEnumerator();
        while (!(target.IsLast && Index >= log.Head.LastIndex) && entries.MoveNext())
        {
            var archived = entries.Current;
            cancellationToken.ThrowIfCancellationRequested();
            var batch = BatchOf(archived.Entry);
            if (batch?.TimeMs > target.TimeMs)
            {
                RequirePast(batch.TimeMs, target);
                return true;
            }

            if (Index >= log.Head.LastIndex)
            {
                throw new PointInTimeException(
                    $"The timeline {target.Timeline} contains the timeline {Timeline} only up to {PointInTime.Describe(Index, TimeMs)}, "
                        + $"from which it was restored. To restore the later writes of that timeline, add --timeline {Timeline}."
                );
            }

            LastWrite = Archive.LastWrite.Of(archived.Entry) ?? LastWrite;
            var isReset = batch is { Writes: [{ Command.Operation: ResetTimeOperation }] };
            (Index, TimeMs) = (archived.Entry.Index.Value, Math.Max(batch?.TimeMs ?? 0, isReset ? 0 : TimeMs));
            foreach (var write in batch?.Writes ?? [])
            {
                Note(write.Command.Operation);
                Tokens = Tokens?.After(write.Command.Operation, batch!, Index);
            }

            // Only a later entry shows to which database a staging database belongs.
            Keep(archived, batch, name => name == All || DatabaseName.IsStaging(name) || _includes(name));
            if (Index == target.Index)
            {
                return true;
            }
        }

        return target.IsLast && Index >= log.Head.LastIndex;
    }

    /// <summary>
    /// A time in the future is wrong, so it does not show whether its entry was written before or after the target. When that time has
    /// passed, the backup after the reset of the log's time still shows that it was wrong.
    /// </summary>
    /// <param name="nextMs">The time of the first entry that seems to be after the target.</param>
    private void RequirePast(long nextMs, PointInTimeTarget target)
    {
        var nowMs = (target.Time ?? TimeProvider.System).GetUtcNow().ToUnixTimeMilliseconds();
        var latestMs = (target.Backups ?? []).Where(backup => backup.Index > Index).Select(backup => backup.TimeMs).Append(nowMs).Min();
        if (nextMs > latestMs + ClockErrorMaxMs)
        {
            var reason =
                latestMs == nowMs
                    ? "which is in the future. Either the cluster's clocks were wrong, or this machine's clock is."
                    : "which is after the next backup, so the cluster's clocks were wrong.";
            throw new PointInTimeException(
                $"It is unknown which writes happened before {target}. After {PointInTime.Describe(Index, TimeMs)}, the log's time jumps "
                    + $"to {PointInTimeTarget.Describe(nextMs)}, {reason} Specify the number of an entry instead of a time, or \"last\"."
            )
            {
                IsOfClocks = true,
            };
        }
    }

    /// <summary>Reads the first pieces of the files that were being uploaded when the backup was created.</summary>
    private void ReadEarlierUploads(ArchivedLog log, BackupDescription backup, CancellationToken cancellationToken)
    {
        var staging = _loads.Where(load => _includes(load.Key)).SelectMany(load => load.Value).Except(_newStaging).ToHashSet();
        try
        {
            foreach (var archived in staging.Count == 0 ? [] : log.ReadUpTo(new(backup.Index)))
            {
                cancellationToken.ThrowIfCancellationRequested();
                Keep(archived, BatchOf(archived.Entry), staging.Contains);
            }
        }
        catch (PointInTimeException e)
        {
            // The other databases do not need these entries.
            _earlierFailure = e;
        }
    }

    private void Note(Operation? operation)
    {
        switch (operation)
        {
            case CreateDatabaseOperation { Name: var name } when DatabaseName.IsStaging(name):
                _newStaging.Add(name);
                break;
            case CreateDatabaseOperation create:
                Add(create.Name, create.ForeignKeys, origin: null);
                break;
            case DropDatabaseOperation drop:
                Dropped.Add(drop.Name);
                break;
            case LoadDatabaseOperation load:
                Add(load.Name, load.ForeignKeys, load.Origin);
                (_loads.GetValueOrDefault(load.Name) ?? (_loads[load.Name] = [])).Add(load.Staging);
                break;
        }

        void Add(string name, bool foreignKeys, DatabaseOrigin? origin)
        {
            Added.TryAdd(name, (foreignKeys, origin ?? DatabaseOrigin.Of(Timeline, Index)));
            Dropped.Remove(name);
        }
    }

    /// <summary>Adds an entry to the spool, for those of its databases that are wanted.</summary>
    private void Keep(ArchivedEntry archived, WriteBatch? batch, Func<string, bool> isWanted)
    {
        var names = (batch?.Writes ?? []).Select(write => DatabaseOf(write.Command)).OfType<string>().Distinct().Where(isWanted).ToList();
        if (names.Count == 0)
        {
            return;
        }

        if (!batch!.IsSupported)
        {
            throw OldFormats.Unsupported(archived.Entry.Index);
        }

        _spool.Add(archived, names);
    }

    /// <summary>The database that <see cref="ArchiveReplay"/> changes for a write; null for none.</summary>
    private static string? DatabaseOf(WriteCommand write) =>
        write.Operation switch
        {
            null => write.Database,
            CreateDatabaseOperation create => create.Name,
            DropDatabaseOperation drop => drop.Name,
            LoadDatabaseOperation load => load.Name,
            RepairOperation repair => repair.Name,
            UseSqliteOperation => All,
            _ => null,
        };

    /// <summary>Checks that the target is the last archived entry, because the archive has nothing after it.</summary>
    private static void RequireEnd(ArchivedLog log, long index, long timeMs, PointInTimeTarget target)
    {
        var current = target.CurrentEnd?.TimelineId == log.Head.Timeline.Id ? target.CurrentEnd : null;
        var idleUntilMs = log.Ends.Append(current).Max(e => e?.Index <= index ? e.TimeMs : (long?)null);
        if (target.TimeMs <= idleUntilMs)
        {
            return;
        }

        if (log.EndOfGapAfter(new(index)) is { } lacking)
        {
            throw new PointInTimeException(
                $"The archive is missing the entries {index + 1} to {lacking}. Add the archives of other nodes, or use a backup that "
                    + $"was made at entry {lacking} or later. The latest point that can be restored is "
                    + $"{PointInTime.Describe(index, timeMs)}."
            );
        }

        if (target.Index is not null || target.TimeMs > timeMs)
        {
            var idle = idleUntilMs > timeMs ? $" Nothing was written until {PointInTimeTarget.Describe(idleUntilMs.Value)}." : "";
            throw new PointInTimeException(
                $"The archive ends at {PointInTime.Describe(index, timeMs)}, before {target}.{idle} For a recent point, "
                    + $"try again in a minute (--archive-every). Otherwise, add the archives of other nodes, or choose an earlier "
                    + $"point or \"last\"."
            );
        }
    }
}
