using DistDb.Node.Backups.Encryption;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Backups;

/// <summary>
/// What the other lists of a timeline can offer for the damaged objects of one list. A restore and a check both use this.
/// </summary>
/// <param name="Databases">For each database that has one, an intact object. If that is older than the damaged one, it has another gap,
/// whose <see cref="BackupGap.EarlierBackup"/> names its list; it can be used only with the archive.</param>
/// <param name="Tokens">An intact object with the same tokens; null if there is none, or if the tokens are not damaged.</param>
internal sealed record ObjectSubstitutes(Dictionary<string, ListedDatabase> Databases, BackupObject? Tokens)
{
    /// <summary>Tries the candidates for each damaged object, the best first, until one is intact.</summary>
    /// <param name="damaged">The databases whose objects are damaged, and <see cref="TokenFile.Name"/> if the tokens are.</param>
    /// <param name="folder">A directory for temporary files.</param>
    /// <param name="tryUse">Reads an object for a database, or for the tokens (null), and returns whether it is intact.</param>
    /// <exception cref="IOException">The store or the disk failed.</exception>
    public static async Task<ObjectSubstitutes> FindAsync(
        BackupList list,
        IReadOnlyCollection<string> damaged,
        IBackupTarget target,
        BackupKeys? keys,
        string folder,
        Func<BackupObject, ListedDatabase?, Task<bool>> tryUse,
        CancellationToken cancellation
    )
    {
        var names = damaged.ToHashSet();
        var others = names.Count == 0 ? [] : await FetchOthersAsync(list, names, target, keys, folder, cancellation);
        Dictionary<string, ListedDatabase> databases = [];
        foreach (var database in list.Databases.Where(database => database.Object is not null && names.Contains(database.Name)))
        {
            foreach (var candidate in CandidatesFor(list, database, others).TakeWhile(_ => !databases.ContainsKey(database.Name)))
            {
                if (await tryUse(candidate.Object!, candidate))
                {
                    databases[database.Name] = candidate;
                }
            }
        }

        var equal = others
            .Select(other => other.List.Tokens)
            .Where(one => one.Sha256 == list.Tokens.Sha256 && one.Name != list.Tokens.Name);
        foreach (var tokens in names.Contains(TokenFile.Name) ? equal.Distinct() : [])
        {
            if (await tryUse(tokens, null))
            {
                return new(databases, tokens);
            }
        }

        return new(databases, Tokens: null);
    }

    /// <summary>Reads the timeline's lists, the newest first, and keeps only some of their databases in memory.</summary>
    private static async Task<List<(BackupName Name, BackupList List)>> FetchOthersAsync(
        BackupList list,
        HashSet<string> names,
        IBackupTarget target,
        BackupKeys? keys,
        string folder,
        CancellationToken cancellation
    )
    {
        List<(BackupName Name, BackupList List)> others = [];
        foreach (
            var name in (await target.ListAsync(cancellation)).Reverse().Where(b => b.IsList && b.Timeline == list.Point.Timeline?.ShortId)
        )
        {
            try
            {
                var other = await BackupList.FetchAsync(target, name, keys, isTrusted: true, folder, cancellation);
                others.Add((name, other with { Databases = [.. other.Databases.Where(database => names.Contains(database.Name))] }));
            }
            catch (Exception e) when (BackupObject.IsDamage(e, target, $"{name}"))
            {
                // It offers no substitute. The caller reports the damage of its own list.
            }
        }

        return others.FindAll(other => other.List.Point.TimelineId == list.Point.TimelineId);
    }

    /// <summary>
    /// Objects with the same content come first, such as the one that a later backup has stored again. Older ones follow.
    /// </summary>
    private static IEnumerable<ListedDatabase> CandidatesFor(
        BackupList list,
        ListedDatabase database,
        List<(BackupName Name, BackupList List)> others
    )
    {
        var candidates =
            from other in others
            from listed in other.List.Databases
            where listed.Name == database.Name && listed.Object is not null && listed.Object.Name != database.Object!.Name
            select (other.Name, other.List.Point, Database: listed);

        // The damaged object may have replaced an earlier one because that had wrong rows (BackupStore.IsSuspect).
        var equal =
            from other in candidates
            where other.Database.Position == database.Position && (database.Origin ?? other.Database.Origin) == other.Database.Origin
            where
                MadeAt(other.Database) >= MadeAt(database)
                || (other.Database.Node, other.Database.CopyIndex) == (database.Node, database.CopyIndex)
            select database with
            {
                Object = other.Database.Object,
            };
        var older =
            from other in candidates
            where other.Point.Index < (database.Gap?.Index ?? list.Point.Index)
            where other.Database.Node != database.Node || other.Database.CopyIndex == database.CopyIndex
            let gap = other.Database.Gap ?? new(other.Point.Index, other.Point.TimeMs, Reason: "")
            select other.Database with
            {
                Gap = gap with { EarlierBackup = $"{other.Name}" },
            };
        return equal.Concat(older).DistinctBy(candidate => candidate.Object!.Name);

        static DateTimeOffset MadeAt(ListedDatabase listed) => BackupObject.OriginOf(listed.Object!.Name)!.MadeAt;
    }
}
