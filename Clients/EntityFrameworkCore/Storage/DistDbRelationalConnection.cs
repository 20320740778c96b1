using System.Data;
using System.Data.Common;
using DistDb.Data;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace DistDb.EntityFrameworkCore.Storage;

/// <summary>The connection of a context.</summary>
internal sealed class DistDbRelationalConnection(RelationalConnectionDependencies dependencies) : RelationalConnection(dependencies)
{
    /// <summary>An hour, in which a table with a billion rows can be copied.</summary>
    private const int MigrationTimeoutSeconds = 3600;

    /// <summary>Whether new transactions begin at the master, because they will change the schema.</summary>
    public bool ChangesSchema { get; set; }

    /// <summary>
    /// Unless the context has its own timeout, the statements in a migration's transaction get a long one. Others keep the usual one,
    /// because they are repeated for so long if the cluster is unavailable.
    /// </summary>
    public override int? CommandTimeout
    {
        get =>
            base.CommandTimeout
            ?? (
                ChangesSchema
                && CurrentTransaction is not null
                && DbConnection is DistDbConnection { DefaultTimeout: > 0 and < MigrationTimeoutSeconds }
                    ? MigrationTimeoutSeconds
                    : null
            );
        set => base.CommandTimeout = value;
    }

    protected override DbConnection CreateDbConnection()
    {
        var source = ConnectionString is null
            ? Dependencies
                .ContextOptions.FindExtension<CoreOptionsExtension>()
                ?.ApplicationServiceProvider?.GetService(typeof(DistDbDataSource)) as DistDbDataSource
            : null;
        var connection = source?.CreateConnection() ?? new DistDbConnection(GetValidatedConnectionString());
        if (CommandTimeout is { } seconds)
        {
            // It also applies to the begin and the commit of transactions.
            connection.DefaultTimeout = seconds;
        }

        return connection;
    }

    protected override DbTransaction ConnectionBeginTransaction(IsolationLevel isolationLevel) =>
        ChangesSchema && DbConnection is DistDbConnection connection
            ? connection.BeginTransaction(new DistDbTransactionOptions { Schema = true })
            : base.ConnectionBeginTransaction(isolationLevel);

    protected override async ValueTask<DbTransaction> ConnectionBeginTransactionAsync(
        IsolationLevel isolationLevel,
        CancellationToken cancellationToken = default
    ) =>
        ChangesSchema && DbConnection is DistDbConnection connection
            ? await connection
                .BeginTransactionAsync(new DistDbTransactionOptions { Schema = true }, cancellationToken)
                .ConfigureAwait(false)
            : await base.ConnectionBeginTransactionAsync(isolationLevel, cancellationToken).ConfigureAwait(false);
}
