using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Acts on the results of comparisons: confirms this node's copies, and has the files replaced that were outvoted (ADR 9).
/// </summary>
internal sealed partial class VerdictHandler(
    MemberDirectory directory,
    HealthMonitor health,
    CopyRecords copies,
    ReplicaVerifier verifier,
    DivergenceResolver resolver,
    RepairCoordinator repair,
    Func<int> protocol,
    NodeInstruments instruments,
    TimeProvider time,
    ILogger logger
)
{
    private NodeId Self => directory.Self;

    /// <summary>What another node must know about its copy of a file; null if the file must not be copied.</summary>
    public (ulong Origin, bool IsConfirmed)? DescribeCopy(string name)
    {
        if (!health.IsTrusted(name) || health.Of(name).HasDamagedPage)
        {
            return null;
        }

        // Say a disk changes node 0's file, and node 2 then copies it. Two equal files would outvote node 1's good one. So a copy remembers
        // where it came from, and counts as the same replica. That applies to a confirmed file too, which may have changed since.
        var origin = copies.OriginOf(name);
        return (origin, protocol() >= ProtocolVersion.ConfirmedOffers && origin == copies.LogId && verifier.IsConfirmed(name));
    }

    /// <summary>A verification has ended, or has compared a database alone.</summary>
    /// <param name="result">The result.</param>
    /// <param name="isOfContent">Whether it is about this node's current content.</param>
    public void OnVerified(VerificationResult result, bool isOfContent)
    {
        if (isOfContent && result.Scope != VerificationScope.Changed && result.HealthOf(Self) == ComparisonVerdict.Healthy)
        {
            repair.Confirm(result.Database, result.FirstIndex);
        }

        if (result.Database is { } database)
        {
            OnCompared(result, database, isOfContent);
            UpdateDifference(result, database, isOfContent);
            return;
        }

        instruments.Verified(result.OutcomeName, result.Duration);
        var healthyCount = result.Nodes.Count(n => n.Health == ComparisonVerdict.Healthy);
        LogVerified(result.DatabaseCount, result.Index, (long)result.Duration.TotalMilliseconds, healthyCount, result.Nodes.Count);
        if (result.Nodes.FirstOrDefault(n => n.Node == Self)?.Problem is { } problem)
        {
            LogUnchecked(problem);
        }
    }

    private static string Describe(VerificationResult result)
    {
        var nodes = result.Nodes.Select(n =>
            n.Health switch
            {
                ComparisonVerdict.Damaged => $"node {n.Node} is damaged ({n.Damage})",
                ComparisonVerdict.Differs => $"node {n.Node} differs",
                ComparisonVerdict.Silent => $"node {n.Node} was not compared ({n.Problem})",
                ComparisonVerdict.Undecided => $"node {n.Node} is undecided",
                _ => $"node {n.Node} is healthy",
            }
        );
        var tables = result.Differences.Select(d => $"table {d.Table}: {d.Detail}");
        return string.Join("; ", nodes.Concat(tables));
    }

    private void OnCompared(VerificationResult result, string database, bool isOfContent)
    {
        if (result.Outcome == VerificationOutcome.NoMajority)
        {
            LogNoMajority(database, result.Index, Describe(result));
        }
        else if (result.HasFindings)
        {
            LogDifferences(database, result.Index, Describe(result));
        }

        NodeId[] healthy = [.. result.Nodes.Where(n => n.Health == ComparisonVerdict.Healthy).Select(n => n.Node)];
        if (result.IsOperatorsChoice)
        {
            resolver.Forget(database, time.GetTickMs());
            if (!healthy.Contains(Self))
            {
                var reason =
                    $"At entry {result.Index}, an operator has chosen the database \"{database}\" of {RepairCoordinator.Names(healthy)}.";
                repair.Condemn(new(reason, database), [.. directory.Peers.Except(healthy)]);
            }

            return;
        }

        // A file is given up only if another node has a healthy one. If all nodes had the same damage and each moved its file aside, a
        // database with one bad page would become one that no node has.
        if (!isOfContent || result.HealthOf(Self) < ComparisonVerdict.Differs || healthy.Length == 0)
        {
            return;
        }

        repair.Outvote(database);
        if (result.Repairs)
        {
            var what = result.Nodes.Single(n => n.Node == Self).Damage is { } damage
                ? $"is damaged ({damage})"
                : $"differs from the majority ({RepairCoordinator.Names(healthy)})";
            NodeId[] unfit = [.. result.Nodes.Where(n => n.Health >= ComparisonVerdict.Differs).Select(n => n.Node)];
            repair.Condemn(new($"At entry {result.Index}, this node's database \"{database}\" {what}.", database), unfit);
        }
    }

    /// <summary>
    /// Without a majority, two files that differ are both suspect: a write that is computed from the wrong one would store its value on all
    /// nodes. The cluster's file is exempt, because that would stop all databases.
    /// </summary>
    private void UpdateDifference(VerificationResult result, string database, bool isOfContent)
    {
        var verdict = result.HealthOf(Self);
        if (!isOfContent || verdict == ComparisonVerdict.Silent || database == DatabaseName.Cluster)
        {
            return;
        }

        bool IsUndecided(NodeId node) => result.HealthOf(node) == ComparisonVerdict.Undecided;

        // A voter that has not answered may have the right file, even if it reports that as suspect.
        bool MayContradict(NodeId voter) =>
            voter != Self && result.Nodes.FirstOrDefault(node => node.Node == voter)?.Problem != LocalComparisons.WaitsForCopyOf(database);
        if (IsUndecided(Self) && result.Differences.Any(difference => difference.Nodes.Any(IsUndecided)))
        {
            repair.Contradict(database, result.Index);
        }
        else if (result.Nodes.Count(node => node.Health != ComparisonVerdict.Silent) > 1 || !directory.Membership.Voters.Any(MayContradict))
        {
            repair.EndDifference(database, result.Index);
        }
    }

    [LoggerMessage(
        EventId = 420,
        Level = LogLevel.Information,
        Message = "Verified {Databases} databases up to entry {Index} in {Ms} ms: {Healthy} of {Count} nodes have identical data."
    )]
    private partial void LogVerified(int databases, LogIndex index, long ms, int healthy, int count);

    [LoggerMessage(EventId = 421, Level = LogLevel.Error, Message = "Comparison of \"{Database}\" at entry {Index}: {Findings}.")]
    private partial void LogDifferences(string database, LogIndex index, string findings);

    [LoggerMessage(
        EventId = 422,
        Level = LogLevel.Error,
        Message = "The comparison of \"{Database}\" at entry {Index} found no majority of nodes with identical data, so nothing was "
            + "changed: {Findings}."
    )]
    private partial void LogNoMajority(string database, LogIndex index, string findings);

    [LoggerMessage(EventId = 434, Level = LogLevel.Information, Message = "This node was not compared completely, because {Problem}.")]
    private partial void LogUnchecked(string problem);
}
