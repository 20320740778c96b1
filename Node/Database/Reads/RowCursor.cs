using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database.Reads;

/// <summary>
/// The remaining rows of a large query result, which are read on demand from a single snapshot. A cursor occupies one of the pool's
/// connections, and keeps SQLite from resetting the write-ahead log. Dispose it as soon as possible, and immediately when
/// <see cref="Stopped"/> is cancelled. Not thread safe.
/// </summary>
internal sealed class RowCursor(DatabaseReader reader, PreparedStatement statement, RowCollector rows) : IDisposable
{
    /// <summary>Bytes of rows in a batch: large enough that the overhead per batch does not matter.</summary>
    private const int BatchBytes = 64 * 1024;

    /// <summary>
    /// Packed rows have about a quarter of the bytes that they count for. The query's first rows have reserved this much.
    /// </summary>
    private const int PackedBatchBytes = 4 * BatchBytes;

    private NodeRuntime? _runtime;
    private ITimer? _timeout;
    private CancellationTokenSource? _stop;
    private CancellationToken _client;
    private CancellationToken _closing;
    private CancellationToken _outdated;
    private Func<Failure>? _closingFailure;
    private Action? _giveBack;
    private TimeSpan _limit;
    private bool _isSlow;

    // The timestamp from which the limit counts. Each wait for the client moves it forward.
    private long _countedFrom;

    /// <summary>
    /// Cancelled when the time limit is over, the client has disconnected, the write-ahead log is too large, or the database file is about
    /// to be dropped or replaced. Callers must not wait for anything else while they hold this cursor.
    /// </summary>
    public CancellationToken Stopped => _stop!.Token;

    /// <inheritdoc cref="StatementRunner.ScannedRows"/>
    public long ScannedRows => reader.ScannedRows;

    /// <summary>The threads for its batches, and its share of them.</summary>
    internal (ReaderThreads All, string Share) Threads { get; set; }

    /// <summary>Limits the pool's connections that may exceed their time limit, so that the rest become free for new queries.</summary>
    internal SharedLimit? SlowReaders { get; set; }

    /// <summary>Waits until the caller may use its thread for <see cref="Next"/>. No thread is counted while the client reads.</summary>
    /// <returns>Null if the cursor was stopped; then <see cref="Next"/> only returns the reason.</returns>
    public async ValueTask<ReaderThreads.Slot?> EnterAsync()
    {
        try
        {
            return await Threads.All.EnterAsync(Threads.Share, Timeout.InfiniteTimeSpan, _runtime!, Stopped);
        }
        catch (OperationCanceledException) when (Stopped.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>
    /// Waits for a sign that the client is still reading. Each such wait may take the whole time limit, and does not count towards the
    /// query's time. A slow reader therefore gets all its rows, but an endless or abandoned query still ends.
    /// </summary>
    /// <exception cref="OperationCanceledException">The cursor was stopped.</exception>
    public async Task WaitForClientAsync(Task progress)
    {
        _isSlow = _isSlow || SlowReaders!.TryTake(share: null);
        if (!_isSlow)
        {
            await progress.WaitAsync(Stopped);
            return;
        }

        var (time, pausedAt) = (_runtime!.Time, _runtime.Time.GetTimestamp());
        var left = _limit - time.GetElapsedTime(_countedFrom, pausedAt);
        _timeout!.Change(_limit, Timeout.InfiniteTimeSpan);
        await progress.WaitAsync(Stopped);
        _countedFrom += time.GetTimestamp() - pausedAt;
        _timeout.Change(
            _limit == Timeout.InfiniteTimeSpan ? _limit : TimeSpan.FromTicks(Math.Max(0, left.Ticks)),
            Timeout.InfiniteTimeSpan
        );
    }

    /// <summary>Reads the next rows on the calling thread.</summary>
    /// <param name="packed">Receives their values instead of the batch, or null. After a failure, its content is incomplete.</param>
    /// <exception cref="OperationCanceledException">The client has disconnected.</exception>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public RowBatch Next(WireWriter? packed = null)
    {
        ObjectDisposedException.ThrowIf(_giveBack is null, this);
        var isLast = false;
        rows.Packed = packed;
        var failure = Stopped.IsCancellationRequested
            ? StopFailure()
            : reader.Fetch(statement, rows, packed is null ? BatchBytes : PackedBatchBytes, out isLast);
        var packedCount = packed is null ? 0 : rows.Count;
        return failure is null
            ? new(rows.Take(), isLast) { PackedCount = packedCount }
            : new([], IsLast: true, failure.Code == FailureCode.Timeout ? StopFailure() : failure);
    }

    /// <summary>Ends the query and returns the connection to the pool.</summary>
    public void Dispose()
    {
        if (_giveBack is { } giveBack)
        {
            _giveBack = null;
            reader.End(statement);
            SlowReaders?.GiveBack(share: null, _isSlow ? 1 : 0);
            giveBack();
            _stop!.Dispose();
            _timeout!.Dispose();
        }
    }

    /// <summary>Receives the connection from the pool until the cursor is disposed.</summary>
    /// <param name="giveBack">Returns the connection to the pool.</param>
    /// <param name="closingFailure">Returns why the pool is closing.</param>
    /// <param name="client">Cancelled when the client has disconnected.</param>
    /// <param name="closing">Cancelled when the pool needs all connections back.</param>
    /// <param name="outdated">Cancelled when the write-ahead log must restart.</param>
    internal void Lend(
        NodeRuntime runtime,
        TimeSpan left,
        Action giveBack,
        Func<Failure> closingFailure,
        CancellationToken client,
        CancellationToken closing,
        CancellationToken outdated
    )
    {
        _outdated = outdated;
        _client = client;
        _closing = closing;
        _closingFailure = closingFailure;
        _runtime = runtime;
        (_limit, _countedFrom) = (left, runtime.Time.GetTimestamp());

        // The source is not disposed, because its timer may fire just after the end.
        var expired = new CancellationTokenSource();
        _timeout = runtime.Time.CreateTimer(_ => expired.Cancel(), null, left, Timeout.InfiniteTimeSpan);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(
            client,
            closing,
            outdated,
            left == TimeSpan.Zero ? new(canceled: true) : expired.Token
        );
        reader.SetLimit(Timeout.InfiniteTimeSpan, _stop.Token);
        _giveBack = giveBack;
    }

    private Failure StopFailure()
    {
        _client.ThrowIfCancellationRequested();
        return _closing.IsCancellationRequested ? _closingFailure!()
            : _outdated.IsCancellationRequested ? ReadPool.Outdated
            : new(
                FailureCode.Timeout,
                "The time limit was reached before the client had read all rows; request fewer rows (WHERE, "
                    + "LIMIT), or increase the time limit."
            );
    }
}
