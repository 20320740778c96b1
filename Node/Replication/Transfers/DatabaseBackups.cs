using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Transfers;

/// <summary>Makes backups of this node's databases. Thread safe.</summary>
internal sealed class DatabaseBackups(
    RequestTimeouts timeouts,
    DatabaseSet databases,
    ContentPinner pinner,
    ReadBarrier barrier,
    AppliedState applied,
    Authority authority,
    NodeAvailability availability,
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
        if (availability.Refusal(name) is { } refusal)
        {
            return ([], refusal);
        }

        if (await barrier.WaitAsync(name, new(isStrong), timeouts.NewDeadline(), cancellationToken) is { } behind)
        {
            return ([], behind with { Detail = $"No backup was made, because it could lack acknowledged writes. {behind.Detail}" });
        }

        if (authority.CheckMove(name) is { } moved)
        {
            return ([], moved);
        }

        return await runtime.Run(
            async () =>
            {
                try
                {
                    return await BackUpAsync(name, folder, cancellationToken);
                }
                catch (DatabaseTamperedException)
                {
                    // The next write finds the damage too, and starts the repair.
                    return ([], availability.Unavailable(name));
                }
            },
            cancellationToken
        );
    }

    private async Task<(IReadOnlyList<BackupDescription> Databases, Failure? Failure)> BackUpAsync(
        string? name,
        string folder,
        CancellationToken cancellationToken
    )
    {
        List<BackupDescription> made = [];
        databases.RequireRoomToCopy(name, isRewritten: true);

        // The snapshot selects the databases, because an earlier list could lack one that exists at its entry. The tokens must be of the
        // same entry: if a database is dropped and its name reused meanwhile, one tenant's token would open the data of the other.
        WriteRules? rules = null;
        using (var content = await pinner.PinAsync(name, LogIndex.Zero, cancellationToken, atEntry: () => rules = applied.Rules))
        {
            if (content is null)
            {
                return (
                    [],
                    new(
                        FailureCode.NotReady,
                        "This node is still replaying its log. Nothing was done; try again in a moment, or use another node."
                    )
                );
            }

            content.CopyTo(database => DatabaseFile.PathIn(folder, database) + ".copy", cancellationToken);
            made.AddRange(
                content.Names.Select(database => new BackupDescription(
                    database,
                    content.Index,
                    content.TimeMs,
                    applied.ClusterId,
                    !content.WithoutForeignKeys.Contains(database),
                    databases.Library.Version
                ))
            );
        }

        foreach (var backup in made)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var path = DatabaseFile.PathIn(folder, backup.Database);
            BackupFile.Write(path + ".copy", path, backup, databases.Extensions);
        }

        if (name is null)
        {
            // A forwarding address is not restored, so the name of a database that has moved away will be free for another tenant.
            var movedAway = rules!.Moves.Keys.Except(made.Select(backup => backup.Database));
            TokenFile.Write(folder, (rules.Tokens ?? TokenSet.Empty).Without([.. movedAway]));
        }

        return (made, null);
    }
}
