using System.Security.Cryptography;
using DistDb.Data.Calls;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Executes the statements of a command. Outside of a transaction, queries are sent one by one when their results are read, and their rows
/// are streamed. All other commands are executed to their end at once, with as few requests as possible.
/// </summary>
internal sealed class Execution
{
    /// <summary>Takes the place of a schema statement without effect, so that errors of the others keep their positions.</summary>
    private static readonly BoundStatement _skipped = new("SELECT 1", []);

    private readonly DistDbConnection _connection;
    private readonly Session _session;
    private readonly IReadOnlyList<BoundStatement> _statements;
    private readonly TimeSpan _timeout;
    private IReadOnlyList<StatementResult>? _results;
    private int _next;

    public Execution(DistDbConnection connection, IReadOnlyList<BoundStatement> statements, TimeSpan timeout) =>
        (_connection, _session, _statements, _timeout) = (connection, connection.Session, statements, timeout);

    /// <summary>Leads to the cluster that has the database.</summary>
    private Route Route { get; init; } = null!;

    public TimeSpan Timeout => _timeout;

    /// <summary>The number of rows that the returned and the skipped results have changed; -1 if their statements only read.</summary>
    public long ChangedRowCount { get; private set; } = -1;

    /// <summary>Called for each statement that changes or may change rows, with its index and the number of changed rows.</summary>
    public Action<int, long>? Executed { get; set; }

    /// <summary>The conditions under which the node commits the statements, or null. They require that there is no transaction.</summary>
    public WriteConditions? Conditions { get; set; }

    /// <summary>A read-only transaction that answers the queries although the session has no transaction, or null.</summary>
    public ServerTransaction? Snapshot { get; set; }

    /// <param name="connection">An open connection.</param>
    /// <param name="transaction">The command's transaction.</param>
    /// <param name="statements">The statements.</param>
    /// <param name="seconds">The command timeout.</param>
    /// <exception cref="InvalidOperationException">The connection is closed, or the current transaction is not the command's.</exception>
    /// <exception cref="DistDbException">A statement calls <c>total_changes()</c>.</exception>
    public static Execution Begin(
        DistDbConnection? connection,
        DistDbTransaction? transaction,
        IReadOnlyList<BoundStatement> statements,
        int seconds
    )
    {
        var cluster = (connection ?? throw new InvalidOperationException("The command has no connection.")).Cluster;
        if (!connection.IgnoresAmbientTransaction && System.Transactions.Transaction.Current is not null)
        {
            throw new InvalidOperationException(
                "DistDb cannot take part in a TransactionScope, so a rollback of the scope would not undo its writes. Nothing was sent. "
                    + "Use BeginTransaction instead, or run the command in a scope with TransactionScopeOption.Suppress."
            );
        }

        if (statements.Any(statement => statement.ReadsTotalChanges))
        {
            throw DistDbException.Refusal(
                "total_changes() is not available, because a failover can lose the count of rows that triggers have changed. Nothing "
                    + "was sent. Use changes(), or PRAGMA data_version to find out whether anything has changed."
            );
        }

        connection.Transaction?.Open();
        return connection.Transaction == transaction
            ? new(connection, statements, DistDbConnection.ToTimeout(seconds))
            {
                Route = new(cluster, connection.Database, follows: !connection.IsOffline),
            }
            : throw new InvalidOperationException(
                transaction is null ? "The connection has an open transaction. Assign it to the command's Transaction."
                : transaction.Connection is null ? "The command's transaction has ended."
                : "The command's transaction belongs to another connection."
            );
    }

    /// <summary>Creates the execution of a statement whose result is known. It sends nothing.</summary>
    public static Execution Answered(DistDbConnection connection, BoundStatement statement, StatementResult result) =>
        new(connection, [statement], TimeSpan.Zero) { _results = [result] };

