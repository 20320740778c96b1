using System.Collections.Concurrent;
using System.Diagnostics;
using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>Statistics of all clients. Thread-safe.</summary>
internal sealed class Statistics(Arena arena)
{
    private readonly ConcurrentDictionary<(string Operation, Outcome Outcome), int> _counts = [];
    private readonly ConcurrentDictionary<string, int> _refusals = [];
    private readonly Lock _lock = new();
    private long _lastWrite = Stopwatch.GetTimestamp();

    /// <summary>Number of operations by type and outcome.</summary>
    public IReadOnlyDictionary<(string Operation, Outcome Outcome), int> Counts => _counts;

    /// <summary>Number of responses other than 200, by type.</summary>
    public IReadOnlyDictionary<string, int> Refusals => _refusals;

    /// <summary>Number of objects whose history was checked.</summary>
    public int CheckedCount => Volatile.Read(ref _checkedCount);

    /// <summary>Number of transitions tried by the checker.</summary>
    public long CheckSteps => Interlocked.Read(ref _checkSteps);

    /// <summary>Number of checks for serializability.</summary>
    public int TransactionCheckCount => Volatile.Read(ref _transactionCheckCount);

    /// <summary>The longest time without an acknowledged write, and the active faults at its end.</summary>
    public (TimeSpan Time, string Faults) LongestGap { get; private set; } = (TimeSpan.Zero, "");

    private int _checkedCount;
    private int _transactionCheckCount;
    private long _checkSteps;

    public void Count(string operation, Outcome fate) => _counts.AddOrUpdate((operation, fate), 1, (_, count) => count + 1);

    public void Refused(string code) => _refusals.AddOrUpdate(code, 1, (_, count) => count + 1);

    public void Checked(long steps)
    {
        Interlocked.Increment(ref _checkedCount);
        Interlocked.Add(ref _checkSteps, steps);
    }

    /// <summary>Called after a history was checked for serializability.</summary>
    public void CheckedTransactions() => Interlocked.Increment(ref _transactionCheckCount);

    /// <summary>Called when clients start or continue after a pause.</summary>
    public void Resume()
    {
        lock (_lock)
        {
            _lastWrite = Stopwatch.GetTimestamp();
        }
    }

    /// <summary>Called for each acknowledged write.</summary>
    public void WriteDone()
    {
        arena.Pauses.WriteDone();
        lock (_lock)
        {
            var since = _lastWrite;
            _lastWrite = Stopwatch.GetTimestamp();
            var gap = Stopwatch.GetElapsedTime(since, _lastWrite);
            if (gap > LongestGap.Time)
            {
                LongestGap = (gap, arena.ActiveFaults);
            }
        }
    }
}
