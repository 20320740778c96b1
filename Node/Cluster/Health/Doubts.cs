using System.Collections.Concurrent;
using DistDb.Node.Database;
using DistDb.Node.Machine;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Health;

/// <summary>
/// The databases whose file on this node a comparison has found wrong, until the verdict is applied. Their writes wait, and their current
/// reads are refused. Thread safe.
/// </summary>
internal sealed class Doubts(DatabaseSet databases, TimeProvider time)
{
    private readonly ConcurrentDictionary<string, (LogIndex Index, long AtMs)> _comparisons = [];

    public IEnumerable<string> Names => _comparisons.Keys;

    /// <remarks>
    /// A repair ends a doubt without waiting for the next sweep, or the node would refuse reads although it has reported its recovery.
    /// </remarks>
    public bool Contains(string name) => _comparisons.TryGetValue(name, out var doubt) && !IsSettled(name, doubt.Index);

    /// <summary>The databases that have been in doubt for at least this long.</summary>
    public IEnumerable<string> OlderThan(long ageMs) =>
        _comparisons.Where(doubt => time.GetTickMs() - doubt.Value.AtMs >= ageMs).Select(doubt => doubt.Key);

    /// <param name="comparison">The entry of the comparison that has found the file wrong.</param>
    public void Add(string name, LogIndex comparison) => _comparisons[name] = (comparison, time.GetTickMs());

    /// <summary>Ends a doubt that is older than this comparison.</summary>
    public void End(string name, LogIndex comparison)
    {
        if (_comparisons.TryGetValue(name, out var doubt) && doubt.Index < comparison)
        {
            _comparisons.TryRemove(new(name, doubt));
        }
    }

    /// <summary>Forgets the doubts that a verdict or an alarm has ended.</summary>
    public void Sweep(Func<string, bool> hasAlarm)
    {
        foreach (var doubt in _comparisons.Where(doubt => hasAlarm(doubt.Key) || IsSettled(doubt.Key, doubt.Value.Index)))
        {
            _comparisons.TryRemove(doubt);
        }
    }

    private bool IsSettled(string name, LogIndex comparison) => databases.IsSettledAfter(name, comparison.Value);
}
