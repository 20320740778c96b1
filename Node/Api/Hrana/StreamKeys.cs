using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// The idempotency keys of a stream's current request: which key each write and commit gets, and which keys this attempt has left unused,
/// because it has skipped their writes or they have failed. Another attempt of the request may come to another result there: it may be the
/// client's next one, or wait in a node that is frozen. It would then take the other branch of a batch, so both would be applied. So this
/// attempt uses these keys up, with a *key tombstone*, before it writes anything else, and before its final answer.
/// </summary>
/// <param name="session">The stream's session, which this class only reads.</param>
internal sealed class StreamKeys(StreamDatabase database, SqlSession session, StoredTexts texts)
{
    public static readonly Failure CommittedEarlier = new(
        FailureCode.IdReused,
        "An earlier attempt of this request has committed the transaction, and the results of its statements are lost. Do not run it "
            + "again. If this is a different request, it had no effect, and needs its own key."
    );

    private static readonly Failure _keyHasTombstone = new(
        FailureCode.TransactionLost,
        "The transaction was rolled back, because an earlier attempt of this request could not reach its node. Run it again."
    );

    public static readonly Failure FailedEarlier = new(
        FailureCode.Conflict,
        "This write failed or was skipped in an earlier attempt of this request, so retries do not execute it either. Nothing was "
            + "changed; to try it again, use a new key."
    );

    /// <summary>To send the request again would not help: the write may fail again, precisely because it was executed.</summary>
    private static readonly Failure _overtaken = new(
        FailureCode.IdReused,
        "An earlier attempt of this request has committed a write whose result is not available, and may also execute the writes that "
            + "follow it. Check the data before you run the request with a new key."
    );

    private readonly List<string> _keys = [];

    // Why this attempt executes no more writes: it cannot know which branch is the right one.
    private Failure? _halt;

    // Why the outcomes of its statements must not be reported.
    private Failure? _rejection;

    // The key for the commit of a transaction that has begun in the current request; otherwise null.
    private string? _commitKey;

    // Whether a statement of that transaction has failed or was skipped. If it then commits nothing, another attempt still could.
    private bool _mayDiffer;

    // Whether the transaction is still lost after a COMMIT or RELEASE of the current request.
    private bool _isLostAtCommit;

    // Whether an earlier response has reported the loss, and no BEGIN has followed. Then every attempt of the request finds it lost.
    private bool _isLostInAllAttempts = session.State == SessionState.LossReported;

    public bool IsTombstoneDue => _keys.Count > 0;

    /// <summary>
    /// Whether the next statement belongs to a transaction in every attempt of the request. If a commit has left the transaction lost here,
    /// it may have ended it in another attempt, which then executes the following writes on their own.
    /// </summary>
    public bool IsOpenInAllAttempts => !session.IsAutocommit && !(session.IsLost && _isLostAtCommit);

    /// <summary>Whether the next statement is in the transaction that the request's baton continues, and that is lost here.</summary>
    public bool IsInLostBatonTransaction => session.IsLost && IsOpenInAllAttempts && _commitKey is null;

    /// <summary>The key for the commit of the open transaction. One that an earlier request has begun gets the request's own key.</summary>
    public string? CommitKeyOf(HranaRequest request) => _commitKey ?? request.Key;

    /// <summary>Checks the next statement. Returns the key that it would use up, and whether it may end the transaction.</summary>
    /// <exception cref="HranaException">The request cannot be repeated safely.</exception>
    public (string? Key, bool IsEnd) Expect(StatementShape statement, HranaRequest request) =>
        _commitKey is not null && statement.Control is { Verb: TransactionVerb.Savepoint, Name: var name } && session.IsOutermost(name!)
            ? throw RepeatableBatch.RefuseRepeatedSavepoint()
            : (KeyOf(statement, request), EndsTransaction(statement));

    /// <summary>Takes note of a failed statement, with the result of <see cref="Expect"/>.</summary>
    public void NoteFailure(string? key, bool isEnd, Failure failure, HranaRequest request)
    {
        NoteUnused(key, failure, request);
        (_mayDiffer, _isLostAtCommit) = (true, _isLostAtCommit || isEnd);
    }

    /// <summary>
    /// Whether a BEGIN may replace a lost transaction. An attempt that still has the transaction refuses it. If it succeeded here, the next
    /// writes would have two keys.
    /// </summary>
    public bool TryBegin(HranaRequest request)
    {
        if (session.IsLost && request.Key is not null && (!_isLostInAllAttempts || _isLostAtCommit))
        {
            return false;
        }

        _isLostInAllAttempts = false;
        return true;
    }

