using System.Collections.Concurrent;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// A set of database names, each of which expires after a few seconds. It only guides choices that affect speed, so it does not matter if
/// a new database inherits the entry of a dropped one. Thread safe.
/// </summary>
internal sealed class ExpiringNames(TimeProvider time)
{
    private readonly ConcurrentDictionary<string, long> _endsMs = [];

    /// <summary>Adds a name. If the name is already present with a later expiry, that expiry is kept.</summary>
    public void Add(string name, TimeSpan duration)
    {
        var endMs = time.GetTickMs() + (long)duration.TotalMilliseconds;
        _endsMs.AddOrUpdate(name, endMs, (_, known) => Math.Max(known, endMs));
    }

    /// <summary>Whether a name was added and has not expired.</summary>
    public bool Contains(string name) =>
        _endsMs.TryGetValue(name, out var endMs) && !(time.GetTickMs() >= endMs && _endsMs.TryRemove(new(name, endMs)));
}