    /// <summary>Returns the next statement's result; null after the last one.</summary>
    /// <exception cref="DistDbException">The statement failed, or no node responded.</exception>
    public async ValueTask<StatementResult?> NextAsync(CancellationToken cancellation)
    {
        if (Conditions is { Rejection: null } && _results is null)
        {
            try
            {
                _results = await WriteAsync(Conditions.AddTo(_statements), cancellation).ConfigureAwait(false);
            }
            catch (DistDbException e) when (e is { Code: ErrorCodes.UnexpectedRows or ErrorCodes.TooLarge, Outcome: DistDbOutcome.NotDone })
            {
                Conditions.Rejection = e;
            }
        }

        if (_next == _statements.Count || Conditions is { Rejection: not null })
        {
            return null;
        }

        StatementResult result;
        try
        {
            if (Snapshot is not null)
            {
                result = (await Snapshot.SendAsync([_statements[_next]], _timeout, cancellation).ConfigureAwait(false))[0];
            }
            else if (_results is null && _session.Sql.IsAutocommit && _statements.All(each => !each.IsOfSession && each.IsRead))
            {
                result = await QueryAsync(_statements[_next], streams: true, cancellation).ConfigureAwait(false);
            }
            else
            {
                result = (_results ??= await RunAllAsync(cancellation).ConfigureAwait(false))[_next];
            }
        }
        catch (DistDbException e) when (_session.HadTemporaryTables && e.Message.StartsWith("no such table", StringComparison.Ordinal))
        {
            e.Advice = "Temporary tables exist only until the end of their transaction.";
            throw;
        }

        Count(result);
        if (_statements[_next++].Described is not null && result.Columns?.Any(name => name.Contains(':')) == true)
        {
            // SQLite numbers the repeated names of a subquery.
            var described = await DescribeAsync(cancellation).ConfigureAwait(false);
            result.Columns = described.Count == result.Columns.Count ? [.. described.Select(row => row[0].Text)] : result.Columns;
        }

        return result;
    }

    /// <summary>Counts the changed rows of statements that have been executed, but whose results the caller has not asked for.</summary>
    public void SkipUnread()
    {
        for (; _results is not null && _next < _statements.Count; _next++)
        {
            Count(_results[_next]);
        }
    }

    /// <summary>Returns the rows of <c>PRAGMA result_info</c> for the current result; none if its columns have no origin.</summary>
    /// <exception cref="DistDbException">No node responded.</exception>
    public async Task<IReadOnlyList<SqlValue[]>> DescribeAsync(CancellationToken cancellation)
    {
        try
        {
            return _statements[_next - 1].DescribeColumns() is { } query
                ? (await RunNextAsync(new[] { query }, cancellation).ConfigureAwait(false))[0].Rows
                : [];
        }
        catch (DistDbException e) when (e.Code == ErrorCodes.SqlError)
        {
            // A later statement of the command has dropped the table.
            return [];
        }
    }

    private void Count(StatementResult result)
    {
        if (result.IsChange)
        {
            ChangedRowCount = Math.Max(ChangedRowCount, 0) + (result.RowsAffected ?? 0);
            Executed?.Invoke(_next, result.RowsAffected ?? 0);
        }
    }

    private async Task<IReadOnlyList<StatementResult>> RunAllAsync(CancellationToken cancellation)
    {
        var statements = _statements.ToArray();
        var results = new List<StatementResult>(statements.Length);
        _session.HadTemporaryTables |= Array.Exists(statements, statement => statement.CreatesTemporary);
        try
        {
            for (var probedCount = 0; results.Count < statements.Length; )
            {
                var rest = new ArraySegment<BoundStatement>(statements)[results.Count..];
                if (results.Count >= probedCount)
                {
                    var stretch = StretchOf(rest);
                    probedCount = results.Count + stretch.Count;
                    if (await MaySkipSchemaAsync(stretch, cancellation).ConfigureAwait(false))
                    {
                        if (stretch.Count == 1)
                        {
                            // It counts as a transaction, which ends PRAGMA defer_foreign_keys.
                            _session.Sql.Executed(stretch[0]);
                        }

                        stretch.Select(each => each.MayChangeSchema ? _skipped : each).ToArray().CopyTo(statements, results.Count);
                    }
                }

                var next = IsSkipped(rest[0]) ? [StatementResult.Nothing] : await RunNextAsync(rest, cancellation).ConfigureAwait(false);
                for (var i = 0; i < next.Count; i++)
                {
                    results.Add(IsSkipped(rest[i]) ? StatementResult.Nothing : next[i]);
                }
            }
        }
        catch (DistDbException e) when (statements.Length > 1)
        {
            e.Statement = e.Statement + results.Count ?? (e.SqliteErrorCode == 0 ? null : results.Count);
            throw;
        }

        if (Array.Exists(statements, statement => statement.Control is { Verb: TransactionVerb.Begin }))
        {
            await _session.TakeWriteLockAsync(_timeout, cancellation).ConfigureAwait(false);
        }

        return results;
    }

    private static bool IsSkipped(BoundStatement statement) => ReferenceEquals(statement, _skipped);

    /// <summary>The statements before the next one that begins or ends a transaction or savepoint, and so may see another schema.</summary>
    private static ArraySegment<BoundStatement> StretchOf(ArraySegment<BoundStatement> statements) =>
        statements[
            ..(
                Array.FindIndex(statements.Array!, statements.Offset, each => each.Control is not null) is >= 0 and var end
                    ? end - statements.Offset
                    : statements.Count
            )
        ];

