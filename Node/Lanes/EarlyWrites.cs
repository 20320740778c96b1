using DistDb.Node.Machine;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes;

/// <summary>
/// Holds the writes that reached the leader before their predecessor. Large and small writes use different connections, so they often
/// overtake each other, and waiting for a retry would be slow. Holding a write is like a delay in the network. Each node limits the size of
/// the writes that it has forwarded, which also limits how much is held here. Not thread safe.
/// </summary>
internal sealed class EarlyWrites(TimeProvider time)
{
    private readonly Dictionary<int, Origin> _origins = [];

    /// <summary>Holds a write, replacing any earlier attempt of the same write.</summary>
    public void Add(ForwardedWrite write)
    {
        var id = write.Command.Id;
        if (!_origins.TryGetValue(id.Node, out var origin) || origin.Incarnation != id.Incarnation)
        {
            _origins[id.Node] = origin = new(id.Incarnation, []);
        }

        origin.Writes[id.Sequence] = (write, time.DeadlineAfter(TimeSpan.FromMilliseconds(write.RemainingMs)));
    }

    /// <summary>Releases a node's writes to a database in order, up to the first that is still early. Drops expired writes.</summary>
    /// <param name="tryAdd">Receives a write; returns false if it is still early.</param>
    public void Release(int node, string database, Func<ForwardedWrite, bool> tryAdd)
    {
        var writes = _origins.GetValueOrDefault(node)?.Writes ?? [];
        List<long> done = [];
        foreach (var (sequence, (write, deadline)) in writes)
        {
            if (!deadline.HasPassed && write.Command.Database != database)
            {
                continue;
            }

            if (!deadline.HasPassed && !tryAdd(write with { RemainingMs = (int)deadline.Remaining.TotalMilliseconds }))
            {
                break;
            }

            done.Add(sequence);
        }

        done.ForEach(sequence => writes.Remove(sequence));
        if (writes.Count == 0)
        {
            _origins.Remove(node);
        }
    }

    public bool Contains(int node) => _origins.ContainsKey(node);

    public void Clear() => _origins.Clear();

    private sealed record Origin(ulong Incarnation, SortedDictionary<long, (ForwardedWrite Write, Deadline Deadline)> Writes);
}
