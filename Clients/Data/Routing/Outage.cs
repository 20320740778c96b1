using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// Tracks whether a cluster has been without a majority for so long that calls have timed out. One call then keeps trying, and the others
/// fail at once. Otherwise each request of a web application would block a thread for its whole timeout (docs/design/dotnet.md). Thread
/// safe.
/// </summary>
/// <param name="time">The clock.</param>
internal sealed class Outage(TimeProvider time)
{
    /// <summary>A failover is shorter than this. A call with a short timeout that fails during one must not make the others fail.</summary>
    private static readonly TimeSpan _durationMin = TimeSpan.FromSeconds(10);

    /// <summary>If no call has tried for this long, the cluster may have recovered unnoticed, and the outage is forgotten.</summary>
    private static readonly TimeSpan _memory = TimeSpan.FromSeconds(5);

    /// <summary>A healthy cluster answers a probe within this time. Other calls wait that long, because the outage may be over.</summary>
    private static readonly TimeSpan _probeTimeMax = TimeSpan.FromMilliseconds(500);

    private long _succeededAt;

    // Guards the next fields. The times are timestamps.
    private readonly object _lock = new();
    private volatile NodeFailure? _failure;
    private long _beganAt;
    private long _failedAt;
    private TaskCompletionSource? _probe;
    private long _probeBeganAt;

    /// <summary>Whether a call has failed because it reached no majority.</summary>
    public static bool IsShownBy(DistDbException error) => error.Failure?.Code is ErrorCodes.NoQuorum or DistDbException.Unreachable;

    /// <summary>A call has reached a majority.</summary>
    public void End()
    {
        Volatile.Write(ref _succeededAt, time.GetTimestamp());
        if (_failure is not null)
        {
            lock (_lock)
            {
                _failure = null;
            }
        }
    }

    /// <summary>A call has given up without reaching a majority.</summary>
    /// <param name="failure">Its failure.</param>
    /// <param name="startedAt">The timestamp of its first attempt.</param>
    public void Record(NodeFailure failure, long startedAt)
    {
        lock (_lock)
        {
            if (_failure is null || time.GetElapsedTime(_failedAt, startedAt) > _memory)
            {
                _beganAt = Math.Max(startedAt, Volatile.Read(ref _succeededAt));
            }

            (_failure, _failedAt) = (failure, time.GetTimestamp());
        }
    }

    /// <summary>Decides what a call that needs a majority does.</summary>
    /// <returns>True if the caller must find out whether an outage is over, and then call <see cref="EndProbe"/>.</returns>
    /// <exception cref="DistDbException">Another call is finding that out.</exception>
    public async ValueTask<bool> TryBeginProbeAsync(CancellationToken cancellation)
    {
        if (_failure is null)
        {
            return false;
        }

        Task probe;
        TimeSpan left;
        lock (_lock)
        {
            left = _probeTimeMax - time.GetElapsedTime(_probeBeganAt);
            if (_probe is null || left <= TimeSpan.Zero)
            {
                return TryBeginProbe();
            }

            probe = _probe.Task;
        }

        using var limit = new TimeLimit(left, cancellation, time);
        await Blocking.Wait(probe, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
        return TryBeginProbe();
    }

    /// <summary>Lets the next call find out whether the outage is over.</summary>
    public void EndProbe()
    {
        TaskCompletionSource? probe;
        lock (_lock)
        {
            (probe, _probe) = (_probe, null);
        }

        probe!.SetResult();
    }

    private bool TryBeginProbe()
    {
        lock (_lock)
        {
            if (_failure is not { } failure || time.GetElapsedTime(_beganAt, _failedAt) < _durationMin)
            {
                return false;
            }

            if (_probe is null)
            {
                var isRecent = time.GetElapsedTime(_failedAt) <= _memory;
                (_probe, _probeBeganAt) = (isRecent ? new(TaskCreationOptions.RunContinuationsAsynchronously) : null, time.GetTimestamp());
                return isRecent;
            }

            throw new DistDbException(
                $"The cluster has been unavailable for {time.GetElapsedTime(_beganAt).TotalSeconds:0} s, so this command was not sent. "
                    + $"Another command keeps trying; try again later. The last failure was: {failure.Message}",
                failure.Code,
                isTransient: true,
                DistDbOutcome.NotDone,
                failure
            )
            {
                Server = failure.Server,
                HttpStatus = failure.Status,
                IsRefusedInOutage = true,
            };
        }
    }
}