    /// <summary>
    /// Whether there are schema statements, and all are valid and have no effect. They are then reads: strong ones, or those of the open
    /// transaction. It is all or none of them, because one with an effect can give another one an effect.
    /// </summary>
    private async ValueTask<bool> MaySkipSchemaAsync(ArraySegment<BoundStatement> statements, CancellationToken cancellation)
    {
        // The probes do not see temporary tables, and query_only refuses even a user_version that stays the same.
        var changes = statements.Where(statement => statement.MayChangeSchema);
        if (
            !changes.Any()
            || _session.Sql.Settings.HasFlag(SessionSettings.QueryOnly)
            || (_session.HadTemporaryTables && !_session.Sql.IsAutocommit)
            || changes.Any(c => SchemaProbe.Of(c) is null)
        )
        {
            return false;
        }

        var isFirst = _session.HasUnsentTransaction;
        foreach (var change in changes)
        {
            if (!await HasNoEffectAsync(change, SchemaProbe.Of(change)!).ConfigureAwait(false))
            {
                await (isFirst ? _session.RestartAsync(cancellation) : Task.CompletedTask).ConfigureAwait(false);
                return false;
            }
        }

        return true;

        async Task<bool> HasNoEffectAsync(BoundStatement change, SchemaProbe probe)
        {
            try
            {
                var isUnchanged = (await ReadAsync(probe.Query).ConfigureAwait(false)).Rows[0][0] == SqlValue.From(probe.Unchanged);
                if (isUnchanged && change.DescribeColumns() is { } compilation)
                {
                    _ = await ReadAsync(compilation).ConfigureAwait(false);
                }

                return isUnchanged;
            }
            catch (DistDbException e) when (e.Code is ErrorCodes.SqlError or ErrorCodes.Forbidden && !_session.Sql.IsLost)
            {
                // The statement itself gets this error, after the statements before it.
                return false;
            }
        }

        async Task<StatementResult> ReadAsync(BoundStatement query)
        {
            var call = NewCall(Route, CallKind.Query, [query.ForCall()], CallOptions.Strong);
            var results = await _session.ExecuteAsync(new[] { query }, _timeout, cancellation).ConfigureAwait(false)
                ?? (await Route.SendAsync(call, _timeout, cancellation).ConfigureAwait(false)).Results;
            return results[0];
        }
    }

    /// <summary>Executes the first statement, and those after it that can share its request.</summary>
    /// <returns>The complete result of each executed statement.</returns>
    private async Task<IReadOnlyList<StatementResult>> RunNextAsync(ArraySegment<BoundStatement> statements, CancellationToken cancellation)
    {
        var first = statements[0];
        if (first.Control is not null && await TryWriteTransactionAsync(statements, cancellation).ConfigureAwait(false) is { } whole)
        {
            return whole;
        }

        if (await _session.ExecuteAsync(statements, _timeout, cancellation).ConfigureAwait(false) is { } results)
        {
            return results;
        }

        var following = statements.Skip(1).TakeWhile(statement => _session.Sql.MayFollow(statement) && !statement.StandsAlone);
        BoundStatement[] group = first.StandsAlone ? [first] : [first, .. following];
        if (
            first.StandsAlone
            || Array.TrueForAll(group, statement => statement.IsRead)
            || (group.Length == 1 && (_session.Sql.Settings == SessionSettings.None || first.CreatesTemporary))
        )
        {
            return [await QueryAsync(first, streams: false, cancellation).ConfigureAwait(false)];
        }

        try
        {
            return await WriteAsync(group, cancellation).ConfigureAwait(false);
        }
        finally
        {
            Array.ForEach(group, _session.Sql.Executed);
        }
    }

    /// <summary>Sends a whole transaction as one write; see <see cref="SqlSession.FindWholeTransaction"/>.</summary>
    /// <returns>Null if they must be executed one by one. That includes a failed statement, after which the transaction is open.</returns>
    private async Task<IReadOnlyList<StatementResult>?> TryWriteTransactionAsync(
        ArraySegment<BoundStatement> statements,
        CancellationToken cancellation
    )
    {
        if (
            _session.Sql.FindWholeTransaction(statements) is not { } count
            || (
                !_session.Sql.WithoutForeignKeys
                && statements.Slice(1, count).Any(each => each.Pragma is { Name: Pragma.ForeignKeys, IsOn: true })
            )
            || await MaySkipSchemaAsync(statements.Slice(1, count), cancellation).ConfigureAwait(false)
        )
        {
            return null;
        }

        var counters = _session.Counters;
        try
        {
            var results = await WriteAsync(statements.Slice(1, count), cancellation).ConfigureAwait(false);
            _session.Sql.Ended();
            return [StatementResult.Nothing, .. results, StatementResult.Nothing];
        }
        catch (DistDbException e)
            when (e
                    is {
                        Outcome: DistDbOutcome.NotDone,
                        Code: ErrorCodes.SqlError
                            or ErrorCodes.Constraint
                            or ErrorCodes.Forbidden
                            or ErrorCodes.TooLarge
                            or ErrorCodes.BadRequest
                    }
            )
        {
            _session.Record(counters);
            return null;
        }
        catch (DistDbException e)
        {
            _session.Sql.Ended(isFailedCommit: true);
            e.Statement++;
            throw;
        }
    }

