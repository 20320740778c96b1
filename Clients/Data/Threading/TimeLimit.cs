namespace DistDb.Data.Threading;

/// <summary>
/// Is cancelled after a time, or together with the caller's token. <see cref="CancellationTokenSource.CancelAfter(TimeSpan)"/> would need
/// the thread pool to expire.
/// </summary>
internal sealed class TimeLimit : CancellationTokenSource
{
    private readonly CancellationTokenRegistration _link;

    /// <param name="timeout">The time, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="cancellation">The caller's token.</param>
    /// <param name="time">The clock; null for <see cref="OwnTimers"/>.</param>
    public TimeLimit(TimeSpan timeout, CancellationToken cancellation, TimeProvider? time = null)
        : base(timeout, time ?? OwnTimers.Instance) =>
        _link = cancellation.UnsafeRegister(static limit => ((TimeLimit)limit!).Cancel(), this);

    protected override void Dispose(bool disposing)
    {
        _link.Dispose();
        base.Dispose(disposing);
    }
}
