using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>The effects of log entries on this node, which it reports to nodes that ask. Written by the lanes; thread safe.</summary>
internal sealed class LocalReplayResults(ReplicaPosition position)
{
    /// <summary>The effect that the leader recorded.</summary>
    public const ulong AsRecorded = 0;

    private readonly Lock _lock = new();

    // The entries up to _since that this process has executed completely, because they do not write the database that was copied.
    private readonly HashSet<LogIndex> _executed = [];
    private Dictionary<long, ulong> _overruled = [];
    private LogIndex? _since;

    // At most one for each lane.
    private readonly SortedList<LogIndex, Divergence> _divergences = [];

    /// <summary>
    /// The first entry at which a lane waits, because it has a different effect here than recorded; or null. All nodes ask about their
    /// first one, so the first of all gets the vote of every node.
    /// </summary>
    public Divergence? Divergence
    {
        get
        {
            lock (_lock)
            {
                return _divergences.Values.FirstOrDefault();
            }
        }
    }

    /// <summary>The node has new content.</summary>
    /// <param name="since">The effects of entries up to this one are unknown, because they were copied, or may have been.</param>
    /// <param name="overruled">Entries that were executed with a different effect than recorded.</param>
    public void Begin(LogIndex since, Dictionary<long, ulong> overruled)
    {
        lock (_lock)
        {
            _since = since;
            _overruled = overruled;
            _executed.Clear();
            _divergences.Clear();
        }
    }

    /// <summary>The content was discarded, and all results with it.</summary>
    public void End()
    {
        lock (_lock)
        {
            _since = null;
            _divergences.Clear();
        }
    }

    /// <summary>All writes of an entry had the recorded effect, and no file had them before.</summary>
    public void OnExecuted(LogIndex index)
    {
        lock (_lock)
        {
            if (index <= _since)
            {
                _executed.Add(index);
            }
        }
    }

    public void OnDivergence(Divergence divergence)
    {
        lock (_lock)
        {
            _divergences[divergence.Index] = divergence;
        }
    }

    /// <summary>The divergence at an entry, or null.</summary>
    public Divergence? DivergenceAt(LogIndex index)
    {
        lock (_lock)
        {
            return _divergences.GetValueOrDefault(index);
        }
    }

    /// <summary>A disputed entry was applied with this node's effect.</summary>
    public void Overruled(Divergence divergence)
    {
        lock (_lock)
        {
            _overruled[divergence.Index.Value] = divergence.Effect;
            _divergences.Remove(divergence.Index);
        }
    }

    /// <summary>The effect that a majority saw, if an applied entry has another one than its leader recorded; otherwise null.</summary>
    public ulong? OverruledAt(LogIndex index)
    {
        lock (_lock)
        {
            // An entry that was applied just now may still be the disputed one.
            return _divergences.TryGetValue(index, out var divergence) ? divergence.Effect
                : _overruled.TryGetValue(index.Value, out var effect) ? effect
                : null;
        }
    }

    /// <summary>
    /// An entry's effect on this node: <see cref="AsRecorded"/> or a digest. Null if this node has not executed it, unless its files record
    /// that a majority has overruled the leader.
    /// </summary>
    public ulong? At(LogIndex index)
    {
        lock (_lock)
        {
            return _divergences.TryGetValue(index, out var divergence) ? divergence.Effect
                : _since is not { } since || index > position.Applied ? null
                : _overruled.TryGetValue(index.Value, out var effect) ? effect
                : index > since || _executed.Contains(index) ? AsRecorded
                : null;
        }
    }
}
