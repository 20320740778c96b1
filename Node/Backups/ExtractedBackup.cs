using System.Collections.Concurrent;
using DistDb.Node.Archive;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Encryption;

namespace DistDb.Node.Backups;

/// <summary>
/// The parts of a backup of all databases that a restore needs, as <c>&lt;database&gt;.db</c> and a <see cref="TokenFile"/>.
/// </summary>
internal sealed class ExtractedBackup
{
    private readonly string _folder;
    private readonly string? _only;

    // The wanted databases whose backups had failed, and those whose objects cannot be used, with the reason.
    private readonly List<ListedDatabase> _behind = [];
    private readonly ConcurrentDictionary<string, string> _damaged = [];

    private ExtractedBackup(string folder, string? only, BackupDescription point, IReadOnlyList<string> names) =>
        (_folder, _only, Point, Names) = (folder, only, point, names);

    /// <summary>The backup's entry, as the description of <c>main</c>.</summary>
    public BackupDescription Point { get; }

    /// <summary>All its databases, sorted, including those that were not wanted.</summary>
    public IReadOnlyList<string> Names { get; }

    /// <summary>Whether a wanted database needs the archive to reach <see cref="Point"/>, because its backup had failed.</summary>
    public bool HasGaps => _behind.Count > 0;

    /// <summary>Saves databases of a list or a tar archive, and checks them. Of a list, it reads only their objects.</summary>
    /// <param name="source">Where the backup is stored.</param>
    /// <param name="path">Its local file, which is not encrypted.</param>
    /// <param name="folder">An existing folder for the files.</param>
    /// <param name="only">The wanted database; null for all, of which each fails alone.</param>
    /// <param name="withTokens">Whether the tokens are wanted.</param>
    /// <param name="keys">The keys for the objects, or null.</param>
    /// <exception cref="InvalidDataException">The backup, the tokens or the only database are damaged.</exception>
    /// <exception cref="IOException">The store or the disk failed.</exception>
    public static async Task<ExtractedBackup> OfAsync(
        BackupSource source,
        string path,
        string folder,
        string? only,
        bool withTokens,
        BackupKeys? keys,
        CancellationToken cancellation
    )
    {
        if (BackupList.Read(path) is not { } list)
        {
            var main = DatabaseName.Main.Value;
            var names = await BackupReader.ExtractAsync(
                path,
                folder,
                name => name == TokenFile.Name ? withTokens : name == main || name == (only ?? name),
                cancellation
            );
            var point = BackupFile.Describe(DatabaseFile.PathIn(folder, main))
                ?? throw new InvalidDataException($"\"{main}\" is missing in the backup, or was not written by DistDb.");
            return new(folder, only, point, names);
        }

        var backup = new ExtractedBackup(folder, only, list.Point, [.. list.Databases.Select(database => database.Name)]);
        var target = source.OpenFolder();
        using var _ = target as IDisposable;
        if (withTokens)
        {
            await list.Tokens.SaveAsync(target, Path.Combine(folder, TokenFile.Name), keys, cancellation);
        }

        var wanted = list.Databases.Where(database => only is null || database.Name == only).ToList();
        await Parallel.ForEachAsync(
            wanted.Where(database => database.Object is not null),
            BackupObject.Transfers(cancellation),
            async (database, token) =>
            {
                try
                {
                    var file = DatabaseFile.PathIn(folder, database.Name);
                    await database.Object!.SaveAsync(target, file, keys, token);
                    BackupFile.Advance(file, database.Gap?.Index ?? list.Point.Index, database.Gap?.TimeMs ?? list.Point.TimeMs);
                }
                catch (InvalidDataException e) when (only is null)
                {
                    DatabaseFile.Delete(DatabaseFile.PathIn(folder, database.Name));
                    backup._damaged[database.Name] = e.Message;
                }
            }
        );
        if (!backup._damaged.IsEmpty && !await source.ExistsAsync(cancellation))
        {
            throw new IOException("The backup has expired while it was read.");
        }

        backup._behind.AddRange(wanted.Where(database => database.Gap is not null && !backup._damaged.ContainsKey(database.Name)));
        return backup;
    }

    /// <summary>For a restore without the archive: the databases that are older than the backup, and those that have no file.</summary>
    /// <exception cref="InvalidDataException">The only database has none.</exception>
    public PointInTimeReport ReportUnchanged()
    {
        const string Advice = "Roll it forward with the archive to get the later writes.";
        var warnings =
            from database in _behind
            where database.Object is not null
            select $"\"{database.Name}\" is only as of {PointInTime.Describe(database.Gap!.Index, database.Gap.TimeMs)}, because its later "
                + $"backups have failed. {Advice}";
        var unsaved = _behind
            .Where(one => one.Object is null)
            .Select(one =>
                (one.Name, $"The backup of \"{one.Name}\" has failed. {Advice} Or try {one.Gap!.EarlierBackup ?? "an earlier one"}.")
            );
        var report = WithDamaged(new([], [.. warnings]) { Failures = [.. unsaved] });
        return _only is not null && report.Failures is [var (_, reason)] ? throw new InvalidDataException(reason) : report;
    }

    /// <inheritdoc cref="PointInTime.RollForward"/>
    public PointInTimeReport RollForward(
        IReadOnlyList<string> archives,
        PointInTimeTarget target,
        SqliteExtensions extensions,
        BackupKeys? keys,
        Action<long, long?>? progress,
        CancellationToken cancellationToken
    )
    {
        foreach (var database in _behind.Where(database => database.Object is null))
        {
            // The archive has its whole life.
            var path = DatabaseFile.PathIn(_folder, database.Name);
            var empty = Point with
            {
                Database = database.Name,
                Index = database.Gap!.Index,
                TimeMs = 0,
                ForeignKeys = database.ForeignKeys,
            };
            BackupFile.Write(path + ".empty", path, empty, extensions, cancellationToken);
        }

        return WithDamaged(
            PointInTime.RollForward(
                _folder,
                Point,
                _only,
                _damaged.ContainsKey,
                archives,
                target,
                extensions,
                keys,
                progress,
                cancellationToken
            )
        );
    }

    private PointInTimeReport WithDamaged(PointInTimeReport report) =>
        report with
        {
            Failures =
            [
                .. report
                    .Failures.Concat(_damaged.Select(one => (Database: one.Key, one.Value)))
                    .OrderBy(one => one.Database, StringComparer.Ordinal),
            ],
        };
}
