using System.Diagnostics.CodeAnalysis;
using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Requests.Offline;

/// <summary>
/// Handles writes with <c>"offline": true</c>: replicates them if possible, and otherwise puts them into the outbox. Thread safe.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The sources need no disposal.")]
internal sealed class OfflineWriter(Outbox outbox, OfflineService host, OfflineOptions options, NodeRuntime runtime)
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(10);

    private static readonly WriteResult.NotDone _schemaChange = new(
        new(
            FailureCode.NoQuorum,
            "The write changes the schema, which is not possible offline, and this node cannot reach a majority. Nothing was done; send "
                + "it again when more nodes are up."
        )
    );

    private static readonly WriteResult.NotDone _full = new(
        new(
            FailureCode.Overloaded,
            $"This node's outbox has reached its limit (--max-outbox), {SharedLimit.OrShare}. Nothing was done; reconnect the node, or "
                + "resolve its conflicts (GET /outbox)."
        )
    );

    // The running requests that have an idempotency key. The dictionary is also its own lock.
    private readonly Dictionary<(string Database, string Key), Task> _running = [];

    // Never disposed: they have no timers, and writes may use them at any time.
    private volatile CancellationTokenSource _cutOff = new();
    private long _leaderKnownAt = runtime.Time.GetTimestamp();

    /// <summary>Whether this node has not known a leader for longer than an election takes.</summary>
    public bool IsCutOff => _cutOff.IsCancellationRequested && !host.HasLeader;

    /// <summary>Executes a client's write. It cannot be cancelled, so a client that disconnects does not interrupt it.</summary>
    /// <param name="timeout">The time limit for replication. Tentative execution gets the same limit again.</param>
    /// <param name="memory">Memory reservation for the result rows; null for no limit.</param>
    public async Task<WriteResult> WriteAsync(WriteCommand write, TimeSpan timeout, MemoryReservation? memory)
    {
        var request = new Request(write, timeout, memory);
        if (write.IdempotencyKey is not { } key)
        {
            return await ExecuteAsync(request);
        }

        if (NumberedId.TryParse(key, out _))
        {
            // The session's next write could overtake this one. The leader would then refuse this write forever, blocking the outbox.
            return new WriteResult.NotDone(
                new(FailureCode.BadRequest, $"An offline write cannot have a numbered id like \"{key}\"; use an id of another form.")
            );
        }

        // A retry waits for the first request, which may end up in the outbox.
        var keyLock = runtime.NewCompletion();
        while (TryLockKey((write.Database, key), keyLock.Task) is { } earlier)
        {
            await earlier;
        }

        try
        {
            return outbox.Find(write.Database, key) is { } known ? Repeat(known, write) : await ExecuteAsync(request);
        }
        finally
        {
            lock (_running)
            {
                _running.Remove((write.Database, key));
            }

            keyLock.SetResult();
        }
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        if (host.HasLeader)
        {
            _leaderKnownAt = runtime.Time.GetTimestamp();
            _cutOff = _cutOff.IsCancellationRequested ? new() : _cutOff;
        }
        else if (runtime.Time.GetElapsedTime(_leaderKnownAt) >= options.LeaderlessMax)
        {
            _cutOff.Cancel();
        }
    }

    private static WriteResult Repeat(OfflineWrite known, WriteCommand write) =>
        !IdempotencyStore.Fingerprint(known.Command).AsSpan().SequenceEqual(IdempotencyStore.Fingerprint(write))
            ? new WriteResult.NotDone(
                new(FailureCode.IdReused, $"The id \"{known.Id}\" belongs to another write in the outbox; use a new id for each write.")
            )
        : known.Conflict is { Failure.Detail: var reason }
            ? new WriteResult.NotDone(
                new(FailureCode.Conflict, $"This node's outbox lists the write as a conflict; retry or discard it (GET /outbox). {reason}")
            )
        : new WriteResult.Tentative(known.Id, known.Index, known.Results);

    /// <summary>Tries to lock an idempotency key. Returns null on success, or the task of the request that holds the lock.</summary>
    private Task? TryLockKey((string, string) key, Task own)
    {
        lock (_running)
        {
            return _running.TryAdd(key, own) ? null : _running[key];
        }
    }

    /// <summary>
    /// Waits briefly for a nearly empty outbox to drain. Under steady load, each write would otherwise find its predecessor in the outbox,
    /// and no write would be committed directly.
    /// </summary>
    private async Task WaitUntilEmptyAsync(string database)
    {
        var deadline = runtime.Time.DeadlineAfter(options.DrainWaitMax);
        while (host.IsUpToDate && outbox.IsNearlyEmpty(database) && !deadline.HasPassed)
        {
            await Task.Delay(_pollInterval, runtime.Time);
        }
    }

    private async Task<WriteResult> ExecuteAsync(Request request)
    {
        var (database, timeMs) = (request.Write.Database, Math.Max(0, runtime.Time.GetUtcNow().ToUnixTimeMilliseconds()));
        await WaitUntilEmptyAsync(database);
        var idBeforeAttempt = host.IdOf(database);
        var (context, isFirst) = outbox.Begin(database);
        var write = request.Write with { Offline = context with { Seed = host.CreateSeed() } };
        var (isAdded, isApplied) = (false, false);
        WriteResult? unknown = null;
        WriteResult result;
        try
        {
            if (isFirst && !IsCutOff)
            {
                // The source is still cancelled if a leader has become known since the last sweep. Do not use its token then.
                var abandoned = _cutOff is { IsCancellationRequested: false } source ? source.Token : default;
                result = await host.WriteAsync(write, request.Timeout, request.Memory, abandoned);
                var kind = result is WriteResult.NotDone { Failure.Code: var code } ? ErrorKind.Of(code) : default;
                if (!kind.MayBeCutOff)
                {
                    isApplied = result is WriteResult.Done { IsDuplicate: false };
                    return result;
                }

                unknown = kind.MayBeExecuted ? result : null;
            }

            write = write with { Offline = write.Offline with { TimeMs = timeMs } };
            result = await host.ExecuteTentativelyAsync(write, request.Timeout, Keep);
        }
        finally
        {
            if (!isAdded)
            {
                outbox.End(database, context, isApplied);
            }
        }

        return result switch
        {
            WriteResult.NotDone when unknown is not null => unknown,
            WriteResult.NotDone { Failure.Code: FailureCode.NotMaster } when isFirst || IsCutOff => _schemaChange,

            // A schema change cannot wait in the outbox, so it bypasses the outbox.
            WriteResult.NotDone { Failure.Code: FailureCode.NotMaster } => await host.WriteAsync(
                request.Write,
                request.Timeout,
                request.Memory,
                CancellationToken.None
            ),
            _ => result,
        };

        WriteResult Keep(WriteResult.Tentative tentative)
        {
            var id = write.IdempotencyKey ?? runtime.NewGuid().ToString("N");
            var command = write with
            {
                Statements = [.. write.Statements.Zip(tentative.Results, GeneratedKeys.Expect)],
                Offline = write.Offline with { Tables = tentative.Tables },
            };
            var kept = new OfflineWrite(id, command, tentative.Results)
            {
                Index = tentative.Index,
                Timeout = request.Timeout,
                DatabaseId = host.IdOf(database),
            };
            if (unknown is not null && (kept.HasKeys || kept.DatabaseId != idBeforeAttempt))
            {
                // The leader may already have executed the write, either with other values than the client would now receive, or in an
                // earlier database of this name.
                return unknown;
            }

            try
            {
                isAdded = outbox.TryAdd(kept, isOutcomeUnknown: unknown is not null);
                return isAdded ? tentative with { Id = id } : _full;
            }
            catch (StorageFailedException e)
            {
                return new WriteResult.NotDone(
                    new(FailureCode.OutcomeUnknown, $"The write may or may not be in the outbox, and this node stops. {e.Message}")
                );
            }
        }
    }

    private sealed record Request(WriteCommand Write, TimeSpan Timeout, MemoryReservation? Memory);
}
