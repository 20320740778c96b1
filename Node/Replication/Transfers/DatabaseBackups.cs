using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Transfers;

/// <summary>Makes backups of this node's databases. Thread safe.</summary>
/// <param name="copyIndexOf">Returns the <see cref="DatabaseVersion.CopyIndex"/> of a database.</param>
internal sealed class DatabaseBackups(
    RequestTimeouts timeouts,
    DatabaseSet databases,
    ContentPinner pinner,
    ReadBarrier barrier,
    AppliedState applied,
    Authority authority,
    NodeAvailability availability,
    Func<string, LogIndex> copyIndexOf,
    NodeRuntime runtime
)
{
    /// <summary>Copies databases as of one log entry into separate files. Other requests are not blocked.</summary>
    /// <param name="name">A database, which need not exist; null for all except the query history, which belongs to its cluster.
    /// The folder then also gets the <see cref="TokenFile"/>.</param>
    /// <param name="isStrong">Whether they must have all acknowledged writes, which needs a majority; otherwise this node's.</param>
    /// <param name="cancellationToken">Cancels the operation between two databases.</param>
    /// <returns>The backups, sorted by name; or the reason for the failure.</returns>
    /// <exception cref="StorageFailedException">The disk failed, or is full.</exception>
    /// <exception cref="IOException">The disk failed, or is full.</exception>
    public async Task<(IReadOnlyList<BackupDescription> Databases, Failure? Failure)> BackUpAsync(
        string? name,
        bool isStrong,
        string folder,
        CancellationToken cancellationToken
    )
    {
        var (snapshot, failure) = await PinAsync(name, isStrong, cancellationToken);
        using var _ = snapshot;
        try
        {
            return snapshot is null ? ([], failure) : (await runtime.Run(WriteAll, cancellationToken), null);
        }
        catch (DatabaseTamperedException)
        {
            // The next write finds the damage too, and starts the repair.
            return ([], availability.Unavailable(name));
        }

        List<BackupDescription> WriteAll()
        {
            databases.RequireRoomToCopy(name, isRewritten: true);
            foreach (var database in snapshot.Databases)
            {
                snapshot.Write(database, folder, cancellationToken);
            }

            if (name is null)
            {
                TokenFile.Write(folder, snapshot.Tokens);
            }

            return [.. snapshot.Databases.Select(database => database.Backup)];
        }
    }

    /// <summary>Keeps databases as of one log entry, until the result is disposed. That reads none of them.</summary>
    /// <inheritdoc cref="BackUpAsync" path="/param"/>
    /// <returns>The snapshot, or the reason for the failure.</returns>
    public async Task<(IBackupSnapshot? Snapshot, Failure? Failure)> PinAsync(
        string? name,
        bool isStrong,
        CancellationToken cancellationToken
    )
    {
        if (availability.Refusal(name) is { } refusal)
        {
            return (null, refusal);
        }

        if (await barrier.WaitAsync(name, new(isStrong), timeouts.NewDeadline(), cancellationToken) is { } behind)
        {
            return (null, behind with { Detail = $"No backup was made, because it could lack acknowledged writes. {behind.Detail}" });
        }

        if (authority.CheckMove(name) is { } moved)
        {
            return (null, moved);
        }

        // Before the snapshot: a repair that ends after it must count as later than its backup.
        var copyIndexes = (name is null ? databases.Names.AsEnumerable() : [name]).ToDictionary(database => database, CopyIndexOf);

        // The snapshot selects the databases, because an earlier list could lack one that exists at its entry. The tokens must be of the
        // same entry: if a database is dropped and its name reused meanwhile, one tenant's token would open the data of the other.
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

        var point = new BackupDescription(
            "",
            content.Index,
            content.TimeMs,
            applied.ClusterId,
            ForeignKeys: true,
            databases.Library.Version
        );
        var versions = content.Names.Select(database => new DatabaseVersion(
            point with
            {
                Database = database,
                ForeignKeys = !content.WithoutForeignKeys.Contains(database),
            },
            databases.CreationOf(database) ?? long.MaxValue,
            content.Positions[database],
            copyIndexes.GetValueOrDefault(database)
        ));
        return (new Snapshot(content, [.. versions], rules!, databases.Extensions) { UploadIndex = uploadIndex }, null);
    }

    /// <summary>The current <see cref="DatabaseVersion.CopyIndex"/> of a database.</summary>
    public long CopyIndexOf(string database) => copyIndexOf(database).Value;

    private sealed class Snapshot(PinnedDatabases content, List<DatabaseVersion> versions, WriteRules rules, SqliteExtensions extensions)
        : IBackupSnapshot
    {
        public IReadOnlyList<DatabaseVersion> Databases => versions;

        // A forwarding address is not restored, so the name of a database that has moved away will be free for another tenant.
        public TokenSet Tokens => (rules.Tokens ?? TokenSet.Empty).Without([.. rules.Moves.Keys.Except(content.Names)]);

        public long? UploadIndex { get; init; }

        public void Skip(DatabaseVersion database) => content.Release(database.Name);

        public string Write(DatabaseVersion database, string folder, CancellationToken cancellation)
        {
            var path = DatabaseFile.PathIn(folder, database.Name);
            try
            {
                content.Copy(database.Name, CopyOf, cancellation);
                BackupFile.Write(CopyOf(database.Name), path, database.Backup, extensions, cancellation);
                return path;
            }
            catch (Exception e) when (PinnedDatabases.IsOfStorage(e))
            {
                // The next databases need the room.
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