    /// <summary>Also for a BEGIN that fails: it may succeed in another attempt, so its transaction's COMMIT must get a tombstone.</summary>
    public void NoteBegin(TransactionMode mode, HranaRequest request) =>
        (_commitKey, _mayDiffer) = (mode == TransactionMode.ReadOnly ? null : request.StatementKey, false);

    public void NoteLoss() => (_isLostAtCommit, _isLostInAllAttempts) = (false, false);

    /// <summary>Takes note of a rollback, or of a commit without writes, which uses no key.</summary>
    public void NoteEndWithoutWrites(HranaRequest request) => NoteUnused(_mayDiffer ? _commitKey : null, failure: null, request);

    /// <summary>Takes note of a commit's result. Returns its error for the client, or null.</summary>
    public async ValueTask<Failure?> NoteCommitAsync(WriteResult result, HranaRequest request)
    {
        switch (result)
        {
            case WriteResult.NotDone { Failure.Code: FailureCode.IdReused }:
                // Only one attempt can continue a baton's transaction. So its key was used by FindEarlierCommitAsync, not by a commit.
                return _commitKey is null ? _keyHasTombstone : await ExplainUsedKeyAsync(_commitKey, request);
            case WriteResult.NotDone { Failure: var failure }:
                return failure;
            case WriteResult.Done { Results: [] }:
                NoteEndWithoutWrites(request);
                return null;
            default:
                _commitKey = null;
                return null;
        }
    }

    /// <summary>Takes note of a statement that was not executed.</summary>
    /// <param name="key">The key of the write or commit that it would have been; null if it is neither.</param>
    /// <param name="failure">Its error; null if it was skipped.</param>
    public void NoteUnused(string? key, Failure? failure, HranaRequest request)
    {
        if (!request.MayCommitElsewhere)
        {
            return;
        }

        if (_halt is not null)
        {
            // The attempt that has committed may still get to this write.
            _rejection ??= key is not null && _halt.Code == FailureCode.IdReused ? _overtaken : null;
        }
        else if (failure is not null && !IsFinal(failure))
        {
            _halt = failure.Code == FailureCode.IdReused ? _overtaken : failure;
        }
        else if (key is not null && _keys.LastOrDefault() != key)
        {
            _keys.Add(key);
        }
    }

    /// <summary>Sends the tombstones before a write or transaction. Returns null, or why that must not begin.</summary>
    public async ValueTask<Failure?> WriteTombstonesAsync(HranaRequest request)
    {
        for (var i = 0; _rejection is null && i < _keys.Count; i++)
        {
            if (await database.WriteTombstoneAsync(_keys[i], request) is WriteResult.NotDone { Failure: var failure })
            {
                _halt = _rejection = failure.Code switch
                {
                    FailureCode.IdReused => _overtaken,
                    // Clients repeat the request in the other cluster, which has the keys.
                    FailureCode.Moved => failure,
                    _ => new(
                        FailureCode.OutcomeUnknown,
                        "A statement has failed or was skipped, but this node cannot rule out that another attempt of this request "
                            + "executes it. Send the request again."
                    ),
                };
            }
        }

        _keys.Clear();
        return _halt;
    }

    /// <summary>Sends the tombstones before the response, and forgets the request.</summary>
    /// <exception cref="RequestRejectedException">The errors in the response might not remain true.</exception>
    public async Task EndAsync(HranaRequest request)
    {
        _ = await WriteTombstonesAsync(request);
        var rejection = _rejection;
        (_halt, _rejection, _commitKey) = (null, null, null);
        (_isLostAtCommit, _isLostInAllAttempts) = (false, session.State == SessionState.LossReported);
        if (rejection is not null)
        {
            throw new RequestRejectedException(rejection);
        }
    }

    /// <summary>Finds out why a key is used up. Only a tombstone is taken for the repetition of a tombstone.</summary>
    public async Task<Failure> ExplainUsedKeyAsync(string key, HranaRequest request) =>
        await database.WriteTombstoneAsync(key, request) switch
        {
            WriteResult.NotDone { Failure.Code: FailureCode.IdReused } => CommittedEarlier,
            WriteResult.NotDone { Failure: var failure } => failure,
            _ => FailedEarlier,
        };

