using System.Runtime.ExceptionServices;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// Runs work on one thread at a time. If the executor is idle, the calling thread can run the work itself, which is cheaper than waking
/// another thread. The executor's own thread runs all other work, including the work that becomes due as time passes
/// (docs/design/lanes.md). Thread safe.
/// </summary>
/// <param name="work">Does all waiting work. Returns the timestamp at which it must be called again.</param>
internal sealed class SerialExecutor(Func<long> work, NodeRuntime runtime)
{
    private readonly WakeSignal _signal = runtime.CreateSignal();
    private bool _hasWork;
    private volatile bool _stopping;

    // Held during the work; guards the following fields. A thread that releases it must check for new work afterwards.
    private readonly Lock _running = new();
    private bool _isRunning;
    private long _wakesAt;
    private ExceptionDispatchInfo? _failure;

    /// <summary>Reports new work, and leaves it to another thread.</summary>
    public void Signal()
    {
        Interlocked.Exchange(ref _hasWork, true);
        _signal.Set();
    }

    /// <summary>
    /// Reports new work, and does it on this thread if the executor is idle. The caller must hold no lock. If the work fails,
    /// <see cref="Run"/> throws the exception.
    /// </summary>
    /// <param name="roundsMax">How often this thread may do the work if more arrives in the meantime, from 1.</param>
    public void Execute(int roundsMax = 1)
    {
        if (Interlocked.Exchange(ref _hasWork, true) || _running.IsHeldByCurrentThread)
        {
            return;
        }

        for (var round = 0; Volatile.Read(ref _hasWork); round++)
        {
            if (round == roundsMax)
            {
                _signal.Set();
                return;
            }

            if (!TryWork())
            {
                return;
            }
        }
    }

    /// <summary>Runs the executor's own thread until <see cref="Stop"/> or until the work fails. No work runs before or after.</summary>
    public void Run()
    {
        while (true)
        {
            using (runtime.Enter(_running))
            {
                _isRunning = false;
                _failure?.Throw();
                if (_stopping)
                {
                    return;
                }

                _wakesAt = Work();
                _isRunning = true;
            }

            if (
                !Volatile.Read(ref _hasWork)
                && runtime.Time.GetElapsedTime(runtime.Time.GetTimestamp(), _wakesAt) is { Ticks: > 0 } remaining
            )
            {
                _signal.Wait(remaining);
            }
        }
    }

    /// <summary>Ends <see cref="Run"/> after the current work.</summary>
    public void Stop()
    {
        _stopping = true;
        _signal.Set();
    }

    /// <summary>Returns false if another thread is working.</summary>
    private bool TryWork()
    {
        if (!_running.TryEnter())
        {
            return false;
        }

        try
        {
            if (_isRunning && Work() < _wakesAt)
            {
                _signal.Set();
            }
        }
        catch (Exception e)
        {
            (_isRunning, _failure) = (false, ExceptionDispatchInfo.Capture(e));
            _signal.Set();
        }
        finally
        {
            _running.Exit();
        }

        return true;
    }

    private long Work()
    {
        Interlocked.Exchange(ref _hasWork, false);
        return work();
    }
}
