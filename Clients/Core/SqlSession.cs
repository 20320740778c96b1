namespace DistDb.Data.Core;

/// <summary>
/// SQLite's rules for what a connection keeps between statements: its transaction, savepoints and settings (docs/design/dotnet.md). The
/// provider, the shell and Hrana's streams all use it, so a script means the same in each. It sends nothing: its owner performs the
/// <see cref="SessionStep"/> of each statement, and reports what has happened. Outside of transactions, several threads may ask for the
/// steps of statements that are not <see cref="StatementShape.IsOfSession"/>.
/// </summary>
/// <param name="settings">The settings at the beginning.</param>
/// <param name="state">The state at the beginning. A transaction that was open in an earlier session is lost.</param>
internal sealed class SqlSession(SessionSettings settings, SessionState state = SessionState.Autocommit)
{
    private const string ForeignKeysOn = "PRAGMA foreign_keys = ON";
    private const string LegacyAlterTableOn = $"PRAGMA {Pragma.LegacyAlterTable} = ON";
    private const string DeferForeignKeysOn = $"PRAGMA {Pragma.DeferForeignKeys} = ON";

    private static readonly SessionStep _send = new SessionStep.Send();
    private static readonly SessionStep _readOnly = new SessionStep.Refuse(
        "attempt to write a readonly database: PRAGMA query_only is on.",
        SqliteCode: SessionStep.Refuse.ReadOnly
    );

    // What the transaction's node has not received yet.
    private List<string> _pending = [];

    // The open savepoints if the first of them has begun the transaction; otherwise null, because only the node needs them.
    private SavepointStack? _savepoints;
    private bool _isTransactionWithoutForeignKeys;

    /// <summary>
    /// Whether the <c>COMMIT</c> of a lost transaction ends it, as libSQL's clients assume. Otherwise it only fails, like one that gets
    /// <c>SQLITE_BUSY</c>, because an application may then go on with statements that it means to be in the transaction.
    /// </summary>
    public bool CommitEndsLoss { get; init; }

    /// <summary>Whether it continues in the caller's context after a wait. A node's code must, so that the simulator can run it.</summary>
    public bool KeepsContext { get; init; }

    /// <summary>The settings outside of a transaction.</summary>
    public SessionSettings Settings { get; private set; } = settings;

    /// <inheritdoc cref="SessionState"/>
    public SessionState State { get; private set; } = state == SessionState.InTransaction ? SessionState.Lost : state;

    /// <summary>Whether the client has no transaction, not even a lost one.</summary>
    public bool IsAutocommit => State is SessionState.Autocommit or SessionState.MayRollBack;

    public bool IsLost => State is SessionState.Lost or SessionState.LossReported;

    /// <summary>Whether a savepoint has begun the transaction, so that a <c>RELEASE</c> can end it.</summary>
    public bool HasBegunWithSavepoint => _savepoints is not null;

    /// <summary>Whether foreign keys are not enforced for the next statement.</summary>
    public bool WithoutForeignKeys =>
        IsAutocommit ? Settings.HasFlag(SessionSettings.WithoutForeignKeys) : _isTransactionWithoutForeignKeys;

    /// <summary>
    /// The statements that a node must execute before the next write, in the same transaction. They wait for a write, so that a transaction
    /// that only reads needs neither the leader nor the right to write.
    /// </summary>
    public IReadOnlyList<string> Preamble => IsAutocommit ? PreambleOf(Settings) : _pending;

    /// <summary>The last change of a setting from its default, unless a statement or <c>BEGIN</c> has followed it; or null.</summary>
    public Pragma? UnusedSetting { get; private set; }

    /// <summary>Decides what a statement means now, and executes it if it is a <c>PRAGMA</c> of the session.</summary>
    public SessionStep Next(StatementShape statement)
    {
        if (statement.Control is { } control)
        {
            return Next(control);
        }

        if (IsLost)
        {
            return ReportLoss();
        }

        if (statement.Pragma is { IsOfSession: true } pragma)
        {
            return pragma.Argument is null ? Read(pragma.Name) : Change(pragma);
        }

        UnusedSetting = null;
        return IsForbidden(statement) ? _readOnly : _send;
    }

