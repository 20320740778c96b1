namespace DistDb.Data.Calls;

/// <summary>Carries calls to nodes: over the network, or directly to a node in this process. It never repeats one. Thread safe.</summary>
internal interface ICallTransport
{
    /// <summary>Sends a call, and waits for its answer.</summary>
    /// <exception cref="NodeFailure">The node did not respond, or responded with an error.</exception>
    /// <exception cref="OperationCanceledException">Cancelled; the node may have executed the call.</exception>
    Task<Answer> CallAsync(Uri server, Call call, CancellationToken cancellation);
}
