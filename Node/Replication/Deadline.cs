namespace DistDb.Node.Replication;

/// <summary>A point in time by which something must be done, on the machine's monotonic clock.</summary>
/// <param name="TickMs">In milliseconds of <see cref="Environment.TickCount64"/>.</param>
internal readonly record struct Deadline(long TickMs)
{
    public static Deadline After(TimeSpan time) => new(Environment.TickCount64 + (long)time.TotalMilliseconds);

    /// <summary>The remaining time; zero if the deadline has passed.</summary>
    public TimeSpan Remaining => TimeSpan.FromMilliseconds(Math.Max(0, TickMs - Environment.TickCount64));

    public bool HasPassed => Environment.TickCount64 >= TickMs;

    /// <summary>A source that is cancelled at the deadline or with the given token. Dispose it.</summary>
    public CancellationTokenSource CancelAfter(CancellationToken cancellationToken)
    {
        var source = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        source.CancelAfter(Remaining);
        return source;
    }

    public Deadline Earlier(Deadline other) => TickMs <= other.TickMs ? this : other;

    public Deadline Plus(TimeSpan time) => new(TickMs + (long)time.TotalMilliseconds);
}
