using System.Data.Common;
using System.Globalization;
using DistDb.Data;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Bench.Applications;

/// <summary>A client's connection. In its SQL, the parameters are named <c>@p0</c>, <c>@p1</c> and so on.</summary>
/// <param name="target">The system.</param>
internal sealed class Session(Target target) : IAsyncDisposable
{
    private DbConnection? _connection;
    private DbTransaction? _transaction;

    /// <summary>The system.</summary>
    public Target Target => target;

    /// <summary>Number of attempts that <see cref="RepeatAsync"/> has repeated.</summary>
    public long RetryCount { get; private set; }

    /// <summary>Executes a statement without a result.</summary>
    public async Task ExecuteAsync(string sql, params object[] values)
    {
        await using var command = await CommandAsync(sql, values);
        await command.ExecuteNonQueryAsync();
    }

    /// <summary>Executes a statement that returns an integer.</summary>
    public async Task<long> NumberAsync(string sql, params object[] values)
    {
        await using var command = await CommandAsync(sql, values);
        var number = await command.ExecuteScalarAsync() ?? throw new InvalidOperationException($"No row for: {sql}");
        return Convert.ToInt64(number, CultureInfo.InvariantCulture);
    }

    /// <summary>Inserts rows into a table.</summary>
    /// <param name="table">The table, optionally with columns.</param>
    /// <param name="count">The number of rows.</param>
    /// <param name="values">The values of a row as SQL, in which <c>i</c> counts from 0.</param>
    public async Task FillAsync(string table, int count, string values)
    {
        // Short statements stay within the time limit on a busy machine.
        const int RowsPerStatement = 50_000;
        for (var first = 0; first < count; first += RowsPerStatement)
        {
            var last = Math.Min(count, first + RowsPerStatement) - 1;
            await ExecuteAsync(
                $"WITH RECURSIVE n(i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM n WHERE i < {last}) "
                    + $"INSERT INTO {table} SELECT {values} FROM n"
            );
        }
    }

    /// <summary>Runs statements of this session in a transaction, until it commits.</summary>
    public Task TransactAsync(Func<Task> statements) =>
        RepeatAsync(async () =>
        {
            await using var transaction = await target.BeginAsync(await OpenAsync());
            _transaction = transaction;
            try
            {
                await statements();
                await transaction.CommitAsync();
            }
            finally
            {
                _transaction = null;
            }
        });

    /// <summary>Repeats an attempt without a pause, as long as it fails with a transient error and has certainly changed nothing.</summary>
    public async Task RepeatAsync(Func<Task> attempt)
    {
        while (true)
        {
            try
            {
                await attempt();
                return;
            }
            catch (Exception e) when (CanRepeat(e))
            {
                RetryCount++;
            }
        }
    }

    /// <summary>Returns the open connection, which belongs to the session. It is created at the first use.</summary>
    public async ValueTask<DbConnection> OpenAsync()
    {
        _connection ??= target.Connect();
        if (_connection.State != System.Data.ConnectionState.Open)
        {
            await _connection.OpenAsync();
        }

        return _connection;
    }

    /// <summary>Creates a command, which the caller must dispose.</summary>
    public async Task<DbCommand> CommandAsync(string sql, params object[] values)
    {
        var command = (await OpenAsync()).CreateCommand();
        command.CommandText = sql;
        command.Transaction = _transaction;
        foreach (var (position, value) in values.Index())
        {
            var parameter = command.CreateParameter();
            parameter.ParameterName = $"@p{position}";
            parameter.Value = value;
            command.Parameters.Add(parameter);
        }

        return command;
    }

    /// <summary>Disposes the connection, if there is one. The next statement gets a new one.</summary>
    public ValueTask CloseAsync()
    {
        (var connection, _connection) = (_connection, null);
        return connection?.DisposeAsync() ?? ValueTask.CompletedTask;
    }

    public ValueTask DisposeAsync() => CloseAsync();

    private static bool CanRepeat(Exception error) =>
        error switch
        {
            DbUpdateConcurrencyException => true,
            DistDbException e => e is { IsTransient: true, Outcome: DistDbOutcome.NotDone },

            // The SQLSTATE class "transaction rollback".
            DbException e => e.SqlState is ['4', '0', ..],
            _ => error.InnerException is { } cause && CanRepeat(cause),
        };
}
