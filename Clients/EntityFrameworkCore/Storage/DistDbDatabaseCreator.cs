using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Data.Threading;
using Microsoft.EntityFrameworkCore.Storage;

namespace DistDb.EntityFrameworkCore.Storage;

/// <summary>Creates and drops the database of a context.</summary>
internal sealed class DistDbDatabaseCreator(
    RelationalDatabaseCreatorDependencies dependencies,
    DistDbRelationalConnection connection,
    ISqlGenerationHelper sql
) : RelationalDatabaseCreator(dependencies)
{
    private bool _hasCreatedTables;

    private string QuotedName => sql.DelimitIdentifier(connection.DbConnection.Database);

    public override bool EnsureCreated()
    {
        _hasCreatedTables = false;
        try
        {
            return base.EnsureCreated();
        }
        catch (DistDbException e) when (IsLostRace(e))
        {
            return base.EnsureCreated();
        }
    }

    public override async Task<bool> EnsureCreatedAsync(CancellationToken cancellationToken = default)
    {
        _hasCreatedTables = false;
        try
        {
            return await base.EnsureCreatedAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (DistDbException e) when (IsLostRace(e))
        {
            return await base.EnsureCreatedAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    public override bool Exists() => Blocking.Run(() => ExistsAsync());

    public override async Task<bool> ExistsAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await ExecuteAsync("SELECT 1", cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (DistDbException e) when (e.Code == ErrorCodes.NoSuchDatabase)
        {
            return false;
        }
    }

    public override void Create() => Blocking.Run(() => CreateAsync());

    public override Task CreateAsync(CancellationToken cancellationToken = default) =>
        ExecuteAsync($"CREATE DATABASE IF NOT EXISTS {QuotedName}", cancellationToken);

    public override void Delete() => Blocking.Run(() => DeleteAsync());

    public override Task DeleteAsync(CancellationToken cancellationToken = default) =>
        ExecuteAsync($"DROP DATABASE IF EXISTS {QuotedName}", cancellationToken);

    public override bool HasTables() => Blocking.Run(() => HasTablesAsync());

    public override async Task<bool> HasTablesAsync(CancellationToken cancellationToken = default) =>
        await ExecuteAsync(
                "SELECT EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*')",
                cancellationToken
            )
            .ConfigureAwait(false)
            is 1L;

    public override void CreateTables()
    {
        connection.ChangesSchema = true;
        try
        {
            base.CreateTables();
            _hasCreatedTables = true;
        }
        finally
        {
            connection.ChangesSchema = false;
        }
    }

    public override async Task CreateTablesAsync(CancellationToken cancellationToken = default)
    {
        connection.ChangesSchema = true;
        try
        {
            await base.CreateTablesAsync(cancellationToken).ConfigureAwait(false);
            _hasCreatedTables = true;
        }
        finally
        {
            connection.ChangesSchema = false;
        }
    }

    /// <summary>Whether another instance of the application created the tables after this one had found none.</summary>
    private bool IsLostRace(DistDbException error) =>
        !_hasCreatedTables && error.Message.EndsWith("already exists", StringComparison.Ordinal);

    /// <summary>
    /// Executes a statement with strong consistency, because another client may just have created the database or its tables. Not executed
    /// through EF, which would log the error for a missing database.
    /// </summary>
    private async Task<object?> ExecuteAsync(string statement, CancellationToken cancellationToken)
    {
        await connection.OpenAsync(cancellationToken).ConfigureAwait(false);
        var distDb = connection.DbConnection as DistDbConnection;
        var consistency = distDb?.Consistency ?? default;
        try
        {
            distDb?.Consistency = DistDbConsistency.Strong;

            var command = connection.DbConnection.CreateCommand();
            await using (command.ConfigureAwait(false))
            {
                command.CommandText = statement;
                command.Transaction = connection.CurrentTransaction?.GetDbTransaction();
                return await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            distDb?.Consistency = consistency;

            await connection.CloseAsync().ConfigureAwait(false);
        }
    }
}
