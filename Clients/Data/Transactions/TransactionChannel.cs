using System.Diagnostics.CodeAnalysis;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>A transaction on a node.</summary>
/// <param name="Server">The node.</param>
/// <param name="Id">The transaction's id there.</param>
internal sealed record TransactionPlace(Uri Server, string Id);

/// <summary>
/// Carries the calls of a transaction to its node. It keeps them, and if that node fails, it takes them to another one, which resumes the
/// transaction if all results are equal (docs/design/transactions.md). Thread safe, because other threads may notice the failure first.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "End disposes the KeepAlive, and the semaphore has no wait handle.")]
internal sealed class TransactionChannel
{
    /// <summary>The calls are kept up to this size. A larger transaction ends with its node.</summary>
    private const long KeptBytesMax = 8 << 20;

    /// <summary>A call is repeated at most this often, in case it is the cause of the failures.</summary>
    private const int ResumptionsMax = 2;

    /// <summary>Timeout for a rollback. If it expires, the node rolls back the idle transaction later.</summary>
    private static readonly TimeSpan _rollbackTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long another thread may wait for a resumption, or take for one. The application's own requests wait meanwhile, and an
    /// asynchronous one may need the thread pool, which blocked reads can fill.
    /// </summary>
    private static readonly TimeSpan _leavingMax = TimeSpan.FromSeconds(5);

    private readonly Cluster _cluster;
    private readonly Call _begin;
    private readonly KeepAlive _keepAlive;

    // Held during a call and during a resumption, so that the application never sees a result which the next node lacks.
    private readonly SemaphoreSlim _gate = new(1);
    private readonly List<byte[]> _calls = [];
    private long _callBytes;
    private ResumePoint? _point;
    private string? _resumptionFailure;
    private TimeSpan _timeout;
    private int _resumptionsLeft = ResumptionsMax;

    // Guards the change of the place against the end.
    private readonly object _lock = new();
    private volatile TransactionPlace _place;
    private volatile bool _hasEnded;

    /// <param name="cluster">The transaction's cluster.</param>
    /// <param name="begin">The call that has begun it.</param>
    /// <param name="place">Where that has happened.</param>
    /// <param name="point">The one from the response.</param>
    /// <param name="timeout">The time limit of that call.</param>
    public TransactionChannel(Cluster cluster, Call begin, TransactionPlace place, ResumePoint? point, TimeSpan timeout)
    {
        (_cluster, _begin, _place, _point, _timeout) = (cluster, begin with { Statements = [] }, place, point, timeout);
        Keep(new(CallKind.Continue, begin.Statements) { Counters = begin.Counters }, point);
        _keepAlive = new(this);
    }

    /// <summary>Reaches its nodes with its token.</summary>
    public Cluster Cluster => _cluster;

    /// <summary>Where the transaction runs now.</summary>
    public TransactionPlace Place => _place;

    /// <summary>
    /// Whether a failure means that the node is gone, or can no longer run the transaction. That is not so if the node has ended the
    /// transaction on purpose, for example at a time limit or for an operator.
    /// </summary>
    public static bool IsLossOfNode(NodeFailure failure) =>
        failure
            is { Code: DistDbException.Unreachable }
                or { Code: ErrorCodes.NoSuchTransaction, TransactionState: null }
                or { Code: ErrorCodes.TransactionLost, TransactionState: "unknown" }
                or { Code: ErrorCodes.NotReady or ErrorCodes.Repairing, TransactionState: "rolled_back" };

    /// <summary>Adds to the description of a node's failure why the transaction was not resumed elsewhere, if that was tried.</summary>
    public string Explain(string failure) =>
        _resumptionFailure is null ? failure : $"{failure} No other node could resume the transaction ({_resumptionFailure.TrimEnd('.')}).";

    /// <summary>Runs the application's request, while no other thread resumes the transaction.</summary>
    /// <param name="request">Sends calls, and may use <see cref="TryResumeAsync"/>.</param>
    /// <param name="timeout">Its time limit, which also applies to each later resumption.</param>
    /// <param name="cancellation">Cancels the wait for a resumption.</param>
    public async Task<T> RunAsync<T>(Func<Task<T>> request, TimeSpan timeout, CancellationToken cancellation)
    {
        if (Blocking.IsActive)
        {
            _gate.Wait(cancellation);
        }
        else
        {
            await _gate.WaitAsync(cancellation).ConfigureAwait(false);
        }

        try
        {
            (_timeout, _resumptionsLeft) = (timeout, ResumptionsMax);
            return await request().ConfigureAwait(false);
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Sends statements, if necessary to the next node. Only within <see cref="RunAsync"/>.</summary>
    /// <param name="call">The call, without the transaction's id.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <exception cref="NodeFailure">The call has failed, or the transaction could not be resumed.</exception>
    public async Task<Answer> SendAsync(Call call, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                var answer = await _cluster
                    .TryAsync(_place.Server, call with { Transaction = _place.Id }, cancellation)
                    .ConfigureAwait(false);
                Keep(call, answer.Point);
                return answer;
            }
            catch (NodeFailure e) when (e.TransactionState == "open")
            {
                Keep(call, e.Error!.Point);
                throw;
            }
            catch (NodeFailure e) when (IsLossOfNode(e))
            {
                // The application has seen nothing of this call, so it is simply sent again.
                if (!await TryResumeAsync(cancellation).ConfigureAwait(false))
                {
                    throw;
                }
            }
        }
    }

