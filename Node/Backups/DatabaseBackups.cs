using System.IO.Hashing;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Backups;

/// <summary>Makes backups of this node's databases. Thread safe.</summary>
internal sealed class DatabaseBackups(
    RequestTimeouts timeouts,
    DatabaseSet databases,
    ContentPinner pinner,
    ReadBarrier barrier,
    AppliedState applied,
    Authority authority,
    NodeAvailability availability,
    HealthMonitor health,
    SourceConfirmation sources,
    TimelineGuard timelines,
    NodeRuntime runtime
)
{
    /// <summary>Returns whether this node still lacks databases that other nodes have, so a full backup would have gaps.</summary>
    public required Func<bool> IsCatchingUp { get; init; }

    /// <summary>Copies databases as of one log entry into separate files. Other requests are not blocked.</summary>
    /// <param name="name">
    /// A database, which need not exist; null for all except the query history, which belongs to its cluster. The directory then also gets
    /// the <see cref="TokenFile"/>.
    /// </param>
    /// <param name="isStrong">Whether to include all acknowledged writes, which needs a majority, or only this node's.</param>
    /// <param name="cancellationToken">Cancels the operation between two databases.</param>
    /// <param name="gaps">Receives the databases that are left out because this node's file is suspect or missing. If it is null, such a
    /// database fails the whole backup.</param>
    /// <returns>The backups, sorted by name; or the reason for the failure.</returns>
    /// <exception cref="StorageFailedException">The disk failed, or is full.</exception>
    /// <exception cref="IOException">The disk failed, or is full.</exception>
    public async Task<(IReadOnlyList<BackupDescription> Databases, Failure? Failure)> BackUpAsync(
        string? name,
        bool isStrong,
        string folder,
        CancellationToken cancellationToken,
        List<string>? gaps = null
    )
    {
        var (snapshot, failure) = await TakeSnapshotAsync(name, isStrong, cancellationToken);
        using var _ = snapshot;
        return snapshot is null ? ([], failure) : await WriteAsync(snapshot, name, folder, gaps, cancellationToken);
    }

    /// <summary>Backs up a database that is about to become the content of another one, if a majority confirms this node's file.</summary>
    /// <inheritdoc cref="BackUpAsync"/>
    public async Task<(IReadOnlyList<BackupDescription> Databases, Failure? Failure)> BackUpTemplateAsync(
        string name,
        string folder,
        CancellationToken cancellationToken
    )
    {
        var (snapshot, failure) = await TakeSnapshotAsync(name, isStrong: true, cancellationToken);
        using var _ = snapshot;
        if (snapshot is not { Databases: [var version] })
        {
            return ([], failure);
        }

        UInt128 hash = 0;
        snapshot.TemplateCopied = path => hash = HashOf(path);
        (var made, failure) = await WriteAsync(snapshot, name, folder, gaps: null, cancellationToken);
        failure ??= await sources.ConfirmAsync(name, version.Backup.Index, version.CopyIndex, hash, cancellationToken);
        return failure is null ? (made, null) : ([], failure);

        static UInt128 HashOf(string path)
        {
            using var file = File.OpenRead(path);
            var hasher = new XxHash128();
            hasher.Append(file);
            return hasher.GetCurrentHashAsUInt128();
        }
    }

    /// <summary>Pins databases at one log entry until the result is disposed, without reading any of them.</summary>
    /// <inheritdoc cref="BackUpAsync" path="/param"/>
    /// <returns>The snapshot, or the reason for the failure.</returns>
    public async Task<(IBackupSnapshot? Snapshot, Failure? Failure)> PinAsync(
        string? name,
        bool isStrong,
        CancellationToken cancellationToken
    ) => await TakeSnapshotAsync(name, isStrong, cancellationToken);

    /// <summary>The current <see cref="DatabaseVersion.CopyIndex"/> of a database.</summary>
    public long CopyIndexOf(string database) => sources.CopyIndexOf(database);

    private async Task<(IReadOnlyList<BackupDescription> Databases, Failure? Failure)> WriteAsync(
        Snapshot snapshot,
        string? name,
        string folder,
        List<string>? gaps,
        CancellationToken cancellationToken
    )
    {
        var sound = snapshot.Databases.Where(database => database.Problem is null).ToList();
        var failed = snapshot.Databases.Except(sound).ToList();
        if (failed is [var first, ..] && (gaps is null || sound.Count == 0))
        {
            var advice = name is null && sound.Count > 0 ? "or add ?partial=true to get the other databases" : "or try again in a moment";
            return ([], new(FailureCode.Repairing, $"{first.Problem} No backup was made; use another node, {advice}."));
        }

        failed.ForEach(snapshot.Skip);
        gaps?.AddRange(failed.Select(database => database.Name));
        try
        {
            await runtime.Run(WriteAll, cancellationToken);
            return ([.. sound.Select(database => database.Backup)], null);
        }
        catch (DatabaseTamperedException)
        {
            // The next write finds the damage too, and starts the repair.
            return ([], availability.Unavailable(name));
        }

        void WriteAll()
        {
            databases.RequireRoomToCopy(name, isRewritten: true);
            sound.ForEach(database => snapshot.Write(database, folder, cancellationToken));
            if (name is null)
            {
                // After a restore, the name of a database that was left out is free for another tenant.
                TokenFile.Write(folder, snapshot.Tokens.Without([.. failed.Select(database => database.Name)]));
            }
        }
    }

    private async Task<(Snapshot? Snapshot, Failure? Failure)> TakeSnapshotAsync(
        string? name,
        bool isStrong,
        CancellationToken cancellationToken
    )
    {
        if (
            (name is null && IsCatchingUp() ? availability.Unavailable(null) : availability.Refusal(name ?? DatabaseName.Cluster)) is
            { } refusal
        )
        {
            return (null, refusal);
        }

        if (await barrier.WaitAsync(name, new(isStrong), timeouts.NewDeadline(), cancellationToken) is { } behind)
        {
            return (null, behind with { Detail = $"No backup was made, because it could be missing acknowledged writes. {behind.Detail}" });
        }

        if (authority.CheckMove(name) is { } moved)
        {
            return (null, moved);
        }

        // Read these before taking the snapshot, so that a repair that ends after the snapshot counts as later than the backup.
        var copyIndexes = (name is null ? databases.Names.AsEnumerable() : [name]).ToDictionary(database => database, CopyIndexOf);

        // The snapshot selects the databases, because an earlier list could lack one that exists at its entry. The tokens must be from the
        // same entry: if a database is dropped and its name reused meanwhile, one tenant's token would open another tenant's data.
        WriteRules? rules = null;
        long? uploadIndex = null;
        void AtEntry()
        {
            rules = applied.Rules;
            uploadIndex = name is null ? databases.Names.Where(DatabaseName.IsStaging).Min(databases.CreationOf) - 1 : null;
        }

        if (await pinner.PinAsync(name, LogIndex.Zero, cancellationToken, AtEntry) is not { } content)
        {
            const string Detail = "This node is still replaying its log. Nothing was done; try again in a moment, or use another node.";
            return (null, new(FailureCode.NotReady, Detail));
        }

        var lineage = rules!.Lineage;
        var point = new BackupDescription("", content.Index, content.TimeMs, TimelineId: null, ForeignKeys: true, databases.Library.Version)
        {
            LastWrite = timelines.LastWriteAt(content.Index),
        }.On(lineage.Timeline);
        return (
            new Snapshot(content, [.. content.Names.Select(VersionOf)], rules, databases.Extensions) { UploadIndex = uploadIndex },
            null
        );

        DatabaseVersion VersionOf(string database)
        {
            var creation = databases.CreationOf(database) ?? long.MaxValue;
            var backup = point with
            {
                Database = database,
                ForeignKeys = !content.WithoutForeignKeys.Contains(database),

                // If the database was dropped since the snapshot, its name may already belong to another one.
                Origin = creation <= content.Index ? lineage.OriginOf(new(database, creation)) : null,
            };
            var isLost = lineage.LacksMain && database == DatabaseName.Main.Value;
            return new(backup, creation, content.Positions[database], copyIndexes.GetValueOrDefault(database))
            {
                IsLost = isLost,
                Problem =
                    isLost ? Lineage.LackOfMain
                    : health.Of(database).HasDamagedPage ? RepairCoordinator.DescribeDamagedPage(database)
                    : content.Unreached.Contains(database)
                    || !(isStrong ? health.IsTrusted(database) && !rules.Alarms.ContainsKey(database) : health.CanServe(database))
                        ? DescribeProblem(database)
                    : null,
            };
        }
    }

    private string DescribeProblem(string database) =>
        !health.Of(database).CanRead
            ? $"This node has no good copy of the database \"{database}\"."
            : $"The nodes disagree about the content of the database \"{database}\".";

    private sealed class Snapshot(PinnedDatabases content, List<DatabaseVersion> versions, WriteRules rules, SqliteExtensions extensions)
        : IBackupSnapshot
    {
        public IReadOnlyList<DatabaseVersion> Databases => versions;

        // A forwarding address is not restored, so the name of a database that has moved away will be free for another tenant.
        public TokenSet Tokens => (rules.Tokens ?? TokenSet.Empty).Without([.. rules.Moves.Keys.Except(content.Names)]);

        public long? UploadIndex { get; init; }

        /// <summary>For a template, receives the path of its copy, page by page, before that is turned into a backup; else null.</summary>
        public Action<string>? TemplateCopied { get; set; }

        public void Skip(DatabaseVersion database) => content.Release(database.Name);

        public string Write(DatabaseVersion database, string folder, CancellationToken cancellation)
        {
            var path = DatabaseFile.PathIn(folder, database.Name);
            try
            {
                if (database.Problem is { } problem)
                {
                    throw new IOException(problem);
                }

                content.Copy(database.Name, CopyOf, cancellation);
                TemplateCopied?.Invoke(CopyOf(database.Name));
                BackupFile.Write(CopyOf(database.Name), path, database.Backup, extensions, compacts: TemplateCopied is null, cancellation);
                return path;
            }
            catch (Exception e) when (PinnedDatabases.IsOfStorage(e))
            {
                // Free the disk space for the next databases.
                content.Release(database.Name);
                DatabaseFile.Delete(CopyOf(database.Name));
                DatabaseFile.Delete(path);
                throw;
            }

            string CopyOf(string name) => DatabaseFile.PathIn(folder, name) + ".copy";
        }

        public void Dispose() => content.Dispose();
    }
}
