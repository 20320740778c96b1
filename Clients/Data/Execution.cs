using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Executes the statements of a command. A single statement is sent alone. Several read-only statements are sent one by one, when their
/// results are read; several others together as one atomic write. Within a transaction, all statements are sent together.
/// </summary>
internal sealed class Execution
{
    private readonly DistDbConnection _connection;
    private readonly IReadOnlyList<BoundStatement> _statements;
    private readonly TimeSpan _timeout;
    private IReadOnlyList<StatementResult>? _results;
    private int _next;

    public Execution(DistDbConnection connection, IReadOnlyList<BoundStatement> statements, TimeSpan timeout) =>
        (_connection, _statements, _timeout) = (connection, statements, timeout);

    /// <summary>The shared state of the cluster.</summary>
    public Cluster Cluster { get; private init; } = null!;

    public TimeSpan Timeout => _timeout;

    /// <summary>Called for each statement that changes or may change rows, with its index and the number of changed rows.</summary>
    public Action<int, long>? Executed { get; set; }

    /// <summary>The conditions under which the node commits the statements, or null. They require that there is no transaction.</summary>
    public WriteConditions? Conditions { get; set; }

    /// <param name="connection">An open connection.</param>
    /// <param name="transaction">The command's transaction.</param>
    /// <param name="statements">The statements.</param>
    /// <param name="seconds">The command timeout.</param>
    /// <exception cref="InvalidOperationException">The connection is closed, or its open transaction is not the command's.</exception>
    public static Execution Begin(
        DistDbConnection? connection,
        DistDbTransaction? transaction,
        IReadOnlyList<BoundStatement> statements,
        int seconds
    )
    {
        var cluster = (connection ?? throw new InvalidOperationException("The command has no connection.")).Cluster;
        return connection.Transaction == transaction
            ? new(connection, statements, DistDbConnection.ToTimeout(seconds)) { Cluster = cluster }
            : throw new InvalidOperationException(
                transaction is null ? "The connection has an open transaction. Assign it to the command's Transaction."
                : transaction.Connection is null ? "The command's transaction has ended."
                : "The command's transaction belongs to another connection."
            );
    }

    /// <summary>Returns the next statement's result; null after the last one.</summary>
    /// <exception cref="DistDbException">The statement failed, or no node responded.</exception>
    public async ValueTask<StatementResult?> NextAsync(CancellationToken cancellation)
    {
        if (Conditions is { IsRejected: false } && _results is null)
        {
            try
            {
                _results = await WriteAsync(Conditions.AddTo(_statements), cancellation).ConfigureAwait(false);
            }
            catch (DistDbException e) when (e is { Code: "unexpected_rows" or "too_large", Outcome: DistDbOutcome.NotDone })
            {
                Conditions.IsRejected = true;
            }
        }

        if (_next == _statements.Count || Conditions is { IsRejected: true })
        {
            return null;
        }

        var result = await FetchAsync(cancellation).ConfigureAwait(false);
        if (result.IsChange)
        {
            Executed?.Invoke(_next, result.RowsAffected ?? 0);
        }

        _next++;
        return result;
    }

    private async ValueTask<StatementResult> FetchAsync(CancellationToken cancellation)
    {
        if (
            _results is null
            && _connection.Transaction is null
            && (_statements.Count == 1 || _statements.All(statement => statement.IsKnownRead))
        )
        {
            return await QueryAsync(_statements[_next], cancellation).ConfigureAwait(false);
        }

        _results ??= _connection.Transaction is { } transaction
            ? await transaction.RunAsync(_statements, _timeout, cancellation).ConfigureAwait(false)
            : await WriteAsync(_statements, cancellation).ConfigureAwait(false);
        return _results[_next];
    }

    private async Task<StatementResult> QueryAsync(BoundStatement statement, CancellationToken cancellation)
    {
        var id = statement.IsKnownRead ? null : NewId();
        var seen = Cluster.Index;
        var (database, consistency, counters) = (_connection.Database, _connection.Consistency, _connection.Counters);
        if (
            id is null
            && Cluster.Local is { } local
            && await local
                .TryQueryAsync(database, statement, counters, consistency == DistDbConsistency.Strong, seen, _timeout, cancellation)
                .ConfigureAwait(false)
                is var (result, index)
        )
        {
            Cluster.RecordIndex(index);
            return result;
        }

        var request = new ServerRequest("/query")
        {
            Body = timeoutMs => RequestJson.Query(statement, counters, database, id, consistency, seen, timeoutMs),
            MayWrite = id is not null,
            MayRead = statement.MayRead,
            Id = id,
            Timeout = _timeout,
        };
        try
        {
            return await SendAsync(request, (_, response, limit) => ReadHeadAsync(response, seen, limit), cancellation)
                .ConfigureAwait(false);
        }
        catch (DistDbException e) when (e.Code == "timeout" && e.SqliteErrorCode == 0 && statement.MayRead && seen > 0)
        {
            await Cluster.CheckIndexAsync(database, cancellation).ConfigureAwait(false);
            throw;
        }
    }

    private async Task<StatementResult> ReadHeadAsync(HttpResponseMessage response, long seen, CancellationToken cancellation)
    {
        var reader = new AnswerReader(response, await response.Content.ReadAsStreamAsync(cancellation).ConfigureAwait(false));
        var isHandedOn = false;
        try
        {
            var result = await reader.ReadHeadAsync(cancellation).ConfigureAwait(false);
            isHandedOn = result.Rest is not null;
            if (result.RowsAffected is not null)
            {
                Cluster.RecordLogEnd(reader.Index, seen);
                _connection.Record(reader.Counters);
            }

            return result;
        }
        finally
        {
            if (!isHandedOn)
            {
                reader.Dispose();
            }
        }
    }

    private async Task<IReadOnlyList<StatementResult>> WriteAsync(IReadOnlyList<BoundStatement> statements, CancellationToken cancellation)
    {
        var id = NewId();
        var (database, seen, counters) = (_connection.Database, Cluster.Index, _connection.Counters);
        var request = new ServerRequest("/query")
        {
            Body = timeoutMs => RequestJson.Transaction(statements, counters, database, id, timeoutMs),
            MayWrite = true,
            Id = id,
            Timeout = _timeout,
        };
        var answer = await SendAsync(request, AnswerReader.ReadAllAsync, cancellation).ConfigureAwait(false);
        Cluster.RecordLogEnd(answer.Index, seen);
        _connection.Record(answer.Counters);
        return answer.Results;
    }

    /// <summary>Sends a request, and updates the connection's counters if it fails.</summary>
    private async Task<T> SendAsync<T>(
        ServerRequest request,
        Func<Uri, HttpResponseMessage, CancellationToken, Task<T>> read,
        CancellationToken cancellation
    )
    {
        try
        {
            return await Cluster.SendAsync(request, read, cancellation).ConfigureAwait(false);
        }
        catch (Exception e) when (request.MayWrite && e is DistDbException or OperationCanceledException)
        {
            _connection.Record(e is DistDbException failure ? failure.Counters : SessionCounters.Unknown);
            throw;
        }
    }

    private static string NewId() => Guid.NewGuid().ToString("N");
}
