using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>The result of a verification: whether all replicas had the same content at one log entry.</summary>
/// <param name="At">When it finished on this node.</param>
/// <param name="Duration">Time from applying the entry to the result, on this node.</param>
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

    /// <summary>Maximum number of differing keys of a table.</summary>
    public const int KeysMax = 10;

    /// <summary>The outcome's name in the API and in metrics.</summary>
    public string OutcomeName =>
        Outcome switch
        {
            VerificationOutcome.Equal => "equal",
            VerificationOutcome.Incomplete => "incomplete",
            VerificationOutcome.Differs => "differs",
            _ => "no_majority",
        };
}

/// <summary>The overall result of a verification.</summary>
internal enum VerificationOutcome
{
    /// <summary>All nodes have the same content.</summary>
    Equal,

    /// <summary>A majority reported the same content; other nodes did not report.</summary>
    Incomplete,

    /// <summary>A majority has the same content; other nodes have different content.</summary>
    Differs,

    /// <summary>No majority of the voters has the same content, so it is unknown which is right.</summary>
    NoMajority,
}

/// <summary>The result for one node.</summary>
/// <param name="Damage">What SQLite found wrong with its files, or null.</param>
internal sealed record NodeVerdict(NodeId Node, NodeHealth Health, string? Damage);

/// <summary>The state of a node's content.</summary>
internal enum NodeHealth
{
    /// <summary>The same as on the majority.</summary>
    Healthy,

    /// <summary>Different from the majority.</summary>
    Differs,

    /// <summary>SQLite found damage in its files.</summary>
    Damaged,

    /// <summary>It did not report in time.</summary>
    Silent,

    /// <summary>There is no majority to compare it with.</summary>
    Undecided,
}

/// <summary>A table that differs between nodes.</summary>
/// <param name="Table">The table; <c>sqlite_schema</c> for the schema.</param>
/// <param name="Nodes">Nodes that differ from the majority, or from the first node if there is no majority.</param>
/// <param name="Keys">The first differing rows, such as <c>id = 7</c>; empty if they were not determined.</param>
/// <param name="Detail">How the table differs.</param>
internal sealed record TableDifference(
    string Database,
    string Table,
    IReadOnlyList<NodeId> Nodes,
    IReadOnlyList<string> Keys,
    string Detail
);

/// <summary>The outcome of a request to verify.</summary>
internal abstract record VerifyAnswer
{
    /// <summary>The verification finished.</summary>
    public sealed record Done(VerificationResult Result) : VerifyAnswer;

    /// <summary>The verification failed.</summary>
    public sealed record NotDone(Commands.Failure Failure) : VerifyAnswer;
}
