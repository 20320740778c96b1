using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// The keys of a request's writes that this attempt has skipped, or that have failed. Another attempt of the request may come to another
/// result there: it may be the client's next one, or wait in a node that is frozen. It would then take the other branch of a batch, so both
/// would be applied. So this attempt uses these keys up, with a *key tombstone*, before it writes anything else, and before its final
/// answer.
/// </summary>
/// <param name="writeTombstone">Sends a write without changes that has a key.</param>
internal sealed class UnusedKeys(Func<string, HranaRequest, Task<WriteResult>> writeTombstone)
{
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

    /// <summary>Whether <see cref="EndAsync"/> has a tombstone to send.</summary>
    public bool IsTombstoneDue => _keys.Count > 0;

    /// <summary>Takes note of a statement that was not executed.</summary>
    /// <param name="key">The key of the write or commit that it would have been; null if it is neither.</param>
    /// <param name="failure">Its error; null if it was skipped.</param>
    public void Add(string? key, Failure? failure)
    {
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
            if (await writeTombstone(_keys[i], request) is WriteResult.NotDone { Failure: var failure })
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

    /// <summary>Sends the tombstones before the response.</summary>
    /// <exception cref="RequestRejectedException">The errors in the response might not remain true.</exception>
    public async Task EndAsync(HranaRequest request)
    {
        _ = await WriteTombstonesAsync(request);
        var rejection = _rejection;
        (_halt, _rejection) = (null, null);
        if (rejection is not null)
        {
            throw new RequestRejectedException(rejection);
        }
    }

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
