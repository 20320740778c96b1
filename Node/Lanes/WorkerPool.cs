using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Lanes;

/// <summary>The <see cref="WriteScheduler"/>'s view of a thread that performs steps. Only the scheduler changes this object.</summary>
/// <param name="wake">Ends the worker's current or next sleep. Called on any thread.</param>
[SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a wait handle.")]
internal sealed class Worker(Action wake)
{
    private CancellationTokenSource _interruption = new();

    public Action Wake { get; } = wake;

    /// <summary>The current step; null while the worker sleeps.</summary>
    public WriteStep? Step { get; private set; }

    /// <summary>When its current or last step began, as a timestamp; null before the first.</summary>
    public long? BegunAt { get; private set; }

    /// <summary>The timestamp at which a worker that sleeps for a pacer wakes up; otherwise <see cref="long.MaxValue"/>.</summary>
    public long WakesAt { get; set; }

    /// <summary>Cancelled if the result of its step would be discarded. The worker then rolls back what it has executed.</summary>
    public CancellationToken Interruption => _interruption.Token;

    /// <summary>Whether its interrupted writes must fail instead of being executed again. Set before the interruption.</summary>
    public bool IsAborted { get; private set; }

    public void Interrupt() => _interruption.Cancel();

    /// <summary>Interrupts its step because the database is dropped or replaced.</summary>
    public void Abort()
    {
        IsAborted = true;
        Interrupt();
    }

    public void Begin(WriteStep step, long timestamp)
    {
        _interruption = _interruption.IsCancellationRequested ? new() : _interruption;
        (Step, BegunAt, IsAborted) = (step, timestamp, false);
    }

    public void End() => Step = null;
}

/// <summary>
/// Decides when a worker is woken, started or stopped. A few workers run all lanes. A worker in a long step does not count towards that
/// number, so the pool adds another. Part of the <see cref="WriteScheduler"/>; not thread safe.
/// </summary>
/// <param name="parallelMax">The number of short steps that may run at once.</param>
/// <param name="start">Starts another worker. The first worker is started outside the pool.</param>
internal sealed class WorkerPool(int parallelMax, Action start, TimeProvider time)
{
    /// <summary>Steps also wait for the disk, so even a small machine runs this many at once.</summary>
    public const int ParallelMin = 4;

    /// <summary>
    /// With this many long steps at once, other lanes wait. Each step can use the memory of a statement, and a follower cannot refuse a
    /// step, so a node with little memory runs fewer.
    /// </summary>
    public static readonly int CountMax = AvailableMemory.Count(bytesEach: 48 << 20, ParallelMin, 64);

    /// <summary>A step counts as short for this long, which is the time limit of a batch plus a margin.</summary>
    public static readonly TimeSpan ShortStep = TimeSpan.FromMilliseconds(15);

    /// <summary>A write that runs for this long is named in errors, and may be aborted by a drop of its database.</summary>
    public static readonly TimeSpan LongStep = TimeSpan.FromSeconds(1);

    /// <summary>Additional workers end after this time without a step.</summary>
    public static readonly TimeSpan IdleMax = TimeSpan.FromSeconds(10);

    private readonly List<Worker> _running = [];

    // The worker that fell asleep most recently is at the end. It is woken first, because its caches are warm.
    private readonly List<Worker> _sleeping = [];

    /// <summary>The number of workers that were started and have not ended.</summary>
    public int Count { get; private set; } = 1;

    /// <summary>Whether a worker is about to ask for a step, so that no other worker needs to be woken.</summary>
    public bool IsWaking { get; private set; } = true;

    /// <summary>The workers that are in a step.</summary>
    public IReadOnlyList<Worker> Running => _running;

    /// <summary>Whether a running step holds all lanes.</summary>
    public bool IsExclusive => _running is [{ Step.Scope.IsExclusive: true }];

    /// <summary>How long a worker's step has taken so far.</summary>
    public TimeSpan DurationOf(Worker worker) => time.GetElapsedTime(worker.BegunAt!.Value);

    /// <summary>The duration of the longest running step in the lanes of a scope.</summary>
    public TimeSpan FindLongest(EntryScope scope) =>
        _running.Where(worker => worker.Step!.Scope is { } held && scope.Includes(held.Lane)).Select(DurationOf).DefaultIfEmpty().Max();

    /// <summary>Notes that a worker asks for its next step, after finishing a step or waking up.</summary>
    public void Return(Worker worker)
    {
        IsWaking &= worker.Step is not null;
        _running.Remove(worker);
        _sleeping.Remove(worker);
        worker.End();
    }

    /// <summary>A worker begins a step.</summary>
    public void Run(Worker worker, WriteStep step)
    {
        worker.Begin(step, time.GetTimestamp());
        _running.Add(worker);
    }

    /// <summary>Decides whether a worker that has nothing to do sleeps or exits.</summary>
    /// <param name="dueIn">When a pacer's delay ends; null if there is none.</param>
    /// <param name="isStopping">Whether the node stops.</param>
    public WriteStep Rest(Worker worker, TimeSpan? dueIn, bool isStopping)
    {
        dueIn = IsCovered(dueIn) ? null : dueIn;
        if (isStopping || (dueIn is null && _sleeping.Count > 0 && (worker.BegunAt is null || DurationOf(worker) >= IdleMax)))
        {
            Count--;
            return new WriteStep.Stop();
        }

        worker.WakesAt = dueIn is { } delay ? TimestampAfter(delay) : long.MaxValue;
        _sleeping.Add(worker);
        return new WriteStep.Sleep(dueIn ?? (Count > 1 ? IdleMax : Timeout.InfiniteTimeSpan));
    }

    /// <summary>Finds a worker for a step that can begin, or for the end of a delay. Starts one if all are busy.</summary>
    /// <param name="dueIn">When a pacer's delay ends; null if there is none.</param>
    /// <returns>The worker to wake, or null.</returns>
    public Worker? Summon(bool hasStep, TimeSpan? dueIn)
    {
        // A worker in a short step will be free soon enough.
        if (hasStep ? HasShortSteps(parallelMax) : IsCovered(dueIn) || HasShortSteps(1))
        {
            return null;
        }

        if (_sleeping is [.., var last])
        {
            _sleeping.RemoveAt(_sleeping.Count - 1);
            IsWaking = true;
            return last;
        }

        if (Count < CountMax)
        {
            (Count, IsWaking) = (Count + 1, true);
            start();
        }

        return null;
    }

    /// <summary>Wakes all workers, because the node stops.</summary>
    public void WakeAll() => _sleeping.ForEach(worker => worker.Wake());

    private bool HasShortSteps(int count) => _running.Count >= count && _running.Count(w => DurationOf(w) < ShortStep) >= count;

    /// <summary>
    /// Whether a sleeping worker already wakes up by the end of a delay, so that no other is needed. Allows for small differences between
    /// clock readings.
    /// </summary>
    private bool IsCovered(TimeSpan? dueIn) =>
        dueIn is not { } delay
        || (TimestampAfter(delay + TimeSpan.FromMicroseconds(100)) is var dueAt && _sleeping.Exists(worker => worker.WakesAt <= dueAt));

    private long TimestampAfter(TimeSpan delay) => time.GetTimestamp() + (long)(delay.TotalSeconds * time.TimestampFrequency);
}
