using System.Collections.Concurrent;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;

namespace DistDb.Node.Backups;

/// <summary>
/// The parts of a backup of all databases that a restore needs, as <c>&lt;database&gt;.db</c> and a <see cref="TokenFile"/>. A damaged
/// object affects only its own database. If another list has an object that can take its place, that one is used.
/// </summary>
internal sealed class ExtractedBackup
{
    private readonly string _folder;
    private readonly string? _only;

    // The wanted databases whose files are older than the backup, or missing because their backups had failed.
    private readonly List<ListedDatabase> _behind = [];

    // The wanted databases, and the tokens, whose own files cannot be used, with the reason. Those in _behind have an older substitute.
    private readonly ConcurrentDictionary<string, string> _damaged = [];
    private readonly List<string> _warnings = [];

    private ExtractedBackup(string folder, string? only) => (_folder, _only) = (folder, only);

    /// <summary>The backup's entry, as the description of <c>main</c>.</summary>
    public BackupDescription Point { get; private set; } = null!;

    /// <summary>All its databases, sorted, including those that were not wanted.</summary>
    public IReadOnlyList<string> Names { get; private set; } = [];

    /// <summary>The names of the objects that could not be used.</summary>
    public IReadOnlyList<string> DamagedObjects { get; private set; } = [];

    /// <summary>Why the tokens are missing although they were wanted, as a sentence; or null.</summary>
    public string? TokensDamage => _damaged.GetValueOrDefault(TokenFile.Name);

    /// <summary>Whether a wanted database needs the archive to reach <see cref="Point"/>.</summary>
    public bool HasGaps => _behind.Count > 0;

