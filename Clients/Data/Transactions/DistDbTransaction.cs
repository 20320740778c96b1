using System.Data;
using System.Data.Common;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// A transaction. It is committed when <see cref="CommitAsync"/> returns; otherwise it has no effect. The node on which it begins
/// manages it. If that node fails, the transaction is lost, and commands throw a transient
/// <see cref="DistDbException"/>: run the whole transaction again. Statements in a transaction are never retried. A transaction can
/// last for ten minutes (<c>--transaction-lifetime</c>); if this process ends, other writers wait for it for five seconds.
/// </summary>
public sealed class DistDbTransaction : DbTransaction
{
    private DistDbConnection? _connection;

    // Whether it has ended without a rollback by its owner, who may still call for one.
    private bool _mayRollBack;

    internal DistDbTransaction(DistDbConnection connection) => _connection = connection;

    /// <summary>Always <see cref="IsolationLevel.Serializable"/>.</summary>
    public override IsolationLevel IsolationLevel => IsolationLevel.Serializable;

    /// <inheritdoc/>
    public override bool SupportsSavepoints => true;

    /// <summary>The connection; null after the transaction has ended.</summary>
    public new DistDbConnection? Connection => _connection;

    /// <inheritdoc/>
    protected override DbConnection? DbConnection => _connection;

    /// <inheritdoc cref="CommitAsync"/>
    public override void Commit() => Blocking.Run(() => CommitAsync(CancellationToken.None));

    /// <summary>
    /// Commits the transaction. If its node fails or does not respond, the result is requested from any node, which can take the
    /// connection's timeout again.
    /// </summary>
    /// <exception cref="DistDbException">The commit failed, or its <see cref="DistDbException.Outcome"/> is unknown because the cluster is
    /// unavailable. The transaction has ended, unless it violates a deferred foreign key.</exception>
    public override async Task CommitAsync(CancellationToken cancellationToken = default)
    {
        var connection = Open();
        try
        {
            await connection
                .Session.CommitAsync(DistDbConnection.ToTimeout(connection.DefaultTimeout), cancellationToken)
                .ConfigureAwait(false);
            End();
        }
        catch (DistDbException) when (connection.Session.Sql.IsLost)
        {
            await RollbackAsync(CancellationToken.None).ConfigureAwait(false);
            _mayRollBack = true;
            throw;
        }
    }

    /// <inheritdoc cref="RollbackAsync(CancellationToken)"/>
    public override void Rollback() => Blocking.Run(() => RollbackAsync(CancellationToken.None));

    /// <summary>
    /// Rolls back the transaction. This succeeds even if the cluster is unavailable, and so does disposing the transaction.
    /// </summary>
    public override async Task RollbackAsync(CancellationToken cancellationToken = default)
    {
        if (_connection is null && !_mayRollBack)
        {
            throw Completed();
        }

        if (_connection is not null)
        {
            await _connection.Session.RollbackAsync(cancellationToken).ConfigureAwait(false);
        }

        End();
    }

    /// <inheritdoc cref="SaveAsync"/>
    public override void Save(string savepointName) => Blocking.Run(() => SaveAsync(savepointName));

    /// <summary>Creates a savepoint for <see cref="RollbackAsync(string, CancellationToken)"/>.</summary>
    public override Task SaveAsync(string savepointName, CancellationToken cancellationToken = default) =>
        RunAsync("SAVEPOINT " + Quote(savepointName), cancellationToken);

    /// <inheritdoc cref="RollbackAsync(string, CancellationToken)"/>
    public override void Rollback(string savepointName) => Blocking.Run(() => RollbackAsync(savepointName));

    /// <summary>Rolls back to a savepoint. The savepoint remains.</summary>
    public override Task RollbackAsync(string savepointName, CancellationToken cancellationToken = default) =>
        RunAsync("ROLLBACK TO " + Quote(savepointName), cancellationToken);

    /// <inheritdoc cref="ReleaseAsync"/>
    public override void Release(string savepointName) => Blocking.Run(() => ReleaseAsync(savepointName));

    /// <summary>Releases a savepoint. The changes since then remain part of the transaction.</summary>
    public override Task ReleaseAsync(string savepointName, CancellationToken cancellationToken = default) =>
        RunAsync("RELEASE " + Quote(savepointName), cancellationToken);

    /// <inheritdoc/>
    public override async ValueTask DisposeAsync()
    {
        if (_connection is not null)
        {
            await RollbackAsync(CancellationToken.None).ConfigureAwait(false);
        }

        await base.DisposeAsync().ConfigureAwait(false);
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        if (disposing && _connection is not null)
        {
            Rollback();
        }

        base.Dispose(disposing);
    }

    /// <summary>A statement has rolled the transaction back. Further commands fail until its owner does so too.</summary>
    internal void OnRolledBack() => _mayRollBack = true;

    /// <summary>Returns the connection.</summary>
    /// <exception cref="InvalidOperationException">The transaction has ended.</exception>
    internal DistDbConnection Open() => _mayRollBack ? throw Completed() : _connection ?? throw Completed();

    private async Task RunAsync(string sql, CancellationToken cancellation)
    {
        var connection = Open();
        await connection
            .Session.ExecuteAsync(
                new BoundStatement[] { new(sql, []) },
                DistDbConnection.ToTimeout(connection.DefaultTimeout),
                cancellation
            )
            .ConfigureAwait(false);
    }

    private void End()
    {
        _connection?.Transaction = null;
        (_connection, _mayRollBack) = (null, false);
    }

    private static InvalidOperationException Completed() => new("The transaction has ended. Begin a new one.");

    private static string Quote(string savepointName)
    {
        ArgumentNullException.ThrowIfNull(savepointName);
        return SqlName.Quote(savepointName);
    }
}
