using System.Diagnostics;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Requests.Writes;

/// <summary>The entry point for replicating the writes of this node's clients, and for administrative operations. Thread safe.</summary>
internal sealed class WriteService(
    ClusterTopology topology,
    RequestTimeouts timeouts,
    long resultBytesMax,
    PendingWrites pending,
    ReadBarrier barrier,
    ReplicaPosition position,
    NodeAvailability availability,
    Authority authority,
    WriteRecorder recorder,
    ILogger logger
)
{
    /// <summary>
    /// Bytes that are reserved for a result before its size is known. A request's free memory allowance usually covers them.
    /// </summary>
    private const long ResultBytesExpected = 16 << 10;

    /// <summary>
    /// Replicates a write. When the result is <see cref="WriteResult.Done"/>, a majority has it on disk and reads on this node see it. If
    /// other nodes fail in the meantime, this method waits for a new leader; the write is still executed only once.
    /// </summary>
    /// <param name="write">The write; its <see cref="WriteCommand.Id"/> is assigned here.</param>
    /// <param name="timeout">The leader does not execute the write after this time. A follower then needs time to execute it too.</param>
    /// <param name="memory">Memory reservation for the result rows; null for no limit.</param>
    /// <param name="cancellationToken">Cancels the wait, not the write.</param>
    public Task<WriteResult> WriteAsync(
        WriteCommand write,
        TimeSpan timeout,
        MemoryReservation? memory,
        CancellationToken cancellationToken
    ) =>
        // If its client has disconnected, a long write is not restarted after a leader change. This lets an operator stop it for good.
        ReplicateAsync(
            write,
            timeout,
            memory,
            isDetached: false,
            timeout > timeouts.Default ? cancellationToken : default,
            cancellationToken
        );

    /// <summary>Like <see cref="WriteAsync"/>, but always returns what is known about the write.</summary>
    /// <param name="abandoned">Ends the wait early, so that the write is not sent to another leader.</param>
    public Task<WriteResult> WriteUntilAsync(
        WriteCommand write,
        TimeSpan timeout,
        MemoryReservation? memory,
        CancellationToken abandoned
    ) => ReplicateAsync(write, timeout, memory, isDetached: false, abandoned, CancellationToken.None);

    /// <summary>
    /// Replicates a detached write, whose client does not wait for the result. Later writes to the same database cannot overtake it. The
    /// result may lack its rows.
    /// </summary>
    /// <param name="write">The write; its <see cref="WriteCommand.Id"/> is assigned here.</param>
    /// <param name="timeout">The leader does not execute the write after this time.</param>
    public Task<WriteResult> QueueAsync(WriteCommand write, TimeSpan timeout)
    {
        // The client may never request the result.
        var result = ReplicateAsync(write, timeout, memory: null, isDetached: true, CancellationToken.None, CancellationToken.None);
        _ = result.LogFailureAsync(logger, "A queued write");
        return result;
    }

    private async Task<WriteResult> ReplicateAsync(
        WriteCommand write,
        TimeSpan timeout,
        MemoryReservation? memory,
        bool isDetached,
        CancellationToken abandoned,
        CancellationToken cancellationToken
    )
    {
        var (started, deadline) = (timeouts.Time.GetTimestamp(), timeouts.Time.DeadlineAfter(timeout));

        // A detached write must not wait here, or later writes could overtake it.
        if (
            (isDetached ? availability.Refusal(write.Lane) : await barrier.AdmitAsync(write.Lane, deadline, cancellationToken)) is
            { } refusal
        )
        {
            return new WriteResult.NotDone(refusal);
        }

        var known = recorder.DatabaseOf(write);
        using var span = topology.Leader == topology.Self ? null : NodeTracing.Start("forward", ActivityKind.Client);
        span?.SetTag("distdb.leader", topology.Leader?.Value);
        var result = await (
            memory is null
                ? pending.SubmitAsync(write, deadline, resultBytesMax, isDetached, abandoned).WaitAsync(cancellationToken)
                : SubmitAsync(write, deadline, memory, abandoned, cancellationToken)
        );
        if (result is WriteResult.Done { Index: var index } && index > position.AcknowledgedOf(write.Lane))
        {
            // The write was done earlier, under the same idempotency key, but this node is behind: the client must be able to read it here.
            using var timeoutSource = deadline.CancelAfter(cancellationToken);
            try
            {
                await position.WaitForAsync(write.Lane, index, timeoutSource.Token);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                return new WriteResult.NotDone(
                    new(
                        FailureCode.OutcomeUnknown,
                        $"The write was already executed in entry {index}, but this node has not applied that entry "
                            + "yet. Send it again with the same id, to this or another node."
                    )
                );
            }
        }

        if (
            result is WriteResult.Done { IsDuplicate: true } earlier
            && earlier.Results.Any(one => one.Rows is { Rows.Count: > 0 })
            && !authority.MaySee(write.Caller, earlier.Index.Value)
        )
        {
            // A client that guesses the id of another token's write would get rows that were deleted before its own token was created.
            result = earlier with { Results = [] };
        }

        if (result is WriteResult.NotDone { Failure.Code: FailureCode.NotMaster } && topology.Master == topology.Self)
        {
            // This node may have missed a change of the master. It must catch up before it tells the client which node is the master.
            await barrier.CatchUpAsync(DatabaseName.Cluster, deadline, cancellationToken);
        }

        if (write.IdempotencyKey is not null && result is WriteResult.NotDone { Failure: { Code: FailureCode.DiskFull } full })
        {
            // The disk may have been too full to look up the id. A client that then retried with a new id would apply the write twice.
            const string Advice = "If this id was sent before, that attempt may have been executed; keep the id when you try again.";
            result = new WriteResult.NotDone(full with { Detail = $"{full.Detail} {Advice}" });
        }

        recorder.Add(write, known, result, started);
        return result;
    }

    /// <summary>Replicates an operation, if the leader accepts its caller.</summary>
    /// <param name="cancellationToken">Cancels the wait, not the operation.</param>
    public async Task<WriteResult> SubmitAsync(Operation operation, Caller caller, CancellationToken cancellationToken) =>
        await pending
            .SubmitAsync(
                new WriteCommand { Operation = operation, Caller = caller },
                timeouts.NewDeadline(),
                abandoned: CancellationToken.None
            )
            .WaitAsync(cancellationToken);

    /// <summary>
    /// Submits a write, and reserves memory for a small result in advance, if memory is available. If the result is larger, the leader
    /// rolls the write back and reports the size. The write is sent again after this node has reserved that much memory.
    /// </summary>
    private async Task<WriteResult> SubmitAsync(
        WriteCommand write,
        Deadline deadline,
        MemoryReservation memory,
        CancellationToken abandoned,
        CancellationToken cancellationToken
    )
    {
        var setApart = memory.TryGrow(ResultBytesExpected) ? ResultBytesExpected : 0;
        while (true)
        {
            var result = await pending
                .SubmitAsync(write, deadline, Math.Min(setApart, resultBytesMax), isDetached: false, abandoned)
                .WaitAsync(cancellationToken);
            if (result is not WriteResult.NotDone { Failure.ResultBytes: { } needed })
            {
                // The request keeps only what the result needs, because it may execute many more writes.
                memory.Shrink(setApart - Math.Min(setApart, result is WriteResult.Done done ? RowCollector.BytesOf(done.Results) : 0));
                return result;
            }

            memory.Shrink(setApart);
            if (needed > resultBytesMax)
            {
                return new WriteResult.NotDone(new(FailureCode.TooLarge, StatementRunner.ResultTooLarge));
            }

            // Reserve a little more if possible, because the result may have grown by the next attempt.
            setApart = memory.TryGrow(needed + ResultBytesExpected) ? needed + ResultBytesExpected : needed;
            if (setApart == needed && !memory.TryGrow(needed))
            {
                return new WriteResult.NotDone(
                    new(
                        FailureCode.Overloaded,
                        needed > memory.BytesMax
                            ? $"The write returns {needed} bytes, which exceeds this node's memory limit of "
                                + $"{memory.BytesMax} bytes for all requests (--request-memory). Nothing was done; return "
                                + "fewer rows or columns."
                            : $"The write returns {needed} bytes, but this node has reached its memory limit for "
                                + $"requests (--request-memory), {SharedLimit.OrShare}. Nothing was done; try again in a moment, "
                                + "or return fewer rows or columns."
                    )
                );
            }
        }
    }
}
