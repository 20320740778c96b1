using DistDb.Node.Commands;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Integrity;

/// <summary>Verifications requested by an operator.</summary>
internal sealed class RequestedVerification(
    WriteService writer,
    ReplicaVerifier verifier,
    HealthMonitor health,
    NodeAvailability availability
)
{
    /// <summary>Longer than any node keeps its read snapshot.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(150);

    /// <summary>
    /// Appends a verification to the log, so that all nodes compare their content at that entry, and waits for the result.
    /// </summary>
    /// <param name="repairs">Whether nodes that differ from a majority, or have damaged files, replace their content.</param>
    /// <param name="cancellationToken">Cancels the wait, not the verification.</param>
    public async Task<VerifyAnswer> RunAsync(bool repairs, CancellationToken cancellationToken)
    {
        if (!health.Current.CanServe)
        {
            return new VerifyAnswer.NotDone(availability.Unavailable());
        }

        var written = await writer.SubmitAsync(new VerifyOperation(repairs), cancellationToken).ConfigureAwait(false);
        if (written is not WriteResult.Done { Index: var index })
        {
            return new VerifyAnswer.NotDone(((WriteResult.NotDone)written).Failure);
        }

        using var timeoutSource = availability.Limit(Deadline.After(_timeout), cancellationToken);
        try
        {
            return new VerifyAnswer.Done(await verifier.WaitForAsync(index, timeoutSource.Token).ConfigureAwait(false));
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new VerifyAnswer.NotDone(
                !health.Current.CanServe
                    ? availability.Unavailable()
                    : new(
                        FailureCode.Timeout,
                        $"The verification at entry {index} did not finish on this node. See this node's log, and try again."
                    )
            );
        }
    }
}
