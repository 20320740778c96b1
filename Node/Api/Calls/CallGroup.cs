using DistDb.Data.Calls;

namespace DistDb.Node.Api.Calls;

/// <summary>
/// The calls that have arrived in one read of a socket. The reading thread begins them one after the other, and sends their answers
/// together, because system calls and thread switches cost more than a query by key. If that takes long, the answers so far are sent, and
/// the remaining calls get their own threads. So a slow query delays the others by a few milliseconds at most.
/// </summary>
internal sealed class CallGroup(FrameWriter writer) : IThreadPoolWorkItem
{
    private static readonly TimeSpan _timeMax = TimeSpan.FromMilliseconds(2);

    private readonly List<SocketCall> _calls = [];
    private int _takenCount;

    /// <summary>Adds a call, before the group is executed.</summary>
    public void Add(SocketCall call) => _calls.Add(call);

    /// <summary>Begins the calls on this thread.</summary>
    public void Execute()
    {
        using (
            _calls.Count > 1 ? new Timer(static group => ((CallGroup)group!).Disperse(), this, _timeMax, Timeout.InfiniteTimeSpan) : null
        )
        {
            while (Take() is { } call)
            {
                call.BeginInGroup();
            }
        }

        writer.Flush();
    }

    /// <summary>Passes the calls that have not begun to the thread pool. Thread safe.</summary>
    public void Disperse()
    {
        while (Take() is { } call)
        {
            ThreadPool.UnsafeQueueUserWorkItem(call, preferLocal: false);
        }

        // Only now: before, the group's thread could have added an answer, and begun a slow query.
        writer.Flush();
    }

    private SocketCall? Take() => Interlocked.Increment(ref _takenCount) is var count && count <= _calls.Count ? _calls[count - 1] : null;
}
