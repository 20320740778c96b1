using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;

namespace DistDb.Node.Repair.Integrity;

/// <summary>What a node reports about one database at the entry of a comparison.</summary>
/// <param name="Hash">The hash of the database's content; 0 if the node has no such database, or cannot open it.</param>
/// <param name="Damage">What SQLite found wrong with the file, or null.</param>
/// <param name="Problem">Why the node could not check the database, which says nothing about its content; otherwise null.</param>
internal sealed record DatabaseReport(UInt128 Hash, string? Damage = null, bool HasAllRows = true, string? Problem = null)
{
    /// <summary>The file's mark, or null.</summary>
    public FileMark? Mark { get; init; }

    /// <inheritdoc cref="CopyRecords.ArrivalOf"/>
    public long CopyArrival { get; init; }

    /// <summary>
    /// The digests of the database's tables, as <see cref="Database.Comparison.ContentCodec"/> encodes them. They only tell operators where
    /// replicas differ. Empty unless the database was compared on its own.
    /// </summary>
    public ReadOnlyMemory<byte> Tables { get; init; }

    /// <summary>The report of a node that could not check the database.</summary>
    public static DatabaseReport Unchecked(string problem) => new(0, Problem: problem);
}

/// <summary>
/// Decides which nodes have the right content of one database, and which verdict follows from that (docs/design/integrity.md).
/// </summary>
internal sealed class ComparisonTally
{
    private readonly NodeId[] _voters;
    private readonly IReadOnlyDictionary<NodeId, DatabaseReport> _reports;

    private readonly bool _hasAlarm;

    // The first entry at which voters are known to differ, or null.
    private readonly long? _differenceAt;

    // The nodes that have checked the database, sorted.
    private readonly NodeId[] _checked;

    /// <param name="members">The current members, whose voters decide.</param>
    /// <param name="reports">One for each node that should be compared.</param>
    /// <param name="kept">The node whose copy an operator has chosen to keep, or null. Ignored if that copy has damage of its own.</param>
    public ComparisonTally(
        Membership members,
        IReadOnlyDictionary<NodeId, DatabaseReport> reports,
        NodeId? kept = null,
        Alarm? alarm = null
    )
    {
        (_voters, _reports, _hasAlarm) = ([.. members.Voters], reports, alarm is not null);
        _checked = [.. reports.Keys.Where(n => reports[n].Problem is null).Order()];
        _differenceAt = _checked.Intersect(_voters).Select(voter => MarkOf(voter)?.Index).Append(alarm?.Since).Min();

        // Disks fail independently. If all nodes report the same damage and have all rows, the log caused it, for example an index that
        // does not match its table, and no node has a better copy.
        NodeId[] undamaged = [.. _checked.Where(n => reports[n].Damage is null)];
        NodeId[] candidates = undamaged.Length > 0 ? undamaged : [.. _checked.Where(n => reports[n].HasAllRows)];
        IsKept = kept is { } node && (undamaged.Contains(node) || (candidates.Contains(node) && HaveAllVoters(reports[node].Damage)));
        var contents = candidates.GroupBy(n => (reports[n].Hash, reports[n].Damage));
        Healthy = [.. contents.FirstOrDefault(equal => IsKept ? equal.Contains(kept!.Value) : Decides(equal))?.AsEnumerable() ?? []];

        // If only the chosen file is damaged, the cause can be a wrong checksum. The other nodes would then give up their files, but could
        // not copy the chosen one.
        bool HaveAllVoters(string? damage) => _voters.All(voter => _checked.Contains(voter) && reports[voter].Damage == damage);
    }

    /// <summary>The nodes with the right content; empty if that is not known.</summary>
    public IReadOnlyList<NodeId> Healthy { get; }

    /// <summary>Whether an operator's choice decided the outcome, instead of a majority.</summary>
    public bool IsKept { get; }

    /// <summary>The node that the others are compared with; null if no node has checked the database.</summary>
    public NodeId? Reference =>
        Healthy.Count > 0 ? Healthy[0] : _checked.OrderBy(n => _reports[n].Damage is not null).Cast<NodeId?>().FirstOrDefault();

    /// <summary>The nodes whose rows or schema are not those of <see cref="Reference"/>.</summary>
    public IReadOnlyList<NodeId> Differing => [.. _checked.Where(n => _reports[n].Hash != _reports[Reference!.Value].Hash)];

    /// <summary>Whether a node has found damage, a mark, or content that differs from another node's.</summary>
    public bool HasFindings => Differing.Count > 0 || _checked.Any(n => _reports[n] is not { Damage: null, Mark: null });

    public VerificationOutcome Outcome =>
        Healthy.Count == 0 ? (HasFindings ? VerificationOutcome.NoMajority : VerificationOutcome.Incomplete)
        : Healthy.Count < _checked.Length ? VerificationOutcome.Differs
        : _checked.Length < _reports.Count ? VerificationOutcome.Incomplete
        : VerificationOutcome.Equal;

    /// <summary>The results of all members, by id.</summary>
    public IReadOnlyList<NodeVerdict> Verdicts => [.. _reports.Keys.Order().Select(VerdictOf)];

    /// <summary>The verdict of the voters; null if nothing has to change.</summary>
    public VerdictOperation? Judge(string name, LogIndex index)
    {
        if (Healthy.Count > 0)
        {
            var repair = new RepairOperation(name, index.Value)
            {
                Replaced = [.. _checked.Except(Healthy).Select(node => node.Value)],
                ClearedMarks = [.. Healthy.Select(MarkOf).OfType<FileMark>().Select(mark => mark.Id)],
                ConfirmsRejection = IsRejectedByAll(Healthy),
            };
            return _hasAlarm || repair is not { Replaced: [], ClearedMarks: [] } ? repair : null;
        }

        // Damage alone is no reason for an alarm, because only the statements that need the damaged part fail.
        NodeId[] voters = [.. _checked.Intersect(_voters)];
        var contentCount = voters.Where(n => _reports[n].HasAllRows).DistinctBy(n => _reports[n].Hash).Count();
        var reason = voters.Select(MarkOf).OfType<FileMark>().FirstOrDefault()?.Reason
            ?? (contentCount > 1 ? $"The comparison at entry {index} has found different rows on the voters." : null);
        return reason is null || _hasAlarm || !VerdictOperation.IsOfClients(name)
            ? null
            : new AlarmOperation(name, index.Value, _differenceAt ?? index.Value, reason);
    }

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

    /// <summary>
    /// Whether a set of nodes with equal content is enough to decide what is right. Marked files do not count: followers also agree with
    /// each other if the cause was the state of the leader's connection, and then only the leader has what clients were told. A copy that
    /// arrived after a known difference does not count either, because it may merely duplicate its donor.
    /// </summary>
    private bool Decides(IEnumerable<NodeId> equal) =>
        equal.Intersect(_voters).Count(voter => MarkOf(voter) is null && !(_reports[voter].CopyArrival >= _differenceAt))
            >= Quorum.Size(_voters.Length)
        || IsRejectedByAll(equal);

    /// <summary>Whether all voters rejected the commit. A majority is not enough: it may have succeeded on an absent leader.</summary>
    private bool IsRejectedByAll(IEnumerable<NodeId> equal) =>
        _voters.All(voter => equal.Contains(voter) && MarkOf(voter) is { IsOfRejection: true });

    private FileMark? MarkOf(NodeId node) => _reports[node].Mark;
}
