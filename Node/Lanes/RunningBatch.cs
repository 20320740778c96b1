using DistDb.Node.Commands;

namespace DistDb.Node.Lanes;

/// <summary>The writes that a lane has taken from the <see cref="WriteQueue"/>, while it executes them.</summary>
/// <param name="interruption">Stops the lane's step for reasons other than a cancelled write.</param>
internal sealed class RunningBatch(CancellationToken interruption) : IDisposable
{
    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(interruption);

    /// <summary>Set and read under the queue's lock.</summary>
    public QueuedWrite[] Writes { get; set; } = [];

    /// <summary>The write that is being executed; null before the first.</summary>
    public WriteCommand? Current { get; set; }

    /// <summary>Cancelled if the batch must be rolled back.</summary>
    public CancellationToken Interruption => _stop.Token;

    public void Interrupt() => _stop.Cancel();

    public void Dispose() => _stop.Dispose();
}