    /// <summary>Resumes the transaction after another thread has found that its node has failed.</summary>
    /// <param name="failed">The place at which it has found that.</param>
    /// <param name="cancellation">Cancels the wait, and the resumption.</param>
    /// <returns>Whether the transaction is now at another place. False after <see cref="_leavingMax"/>.</returns>
    public async Task<bool> TryLeaveAsync(TransactionPlace failed, CancellationToken cancellation)
    {
        using var limit = new TimeLimit(_leavingMax, cancellation);
        try
        {
            await RunAsync(() => _place == failed ? TryMoveOnAsync(limit.Token) : Task.FromResult(true), _timeout, limit.Token)
                .ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            // The application's next request tries again, within its own time limit.
        }

        return _place != failed;
    }

    /// <summary>Resumes the transaction after a call without an answer. Only within <see cref="RunAsync"/>.</summary>
    /// <returns>False if that is not possible.</returns>
    public Task<bool> TryResumeAsync(CancellationToken cancellation)
    {
        // Only the connection may have failed. The old place is of no use after that call, and would keep the write lock.
        if (_point is not null)
        {
            Abandon(_place);
        }

        return TryMoveOnAsync(cancellation);
    }

    /// <summary>Stops keeping the transaction alive, and resuming it.</summary>
    public void End()
    {
        lock (_lock)
        {
            _hasEnded = true;
        }

        _keepAlive.Dispose();
    }

    /// <summary>Ends the transaction, and tells its node. This never fails unless it is cancelled.</summary>
    public Task RollBackAsync(CancellationToken cancellation)
    {
        End();
        return RollBackAsync(_place, cancellation);
    }

    /// <summary>Takes the transaction to any node that accepts it.</summary>
    /// <returns>False if that is not possible. Its place is then unchanged, in case its node comes back.</returns>
    private async Task<bool> TryMoveOnAsync(CancellationToken cancellation)
    {
        while (_point is { } point && !_hasEnded && _resumptionsLeft-- > 0)
        {
            TransactionPlace? next = null;
            try
            {
                var begin = _begin with
                {
                    Transaction = point.Ticket,
                    MinIndex = _begin.Mode == TransactionMode.Immediate ? 0 : _cluster.Index,
                };
                var begun = await _cluster.SendAsync(begin, _timeout, cancellation).ConfigureAwait(false);
                next = new(begun.Server!, begun.Transaction!);
                var reached = await ReplayAsync(next, begun.Point, cancellation).ConfigureAwait(false);
                if (reached?.Digest != point.Digest)
                {
                    GiveUp("a statement had another result there");
                }
                else if (TryMove(ref next))
                {
                    _point = reached;
                    return true;
                }
            }
            catch (NodeFailure e) when (IsLossOfNode(e))
            {
                _resumptionFailure = e.Message;
            }
            catch (Exception e) when (e is DistDbException or NodeFailure)
            {
                GiveUp(e.Message);
            }
            finally
            {
                // This is the old place after a success.
                Abandon(next);
            }
        }

        return false;
    }

    /// <summary>Rolls back without waiting, because the node probably does not respond.</summary>
    private void Abandon(TransactionPlace? place) =>
        _ = place is null ? null : Blocking.RunInBackground(() => RollBackAsync(place, CancellationToken.None));

    /// <returns>Whether the node has confirmed it.</returns>
    private async Task<bool> RollBackAsync(TransactionPlace place, CancellationToken cancellation)
    {
        using var limit = new TimeLimit(_rollbackTimeout, cancellation);
        try
        {
            await _cluster.TryAsync(place.Server, new(CallKind.Rollback, []) { Transaction = place.Id }, limit.Token).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is NodeFailure or ObjectDisposedException or OperationCanceledException)
        {
            // If the rollback does not reach the node, the transaction expires there.
            cancellation.ThrowIfCancellationRequested();
            return false;
        }
    }

    /// <summary>Sends the kept calls again, and returns the point after them; null if a call has ended differently.</summary>
    private async Task<ResumePoint?> ReplayAsync(TransactionPlace place, ResumePoint? point, CancellationToken cancellation)
    {
        for (var i = 0; i < _calls.Count && point is not null; i++)
        {
            var call = CallCodec.ReadCall(_calls[i]) with { Transaction = place.Id };
            try
            {
                point = (await _cluster.TryAsync(place.Server, call, cancellation).ConfigureAwait(false)).Point;
            }
            catch (NodeFailure e) when (e.TransactionState == "open")
            {
                point = e.Error!.Point;
            }
        }

        return point;
    }

    /// <summary>Swaps the place, unless the application has ended the transaction meanwhile.</summary>
    private bool TryMove(ref TransactionPlace next)
    {
        lock (_lock)
        {
            (_place, next) = _hasEnded ? (_place, next) : (next, _place);
            return !_hasEnded;
        }
    }

    /// <summary>The call is encoded, because the application may reuse the arrays of its values.</summary>
    private void Keep(Call call, ResumePoint? point)
    {
        if (_point is not null && point is not null && call.Statements.Count > 0)
        {
            var writer = new WireWriter();
            CallCodec.Write(writer, call);
            _callBytes += writer.Written.Length;
            _calls.Add(_callBytes <= KeptBytesMax ? writer.ToArray() : []);
        }

        _point = _point is null ? null : point;
        if (_point is null || _callBytes > KeptBytesMax)
        {
            GiveUp(reason: null);
        }
    }

    private void GiveUp(string? reason)
    {
        (_point, _resumptionFailure) = (null, reason ?? _resumptionFailure);
        _calls.Clear();
    }
}
