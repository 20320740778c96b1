using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data.Calls;

/// <summary>
/// The caller's end of a call, from its sending to its last row. A transport reports what arrives, and one caller at a time consumes it.
/// </summary>
/// <param name="options">Whether <see cref="Deliver"/> may continue the caller on its own thread.</param>
internal abstract class PendingCall(TaskCreationOptions options) : IDisposable
{
    /// <summary>A fraction of the shortest timeout, which is a second.</summary>
    private const int ProgressIntervalMs = 200;

    private readonly TaskCompletionSource<Answer> _answer = new(options);

    // The answer or the failure that has arrived first.
    private object? _outcome;

    // Not bounded, because the node sends only what its credit allows.
    private volatile ConcurrentQueue<MessageBuffer>? _batches;
    private TaskCompletionSource? _arrival;
    private NodeFailure? _rowsFailure;
    private volatile bool _hasRowsEnded;
    private int _columnCount;

    // The rows that are being read. Each is decoded only when the caller needs it, so that it is garbage before the next collection.
    private MessageBuffer? _batch;
    private int _unreadBytes;
    private int _consumedBytes;
    private long _reportedAtMs;

    /// <summary>Waits for the answer. If more rows follow, its result owns this call.</summary>
    /// <exception cref="NodeFailure">The node did not respond, or responded with an error.</exception>
    /// <exception cref="OperationCanceledException">Cancelled; the node is told so.</exception>
    public Task<Answer> WaitAsync(CancellationToken cancellation) =>
        _answer.Task.IsCompletedSuccessfully ? _answer.Task : WaitForAnswerAsync(cancellation);

    private async Task<Answer> WaitForAnswerAsync(CancellationToken cancellation)
    {
        try
        {
            using (cancellation.UnsafeRegister(static (call, token) => ((PendingCall)call!)._answer.TrySetCanceled(token), this))
            {
                return await Blocking.Wait(_answer.Task, CancellationToken.None).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Cancels it before <see cref="WaitAsync"/> has begun, unless it has its answer.</summary>
    public void Cancel(CancellationToken cancellation)
    {
        if (_answer.TrySetCanceled(cancellation))
        {
            Dispose();
        }
    }

    /// <summary>Returns the next row if it has arrived.</summary>
    public bool TryReadRow([NotNullWhen(true)] out SqlValue[]? row)
    {
        while (_unreadBytes == 0 && _batches!.TryDequeue(out var batch))
        {
            _batch?.Dispose();
            (_batch, _unreadBytes, _consumedBytes) = (batch, batch.Bytes.Length, _consumedBytes + batch.Bytes.Length);
            if (_consumedBytes >= Frame.WindowBytes / 4)
            {
                Grant(_consumedBytes);
                _consumedBytes = 0;
            }
        }

        row = null;
        if (_unreadBytes > 0)
        {
            var reader = new WireReader(_batch!.Bytes[^_unreadBytes..]);
            (row, _unreadBytes) = (reader.ReadValues(_columnCount), reader.BytesLeft);
        }

        return row is not null;
    }

    /// <summary>
    /// Shows the node that the caller still takes rows, with a credit of one byte in advance. A caller that works a while on each row can
    /// need minutes to earn a regular credit, and the node would take it for one that has forgotten its query.
    /// </summary>
    public void ReportProgress()
    {
        if (Environment.TickCount64 is var now && now - _reportedAtMs >= ProgressIntervalMs)
        {
            (_reportedAtMs, _consumedBytes) = (now, _consumedBytes - 1);
            Grant(1);
        }
    }

    /// <summary>Waits for the next row; null at the end.</summary>
    /// <exception cref="NodeFailure">The query has failed after the earlier rows, or the connection was lost.</exception>
    public async ValueTask<SqlValue[]?> ReadRowAsync(CancellationToken cancellation)
    {
        SqlValue[]? row;
        while (!TryReadRow(out row))
        {
            var arrival = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _ = Interlocked.Exchange(ref _arrival, arrival);

            // In this order, because the last rows are added before their end is marked.
            var (hasEnded, isEmpty) = (_hasRowsEnded, _batches!.IsEmpty);
            if (hasEnded && isEmpty)
            {
                return _rowsFailure is null ? null : throw _rowsFailure;
            }

            if (isEmpty)
            {
                await Blocking.Wait(arrival.Task, cancellation).ConfigureAwait(false);
            }
        }

        return row;
    }

    /// <summary>Ends the call on the node, unless it has ended.</summary>
    public abstract void Dispose();

    /// <summary>Lets the node send more bytes of rows.</summary>
    protected abstract void Grant(int bytes);

    /// <summary>The answer has arrived. <see cref="Deliver"/> must follow.</summary>
    protected void Answered(Answer answer)
    {
        if (answer.HasMoreRows)
        {
            (_columnCount, _batches) = (answer.Results[0].Columns!.Count, new());
            answer.Results[0].Rest = this;
        }

        _ = Interlocked.CompareExchange(ref _outcome, answer, null);
    }

    /// <summary>Further rows have arrived.</summary>
    /// <param name="rows">Their values, which this call owns from now on.</param>
    /// <param name="isLast">Whether they end the result.</param>
    protected void RowsArrived(MessageBuffer rows, bool isLast)
    {
        _batches!.Enqueue(rows);
        _hasRowsEnded = isLast;
        WakeReader();
    }

    /// <summary>The call has failed, before or after its answer. <see cref="Deliver"/> must follow.</summary>
    protected void Failed(NodeFailure failure)
    {
        if (Interlocked.CompareExchange(ref _outcome, failure, null) is Answer && !_hasRowsEnded)
        {
            _rowsFailure = failure;
            _hasRowsEnded = true;
            WakeReader();
        }
    }

    /// <summary>Ends the wait for the answer, unless it has ended.</summary>
    protected void Deliver() =>
        _ = _outcome is Answer answer ? _answer.TrySetResult(answer) : _answer.TrySetException((Exception)_outcome!);

    private void WakeReader() => Interlocked.Exchange(ref _arrival, null)?.SetResult();
}
