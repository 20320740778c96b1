namespace DistDb.Tests.Support;

/// <summary>A clock that runs a hundred times too fast, for tests of delays between attempts.</summary>
internal sealed class FastTime : TimeProvider
{
    private const int Factor = 100;

    public override long TimestampFrequency => base.TimestampFrequency / Factor;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        base.CreateTimer(callback, state, dueTime > TimeSpan.Zero ? dueTime / Factor : dueTime, period);
}
