using DistDb.Node.Raft;

namespace DistDb.Node.Repair.Integrity;

/// <summary>The result of a verification, or of one of its comparisons: whether all replicas had the same content.</summary>
/// <param name="Index">The entry of its last comparison.</param>
/// <param name="At">When this node received the result.</param>
/// <param name="Duration">How long it took.</param>
/// <param name="Repairs">Whether nodes that are not healthy replace their content.</param>
/// <param name="Nodes">All members of the cluster, by id.</param>
/// <param name="Differences">Tables that differ; at most <see cref="DifferencesMax"/>.</param>
internal sealed record VerificationResult(
    LogIndex Index,
    DateTimeOffset At,
    TimeSpan Duration,
    bool Repairs,
    VerificationOutcome Outcome,
    IReadOnlyList<NodeVerdict> Nodes,
    IReadOnlyList<TableDifference> Differences
)
{
    /// <summary>Maximum number of differing tables in a result.</summary>
    public const int DifferencesMax = 20;

    public VerificationScope Scope { get; init; } = VerificationScope.One;

    /// <summary>The database, if this is the result for a single one; otherwise null.</summary>
    public string? Database { get; init; }

    public int DatabaseCount { get; init; } = 1;

    public bool ChecksIndexes { get; init; }

    /// <summary>Whether the coordinator proposes a verdict for the <see cref="Database"/>.</summary>
    public bool NeedsVerdict { get; init; }

    /// <summary>The entry of its first comparison.</summary>
    public LogIndex FirstIndex { get; init; }

    /// <inheritdoc cref="VerificationPlan.ListedAt"/>
    public long ListedAt { get; init; }

    /// <summary>Whether nodes differ, or have damaged files.</summary>
    public bool HasFindings => Outcome >= VerificationOutcome.Differs || Nodes.Any(n => n.Damage is not null);

    /// <summary>The outcome's name in the API and in metrics.</summary>
    public string OutcomeName =>
        Outcome switch
        {
            VerificationOutcome.Equal => "equal",
            VerificationOutcome.Incomplete => "incomplete",
            VerificationOutcome.Differs => "differs",
            _ => "no_majority",
        };

    /// <summary>The result for a node, which need not be a member.</summary>
    public ComparisonVerdict HealthOf(NodeId node) => Nodes.FirstOrDefault(n => n.Node == node)?.Health ?? ComparisonVerdict.Silent;

    /// <summary>Whether a node's file was found wrong, so that the verdict will replace it.</summary>
    public bool Accuses(NodeId node) => NeedsVerdict && HealthOf(node) >= ComparisonVerdict.Differs;

    /// <summary>
    /// Whether the result ends the doubt about a node's file. Damaged voters without a majority do that too, because they get no verdict,
    /// and must not keep the writers waiting forever. A read replica has no vote, so its content or damage decides nothing.
    /// </summary>
    public bool Clears(NodeId node, Membership members) =>
        HealthOf(node) == ComparisonVerdict.Healthy
        || (!NeedsVerdict && Nodes.Any(one => one.Damage is not null && members.IsVoter(one.Node)));

    /// <summary>
    /// Adds the result of a later comparison of the same nodes. The worst outcome counts, and the worst result of each node.
    /// </summary>
    public VerificationResult Merge(VerificationResult later) =>
        this with
        {
            Index = later.Index,
            At = later.At,
            Outcome = Outcome > later.Outcome ? Outcome : later.Outcome,
            Nodes =
            [
                .. Nodes.Zip(later.Nodes, (one, other) =>
                    (other.Health, other.Damage is not null).CompareTo((one.Health, one.Damage is not null)) > 0 ? other : one
                ),
            ],
            Differences = [.. Differences.Concat(later.Differences).Take(DifferencesMax)],
        };
}

/// <summary>The overall result of a verification, from the best to the worst.</summary>
internal enum VerificationOutcome
{
    /// <summary>All nodes have the same content.</summary>
    Equal,

    /// <summary>No differences were found, but some nodes could not check their content.</summary>
    Incomplete,

    /// <summary>A majority has the same content; other nodes have different content.</summary>
    Differs,

    /// <summary>Nodes differ or are damaged, and no majority of the voters has the same content.</summary>
    NoMajority,
}

/// <summary>The result for one node.</summary>
/// <param name="Damage">What SQLite found wrong with its files, or null.</param>
/// <param name="Problem">Why it could not check its content, as a clause; otherwise null.</param>
internal sealed record NodeVerdict(NodeId Node, ComparisonVerdict Health, string? Damage, string? Problem);

/// <summary>The state of a node's content, from the best to the worst.</summary>
internal enum ComparisonVerdict
{
    /// <summary>The same as on the majority.</summary>
    Healthy,

    /// <summary>There is no majority to compare it with.</summary>
    Undecided,

    /// <summary>The node did not report, or could not check its content.</summary>
    Silent,

    /// <summary>Different from the majority.</summary>
    Differs,

    /// <summary>SQLite found damage in its files.</summary>
    Damaged,
}

/// <summary>A table that differs between nodes.</summary>
/// <param name="Table">The table; <c>sqlite_schema</c> for the schema.</param>
/// <param name="Nodes">Nodes that differ from the majority, or from the first node if there is no majority.</param>
/// <param name="Detail">How the table differs.</param>
internal sealed record TableDifference(string Database, string Table, IReadOnlyList<NodeId> Nodes, string Detail);

/// <summary>The outcome of a request to verify.</summary>
internal closed record VerifyAnswer
{
    /// <summary>The verification finished.</summary>
    public sealed record Done(VerificationResult Result) : VerifyAnswer;

    /// <summary>The verification failed.</summary>
    public sealed record NotDone(Commands.Failure Failure) : VerifyAnswer;
}