    /// <summary>Decides what a statement that begins or ends a transaction or savepoint means now.</summary>
    public SessionStep Next(TransactionControl control) =>
        (control.Verb, State) switch
        {
            (TransactionVerb.Begin, SessionState.InTransaction) => Refuse("cannot start a transaction within a transaction"),

            // Once the client knows of the loss, it may begin again without a ROLLBACK, which may have failed while its node was down.
            (TransactionVerb.Begin, SessionState.Lost) => ReportLoss(),
            (TransactionVerb.Begin, _) when control.Mode == TransactionMode.Immediate && Settings.HasFlag(SessionSettings.QueryOnly) =>
                _readOnly,
            (TransactionVerb.Begin, _) => new SessionStep.Begin(control.Mode),
            (TransactionVerb.Rollback, SessionState.Autocommit) => Refuse("cannot rollback - no transaction is active"),
            (TransactionVerb.Rollback, _) => new SessionStep.RollBack(),
            (TransactionVerb.Commit, _) when IsAutocommit => Refuse("cannot commit - no transaction is active"),
            (TransactionVerb.Commit, _) => Commit(),

            // A savepoint outside of a transaction begins one, and releasing it commits. That RELEASE is never sent, because all savepoints
            // must stay if a deferred foreign key makes the commit fail.
            (TransactionVerb.Savepoint, _) when IsAutocommit => new SessionStep.Begin(TransactionMode.Deferred, control.Name),
            _ when IsAutocommit => Refuse($"no such savepoint: {control.Name}"),
            (TransactionVerb.Release, _) when IsOutermost(control.Name) => Commit(),
            _ => IsLost ? ReportLoss() : _send,
        };

    /// <summary>Whether a savepoint has begun the transaction, so that releasing it commits.</summary>
    public bool IsOutermost(string savepoint) => _savepoints?.DepthOf(savepoint) == 0;

    /// <summary>Whether a statement can share the request of the one before it, because its step would be to send it as it is.</summary>
    public bool MayFollow(StatementShape statement) =>
        statement is { IsOfSession: false, ReadsTotalChanges: false }
        && !IsForbidden(statement)
        && (IsAutocommit || _pending.Count == 0 || statement.IsRead);

    /// <summary>
    /// Recognizes a whole transaction that writes. Its owner can send the statements between BEGIN and COMMIT as one write, which needs one
    /// round trip, blocks no other client, and survives a failover. If that fails without any effect, it executes them step by step,
    /// because a failed statement leaves a transaction open. After a success, it calls <see cref="Ended"/>.
    /// </summary>
    /// <param name="statements">The next statements. Each is executed only if the one before it succeeds.</param>
    /// <returns>The number of statements between BEGIN and COMMIT; null if they must be executed step by step.</returns>
    public int? FindWholeTransaction(IEnumerable<StatementShape> statements)
    {
        using var next = statements.GetEnumerator();
        if (
            !IsAutocommit
            || !next.MoveNext()
            || next.Current.Control is not { Verb: TransactionVerb.Begin, Mode: not TransactionMode.ReadOnly }
        )
        {
            return null;
        }

        var writes = false;
        for (var count = 0; next.MoveNext(); count++)
        {
            var statement = next.Current;
            var endsWithTransaction = statement.Pragma is { Name: Pragma.ForeignKeys or Pragma.DeferForeignKeys, Argument: not null };
            if (!endsWithTransaction && (!MayFollow(statement) || statement.StandsAlone))
            {
                return writes && statement.Control?.Verb == TransactionVerb.Commit ? count : null;
            }

            writes |= !statement.IsRead;
        }

        return null;
    }

    /// <summary>
    /// Has its owner execute a write again that has failed with <c>too_large</c> outside of a transaction. Nodes store the result of a
    /// write with a key, and therefore limit it to 1 MiB. For a transaction, they store only the key.
    /// </summary>
    /// <param name="write">Executes the write.</param>
    /// <param name="control">Executes a statement that begins or ends a transaction.</param>
    /// <param name="isFailure">Recognizes a failure, if these functions do not throw it.</param>
    /// <returns>The write's result, or the first failure. No transaction remains open.</returns>
    public async Task<T> RunAsTransactionAsync<T>(Func<Task<T>> write, Func<string, Task<T>> control, Func<T, bool> isFailure)
    {
        try
        {
            var begun = await control("BEGIN IMMEDIATE").ConfigureAwait(KeepsContext);
            var written = isFailure(begun) ? begun : await write().ConfigureAwait(KeepsContext);
            var committed = isFailure(written) ? written : await control("COMMIT").ConfigureAwait(KeepsContext);
            return isFailure(committed) ? committed : written;
        }
        finally
        {
            if (!IsAutocommit)
            {
                await control("ROLLBACK").ConfigureAwait(KeepsContext);
            }
        }
    }

    /// <summary>A transaction has begun.</summary>
    /// <param name="begin">Its step.</param>
    /// <param name="withoutForeignKeys">Whether it has begun without foreign keys although the session enforces them.</param>
    public void Began(SessionStep.Begin begin, bool withoutForeignKeys = false)
    {
        _isTransactionWithoutForeignKeys = withoutForeignKeys || Settings.HasFlag(SessionSettings.WithoutForeignKeys);
        (State, UnusedSetting, _pending, _savepoints) = (SessionState.InTransaction, null, [.. PreambleOf(Settings)], null);
        if (begin.Savepoint is { } name)
        {
            _savepoints = new();
            _savepoints.Apply(new(TransactionVerb.Savepoint, Name: name), out _);
            _pending.Add($"SAVEPOINT {SqlName.Quote(name)}");
        }
    }

    /// <summary>A node has executed the <see cref="Preamble"/> in the transaction.</summary>
    public void PreambleSent() => _pending = [];

