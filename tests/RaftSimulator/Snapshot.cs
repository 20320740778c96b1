using DistDb.Node.Raft;

namespace DistDb.Tests.RaftSimulator;

/// <summary>A snapshot of the state machine, as sent between nodes.</summary>
/// <param name="Index">Index of the last included entry.</param>
/// <param name="Term">Term of the last included entry.</param>
/// <param name="State">The state.</param>
/// <param name="Membership">The latest configuration up to this index; null if there is none.</param>
/// <param name="Commands">The included commands.</param>
/// <param name="CreatedIn">Term of the node that created the snapshot.</param>
/// <param name="Chain">The log's chained hashes up to this index, for <see cref="SafetyChecker"/>.</param>
internal sealed record Snapshot(
    LogIndex Index,
    Term Term,
    ulong State,
    Membership? Membership,
    IReadOnlyCollection<long> Commands,
    Term CreatedIn,
    IReadOnlyList<ulong> Chain
);
