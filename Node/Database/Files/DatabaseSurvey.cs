using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Finds out, when a directory is opened, which databases exist and which entries they have. It reads only the files that may have changed
/// since the last checkpoint; <see cref="DatabaseCache"/> checks the others when they are first used.
/// </summary>
/// <param name="onDamage">Called with a database whose file is missing, too old or damaged; it may throw the error.</param>
internal sealed class DatabaseSurvey(
    DatabaseCache databases,
    DatabaseList list,
    CheckpointFile checkpoint,
    Action<string, StorageFailedException> onDamage
)
{
    private static readonly string _mainName = DatabaseName.Main.Value;
    private static readonly string _historyName = DatabaseName.HistoryQuery.Value;

    /// <summary>The last entry that all files include.</summary>
    public long Index { get; private set; } = checkpoint.Index;

    /// <summary>The time of the entries in the files.</summary>
    public LogTime Time { get; } = new();

    /// <summary>Whether the query history was missing, and was created again.</summary>
    public bool IsHistoryRenewed { get; private set; }

    /// <summary>
    /// Fills the list, deletes the files of dropped databases, and creates built-in ones. Only the cluster's file is open.
    /// </summary>
    /// <inheritdoc cref="DatabaseSet.Open" path="/param"/>
    /// <exception cref="StorageFailedException">A file is missing, too old, or cannot be read.</exception>
    public void Run(long baseIndex, bool mayRenewHistory, Func<long, IReadOnlySet<string>?>? findChanged)
    {
        var cluster = databases.Cluster;
        var registered = cluster.Cluster!.Registry.Read();
        list.Reset(registered, cluster.AppliedIndex);
        Time.Current = (0, cluster.Cluster.TimeResetIndex);
        Time.Note(checkpoint.Index, checkpoint.TimeMs);

        // If a file is damaged, this tells how new its replacement must be.
        foreach (var (name, synced) in checkpoint.Positions.Where(file => list.HasFile(file.Key)))
        {
            list.SetPosition(name, synced);
        }

        Note(DatabaseName.Cluster, (cluster.AppliedIndex, cluster.AppliedTimeMs));
        var files = Directory.EnumerateFiles(databases.Folder).Select(Path.GetFileName).ToHashSet();
        foreach (var (name, isDropped, _, _) in registered)
        {
            var file = name + DatabaseFile.Extension;
            if (isDropped && files.Overlaps([file, file + "-wal", file + "-shm"]))
            {
                // The last process may have ended before the drop was on disk.
                DatabaseFile.FlushLog(cluster.Path);
                databases.Delete(name);
            }
            else if (!isDropped && !files.Contains(file))
            {
                CreateMissing(name, baseIndex, mayRenewHistory);
            }
        }

        var changed = Index < baseIndex ? null : findChanged?.Invoke(Index);
        foreach (var name in list.Names.Where(name => databases.Find(name) is null && !list.Missing.ContainsKey(name)))
        {
            var isUnchanged = checkpoint.Positions.TryGetValue(name, out var synced) && changed?.Contains(name) == false;
            try
            {
                Note(name, isUnchanged && name != _mainName && name != _historyName ? (synced, 0) : databases.ReadPosition(name));
            }
            catch (StorageFailedException e) when (e.IsDamage)
            {
                Lose(name, e, baseIndex);
            }
        }

        // The checkpoint file was lost. The log is only truncated up to a checkpoint, so files not older than the log have passed one.
        if (
            checkpoint is { Index: 0, Positions.Count: 0 }
            && list.Names.Except(list.Missing.Keys).Any(name => list.PositionOf(name) >= baseIndex)
        )
        {
            Index = baseIndex;
        }
    }

    private void CreateMissing(string name, long baseIndex, bool mayRenewHistory)
    {
        var isNew = (name == _mainName || name == _historyName) && databases.Cluster.AppliedIndex == 0;
        if (!isNew && !(name == _historyName && mayRenewHistory))
        {
            Lose(name, DatabaseFile.Damaged(databases.PathOf(name), "the file is missing"), baseIndex);
            return;
        }

        if (!isNew)
        {
            (IsHistoryRenewed, Index) = (true, Math.Min(Index, baseIndex));
            // Otherwise the next start would mistake the new file for an old copy, or skip the entries that it lacks.
            new CheckpointFile(Index, Time.Current.LastMs, new Dictionary<string, long>(checkpoint.Positions) { [name] = 0 }).Write(
                databases.Folder
            );
        }

        databases.Create(name, entry: null);
        list.SetPosition(name, 0);
        list.SetSynced(name, 0);
    }

    private void Lose(string name, StorageFailedException error, long baseIndex)
    {
        onDamage(name, error);

        if (checkpoint.Positions.TryGetValue(name, out var synced))
        {
            list.SetSynced(name, synced);
        }
        else
        {
            // A position that is too low would tell a node with an outdated file that it is current.
            list.SetPosition(name, Math.Max(Index, baseIndex));
        }
    }

    private void Note(string name, (long Index, long TimeMs) position)
    {
        var isKnown = checkpoint.Positions.TryGetValue(name, out var synced);
        if (position.Index < synced)
        {
            throw DatabaseFile.TooOld(databases.PathOf(name), synced);
        }

        Time.Note(position.Index, position.TimeMs);
        list.SetPosition(name, position.Index);
        if (isKnown || position.Index <= checkpoint.Index)
        {
            // Later entries may be in the operating system's cache only.
            list.SetSynced(name, position.Index <= checkpoint.Index ? position.Index : synced);
        }
    }
}
