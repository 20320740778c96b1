using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Finds out which effect of a log entry is right if nodes disagree. A node that sees a different effect than recorded, or learns that a
/// voter does, asks all others; each node answers all of them with its result, or abstains if it will never have one; the majority of the
/// voters decides. Thread safe.
/// </summary>
/// <param name="isReplacedAfter">Returns whether a database was created, restored or dropped after an entry.</param>
/// <param name="dispute">See <see cref="RepairCoordinator.Dispute"/>.</param>
internal sealed class DivergenceResolver(
    NodeId self,
    LocalReplayResults own,
    Func<string, long, bool> isReplacedAfter,
    Func<Membership> members,
    Func<IReadOnlyList<NodeId>> peers,
    Action<NodeId, PeerMessage> send,
    HealthMonitor health,
    Action<string, bool> dispute
)
{
    private const long AskAgainMs = 500;

    /// <summary>An answer that is not repeated for this long is ignored, because its node may have stopped.</summary>
    private const long ForgetMs = 5000;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<LogIndex, Question> _questions = [];

    /// <inheritdoc cref="CopyRequests.TryAbstain"/>
    public Func<string, LogIndex, bool> TryAbstain { get; init; } = (_, _) => true;

    /// <summary>Returns the cluster's <see cref="ProtocolVersion"/>.</summary>
    public Func<int> Protocol { get; init; } = () => ProtocolVersion.Current;

    /// <summary>Processes a peer's answer, and responds.</summary>
    public void Receive(NodeId from, ReplayVote vote, long nowMs)
    {
        lock (_lock)
        {
            Find(vote.Index, vote.Database, nowMs).ReplayResults[from] = (
                new(vote.Effect, vote.Origin) { IsDecided = vote.IsDecided, Kind = vote.Kind },
                nowMs
            );
            UpdateDispute(nowMs);
        }

        if (!vote.IsQuestion)
        {
            return;
        }

        if (own.At(vote.Database, vote.Index) is { } mine)
        {
            Broadcast(
                new(vote.Index, mine.Effect, IsQuestion: false, vote.Database, mine.Origin) { IsDecided = mine.IsDecided, Kind = mine.Kind }
            );
        }
        else if (
            own.AbstentionAt(vote.Database, vote.Index) is { } kind
            && (kind != VoteKind.NoFile || TryAbstain(vote.Database, vote.Index))
        )
        {
            Broadcast(new(vote.Index, Effect: 0, IsQuestion: false, vote.Database, Origin: 0) { Kind = kind });
        }
    }

    /// <summary>Repeats open questions. Called every few dozen milliseconds.</summary>
    /// <returns>Entries that nodes disagree about, or that a majority has decided on for or against this node.</returns>
    public IReadOnlyList<OpenQuestion> Sweep(long nowMs)
    {
        List<OpenQuestion> open = [];
        List<ReplayVote> asked = [];
        lock (_lock)
        {
            foreach (var divergence in own.Divergences)
            {
                Find(divergence.Index, divergence.Database, nowMs);
            }

            foreach (var question in _questions.Values.ToArray())
            {
                Forget(question, nowMs);
                if (question.ReplayResults.Count == 0 && !IsWaitingAt(question))
                {
                    _questions.Remove(question.Index);
                }
                else if (
                    own.At(question.Database, question.Index) is (var mine, var origin){ Kind: var kind }
                    && Votes(question) is var tally
                    && (IsWaitingAt(question) || IsSuspect(question, mine, tally))
                )
                {
                    question.SurvivorSinceMs = tally.Survivor is null ? null : question.SurvivorSinceMs ?? nowMs;
                    open.Add(
                        new(question.Index, question.Database, mine, question.Majority, tally, question.OpenedAtMs)
                        {
                            SurvivorAgeMs = nowMs - question.SurvivorSinceMs ?? 0,
                        }
                    );
                    if (nowMs - question.AskedAtMs >= AskAgainMs)
                    {
                        question.AskedAtMs = nowMs;
                        asked.Add(new(question.Index, mine, IsQuestion: true, question.Database, origin) { Kind = kind });
                    }
                }
            }

            UpdateDispute(nowMs);
        }

        foreach (var vote in asked)
        {
            Broadcast(vote);
        }

        return open;
    }

    /// <summary>Forgets the votes about a database, because the operator has decided.</summary>
    public void Forget(string database, long nowMs)
    {
        lock (_lock)
        {
            _questions
                .Values.Where(question => question.Database == database)
                .ToList()
                .ForEach(question => _questions.Remove(question.Index));
            UpdateDispute(nowMs);
        }
    }

    private bool IsWaitingAt(Question question) => health.Of(question.Database).Divergence?.Index == question.Index;

    private void Broadcast(ReplayVote vote)
    {
        foreach (var peer in peers())
        {
            if (vote.Kind == VoteKind.InconclusiveResult && Protocol() < ProtocolVersion.VoteKinds)
            {
                // Nodes of the previous release get only this one. They can do without abstentions, but they need every result.
                send(peer, vote with { Kind = VoteKind.Result });
            }

            send(peer, vote);
        }
    }

    private Question Find(LogIndex index, string database, long nowMs)
    {
        if (!_questions.TryGetValue(index, out var question))
        {
            _questions.Add(index, question = new(index, database, nowMs));
        }

        return question;
    }

    private static void Forget(Question question, long nowMs)
    {
        foreach (var (node, (_, atMs)) in question.ReplayResults)
        {
            if (nowMs - atMs > ForgetMs)
            {
                question.ReplayResults.Remove(node);
            }
        }
    }

    private ReplayVoteTally Votes(Question question)
    {
        var votes = question.ReplayResults.ToDictionary(o => o.Key, o => o.Value.Vote);
        if (own.At(question.Database, question.Index) is { } mine)
        {
            votes[self] = mine;
        }

        var tally = new ReplayVoteTally(members(), votes);

        // A decision lapses when no file with its result is left, for example because the winner of a tie has lost its disk.
        var hasLapsed = question.Majority is { } decided && tally.IsComplete && !tally.HasFileWith(decided);

        // Two nodes can decide at once. If each side kept the decision that it has heard first, they would serve different content.
        var isOutranked = tally.Decided > question.Majority;
        question.Majority = hasLapsed || isOutranked ? tally.Majority : question.Majority ?? tally.Majority;
        return tally;
    }

    /// <summary>
    /// Whether the question is still open for this node. It is not if its database was restored or dropped since. A
    /// slower node keeps voting about the old content, and the new one would refuse writes meanwhile.
    /// </summary>
    private bool IsSuspect(Question question, ulong mine, ReplayVoteTally tally) =>
        question.Majority != mine
        && tally.Opponents(mine).Any(members().IsVoter)
        && !isReplacedAfter(question.Database, question.Index.Value);

    /// <summary>Updates in which files a voter disputes an applied entry, while no majority is known to agree with this node.</summary>
    private void UpdateDispute(long nowMs)
    {
        SortedSet<string> disputed = new(StringComparer.Ordinal);
        foreach (var question in _questions.Values)
        {
            Forget(question, nowMs);
            if (
                !IsWaitingAt(question)
                && own.At(question.Database, question.Index) is var (mine, _)
                && IsSuspect(question, mine, Votes(question))
            )
            {
                disputed.Add(question.Database);
            }
        }

        foreach (var name in disputed.Union(health.Contested.Keys))
        {
            dispute(name, disputed.Contains(name));
        }
    }

    /// <summary>The votes about one entry.</summary>
    private sealed class Question(LogIndex index, string database, long openedAtMs)
    {
        public LogIndex Index { get; } = index;

        public string Database { get; } = database;

        public long OpenedAtMs { get; } = openedAtMs;

        public Dictionary<NodeId, (EffectVote Vote, long AtMs)> ReplayResults { get; } = [];

        /// <summary>The effect that a majority of the voters saw, once known. It stays, even if voters stop responding.</summary>
        public ulong? Majority { get; set; }

        /// <summary>Since when the votes have had a <see cref="ReplayVoteTally.Survivor"/>; null if they have none.</summary>
        public long? SurvivorSinceMs { get; set; }

        public long AskedAtMs { get; set; } = long.MinValue / 2;
    }
}

/// <summary>An entry that nodes disagree about, or that a majority has decided on.</summary>
/// <param name="Database">Its file.</param>
/// <param name="Own">Its effect on this node, executed or not.</param>
/// <param name="Majority">The effect that a majority of the voters saw; null if unknown.</param>
/// <param name="Votes">The votes so far.</param>
/// <param name="SinceMs">When the question was opened.</param>
internal sealed record OpenQuestion(LogIndex Index, string Database, ulong Own, ulong? Majority, ReplayVoteTally Votes, long SinceMs)
{
    /// <summary>For how many milliseconds the votes have had a <see cref="ReplayVoteTally.Survivor"/>; 0 if they have none.</summary>
    public long SurvivorAgeMs { get; init; }
}
