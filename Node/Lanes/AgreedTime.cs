namespace DistDb.Node.Lanes;

/// <summary>
/// A time provider that reports the median of the voters' clocks, and uses this machine's timers. Use it for anything that expires, because
/// a single machine's clock can be weeks ahead. If the median is uncertain, it reports the earliest candidate. Thread safe.
/// </summary>
internal sealed class AgreedTime(EntryClock clock) : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(clock.Read(0));
}
