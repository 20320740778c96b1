using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>The effects of log entries on this node, which it reports to nodes that ask. Written by the write loop; thread safe.</summary>
internal sealed class LocalReplayResults(ReplicaPosition position)
{
    /// <summary>The effect that the leader recorded.</summary>
    public const ulong AsRecorded = 0;

    private readonly Lock _lock = new();

    // The entries up to _since that this process has executed completely, because they do not write the database that was copied.
    private readonly HashSet<LogIndex> _executed = [];
    private Dictionary<long, ulong> _overruled = [];
    private LogIndex? _since;
    private Divergence? _disagreement;

    /// <summary>Set while the write loop waits at an entry that has a different effect here than recorded.</summary>
    public Divergence? Divergence
    {
        get
        {
            lock (_lock)
            {
                return _disagreement;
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
            _disagreement = null;
        }
    }

    /// <summary>The content was discarded, and all results with it.</summary>
    public void End()
    {
        lock (_lock)
        {
            _since = null;
            _disagreement = null;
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
            _disagreement = divergence;
        }
    }

    /// <summary>The disputed entry was applied with this node's effect.</summary>
    public void Overruled()
    {
        lock (_lock)
        {
            _overruled[_disagreement!.Index.Value] = _disagreement.Effect;
            _disagreement = null;
        }
    }

    /// <summary>The effect that a majority saw, if an applied entry has another one than its leader recorded; otherwise null.</summary>
    public ulong? OverruledAt(LogIndex index)
    {
        lock (_lock)
        {
            // An entry that was applied just now may still be the disputed one.
            return index == _disagreement?.Index ? _disagreement.Effect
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
            return index == _disagreement?.Index ? _disagreement.Effect
                : _since is not { } since || index > position.Applied ? null
                : _overruled.TryGetValue(index.Value, out var effect) ? effect
                : index > since || _executed.Contains(index) ? AsRecorded
                : null;
        }
    }
}
