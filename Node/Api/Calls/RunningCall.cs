using DistDb.Data.Calls;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Calls;

/// <summary>
/// A call of the .NET provider, from its arrival at the node until its last row has been sent. The same rules apply as to an HTTP request:
/// the call counts towards the node's limit of requests, reserves memory, and is ended if its token is revoked (docs/design/security.md).
/// Only <see cref="Cancel"/>, <see cref="End"/> and <see cref="Grant"/> are thread safe.
/// </summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Usage", "CA2213", Justification = "The source has no timer, and others may use it late.")]
internal sealed class RunningCall : IRequestWatch, Authority.IWatched, IDisposable
{
    private static readonly object _released = new();

    private readonly NodeRuntime _runtime;
    private readonly Gate.Slot _slot;
    private readonly CancellationTokenSource _stop = new();

    // Null, the failure that has ended the call, or _released. It changes only once.
    private object? _state;
    private long _creditBytes = Frame.WindowBytes;
    private TaskCompletionSource? _granted;

    /// <summary>Admits a call.</summary>
    /// <param name="shownToken">The client's token as sent, or null.</param>
    /// <exception cref="RequestRejectedException">The node has too many requests.</exception>
    public RunningCall(ClientAccess access, string? shownToken, Gates gates, MemoryBudget budget, Authority authority, NodeRuntime runtime)
    {
        _runtime = runtime;
        _slot = gates.Requests.Enter(access.Share);
        (Access, ShownToken, Caller) = (access with { Watch = this }, shownToken, access.Caller);
        (Memory, Authority) = (budget.Open(access.Share), authority);
        authority.Watch(this);
    }

    public ClientAccess Access { get; }

    /// <summary>The client's token as sent, or null.</summary>
    public string? ShownToken { get; }

    public Caller Caller { get; }

    public Authority Authority { get; }

    /// <summary>The reservation for its statements and results.</summary>
    public MemoryReservation Memory { get; }

    /// <summary>Cancelled when the client needs nothing more of the call, or its token has ended.</summary>
    public CancellationToken Stopped => _stop.Token;

    /// <summary>Why the node has ended it; null if it has not.</summary>
    public Failure? Refusal => Volatile.Read(ref _state) as Failure;

    /// <summary>Stops it without waiting. The call does not continue on this thread.</summary>
    public void Cancel() => _ = _runtime.CancelAsync(_stop);

    public void End(Failure reason)
    {
        if (Interlocked.CompareExchange(ref _state, reason, null) is null)
        {
            Cancel();
        }
    }

    /// <summary>Must precede each message, so that nothing is sent that was read after the token's end.</summary>
    /// <exception cref="OperationCanceledException">The token has ended.</exception>
    public void Check()
    {
        if (Volatile.Read(ref _state) is null && Authority.Check(Caller) is { } refusal)
        {
            End(refusal);
        }

        ThrowIfEnded(Refusal);
    }

    public void Release()
    {
        Check();
        ThrowIfEnded(Interlocked.CompareExchange(ref _state, _released, null));
    }

    /// <summary>Lets the node send more bytes of rows.</summary>
    public void Grant(int bytes)
    {
        Interlocked.Add(ref _creditBytes, bytes);
        _ = Interlocked.Exchange(ref _granted, null)?.TrySetResult();
    }

    /// <summary>Counts sent bytes of rows, and waits until the client has room for more.</summary>
    /// <exception cref="OperationCanceledException">The rows were stopped.</exception>
    public async ValueTask SpendAsync(int bytes, QueryRows rows)
    {
        Interlocked.Add(ref _creditBytes, -bytes);
        while (Volatile.Read(ref _creditBytes) <= 0)
        {
            var granted = _runtime.NewCompletion();
            _ = Interlocked.Exchange(ref _granted, granted);
            if (Volatile.Read(ref _creditBytes) <= 0)
            {
                await rows.WaitForClientAsync(granted.Task);
            }
        }
    }

    /// <summary>Gives its place and its memory back. Call it exactly once.</summary>
    public void Dispose()
    {
        Authority.Forget(this);
        Memory.Dispose();
        _slot.Dispose();
    }

    private static void ThrowIfEnded(object? state)
    {
        if (state is Failure ended)
        {
            throw new OperationCanceledException(ended.Detail);
        }
    }
}
