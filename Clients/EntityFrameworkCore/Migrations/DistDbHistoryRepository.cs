using System.Globalization;
using DistDb.Data.Threading;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Sqlite.Migrations.Internal;
using Microsoft.EntityFrameworkCore.Storage;

namespace DistDb.EntityFrameworkCore.Migrations;

/// <summary>
/// The table with the applied migrations, and the lock that only one process at a time applies migrations. Each migration renews the lock
/// in its transaction. If another process sees no renewal for a while, it takes the lock, unless a transaction that is still running renews
/// it. So the lock does not remain if a process ends unexpectedly, and a migration may take any time.
/// </summary>
internal sealed class DistDbHistoryRepository(HistoryRepositoryDependencies dependencies) : SqliteHistoryRepository(dependencies)
{
    /// <summary>How long other processes wait for a renewal, in seconds. It must only cover the time between two transactions.</summary>
    private const int ValiditySeconds = 60;

    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(1);

    private readonly string _owner = Guid.NewGuid().ToString("N");

    /// <summary>Not EF's name, because an imported database may contain EF's table, which has other columns.</summary>
    protected override string LockTableName => "__DistDbMigrationsLock";

    private RelationalCommandParameterObject Parameters =>
        new(Dependencies.Connection, null, null, Dependencies.CurrentContext.Context, Dependencies.CommandLogger, CommandSource.Migrations);

    public override IMigrationsDatabaseLock AcquireDatabaseLock() => Blocking.Run(() => AcquireDatabaseLockAsync());

    public override async Task<IMigrationsDatabaseLock> AcquireDatabaseLockAsync(CancellationToken cancellationToken = default)
    {
        Dependencies.MigrationsLogger.AcquiringMigrationLock();

        // A running migration blocks writes, so this process only reads until the lock seems to be free.
        if (
            await ExecuteAsync($"SELECT 1 FROM sqlite_master WHERE name = '{LockTableName}';", cancellationToken).ConfigureAwait(false)
            is null
        )
        {
            await ExecuteAsync(
                    $"""
                    CREATE TABLE IF NOT EXISTS "{LockTableName}" (
                        "Id" INTEGER NOT NULL CONSTRAINT "PK_{LockTableName}" PRIMARY KEY,
                        "Owner" TEXT NOT NULL,
                        "Renewals" INTEGER NOT NULL,
                        "ValiditySeconds" INTEGER NOT NULL
                    );
                    """,
                    cancellationToken
                )
                .ConfigureAwait(false);
        }

        string? seen = null;
        var seenSince = 0L;
        while (true)
        {
            var current = (string?)
                await ExecuteAsync(
                        $"""SELECT "ValiditySeconds" || ' ' || "Renewals" || ' ' || "Owner" FROM "{LockTableName}";""",
                        cancellationToken
                    )
                    .ConfigureAwait(false);
            if (current != seen)
            {
                (seen, seenSince) = (current, TimeProvider.System.GetTimestamp());
            }

            if ((seen is null || IsExpired(seen, seenSince)) && await TakeAsync(seen, cancellationToken).ConfigureAwait(false))
            {
                return new MigrationLock(this);
            }

            if (Dependencies.Connection.CurrentTransaction is not null)
            {
                // Waiting would block the other process.
                throw new InvalidOperationException("Another process is migrating the database. Nothing was changed; migrate again later.");
            }

            await Blocking.Delay(_retryDelay, cancellationToken).ConfigureAwait(false);
        }
    }

    private static bool IsExpired(string state, long since) =>
        TimeProvider.System.GetElapsedTime(since).TotalSeconds >= int.Parse(state.Split(' ')[0], CultureInfo.InvariantCulture);

    /// <summary>Takes the lock if its state is still the same: null if it is free.</summary>
    private async Task<bool> TakeAsync(string? state, CancellationToken cancellationToken) =>
        await ExecuteAsync(
                $"""
                INSERT INTO "{LockTableName}" ("Id", "Owner", "Renewals", "ValiditySeconds") VALUES (1, '{_owner}', 0, {ValiditySeconds})
                ON CONFLICT ("Id") DO UPDATE
                SET "Owner" = excluded."Owner", "Renewals" = 0, "ValiditySeconds" = excluded."ValiditySeconds"
                WHERE "ValiditySeconds" || ' ' || "Renewals" || ' ' || "Owner" = '{state}'
                RETURNING 1;
                """,
                cancellationToken
            )
            .ConfigureAwait(false)
            is not null;

    private async Task RenewAsync(CancellationToken cancellationToken)
    {
        var renewed = await ExecuteAsync(
                $"""UPDATE "{LockTableName}" SET "Renewals" = "Renewals" + 1 WHERE "Owner" = '{_owner}' RETURNING 1;""",
                cancellationToken
            )
            .ConfigureAwait(false);
        if (renewed is null)
        {
            throw new InvalidOperationException(
                $"The migration was interrupted for more than {ValiditySeconds} s, and another process has continued it. The migrations "
                    + "that were already applied remain; migrate again to check the remaining migrations."
            );
        }
    }

    private async Task ReleaseAsync()
    {
        // If there is a transaction, the migration has failed. The lock must be released outside of it.
        if (Dependencies.Connection.CurrentTransaction is { } failed)
        {
            await failed.DisposeAsync().ConfigureAwait(false);
        }

        try
        {
            await ExecuteAsync($"""DELETE FROM "{LockTableName}" WHERE "Owner" = '{_owner}';""", CancellationToken.None)
                .ConfigureAwait(false);
        }
        catch (System.Data.Common.DbException)
        {
            // EF has logged it. The lock expires, and this exception must not replace the one of the migration.
        }
    }

    private Task<object?> ExecuteAsync(string sql, CancellationToken cancellationToken) =>
        Dependencies.RawSqlCommandBuilder.Build(sql).ExecuteScalarAsync(Parameters, cancellationToken);

    private sealed class MigrationLock(DistDbHistoryRepository repository) : IMigrationsDatabaseLock
    {
        IHistoryRepository IMigrationsDatabaseLock.HistoryRepository => repository;

        public IMigrationsDatabaseLock ReacquireIfNeeded(bool connectionReopened, bool? transactionRestarted) =>
            Blocking.Run(() => ReacquireIfNeededAsync(connectionReopened, transactionRestarted));

        public async Task<IMigrationsDatabaseLock> ReacquireIfNeededAsync(
            bool connectionReopened,
            bool? transactionRestarted,
            CancellationToken cancellationToken = default
        )
        {
            if (transactionRestarted is true)
            {
                await repository.RenewAsync(cancellationToken).ConfigureAwait(false);
            }

            return this;
        }

        public void Dispose() => Blocking.Run(repository.ReleaseAsync);

        public async ValueTask DisposeAsync() => await repository.ReleaseAsync().ConfigureAwait(false);
    }
}
