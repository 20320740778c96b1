using System.IO.Hashing;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes writes in the open log entry, each completely or not at all: clients' writes on the leader, and those from the log. It also
/// stores the results of writes with an idempotency key, and the receipts of offline writes. The caller ensures that an entry is open.
/// </summary>
/// <param name="savepoint">Contains the current write.</param>
/// <param name="operations">Null unless this is the cluster's file, the only file that executes operations.</param>
internal sealed class WriteExecutor(
    Connection connection,
    WriterTransaction transaction,
    WriteSavepoint savepoint,
    OperationExecutor? operations,
    StatementExecutor statements,
    SizeLimit size,
    ChangeLog changeLog,
    StatisticsTable statistics,
    StagedRows staged
)
{
    private readonly IdempotencyStore _requests = new(connection);
    private readonly ReceiptStore _receipts = new(connection);

    /// <inheritdoc cref="DatabaseWriter.Execute"/>
    public WriteOutcome Execute(EntryContext entry, WriteCommand command, int ordinal, WriteRights rights, TimeSpan limit)
    {
        if (command.Operation is { } operation)
        {
            return operations!.CheckLimits(operation, entry) is { } exceeded
                ? new WriteOutcome.Failed(exceeded)
                : ExecuteOperation(entry, command, operation, ordinal, rights);
        }

        if (command.Offline is { IsEpochStart: true })
        {
            return StartEpoch(entry, command, ordinal);
        }

        if (ChangePurge.FindTimeMs(command) is { } upToMs)
        {
            return PurgeChanges(entry, upToMs, ordinal);
        }

        if (StatisticsUpdate.FindRowsMin(command) is { } rowsMin)
        {
            return statistics.FindOutdated(rowsMin) is [_, ..] tables
                ? UpdateStatistics(entry, tables, ordinal)
                : new WriteOutcome.Duplicate([], Index: 0);
        }

        if (command.Offline is { } offline && (rights.IsTentative ? _receipts.IsDecided(offline) : !_receipts.Accepts(offline)))
        {
            return new WriteOutcome.Failed(OfflineContext.Superseded);
        }

        if (command.Statements.Count == 0)
        {
            return new WriteOutcome.Failed(new(FailureCode.BadRequest, "The write contains no statement."));
        }

        if (!command.IsTransaction && command.Statements.Count > 1)
        {
            return new WriteOutcome.Failed(
                new(FailureCode.BadRequest, "Several statements must be sent as a \"transaction\", which executes all or none of them.")
            );
        }

        if (FindRequest(entry, command) is { } known)
        {
            return
                known is WriteOutcome.Duplicate { Results: var remembered } && CheckRemembered(command, remembered, rights) is { } refusal
                ? new WriteOutcome.Failed(refusal)
                : known;
        }

        if (command.Offline is { IsRepetition: true })
        {
            return command.Statements.Any(statement => statement.ExpectedKeys is not null)
                ? new WriteOutcome.Failed(GeneratedKeys.Expired)
                : new WriteOutcome.Duplicate([], Index: 0);
        }

        try
        {
            return (UsedSchema.FindChange(connection, command) ?? _requests.FindRefusal(command, size.LimitKeys(entry))) is { } failure
                ? new WriteOutcome.Failed(failure)
                : ExecuteStatements(entry, command, ordinal, new(ExecutionMode.Proposal, rights, limit));
        }
        catch (StorageFailedException e) when (WriterTransaction.IsOfWriteAlone(e, rights))
        {
            return new WriteOutcome.Failed(transaction.Reject(e));
        }
    }

    /// <inheritdoc cref="DatabaseWriter.Apply"/>
    public WriteOutcome Replay(EntryContext entry, LoggedWrite write, int ordinal, bool collectRows, CancellationToken interruption)
    {
        var command = write.Command;
        if (command.Operation is { } operation)
        {
            return ExecuteOperation(entry, command, operation, ordinal, new(MayChangeSchema: true)) is WriteOutcome.Failed refused
                ? refused
                : new WriteOutcome.Succeeded([], write.Effect);
        }

        if (command.Offline is { IsEpochStart: true })
        {
            return StartEpoch(entry, command, ordinal);
        }

        if (ChangePurge.FindTimeMs(command) is { } upToMs)
        {
            return PurgeChanges(entry, upToMs, ordinal);
        }

        if (StatisticsUpdate.FindTables(command) is { } tables)
        {
            return UpdateStatistics(entry, tables, ordinal);
        }

        try
        {
            return ExecuteStatements(entry, command, ordinal, ExecutionScope.Replay(collectRows, interruption));
        }
        catch (StorageFailedException e) when (e.IsInternalError && e.SqliteCode == SqliteErrors.CorruptVirtualTable)
        {
            // Any other internal error is a bug, and stops the database. If it counted as the write's result, two followers with that bug
            // would agree to leave out an acknowledged write.
            return new WriteOutcome.Failed(transaction.Reject(e));
        }
    }

    /// <inheritdoc cref="IdempotencyStore.Renumber"/>
    public void Renumber(EntryContext entry, long index) => _requests.Renumber(entry, index);

    /// <summary>The stored result for a write's idempotency key; null if the write has no key, or the key is new.</summary>
    private WriteOutcome? FindRequest(EntryContext entry, WriteCommand command) =>
        command.IdempotencyKey is null ? null : _requests.Find(command, entry);

    private static Failure? CheckRemembered(WriteCommand command, IReadOnlyList<StatementResult> results, WriteRights rights) =>
        RowCollector.BytesOf(results) is var size && size > rights.ResultBytesMax ? NoMemorySetApart(size)
        : results.Count == 0 && command.Statements.Any(statement => statement.ExpectedKeys is not null) ? GeneratedKeys.Expired
        : GeneratedKeys.Compare(command, results, "It was already executed with this result, by another request with the same id.");

    /// <summary>Stores a write's results if it has an idempotency key.</summary>
    /// <param name="hash">The stored results' part of the write's hash. They must match, because any node may answer a retry.</param>
    /// <returns>Why the write must fail, or null.</returns>
    private Failure? Remember(EntryContext entry, WriteCommand command, StatementResult[] results, long bytesMax, out ulong hash)
    {
        hash = 0;
        if (command.IdempotencyKey is null)
        {
            return null;
        }

        var bytes = ResultCodec.Encode(results).Span;
        if (bytes.Length > bytesMax)
        {
            return new(
                FailureCode.TooLarge,
                $"The result of a write with an \"id\" can have at most {bytesMax} bytes, because every node stores it; "
                    + "return fewer columns with RETURNING, or omit the \"id\"."
            );
        }

        _requests.Store(command, entry, bytes);
        hash = entry.Rules.HashesResults && results.Length > 0 ? XxHash3.HashToUInt64(bytes) : 0;
        return null;
    }

    private static Failure NoMemorySetApart(long resultBytes) =>
        new(FailureCode.TooLarge, $"The result has {resultBytes} bytes, which exceeds the memory that the requesting node has reserved.")
        {
            ResultBytes = resultBytes,
        };

    private WriteOutcome ExecuteOperation(EntryContext entry, WriteCommand command, Operation operation, int ordinal, WriteRights rights)
    {
        if (FindRequest(entry, command) is { } known)
        {
            return known;
        }

        savepoint.Begin(ordinal);
        if (operations!.Execute(operation, entry, rights) is { } failure)
        {
            savepoint.Rollback();
            return new WriteOutcome.Failed(failure);
        }

        _ = Remember(entry, command, [], long.MaxValue, out _);
        savepoint.Release(entry);
        return new WriteOutcome.Succeeded([], default);
    }

    private WriteOutcome.Succeeded StartEpoch(EntryContext entry, WriteCommand epochStart, int ordinal)
    {
        savepoint.Begin(ordinal);
        _receipts.Store(epochStart, entry);
        savepoint.Release(entry);
        return new([_receipts.Read(epochStart.Offline!.Outbox).ToResult()], default);
    }

    private WriteOutcome.Succeeded PurgeChanges(EntryContext entry, long upToMs, int ordinal)
    {
        savepoint.Begin(ordinal);
        changeLog.Purge(entry, upToMs);
        if (entry.Rules.PurgesResults)
        {
            _requests.ForgetExpired(entry);
        }

        staged.ForgetAbandoned(entry);
        if (upToMs == long.MaxValue && entry.Rules.HasLastingKeys)
        {
            _requests.ForgetAllResults();
        }

        savepoint.Release(entry);
        return new([new(0, 0, null)], default);
    }

    private WriteOutcome UpdateStatistics(EntryContext entry, List<string> tables, int ordinal)
    {
        savepoint.Begin(ordinal);
        if (statistics.Analyze(tables, entry.Rules) is { } failure)
        {
            savepoint.Rollback();
            return new WriteOutcome.Failed(failure);
        }

        savepoint.Release(entry);
        return new WriteOutcome.Succeeded([new(0, 0, null)], default) { Logged = [StatisticsUpdate.AnalysisOf(tables)] };
    }

    /// <summary>
    /// The leader and the replicas share this path, so that they write the same data. Only the leader may refuse the result.
    /// </summary>
    private WriteOutcome ExecuteStatements(EntryContext entry, WriteCommand command, int ordinal, ExecutionScope scope)
    {
        var (rights, isProposal) = (scope.Rights, scope.Mode == ExecutionMode.Proposal);
        var import = ImportPart.Of(command);
        var bytesBefore = isProposal ? size.Begin(command) : null;
        savepoint.Begin(ordinal, command);
        var results = new StatementResult[command.Statements.Count];
        Failure? failure;
        using (statements.Open(scope.For(entry, command, ordinal)))
        {
            var comparesKeys = isProposal && command.Offline?.TimeMs is not null;
            failure = RunStatements(entry, command, results)
                ?? (statements.KeptBytesLeft < 0 ? NoMemorySetApart(rights.ResultBytesMax - statements.KeptBytesLeft) : null)
                ?? (comparesKeys ? GeneratedKeys.Compare(command, results, "Nothing was changed.") : null);

            // The client of an interactive transaction already has the counters.
            failure = failure is not null && command.Interactive is null ? failure with { Counters = statements.Counters } : failure;
        }

        var effect = new WriteEffect(failure is null ? results.Sum(result => result.RowsAffected) : 0, connection.LastInsertId);
        var rememberedBytesMax = isProposal ? DatabaseOptions.RememberedBytesMax : long.MaxValue;
        ulong resultsHash = 0;
        failure ??= (rights.Expected is { } expected && expected != effect ? TransactionJournal.Irreproducible : null)
            ?? (bytesBefore is { } before ? size.Check(before, statements.OnlyDeletes && import is null) : null)
            ?? Remember(entry, command, command.Interactive is null ? results : [], rememberedBytesMax, out resultsHash);
        if (failure is not null)
        {
            savepoint.Rollback();
            return new WriteOutcome.Failed(failure);
        }

        if (command.Offline is not null && !rights.IsTentative)
        {
            _receipts.Store(command, entry);
        }

        return new WriteOutcome.Succeeded(results, effect with { Hash = savepoint.Release(entry) ^ resultsHash })
        {
            Summary = isProposal ? statements.Summarize(onlyLast: import is not null) : null,
            OnlyReads = statements.OnlyReads && import is null,
            Tables = rights.FindsKeys ? UsedSchema.Of(connection, command.Statements) : [],
        };
    }

    /// <summary>Executes a write's statements in the open scope, up to the first that fails.</summary>
    private Failure? RunStatements(EntryContext entry, WriteCommand command, StatementResult[] results)
    {
        statements.BeginTransaction(command.WithoutForeignKeys);
        try
        {
            var dependent = command.Interactive is null ? DependentStatements.Of(command, statements) : null;
            for (var i = 0; i < results.Length; i++)
            {
                var statement = command.Statements[i];
                var (result, failure, _) = statement.Import is null
                    ? dependent?.Run(i) ?? statements.Run(statement, new(i, i))
                    : staged.Run(entry, statement);
                if (failure is not null)
                {
                    return command.IsTransaction && ImportPart.Of(command) is null ? failure with { StatementIndex = i } : failure;
                }

                results[i] = result!;
            }

            return command.IsTransaction && TransactionSettings.FindUnused(command.Statements) is var (position, unused)
                ? PragmaRules.SettingOutsideTransaction(unused) with
                {
                    StatementIndex = position,
                }
                : statements.CompleteTransaction();
        }
        finally
        {
            statements.EndTransaction();
        }
    }
}
