using DistDb.Node.Raft;

namespace DistDb.Node.Api.Status;

/// <summary>A readable summary of the cluster's state.</summary>
/// <param name="Text">The summary in one or two sentences.</param>
/// <param name="IsGood">Whether every node serves requests and a majority of voters is available.</param>
internal sealed record ClusterSummary(
    ClusterStatus Status,
    IReadOnlyList<(ClusterMemberStatus Node, string Health)> Nodes,
    string Text,
    bool IsGood
)
{
    /// <summary>The health of a node without problems.</summary>
    public const string Up = "up";

    public static ClusterSummary Of(ClusterStatus status)
    {
        if (status.Nodes.Count == 0)
        {
            return new(status, [], $"Node {status.Node} is joining, and does not know the members yet. Query another node.", IsGood: false);
        }

        var nodes = status.Nodes.OrderBy(node => node.Id).Select(node => (node, HealthOf(node))).ToArray();
        var voters = nodes.Where(node => node.node.Suffrage == "voter").ToArray();
        var present = voters.Count(voter => voter.node.Reachable);
        var hasMajority = present >= Quorum.Size(voters.Length) && status.Leader is not null;
        var bad = nodes.Where(node => node.Item2 != Up).ToArray();
        var text =
            hasMajority ? $"Node {status.Leader} is the leader, node {status.Master} is the master. "
            : present >= Quorum.Size(voters.Length) ? "There is currently no leader; requests are waiting. "
            : $"Only {present} of {voters.Length} voters can be reached from node {status.Node}. This is not a "
                + $"majority, so writes fail, and so can reads that are not local. ";
        text +=
            bad.Length == 0
                ? $"{(nodes.Length == 1 ? "The only node is" : $"All {nodes.Length} nodes are")} up."
                : string.Join(" ", bad.Select(node => $"Node {node.node.Id} is {node.Item2}."));
        return new(status, nodes, text, hasMajority && bad.Length == 0);
    }

    private static string HealthOf(ClusterMemberStatus node) =>
        node switch
        {
            { Reachable: false } => "DOWN",
            { Status: null } => Up,
            { Status.Repair: { CatchingUp: true, DatabaseCount: var count } } => $"catching up ({count} databases to go)",
            { Status.Repair: not null } => "repairing",
            { Status.Snapshot: { } snapshot } =>
                $"receiving a snapshot ({100 * snapshot.ArrivedBytes / Math.Max(1, snapshot.TotalBytes)}%)",
            { Status.Ready: false } => "not ready",
            _ => Up,
        };
}
