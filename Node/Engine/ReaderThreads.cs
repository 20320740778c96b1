using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Engine;

/// <summary>
/// Limits the number of threads that execute reads for clients, across all databases (docs/design/resources.md). SQLite blocks the calling
/// thread, so without a limit, slow reads could use up the threads that other requests need. The slots are divided by the rule of
/// <see cref="SharedLimit"/>, with one share for each token, or for each database if the client is an admin or has no token. A read waits
/// for a slot instead of failing, and the waiting shares take turns. Thread safe.
/// </summary>
/// <param name="countMax">The maximum number of threads, from 1.</param>
/// <param name="ownMax">The maximum for one share, from 1.</param>
internal sealed class ReaderThreads(int countMax, int ownMax)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, int> _running = [];
    private readonly Dictionary<string, LinkedListNode<Line>> _lines = [];

    // The shares that have waiting reads. A share that gets a thread moves to the end.
    private readonly LinkedList<Line> _turns = [];
    private int _count;

    public int CountMax => countMax;

    /// <summary>Waits until the caller may read on its thread.</summary>
    /// <param name="share">The token, or for clients without a share the database.</param>
    /// <param name="limit">Maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <returns>Null if the time limit is reached.</returns>
    /// <exception cref="OperationCanceledException">Cancelled while it waits.</exception>
    public ValueTask<Slot?> EnterAsync(string share, TimeSpan limit, NodeRuntime runtime, CancellationToken cancellationToken)
    {
        LinkedListNode<TaskCompletionSource> waiter;
        lock (_lock)
        {
            if (!_lines.TryGetValue(share, out var line))
            {
                if (TryBegin(share))
                {
                    return new(new Slot(this, share));
                }

                _lines.Add(share, line = _turns.AddLast(new Line(share, [])));
            }

            waiter = line.Value.Waiters.AddLast(runtime.NewCompletion());
        }

        return WaitAsync(share, waiter, limit, runtime.Time, cancellationToken);
    }

    private async ValueTask<Slot?> WaitAsync(
        string share,
        LinkedListNode<TaskCompletionSource> waiter,
        TimeSpan limit,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        await waiter.Value.Task.WaitAsync(limit, time, cancellationToken).SuppressThrowing();
        lock (_lock)
        {
            // The thread may have been granted just after the wait ended. The caller must get it then, or it would never be returned.
            if (waiter.List is null)
            {
                return new Slot(this, share);
            }

            Remove(_lines[share], waiter);
        }

        cancellationToken.ThrowIfCancellationRequested();
        return null;
    }

    private bool TryBegin(string share)
    {
        var own = _running.GetValueOrDefault(share);
        if (own >= ownMax || !SharedLimit.Allows(countMax, _count, own, 1))
        {
            return false;
        }

        (_running[share], _count) = (own + 1, _count + 1);
        return true;
    }

    private void End(string share)
    {
        lock (_lock)
        {
            _count--;
            if (--_running[share] == 0)
            {
                _running.Remove(share);
            }

            // Only shares that already have a thread are skipped, so this loop is short, no matter how many reads are waiting.
            var line = _turns.First;
            while (line is not null && _count < countMax)
            {
                if (!TryBegin(line.Value.Share))
                {
                    line = line.Next;
                    continue;
                }

                var waiter = line.Value.Waiters.First!;
                _turns.Remove(line);
                _turns.AddLast(line);
                Remove(line, waiter);
                waiter.Value.SetResult();
                line = _turns.First;
            }
        }
    }

    private void Remove(LinkedListNode<Line> line, LinkedListNode<TaskCompletionSource> waiter)
    {
        line.Value.Waiters.Remove(waiter);
        if (line.Value.Waiters.Count == 0)
        {
            _turns.Remove(line);
            _lines.Remove(line.Value.Share);
        }
    }

    /// <summary>The permission to read. Dispose it exactly once.</summary>
    public readonly struct Slot(ReaderThreads threads, string share) : IDisposable
    {
        public void Dispose() => threads.End(share);
    }

    private sealed record Line(string Share, LinkedList<TaskCompletionSource> Waiters);
}
