using DistDb.Node.Commands;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Remembers the writes that a leader received in its term, so that it executes each once and answers repeated copies like the first. Each
/// node reports up to which write it needs no more answers, so this contains only writes in progress. Not thread safe.
/// </summary>
internal sealed class DuplicateFilter
{
    private readonly Dictionary<(int Node, ulong Incarnation), Window> _duplicates = [];

    /// <summary>How to handle a copy that arrives.</summary>
    public enum Arrival
    {
        /// <summary>The first copy. It is remembered now.</summary>
        New,

        /// <summary>Ignore it: the write is in progress or applied, or its node no longer needs the answer.</summary>
        Known,

        /// <summary>Rejected before: reject it again.</summary>
        Refused,

        /// <summary>Do not execute it yet: its predecessor has not arrived.</summary>
        Early,
    }

    public Arrival Arrive(WriteId id, long oldestPending, out Failure? verdict, long predecessor = 0)
    {
        verdict = null;
        var key = (id.Node, id.Incarnation);
        if (!_duplicates.TryGetValue(key, out var window))
        {
            _duplicates.Add(key, window = new(oldestPending));
        }

        window.ForgetBefore(oldestPending);
        if (id.Sequence < window.Oldest)
        {
            return Arrival.Known;
        }

        if (window.Writes.TryGetValue(id.Sequence, out verdict))
        {
            return verdict is null ? Arrival.Known : Arrival.Refused;
        }

        if (predecessor >= window.Oldest && !window.Writes.ContainsKey(predecessor))
        {
            return Arrival.Early;
        }

        window.Writes.Add(id.Sequence, null);
        return Arrival.New;
    }

    /// <summary>Stores the rejection of a write for later copies.</summary>
    public void Refuse(WriteId id, Failure verdict)
    {
        if (_duplicates.TryGetValue((id.Node, id.Incarnation), out var window) && id.Sequence >= window.Oldest)
        {
            window.Writes[id.Sequence] = verdict;
        }
    }

    /// <summary>Forgets a write that was answered without being executed, so that it can be answered again.</summary>
    public void Forget(WriteId id)
    {
        if (_duplicates.TryGetValue((id.Node, id.Incarnation), out var window))
        {
            window.Writes.Remove(id.Sequence);
        }
    }

    public void Clear() => _duplicates.Clear();

    private sealed class Window(long oldest)
    {
        public long Oldest { get; private set; } = oldest;

        public Dictionary<long, Failure?> Writes { get; } = [];

        public void ForgetBefore(long oldestPending)
        {
            for (; Oldest < oldestPending; Oldest++)
            {
                Writes.Remove(Oldest);
            }
        }
    }
}
