using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// SQL with parameters. Several statements, separated by semicolons, are executed atomically, up to the next <c>BEGIN</c> or <c>PRAGMA</c>.
/// Each write has an idempotency key, so it is applied once even if it must be sent several times.
/// </summary>
public sealed class DistDbCommand : DbCommand
{
    private CancellationTokenSource? _executing;

    /// <summary>Creates a command without a text and connection.</summary>
    public DistDbCommand() { }

    /// <summary>Creates a command with a text.</summary>
    public DistDbCommand(string? commandText, DistDbConnection? connection = null, DistDbTransaction? transaction = null)
    {
        (CommandText, Connection, Transaction) = (commandText, connection, transaction);
        CommandTimeout = connection?.DefaultTimeout ?? CommandTimeout;
    }

    /// <inheritdoc/>
    [AllowNull]
    public override string CommandText
    {
        get;
        set => field = value ?? "";
    } = "";

    /// <summary>Timeout in seconds for all attempts on all nodes; 0 for the longest that the node allows.</summary>
    public override int CommandTimeout
    {
        get;
        set => field = CheckTimeout(value);
    } = 30;

    /// <summary>Always <see cref="CommandType.Text"/>.</summary>
    /// <exception cref="ArgumentException">Another type is set.</exception>
    public override CommandType CommandType
    {
        get => CommandType.Text;
        set => CheckType(value);
    }

    /// <summary>The connection.</summary>
    public new DistDbConnection? Connection { get; set; }

    /// <summary>The transaction. By default, the connection's open transaction, if any.</summary>
    public new DistDbTransaction? Transaction { get; set; }

    /// <summary>The parameters.</summary>
    public new DistDbParameterCollection Parameters { get; } = new();

    /// <summary>The conditions under which the node commits the command, or null.</summary>
    internal WriteConditions? Conditions { get; set; }

    /// <inheritdoc/>
    public override bool DesignTimeVisible { get; set; }

    /// <inheritdoc/>
    public override UpdateRowSource UpdatedRowSource { get; set; }

    /// <inheritdoc/>
    protected override DbConnection? DbConnection
    {
        get => Connection;
        set => Connection = (DistDbConnection?)value;
    }

    /// <inheritdoc/>
    protected override DbParameterCollection DbParameterCollection => Parameters;

    /// <inheritdoc/>
    protected override DbTransaction? DbTransaction
    {
        get => Transaction;
        set => Transaction = (DistDbTransaction?)value;
    }

    /// <summary>
    /// Cancels the execution, which then throws an <see cref="OperationCanceledException"/>. The outcome of a write is unknown.
    /// </summary>
    public override void Cancel() => DistDbDataReader.Cancel(_executing);

    /// <summary>Has no effect: nodes cache prepared statements automatically.</summary>
    /// <exception cref="InvalidOperationException">The connection is closed.</exception>
    public override void Prepare() => _ = (Connection ?? throw new InvalidOperationException("The command has no connection.")).Cluster;

    /// <inheritdoc cref="ExecuteNonQueryAsync"/>
    public override int ExecuteNonQuery() => Blocking.Run(() => ExecuteNonQueryAsync(CancellationToken.None));

    /// <summary>Executes all statements.</summary>
    /// <returns>The number of changed rows; -1 if all statements only read.</returns>
    /// <exception cref="DistDbException">A statement failed, or no node responded.</exception>
    /// <exception cref="InvalidOperationException">A parameter value is missing, or the connection is closed; nothing was sent.</exception>
    public override async Task<int> ExecuteNonQueryAsync(CancellationToken cancellationToken)
    {
        var reader = await ExecuteReaderAsync(CommandBehavior.Default, cancellationToken).ConfigureAwait(false);
        return await reader.CountAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc cref="ExecuteScalarAsync"/>
    public override object? ExecuteScalar() => Blocking.Run(() => ExecuteScalarAsync(CancellationToken.None));

    /// <summary>Executes all statements.</summary>
    /// <returns>The first column of the first row of the first result; null if there is no row.</returns>
    /// <exception cref="DistDbException">A statement failed, or no node responded.</exception>
    /// <exception cref="InvalidOperationException">A parameter value is missing, or the connection is closed; nothing was sent.</exception>
    public override async Task<object?> ExecuteScalarAsync(CancellationToken cancellationToken)
    {
        var reader = await ExecuteReaderAsync(CommandBehavior.Default, cancellationToken).ConfigureAwait(false);
        return await reader.FirstAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc cref="ExecuteReaderAsync(CommandBehavior, CancellationToken)"/>
    public new DistDbDataReader ExecuteReader() => ExecuteReader(CommandBehavior.Default);

    /// <inheritdoc cref="ExecuteReaderAsync(CommandBehavior, CancellationToken)"/>
    public new DistDbDataReader ExecuteReader(CommandBehavior behavior) =>
        Blocking.Run(() => ExecuteReaderAsync(behavior, CancellationToken.None));

    /// <inheritdoc cref="ExecuteReaderAsync(CommandBehavior, CancellationToken)"/>
    public new Task<DistDbDataReader> ExecuteReaderAsync(CancellationToken cancellationToken = default) =>
        ExecuteReaderAsync(CommandBehavior.Default, cancellationToken);

    /// <summary>Executes the statements up to the first that returns columns. Its rows are streamed.</summary>
    /// <exception cref="DistDbException">A statement failed, or no node responded.</exception>
    /// <exception cref="InvalidOperationException">A parameter value is missing, or the connection is closed; nothing was sent.</exception>
    public new async Task<DistDbDataReader> ExecuteReaderAsync(CommandBehavior behavior, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var statements = BoundStatement.Of(CommandText, Parameters.All);
        if (behavior.HasFlag(CommandBehavior.SchemaOnly))
        {
            statements = [.. statements.Select(statement => statement.WithoutRows()).OfType<BoundStatement>()];
        }

        var execution = Execution.Begin(Connection, Transaction, statements, CommandTimeout);
        execution.Conditions = Conditions;
        var cancel = _executing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        return await DistDbDataReader.OpenAsync(execution, Connection!, behavior, cancel).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    protected override DbParameter CreateDbParameter() => new DistDbParameter();

    /// <inheritdoc/>
    protected override DbDataReader ExecuteDbDataReader(CommandBehavior behavior) => ExecuteReader(behavior);

    /// <inheritdoc/>
    protected override async Task<DbDataReader> ExecuteDbDataReaderAsync(CommandBehavior behavior, CancellationToken cancellationToken) =>
        await ExecuteReaderAsync(behavior, cancellationToken).ConfigureAwait(false);

    internal static int CheckTimeout(int value) =>
        value >= 0 ? value : throw new ArgumentOutOfRangeException(nameof(value), value, "The timeout must be at least 0 seconds.");

    internal static void CheckType(CommandType value)
    {
        if (value != CommandType.Text)
        {
            throw new ArgumentException($"{value} is not supported; use {CommandType.Text}.", nameof(value));
        }
    }
}