    /// <summary>A statement has succeeded in the transaction, or was sent outside of one, whatever its result.</summary>
    public void Executed(StatementShape statement)
    {
        if (statement.Control is { } savepoint)
        {
            _savepoints?.Apply(savepoint, out _);
        }
        else if (IsAutocommit && statement.Pragma is null && Settings.HasFlag(SessionSettings.DeferForeignKeys))
        {
            // It was a transaction of its own.
            Settings &= ~SessionSettings.DeferForeignKeys;
        }
    }

    /// <summary>The transaction was committed or rolled back, also by a statement with <c>OR ROLLBACK</c>.</summary>
    /// <param name="isFailedCommit">Whether its commit has failed, or has an unknown outcome.</param>
    public void Ended(bool isFailedCommit = false)
    {
        (State, _pending, _savepoints) = (isFailedCommit ? SessionState.MayRollBack : SessionState.Autocommit, [], null);
        Settings &= ~SessionSettings.DeferForeignKeys;
    }

    /// <summary>The transaction has ended against the client's will.</summary>
    /// <param name="isReported">Whether the client receives that as the error of its current statement.</param>
    public void Lose(bool isReported) => State = isReported ? SessionState.LossReported : SessionState.Lost;

    private static SessionStep.Refuse Refuse(string message) => new(message);

    private static SessionSettings SettingOf(string name) =>
        name switch
        {
            Pragma.ForeignKeys => SessionSettings.WithoutForeignKeys,
            Pragma.LegacyAlterTable => SessionSettings.LegacyAlterTable,
            Pragma.DeferForeignKeys => SessionSettings.DeferForeignKeys,
            _ => SessionSettings.QueryOnly,
        };

    private static string[] PreambleOf(SessionSettings settings) =>
        (settings.HasFlag(SessionSettings.LegacyAlterTable), settings.HasFlag(SessionSettings.DeferForeignKeys)) switch
        {
            (true, true) => [LegacyAlterTableOn, DeferForeignKeysOn],
            (true, false) => [LegacyAlterTableOn],
            (false, true) => [DeferForeignKeysOn],
            _ => [],
        };

    private bool IsForbidden(StatementShape statement) => Settings.HasFlag(SessionSettings.QueryOnly) && !statement.IsRead;

    private SessionStep.ReportLoss ReportLoss()
    {
        State = SessionState.LossReported;
        return new();
    }

    private SessionStep Commit()
    {
        if (!IsLost)
        {
            return new SessionStep.Commit();
        }

        var step = ReportLoss();
        if (CommitEndsLoss)
        {
            Ended(isFailedCommit: true);
        }

        return step;
    }

    private SessionStep Read(string name) =>
        name != Pragma.ForeignKeys ? new SessionStep.Answer((name, Settings.HasFlag(SettingOf(name)) ? 1 : 0))
        : WithoutForeignKeys ? new SessionStep.Answer((name, 0))
        // Only a node knows whether the database has foreign keys at all.
        : _send;

    private SessionStep Change(Pragma pragma)
    {
        var (setting, isInTransaction) = (SettingOf(pragma.Name), !IsAutocommit);
        var isSet = pragma.IsOn != (setting == SessionSettings.WithoutForeignKeys);

        // Within a transaction, defer_foreign_keys ends with the commit, so no client expects it to apply to a later call.
        if (!(isInTransaction && setting == SessionSettings.DeferForeignKeys))
        {
            UnusedSetting = isSet ? pragma : null;
        }

        if (isInTransaction && setting == SessionSettings.WithoutForeignKeys)
        {
            // SQLite ignores this within a transaction. But migrations that send it expect that DROP TABLE deletes no rows of other tables,
            // so OFF applies to the rest of the transaction.
            _isTransactionWithoutForeignKeys |= isSet;
        }
        else
        {
            Settings = isSet ? Settings | setting : Settings & ~setting;
        }

        // The node refuses the writes that would need the foreign keys. If they were off before the transaction, SQLite keeps them off too.
        if (isInTransaction && setting == SessionSettings.WithoutForeignKeys && !isSet && WithoutForeignKeys && !Settings.HasFlag(setting))
        {
            _pending.Remove(ForeignKeysOn);
            _pending.Add(ForeignKeysOn);
        }

        // Foreign keys are enforced again only after the transaction. SQLite would forget the violations that are deferred so far.
        if (isInTransaction && setting != SessionSettings.QueryOnly && (isSet || setting == SessionSettings.LegacyAlterTable))
        {
            // Only the last value counts, so a client cannot fill a node's memory with changes.
            var prefix = $"PRAGMA {pragma.Name} = ";
            _pending.RemoveAll(sql => sql.StartsWith(prefix, StringComparison.Ordinal));
            _pending.Add(prefix + (pragma.IsOn ? "ON" : "OFF"));
        }

        // A node refuses to enforce foreign keys in a database that was created without them.
        return !isInTransaction && pragma is { Name: Pragma.ForeignKeys, IsOn: true } ? _send : new SessionStep.Answer();
    }
}
