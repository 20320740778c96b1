using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;

namespace DistDb.Node.Repair.Integrity;

/// <summary>Reports the results of comparisons to the log, the metrics and the repairs of this node.</summary>
internal sealed partial class VerificationReporter(NodeId self, RepairCoordinator repair, NodeInstruments instruments, ILogger logger)
{
    /// <summary>Reports the result of a verification, or of a comparison of a single database.</summary>
    /// <param name="isOfContent">Whether it is about this node's current content.</param>
    public void OnVerified(VerificationResult result, bool isOfContent)
    {
        if (isOfContent && result.Scope != VerificationScope.Changed && result.HealthOf(self) == ComparisonVerdict.Healthy)
        {
            repair.Confirm(result.Database);
        }

        if (result.Database is null)
        {
            instruments.Verified(result.OutcomeName, result.Duration);
            var healthyCount = result.Nodes.Count(n => n.Health == ComparisonVerdict.Healthy);
            LogVerified(result.DatabaseCount, result.Index, (long)result.Duration.TotalMilliseconds, healthyCount, result.Nodes.Count);
            if (result.Nodes.FirstOrDefault(n => n.Node == self)?.Problem is { } problem)
            {
                LogUnchecked(problem);
            }
        }
        else if (result.Outcome == VerificationOutcome.NoMajority)
        {
            LogNoMajority(result.Database, result.Index, Describe(result));
        }
        else if (result.HasFindings)
        {
            LogDifferences(result.Database, result.Index, Describe(result));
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
        Message = "The comparison of \"{Database}\" at entry {Index} found no majority of nodes with identical data, so no file was "
            + "replaced: {Findings}."
    )]
    private partial void LogNoMajority(string database, LogIndex index, string findings);

    [LoggerMessage(EventId = 434, Level = LogLevel.Information, Message = "This node was not compared completely, because {Problem}.")]
    private partial void LogUnchecked(string problem);
}
