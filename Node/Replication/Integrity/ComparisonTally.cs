using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>What a node reports about one database at the entry of a comparison.</summary>
/// <param name="Hash">The hash of its content; 0 if the node has no such database, or cannot open it.</param>
/// <param name="Damage">What SQLite found wrong with the file, or null.</param>
/// <param name="HasAllRows">Whether all rows could be read.</param>
/// <param name="Problem">Why the node could not check it, which says nothing about the content; otherwise null.</param>
internal sealed record DatabaseReport(UInt128 Hash, string? Damage = null, bool HasAllRows = true, string? Problem = null)
{
    /// <summary>The <see cref="CopyRecords.OriginOf"/> the file.</summary>
    public ulong Origin { get; init; }

    /// <summary>
    /// The digests of its tables, as <see cref="Database.Comparison.ContentCodec"/> encodes them. They only tell operators where replicas
    /// differ. Empty unless the database was compared alone.
    /// </summary>
    public ReadOnlyMemory<byte> Tables { get; init; }

    /// <summary>The report of a node that could not check the database.</summary>
    public static DatabaseReport Unchecked(string problem) => new(0, Problem: problem);
}

/// <summary>
/// Decides which nodes have the right content of one database: a majority of <see cref="IndependentReplicas"/> with the same content, in
/// undamaged files if there are any.
/// </summary>
internal sealed class ComparisonTally
{
    private readonly Membership _members;
    private readonly IReadOnlyDictionary<NodeId, DatabaseReport> _reports;

    // The nodes that have checked the database, sorted.
    private readonly NodeId[] _checked;

    /// <param name="members">The current members, whose voters decide.</param>
    /// <param name="reports">One for each node that should be compared.</param>
    /// <param name="kept">A node whose content is right by an operator's decision, unless its file is damaged; or null.</param>
    public ComparisonTally(Membership members, IReadOnlyDictionary<NodeId, DatabaseReport> reports, NodeId? kept = null)
    {
        (_members, _reports) = (members, reports);
        _checked = [.. reports.Keys.Where(n => reports[n].Problem is null).Order()];

        // Disks fail independently. If all nodes report the same damage and have all rows, the log caused it, for example an index that
        // does not match its table, and no node has a better copy.
        NodeId[] undamaged = [.. _checked.Where(n => reports[n].Damage is null)];
        var candidates = undamaged.Length > 0 ? undamaged : _checked.Where(n => reports[n].HasAllRows);
        Kept = kept is { } node && undamaged.Contains(node) ? node : null;
        Healthy =
        [
            .. candidates.GroupBy(n => reports[n] with { Origin = 0, Tables = default }).FirstOrDefault(Decides)?.AsEnumerable() ?? [],
        ];
    }

    /// <summary>The nodes with the same content as a majority of the voters; empty if there is no majority.</summary>
    public IReadOnlyList<NodeId> Healthy { get; }

    /// <summary>The node whose content has decided instead of a majority, or null.</summary>
    public NodeId? Kept { get; }

    /// <summary>The node that the others are compared with; null if no node has checked the database.</summary>
    public NodeId? Reference =>
        Healthy.Count > 0 ? Healthy[0] : _checked.OrderBy(n => _reports[n].Damage is not null).Cast<NodeId?>().FirstOrDefault();

    /// <summary>The nodes whose rows or schema are not those of <see cref="Reference"/>.</summary>
    public IReadOnlyList<NodeId> Differing => [.. _checked.Where(n => _reports[n].Hash != _reports[Reference!.Value].Hash)];

    /// <summary>Whether a node has found damage, or other content than another node.</summary>
    public bool HasFindings => Differing.Count > 0 || _checked.Any(n => _reports[n].Damage is not null);

    public VerificationOutcome Outcome =>
        Healthy.Count == 0 ? (HasFindings ? VerificationOutcome.NoMajority : VerificationOutcome.Incomplete)
        : Healthy.Count < _checked.Length ? VerificationOutcome.Differs
        : _checked.Length < _reports.Count ? VerificationOutcome.Incomplete
        : VerificationOutcome.Equal;

    /// <summary>The results of all members, by id.</summary>
    public IReadOnlyList<NodeVerdict> Verdicts => [.. _reports.Keys.Order().Select(VerdictOf)];

    private NodeVerdict VerdictOf(NodeId node)
    {
        var report = _reports[node];
        var health =
            report.Problem is not null ? ComparisonVerdict.Silent
            : Healthy.Contains(node) ? ComparisonVerdict.Healthy
            : report.Damage is not null ? ComparisonVerdict.Damaged
            : Healthy.Count == 0 ? ComparisonVerdict.Undecided
            : ComparisonVerdict.Differs;
        return new(node, health, report.Damage, report.Problem);
    }

    private bool Decides(IEnumerable<NodeId> equal) =>
        Kept is { } kept
            ? equal.Contains(kept)
            : IndependentReplicas.AreMajority(_members, equal.Select(n => (n, _reports[n].Origin)), n =>
                _reports.GetValueOrDefault(n)?.Damage is not null
            );
}