    /// <summary>Saves databases of a list or a tar archive, and checks them. Of a list, it reads only their objects.</summary>
    /// <param name="path">Its local file, which is not encrypted.</param>
    /// <param name="folder">An existing directory for the files.</param>
    /// <param name="only">The wanted database; null for all, of which each fails alone.</param>
    /// <exception cref="InvalidDataException">The backup as a whole is damaged.</exception>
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
        var backup = new ExtractedBackup(folder, only);
        await (
            BackupList.Read(path) is { } list
                ? backup.ReadListAsync(source, list, withTokens, keys, cancellation)
                : backup.ReadTarAsync(path, withTokens, cancellation)
        );
        return backup;
    }

    /// <summary>Checks that the tokens were saved, if they were wanted.</summary>
    /// <exception cref="InvalidDataException">They are damaged.</exception>
    public void RequireTokens()
    {
        if (TokensDamage is { } reason)
        {
            throw new InvalidDataException($"Its tokens are damaged. {reason} To restore only the data, omit --tokens.");
        }
    }

    /// <summary>For a restore without the archive. The databases that are older than the backup, or have no file, fail.</summary>
    /// <exception cref="InvalidDataException">The only database fails.</exception>
    public PointInTimeReport ReportUnchanged()
    {
        const string Advice = "Roll it forward with the archive to get the later writes.";
        var failures = _damaged.Where(one => one.Key != TokenFile.Name).ToDictionary();
        foreach (var database in _behind)
        {
            // Older data must not silently take the place of what the backup should have.
            DatabaseFile.Delete(DatabaseFile.PathIn(_folder, database.Name));
            var gap = database.Gap!;
            failures[database.Name] =
                failures.TryGetValue(database.Name, out var damage)
                    ? $"{damage} The older backup {gap.EarlierBackup} has an intact copy. Restore that backup, or add the archive to get "
                        + "the later writes too."
                : database.Object is null
                    ? $"The backup of \"{database.Name}\" has failed. {Advice} Or try {gap.EarlierBackup ?? "an earlier one"}."
                : $"\"{database.Name}\" is available only as of {PointInTime.Describe(gap.Index, gap.TimeMs)}, because its later backups "
                    + $"have failed. {Advice} Or accept the older data: \"distdb restore {database.Name} --from\" with the file "
                    + $"{database.Object.Name} of the backups.";
        }

        return _only is not null && failures.TryGetValue(_only, out var reason)
            ? throw new InvalidDataException(reason)
            : new([], [.. _warnings]) { Point = Point, Failures = Sort(failures) };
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
        var lost = _damaged.Where(one => one.Key != TokenFile.Name && !_behind.Exists(database => database.Name == one.Key)).ToDictionary();
        if (_only is not null && lost.TryGetValue(_only, out var reason))
        {
            throw new InvalidDataException(reason);
        }

        foreach (var database in _behind.Where(database => database.Object is null))
        {
            // The archive has its whole life.
            var path = DatabaseFile.PathIn(_folder, database.Name);
            BackupFile.Write(path + ".empty", path, BackupList.Describe(Point, database), extensions, cancellation: cancellationToken);
        }

        PointInTimeReport report;
        try
        {
            report = PointInTime.RollForward(
                _folder,
                Point,
                _only,
                lost.ContainsKey,
                archives,
                target,
                extensions,
                keys,
                progress,
                cancellationToken
            );
        }
        catch (PointInTimeException e) when (_only is not null && _damaged.ContainsKey(_only))
        {
            throw new PointInTimeException(Explain(_only, e.Message), e.InnerException);
        }

        var substituted = report.Results.Select(result => result.Database).Where(_damaged.ContainsKey);
        return report with
        {
            Warnings =
            [
                .. report.Warnings,
                .. _warnings,
                .. substituted.Select(name => $"{_damaged[name]} \"{name}\" was rolled forward from an older backup instead."),
            ],
            Failures = Sort(
                lost.Concat(report.Failures.Select(one => KeyValuePair.Create(one.Database, Explain(one.Database, one.Reason))))
            ),
        };

        string Explain(string database, string failure) =>
            _damaged.TryGetValue(database, out var damage) ? $"{damage} An older backup was tried instead. {failure}" : failure;
    }

    /// <summary>Checks the files of all databases and converts them for a cluster, after they were rolled forward.</summary>
    /// <returns>Each database, in the order of the names, with the reason if it cannot be loaded, and with its warnings.</returns>
    /// <exception cref="InvalidDataException">A file was not written by DistDb.</exception>
    public IEnumerable<(BackupDescription Backup, Failure? Refusal, List<string> Warnings)> Prepare(
        SqliteExtensions extensions,
        CancellationToken cancellation
    )
    {
        foreach (var path in Directory.GetFiles(_folder, "*" + DatabaseFile.Extension).Order(StringComparer.Ordinal))
        {
            if (BackupFile.Describe(path) is not { } backup || backup.Database != Path.GetFileNameWithoutExtension(path))
            {
                throw new InvalidDataException($"{Path.GetFileName(path)} is missing from the backup, or was not written by DistDb.");
            }

            List<string> warnings = [];
            yield return (backup, ImportedFile.Prepare(path, backup.ForeignKeys, extensions, warnings, cancellation), warnings);
        }
    }

    private static List<(string, string)> Sort(IEnumerable<KeyValuePair<string, string>> failures) =>
        [.. failures.OrderBy(one => one.Key, StringComparer.Ordinal).Select(one => (one.Key, one.Value))];

    private async Task ReadTarAsync(string path, bool withTokens, CancellationToken cancellation)
    {
        // Each file describes the backup's entry. The wanted database may not be among them, but main is.
        var main = DatabaseName.Main.Value;
        Names = await BackupReader.ExtractAsync(
            path,
            _folder,
            name => name == TokenFile.Name ? withTokens : name == main || name == (_only ?? name),
            cancellation,
            (name, reason) => _damaged[name] = reason
        );
        var described = Names.Select(name => DatabaseFile.PathIn(_folder, name)).Where(File.Exists).Select(BackupFile.Describe);
        var any = described.FirstOrDefault(description => description is not null)
            ?? throw new InvalidDataException(
                _damaged.GetValueOrDefault(main) ?? $"\"{main}\" is missing from the backup, or was not written by DistDb."
            );
        Point = any with { Database = main, ForeignKeys = true, Origin = null };
        if (_only is not null && _only != main)
        {
            _damaged.TryRemove(main, out _);
        }
    }

    private async Task ReadListAsync(
        BackupSource source,
        BackupList list,
        bool withTokens,
        BackupKeys? keys,
        CancellationToken cancellation
    )
    {
        (Point, Names) = (list.Point, [.. list.Databases.Select(database => database.Name)]);
        var target = source.OpenFolder();
        using var _ = target as IDisposable;
        var wanted = list.Databases.Where(database => _only is null || database.Name == _only).ToDictionary(database => database.Name);
        await Parallel.ForEachAsync(
            list.Contents.Where(content => content.Owner == TokenFile.Name ? withTokens : wanted.ContainsKey(content.Owner)),
            BackupObject.Transfers(cancellation),
            async (content, token) =>
            {
                if (await TrySaveAsync(content.Object, wanted.GetValueOrDefault(content.Owner), token) is { } reason)
                {
                    _damaged[content.Owner] = reason;
                }
            }
        );
        if (!_damaged.IsEmpty && !await source.ExistsAsync(cancellation))
        {
            throw new IOException("The backup expired while it was being read.");
        }

        DamagedObjects = [.. list.Contents.Where(content => _damaged.ContainsKey(content.Owner)).Select(content => content.Object.Name)];
        if (list.Tokens.Sha256 == TokenFile.Sha256OfNone && _damaged.TryRemove(TokenFile.Name, out var _))
        {
            TokenFile.Write(_folder, TokenSet.Empty);
        }

        var substitutes = await ObjectSubstitutes.FindAsync(
            list,
            [.. _damaged.Keys],
            target,
            keys,
            _folder,
            async (stored, database) => await TrySaveAsync(stored, database, cancellation) is null,
            cancellation
        );
        foreach (var database in wanted.Values)
        {
            var used = _damaged.ContainsKey(database.Name) ? substitutes.Databases.GetValueOrDefault(database.Name) : database;
            if (used is { Gap.IsLost: true })
            {
                _damaged[database.Name] = used.Gap.Reason;
                continue;
            }

            _behind.AddRange(used?.Gap is null ? [] : [used]);
            if (used is not null && used != database && used.Gap == database.Gap)
            {
                NoteEqual(database.Name, used.Object!);
            }
        }

        if (substitutes.Tokens is { } tokens)
        {
            NoteEqual(TokenFile.Name, tokens);
        }

        // Saves a database, or the tokens. Returns the reason if the object cannot be used.
        async Task<string?> TrySaveAsync(BackupObject stored, ListedDatabase? database, CancellationToken token)
        {
            var file = database is null ? Path.Combine(_folder, TokenFile.Name) : DatabaseFile.PathIn(_folder, database.Name);
            try
            {
                await stored.SaveAsync(target, file, keys, token);
                if (database is not null)
                {
                    BackupFile.Advance(file, BackupList.Describe(Point, database));
                }

                return null;
            }
            catch (InvalidDataException e)
            {
                DatabaseFile.Delete(file);
                return e.Message;
            }
        }

        void NoteEqual(string owner, BackupObject substitute)
        {
            _damaged.TryRemove(owner, out var reason);
            _warnings.Add($"{reason} {substitute.Name} has the same content of \"{owner}\", and was used instead.");
        }
    }
}
