namespace DistDb.Node.Machine;

/// <summary>
/// A point in time by which something must be done, on a monotonic clock. The default value never passes, and supports no other operation.
/// </summary>
internal readonly struct Deadline(TimeProvider time, long tickMs)
{
    private readonly TimeProvider? _time = time;
    private readonly long _tickMs = tickMs;

    /// <summary>The remaining time; zero if the deadline has passed.</summary>
    /// <exception cref="InvalidOperationException">This is the default value.</exception>
    public TimeSpan Remaining => TimeSpan.FromMilliseconds(Math.Max(0, _tickMs - Time.GetTickMs()));

    public bool HasPassed => _time?.GetTickMs() >= _tickMs;

    private TimeProvider Time => _time ?? throw new InvalidOperationException("There is no deadline.");

    /// <summary>A source that is cancelled at the deadline, or with one of the tokens. Dispose it.</summary>
    public CancellationTokenSource CancelAfter(CancellationToken first, CancellationToken second = default) =>
        new LinkedSource(Remaining, Time, first, second);

    /// <summary>This deadline or another one on the same clock, whichever is first. Neither may be the default.</summary>
    public Deadline Earlier(Deadline other) => _tickMs <= other._tickMs ? this : other;

    public Deadline Plus(TimeSpan duration) => new(Time, _tickMs + (long)duration.TotalMilliseconds);

    /// <summary>Replaces the linked token sources of .NET, which can only use the machine's clock.</summary>
    private sealed class LinkedSource : CancellationTokenSource
    {
        private readonly CancellationTokenRegistration _first;
        private readonly CancellationTokenRegistration _second;

        public LinkedSource(TimeSpan delay, TimeProvider time, CancellationToken first, CancellationToken second)
            : base(delay, time) => (_first, _second) = (Link(first), Link(second));

        protected override void Dispose(bool disposing)
        {
            // This waits for a running callback, which must not find the source disposed.
            _first.Dispose();
            _second.Dispose();
            base.Dispose(disposing);
        }

        private CancellationTokenRegistration Link(CancellationToken token) =>
            token.UnsafeRegister(static source => ((LinkedSource)source!).Cancel(), this);
    }
}