    /// <summary>
    /// Sends one statement. Known writes must not be sent as <see cref="CallKind.Run"/>: then the node checks the statement against the
    /// schema before the idempotency key, and an earlier attempt may already have changed the schema.
    /// </summary>
    private async ValueTask<StatementResult> QueryAsync(BoundStatement statement, bool streams, CancellationToken cancellation)
    {
        _session.Sql.Executed(statement);
        var kind =
            statement.IsKnownRead ? CallKind.Query
            : statement.MayRead ? CallKind.Run
            : CallKind.Exec;

        // Otherwise the cluster of a new database would depend on whether this process has already followed the connection's own.
        var route = statement.IsAboutDatabase ? new(_connection.Cluster, _connection.Database, follows: false) : Route;
        var call = NewCall(route, kind, [statement.ForCall()], _connection.ReadOptions);
        try
        {
            var answer =
                kind == CallKind.Query
                    ? route.SendAsync(call, _timeout, cancellation, streams)
                    : SendWithIdAsync(route, call, streams, cancellation);
            var answered = await answer.ConfigureAwait(false);
            _session.Seen = (route.Cluster, answered.Index);
            return answered.Results[0];
        }
        catch (DistDbException e) when (e.Code == ErrorCodes.Timeout && e.SqliteErrorCode == 0 && statement.MayRead && call.MinIndex > 0)
        {
            await route.Cluster.CheckIndexAsync(call.Database, cancellation).ConfigureAwait(false);
            throw;
        }
    }

    private async Task<IReadOnlyList<StatementResult>> WriteAsync(IReadOnlyList<BoundStatement> statements, CancellationToken cancellation)
    {
        var preamble = _session.Sql.Preamble;
        var call = NewCall(
            Route,
            CallKind.Batch,
            [.. preamble.Select(sql => new CallStatement(sql, [])), .. statements.Select(statement => statement.ForCall())],
            _session.Sql.WithoutForeignKeys ? CallOptions.WithoutForeignKeys : default
        );
        try
        {
            var answer = await SendWithIdAsync(Route, call, streams: false, cancellation).ConfigureAwait(false);
            return [.. answer.Results.Skip(preamble.Count)];
        }
        catch (DistDbException e)
        {
            e.Statement = e.Statement >= preamble.Count ? e.Statement - preamble.Count : null;
            throw;
        }
    }

    /// <summary>It begins with the time, so that nodes add it at the end of their index of ids.</summary>
    private static string NewOfflineId() =>
        $"{TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds():x12}{RandomNumberGenerator.GetHexString(20, lowercase: true)}";

    private Call NewCall(Route route, CallKind kind, CallStatement[] statements, CallOptions options) =>
        new(kind, statements)
        {
            Database = _connection.Database,
            Options = options | _connection.ZoneOptions | (_connection.IsOffline ? CallOptions.Offline : default),
            MinIndex = route.Cluster.Index,
            Counters = _session.Counters,
        };

    /// <summary>Sends a call that may write, and updates the connection's counters.</summary>
    private async Task<Answer> SendWithIdAsync(Route route, Call call, bool streams, CancellationToken cancellation)
    {
        var id = route.Ids.Take();

        // An offline write is still in progress after its answer, so it cannot be part of a session.
        call = call with { Id = call.Has(CallOptions.Offline) ? NewOfflineId() : id.ToString() };
        Answer answer;
        try
        {
            answer = await route.SendAsync(call, _timeout, cancellation, streams).ConfigureAwait(false);
        }
        catch (DistDbException e)
        {
            route.Ids.Release(id, e);
            _session.Record(e.Counters);
            throw;
        }
        catch (OperationCanceledException)
        {
            _session.Record(SessionCounters.Unknown);
            throw;
        }

        route.Ids.Release(id);
        _session.Record(answer);
        _session.CommitCount += call.Kind == CallKind.Batch || answer.Results is [{ RowsAffected: > 0 }] ? 1 : 0;

        // After a move, the call's index belongs to another log than the answer's.
        if (answer is { IsTentative: false, Results: [{ RowsAffected: not null }, ..] } && !route.HasFollowed)
        {
            route.Cluster.RecordLogEnd(answer.Index, call.MinIndex);
        }

        return answer;
    }
}
