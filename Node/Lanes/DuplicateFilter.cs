using DistDb.Node.Commands;

namespace DistDb.Node.Lanes;

/// <summary>
/// Remembers the writes that a leader received in its term, so that it executes each once and answers repeated attempts like the first.
/// Each node reports its oldest write that still needs an answer, so the filter holds only writes in progress. Not thread safe.
/// </summary>
internal sealed class DuplicateFilter
{
    private readonly Dictionary<(int Node, ulong Incarnation), Window> _duplicates = [];

    /// <summary>How to handle an attempt that arrives.</summary>
    public enum Arrival
    {
        /// <summary>This is the first attempt, and the filter has recorded it.</summary>
        New,

        /// <summary>Ignore the attempt: the write is in progress or applied, or its node no longer needs the answer.</summary>
        Known,

        /// <summary>The write was rejected before; send the same error again.</summary>
        Refused,

        /// <summary>Do not execute the write yet, because its predecessor has not arrived.</summary>
        Early,
    }

    /// <summary>Notes that an attempt has arrived.</summary>
    /// <param name="oldestPending">The sequence number of the node's oldest write that still needs an answer.</param>
    /// <param name="verdict">The earlier error, if the write was rejected before.</param>
    /// <param name="predecessor">The sender's last pending detached write to this database; 0 for none, null if unordered.</param>
    /// <param name="isDetached">Whether the write is detached, and so must not run after later writes to its database.</param>
    public Arrival Arrive(
        WriteId id,
        long oldestPending,
        out Failure? verdict,
        long? predecessor = null,
        bool isDetached = false,
        string database = ""
    )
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

        if (predecessor >= window.Oldest && !window.Writes.ContainsKey(predecessor.Value))
        {
            return Arrival.Early;
        }

        // A later write was sent without this write as its predecessor, so the sending node has given up on this write.
        if (
            isDetached
            && id.Sequence < window.LastOrdered
            && window.Predecessors.Any(p => p.Key > id.Sequence && p.Value.Sequence < id.Sequence && p.Value.Database == database)
        )
        {
            return Arrival.Known;
        }

        window.Writes.Add(id.Sequence, null);
        if (predecessor is { } before)
        {
            window.Predecessors[id.Sequence] = (database, before);
            window.LastOrdered = Math.Max(window.LastOrdered, id.Sequence);
        }

        return Arrival.New;
    }

    /// <summary>Stores the rejection of a write for later attempts.</summary>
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

        /// <summary>The accepted writes whose order matters, each with its database and predecessor.</summary>
        public Dictionary<long, (string Database, long Sequence)> Predecessors { get; } = [];

        /// <summary>The highest sequence number among the accepted writes whose order matters.</summary>
        public long LastOrdered { get; set; }

        public void ForgetBefore(long oldestPending)
        {
            for (; Oldest < oldestPending; Oldest++)
            {
                Writes.Remove(Oldest);
                Predecessors.Remove(Oldest);
            }
        }
    }
}
