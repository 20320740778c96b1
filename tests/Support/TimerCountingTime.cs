using System.Collections.Concurrent;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Support;

/// <summary>
/// A fake clock for code that waits on another thread. A test must not advance the clock before that code has begun its delay, or the delay
/// would never end.
/// </summary>
internal sealed class TimerCountingTime(DateTimeOffset start) : FakeTimeProvider(start)
{
    private readonly ConcurrentDictionary<CountedTimer, DateTimeOffset> _dueAt = [];

    /// <summary>The number of timers that are neither due nor disposed.</summary>
    public int WaitingCount => _dueAt.Values.Count(due => due > GetUtcNow());

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var due = GetUtcNow() + dueTime;
        var timer = new CountedTimer(this, base.CreateTimer(callback, state, dueTime, period));
        _dueAt[timer] = due;
        return timer;
    }

    private sealed class CountedTimer(TimerCountingTime time, ITimer inner) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            time._dueAt[this] = time.GetUtcNow() + dueTime;
            return inner.Change(dueTime, period);
        }

        public void Dispose()
        {
            time._dueAt.TryRemove(this, out _);
            inner.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
