using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>The effects of log entries on this node, which it reports to nodes that ask. Written by the lanes; thread safe.</summary>
internal sealed class LocalReplayResults(ReplicaPosition position, HealthMonitor health, CopyRecords copies)
{
    /// <summary>The effect that the leader recorded.</summary>
    public const ulong AsRecorded = 0;

    private readonly Lock _lock = new();
    private readonly HashSet<long> _outranked = [];
    private Dictionary<long, ulong> _overruled = [];
    private HashSet<long> _upheld = [];
    private LogIndex _since;

    /// <summary>The undecided entries that have a different effect here than recorded; at most one for each file.</summary>
    public IEnumerable<Divergence> Divergences => health.Contested.Values.Select(file => file.Divergence).OfType<Divergence>();

    /// <summary>The files were opened.</summary>
    /// <param name="since">The effects of entries up to this one are unknown, because they were copied, or may have been.</param>
    /// <param name="overruled">Entries that were executed with a different effect than recorded.</param>
    /// <param name="upheld">Entries whose recorded effect has won a tie.</param>
    public void Begin(LogIndex since, Dictionary<long, ulong> overruled, params IEnumerable<long> upheld)
    {
        lock (_lock)
        {
            (_since, _overruled, _upheld) = (since, overruled, [.. upheld]);
        }
    }

    /// <summary>A disputed entry is applied with this node's effect.</summary>
    public void Overrule(Divergence divergence)
    {
        lock (_lock)
        {
            _overruled[divergence.Index.Value] = divergence.Effect;
        }
    }

    /// <summary>The recorded effect of an entry has won a tie, and that is on disk.</summary>
    public void Uphold(LogIndex index)
    {
        lock (_lock)
        {
            _upheld.Add(index.Value);
        }
    }

    /// <summary>
    /// A copy has replaced the file that lost the vote about an entry. If this node had decided that vote at the same time as the winner,
    /// its decision does not describe the copy. If it kept reporting that decision, every further copy would lose the vote again.
    /// <para>The decision stays on disk. If the vote is still open after a restart, that costs only one more copy.</para>
    /// </summary>
    public void WithdrawDecision(LogIndex index)
    {
        lock (_lock)
        {
            if (DecisionAt(index) is not null)
            {
                _outranked.Add(index.Value);
            }
        }
    }

    /// <summary>The effect that a majority saw, if an applied entry has another one than its leader recorded; otherwise null.</summary>
    public ulong? OverruledAt(LogIndex index)
    {
        lock (_lock)
        {
            return _overruled.TryGetValue(index.Value, out var effect) ? effect : null;
        }
    }

    /// <summary>
    /// An entry's effect on this node's file. Null if the file is being replaced or has lost an earlier vote, or if this node has not
    /// executed the entry, unless it knows the decision about it.
    /// </summary>
    /// <param name="database">The entry's file.</param>
    /// <param name="index">The entry.</param>
    public EffectVote? At(string database, LogIndex index)
    {
        // The position first: a lane skips entries only after its file's health has changed.
        var isApplied = index <= position.AppliedOf(database);
        var file = health.Of(database);
        if (health.FindFailing(database, one => !one.IsBeingReplaced) is not null || IsAfterLostVote(file, index))
        {
            return null;
        }

        ulong? decided;
        ulong? effect;
        var divergence = file.Divergence?.Index == index ? file.Divergence : null;
        lock (_lock)
        {
            decided = DecisionAt(index);
            effect =
                divergence is not null ? divergence.Effect
                : !isApplied || file.Divergence?.Index < index ? null
                : decided ?? (index > LogIndex.Max(_since, copies.IndexOf(database)) ? AsRecorded : null);
        }

        return effect is null
            ? null
            : new(effect.Value, copies.OriginOf(database))
            {
                IsDecided = effect == decided,
                Kind = divergence is { MayBeNonDeterministic: true } or { IsOfBug: true } ? VoteKind.InconclusiveResult : VoteKind.Result,
            };
    }

    /// <summary>Why this node's file will never give a result for an entry; null if it has one, or may still get one.</summary>
    /// <param name="database">The entry's file.</param>
    /// <param name="index">The entry.</param>
    public VoteKind? AbstentionAt(string database, LogIndex index)
    {
        var (isApplied, file) = (index <= position.AppliedOf(database), health.Of(database));
        return !health.CanServe(DatabaseName.Cluster) ? null
            : IsAfterLostVote(file, index) || (file.IsBeingReplaced && isApplied) ? VoteKind.NoFile
            : isApplied && !(file.Divergence?.Index <= index) && At(database, index) is null ? VoteKind.Copied
            : null;
    }

    /// <summary>The effect that this node knows to have won, or null. The caller holds the lock.</summary>
    private ulong? DecisionAt(LogIndex index) =>
        _outranked.Contains(index.Value) ? null : OverruledAt(index) ?? (_upheld.Contains(index.Value) ? AsRecorded : null);

    private static bool IsAfterLostVote(FileHealth file, LogIndex index) => file.IsSuperseded && file.LostVoteAt < index;
}

/// <summary>What a node says about the effect of an entry.</summary>
/// <param name="Effect"><see cref="LocalReplayResults.AsRecorded"/>, or a digest of another effect.</param>
/// <param name="Origin">The <see cref="CopyRecords.OriginOf"/> its file.</param>
internal readonly record struct EffectVote(ulong Effect, ulong Origin)
{
    /// <summary>Whether a majority, an operator or a tie has already decided for that effect.</summary>
    public bool IsDecided { get; init; }

    /// <inheritdoc cref="ReplayVote.Kind"/>
    public VoteKind Kind { get; init; }

    /// <summary>Whether it has an effect, unlike an abstention.</summary>
    public bool HasResult => Kind is VoteKind.Result or VoteKind.InconclusiveResult;
}
