using DistDb.Data.Calls;

namespace DistDb.Node.Api.Calls;

/// <summary>
/// Carries the results of one call to its client: in frames, or directly within the process. Used by one thread at a time.
/// </summary>
internal interface ICallOutput
{
    /// <summary>Sends the answer, as fast as the client's connection takes it.</summary>
    /// <exception cref="OperationCanceledException">Cancelled; the client has not got the answer.</exception>
    ValueTask SendAsync(Answer answer, CancellationToken cancellation);

    /// <summary>Sends further rows of the answer.</summary>
    /// <param name="rows">Their values, one after the other; valid until the task has ended.</param>
    /// <exception cref="OperationCanceledException">Cancelled; the client has not got these rows.</exception>
    ValueTask SendAsync(ReadOnlyMemory<byte> rows, bool isLast, CancellationToken cancellation);

    /// <summary>Ends the call with an error, before or after the answer. It does not wait.</summary>
    void Fail(CallError error);
}