    /// <summary>The key that a statement would use up if it succeeded now; null if there is none.</summary>
    /// <param name="isSkipped">Whether it is not executed. Then BEGIN stands for its whole transaction.</param>
    /// <param name="isOpen">Whether a transaction is open before it; null if it is the stream's next statement.</param>
    private string? KeyOf(StatementShape statement, HranaRequest request, bool isSkipped = false, bool? isOpen = null) =>
        (isOpen ?? IsOpenInAllAttempts, statement.Control) switch
        {
            _ when request.Key is null => null,
            (false, null) => statement is { IsOfSession: false, IsRead: false } ? request.StatementKey : null,
            (false, { Verb: TransactionVerb.Begin or TransactionVerb.Savepoint, Mode: not TransactionMode.ReadOnly })
                when isSkipped || session.IsLost => request.StatementKey,
            (true, { Verb: not TransactionVerb.Rollback }) when EndsTransaction(statement) => _commitKey,
            _ => null,
        };

    /// <summary>Takes note of a statement that this attempt does not execute.</summary>
    /// <param name="isOpen">Whether the transaction is still open in an attempt that executes the statement.</param>
    public void Skip(StatementShape statement, HranaRequest request, ref bool isOpen)
    {
        texts.RequireAllAfter(statement, request);
        NoteUnused(KeyOf(statement, request, isSkipped: true, isOpen), failure: null, request);
        (_mayDiffer, isOpen) = (true, isOpen && !EndsTransaction(statement));
    }

    /// <summary>
    /// Skips the rest of a script. Another attempt may get past the failed statement, so a tombstone must stop it at its next write or
    /// commit. A transaction that only reads or rolls back never checks its key, so it gets no tombstone, and the search continues.
    /// </summary>
    public void SkipRest(StatementShape failed, IEnumerable<(int Index, string Sql)> rest, HranaRequest request)
    {
        var (isOpen, isStopped) = (IsOpenInAllAttempts, IsWrite(failed));

        // The skipped transaction that contains the current statement.
        (TransactionControl Begin, string? Key, bool MayWrite)? later = null;
        foreach (var (index, sql) in rest)
        {
            var shape = new StatementShape(sql);
            var key = isStopped ? null : KeyOf(shape, request.At(index), isSkipped: true, isOpen: false);
            switch (later, shape.Control)
            {
                case var _ when isOpen:
                    Skip(shape, request.At(index), ref isOpen);
                    break;
                case (null, { Verb: TransactionVerb.Begin or TransactionVerb.Savepoint } begin):
                    later = (begin, key, MayWrite: false);
                    break;
                case (null, _):
                    NoteUnused(key, failure: null, request);
                    break;
                case (_, { Verb: TransactionVerb.Rollback }):
                    later = null;
                    break;
                case (_, { Verb: TransactionVerb.Commit })
                or ({ Begin.Verb: TransactionVerb.Savepoint }, { Verb: TransactionVerb.Release }):
                    // After the release of another savepoint, the transaction may continue and still write.
                    var mayContinue = shape.Control is { Verb: TransactionVerb.Release, Name: var name } && name != later.Value.Begin.Name;
                    NoteUnused(later.Value.MayWrite || mayContinue ? later.Value.Key : null, failure: null, request);
                    later = null;
                    break;
                case ({ } transaction, _) when shape is { IsOfSession: false, IsRead: false }:
                    later = transaction with { MayWrite = true };
                    break;
            }

            if (isStopped && shape.Control?.Verb == TransactionVerb.Commit)
            {
                // No later rollback can undo the write at which all attempts stop.
                return;
            }

            var undoes = shape.Control?.Verb is TransactionVerb.Rollback or TransactionVerb.RollbackTo;
            isStopped = !undoes && (isStopped || IsWrite(shape));
        }

        static bool IsWrite(StatementShape statement) => !statement.IsOfSession && WriteSyntax.IsWrite(statement);
    }

    /// <summary>
    /// Whether a statement may end the transaction. A lost one may have forgotten its savepoints, so any RELEASE may end it.
    /// </summary>
    private bool EndsTransaction(StatementShape statement) =>
        statement.Control is { Verb: TransactionVerb.Commit or TransactionVerb.Rollback }
        || (statement.Control is { Verb: TransactionVerb.Release } release && (session.IsLost || session.IsOutermost(release.Name!)));

    /// <summary>
    /// Whether an error is about the statement or the data. After the others, clients may send the request again, so the statement gets no
    /// tombstone. That would also wait for the same majority or lock.
    /// </summary>
    private static bool IsFinal(Failure failure) =>
        failure.Code
            is FailureCode.BadRequest
                or FailureCode.Forbidden
                or FailureCode.TooLarge
                or FailureCode.Conflict
                or FailureCode.Constraint
                or FailureCode.SqlError
                or FailureCode.Busy
                or FailureCode.Cancelled
                or FailureCode.TransactionLost
                or FailureCode.TransactionTimeout;
}
