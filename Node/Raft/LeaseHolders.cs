namespace DistDb.Node.Raft;

/// <summary>
/// The read leases that the leader of one term must respect (docs/design/transactions.md). While a node holds a lease, the leader commits
/// no entry that this node has not received. The node can therefore serve up-to-date reads without contacting the leader. All times are
/// measured by <see cref="RaftNode.Now"/>.
/// </summary>
/// <param name="earlierEndAt">When all leases of earlier terms are certainly over.</param>
internal sealed class LeaseHolders(TimeSpan earlierEndAt)
{
    /// <summary>Under load, the slower of two healthy followers always lacks a few committed entries.</summary>
    private const int LagMax = 16;

    /// <summary>A follower that delays commits by more than this on average is too slow or too far away for a lease.</summary>
    private static readonly TimeSpan _meanDelayMax = TimeSpan.FromMilliseconds(8);

    /// <summary>Such a follower gets its next lease after this time. It doubles, or else rare writes would each find it with one.</summary>
    private static readonly TimeSpan _refusalTimeMin = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _refusalTimeMax = TimeSpan.FromSeconds(64);

    private readonly Dictionary<NodeId, Holder> _holders = [];

    /// <summary>How long a lease lasts on its holder's clock, from the moment of its request.</summary>
    public static TimeSpan LeaseTime { get; } = TimeSpan.FromMilliseconds(50);

    /// <summary>How long a leader waits for a lease to end. That is longer, because its clock may run a quarter faster.</summary>
    public static TimeSpan HoldTime { get; } = TimeSpan.FromMilliseconds(64);

    /// <summary>The last entry that a majority has. If that is not committed, it may wait for a lease to end.</summary>
    public LogIndex OnMajority { get; private set; }

    /// <summary>Grants or extends a follower's lease, unless the follower delays commits.</summary>
    /// <param name="lag">The number of committed entries that it has not confirmed.</param>
    public bool TryGrant(NodeId follower, long lag, TimeSpan now)
    {
        var holder = _holders.GetValueOrDefault(follower) ?? (_holders[follower] = new());

        // A follower that still asks but confirms no entries would otherwise stop all writes for ever.
        if (now < holder.RefusedUntil || lag > (holder.StalledAt is null ? LagMax : 0) || now - holder.Lacks?.Since > 2 * _meanDelayMax)
        {
            return false;
        }

        holder.HeldUntil = now + HoldTime;
        return true;
    }

    /// <summary>Returns how much of what a majority has may be committed now.</summary>
    /// <param name="reached">The last entry that a majority has.</param>
    /// <param name="progress">What each follower has. A holder that was removed from the cluster may be missing, and still reads.</param>
    public LogIndex Limit(LogIndex reached, IReadOnlyDictionary<NodeId, Progress> progress, TimeSpan now)
    {
        var limit = now < earlierEndAt ? LogIndex.Zero : reached;
        foreach (var (id, holder) in _holders)
        {
            var (isHeld, match) = (now < holder.HeldUntil, progress.GetValueOrDefault(id)?.MatchIndex ?? LogIndex.Zero);
            if (holder.Lacks is var (index, since) && (match >= index || !isHeld))
            {
                holder.Delayed(now - since, now);
                holder.StalledAt = index;
            }

            holder.StalledAt = match < holder.StalledAt ? holder.StalledAt : null;
            if (isHeld && match < reached)
            {
                holder.Lacks ??= (reached, now);
                limit = LogIndex.Min(limit, match);
            }
            else if (isHeld && reached > OnMajority)
            {
                holder.Delayed(TimeSpan.Zero, now);
            }
        }

        OnMajority = reached;
        return limit;
    }

    private sealed class Holder
    {
        /// <summary>The mean is over about this many commits, so that one pause of a healthy follower does not cost its lease.</summary>
        private const int MeanCount = 16;

        private TimeSpan _meanDelay;
        private TimeSpan _refusalTime = _refusalTimeMin;

        /// <summary>The entry that it has lacked until its lease ended; null if it has that by now.</summary>
        public LogIndex? StalledAt { get; set; }

        public TimeSpan HeldUntil { get; set; }

        public TimeSpan RefusedUntil { get; private set; }

        /// <summary>An entry whose commit waits only for holders, and since when; null if this one delays none.</summary>
        public (LogIndex Index, TimeSpan Since)? Lacks { get; set; }

        /// <summary>Records by how much it has delayed a commit.</summary>
        public void Delayed(TimeSpan delay, TimeSpan now)
        {
            Lacks = null;
            if (now < RefusedUntil)
            {
                // The rest of its last lease belongs to the slow period for which it is refused.
                return;
            }

            _meanDelay += (delay - _meanDelay) / MeanCount;
            if (_meanDelay > _meanDelayMax)
            {
                (RefusedUntil, _meanDelay) = (now + _refusalTime, _meanDelayMax);
                _refusalTime *= _refusalTime < _refusalTimeMax ? 2 : 1;
            }
            else if (_meanDelay < _meanDelayMax / 2)
            {
                _refusalTime = _refusalTimeMin;
            }
        }
    }
}
