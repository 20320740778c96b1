namespace DistDb.Node.Replication.Writes;

/// <summary>
/// The median of the voters' clocks as the time of day, with the machine's timers. Use it for whatever expires, because one machine's
/// clock can be weeks ahead. If the median is uncertain, it is the earliest candidate. Thread safe.
/// </summary>
internal sealed class AgreedTime(EntryClock clock) : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(clock.Read(0));
}
