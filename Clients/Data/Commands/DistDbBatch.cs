using System.Data;
using System.Data.Common;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// Commands that are sent together and executed atomically as one write. If all commands only read, they are sent one after another when
/// their rows are read.
/// </summary>
public sealed class DistDbBatch : DbBatch
{
    private CancellationTokenSource? _executing;

    /// <summary>Creates a batch without a connection.</summary>
    public DistDbBatch() { }

    /// <summary>Creates a batch for a connection.</summary>
    public DistDbBatch(DistDbConnection connection, DistDbTransaction? transaction = null) =>
        (Connection, Transaction, Timeout) = (connection, transaction, connection.DefaultTimeout);

    /// <summary>The commands.</summary>
    public new DistDbBatchCommandCollection BatchCommands { get; } = new();

    /// <summary>The connection.</summary>
    public new DistDbConnection? Connection { get; set; }

    /// <summary>The transaction. By default, the connection's open transaction, if any.</summary>
    public new DistDbTransaction? Transaction { get; set; }

    /// <summary>Timeout in seconds for all attempts on all nodes; 0 for the longest that the node allows.</summary>
    public override int Timeout
    {
        get;
        set => field = DistDbCommand.CheckTimeout(value);
    } = 30;

    /// <inheritdoc/>
    protected override DbBatchCommandCollection DbBatchCommands => BatchCommands;

    /// <inheritdoc/>
    protected override DbConnection? DbConnection
    {
        get => Connection;
        set => Connection = (DistDbConnection?)value;
    }

    /// <inheritdoc/>
    protected override DbTransaction? DbTransaction
    {
        get => Transaction;
        set => Transaction = (DistDbTransaction?)value;
    }

    /// <summary>
    /// Cancels the execution, which then throws an <see cref="OperationCanceledException"/>. The outcome of writes is unknown.
    /// </summary>
    public override void Cancel() => DistDbDataReader.Cancel(_executing);

    /// <summary>Has no effect: nodes cache prepared statements automatically.</summary>
    public override void Prepare() { }

    /// <inheritdoc/>
    public override Task PrepareAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

    /// <inheritdoc cref="ExecuteNonQueryAsync"/>
    public override int ExecuteNonQuery() => Blocking.Run(() => ExecuteNonQueryAsync());

    /// <summary>Executes all commands.</summary>
    /// <returns>The number of changed rows; -1 if all commands only read.</returns>
    /// <exception cref="DistDbException">A command failed, so that none has an effect; or no node responded.</exception>
    public override async Task<int> ExecuteNonQueryAsync(CancellationToken cancellationToken = default)
    {
        var reader = await OpenAsync(CommandBehavior.Default, cancellationToken).ConfigureAwait(false);
        return await reader.CountAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc cref="ExecuteScalarAsync"/>
    public override object? ExecuteScalar() => Blocking.Run(() => ExecuteScalarAsync());

    /// <summary>Executes all commands.</summary>
    /// <returns>The first column of the first row of the first result; null if there is no row.</returns>
    /// <exception cref="DistDbException">A command failed, so that none has an effect; or no node responded.</exception>
    public override async Task<object?> ExecuteScalarAsync(CancellationToken cancellationToken = default)
    {
        var reader = await OpenAsync(CommandBehavior.Default, cancellationToken).ConfigureAwait(false);
        return await reader.FirstAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    protected override DbBatchCommand CreateDbBatchCommand() => new DistDbBatchCommand();

    /// <inheritdoc/>
    protected override DbDataReader ExecuteDbDataReader(CommandBehavior behavior) =>
        Blocking.Run(() => OpenAsync(behavior, CancellationToken.None));

    /// <inheritdoc/>
    protected override async Task<DbDataReader> ExecuteDbDataReaderAsync(CommandBehavior behavior, CancellationToken cancellationToken) =>
        await OpenAsync(behavior, cancellationToken).ConfigureAwait(false);

    private async Task<DistDbDataReader> OpenAsync(CommandBehavior behavior, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        var owners = new List<DistDbBatchCommand>();
        var statements = new List<BoundStatement>();
        foreach (var command in BatchCommands.All)
        {
            command.Affected = -1;
            var bound = BoundStatement.Of(command.CommandText, command.Parameters.All);
            statements.AddRange(bound);
            owners.AddRange(bound.Select(_ => command));
        }

        var execution = Execution.Begin(Connection, Transaction, statements, Timeout);
        execution.Executed = (place, affected) => owners[place].Affected = Math.Max(owners[place].Affected, 0) + affected;
        var cancel = _executing = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        try
        {
            return await DistDbDataReader.OpenAsync(execution, Connection!, behavior, cancel).ConfigureAwait(false);
        }
        catch (DistDbException e) when (e.Statement < owners.Count)
        {
            e.BatchCommand = owners[e.Statement.Value];
            throw;
        }
    }
}
