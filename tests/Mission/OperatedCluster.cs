namespace DistDb.Tests.Mission;

/// <summary>
/// A cluster as an operator runs it: started as <c>master 2</c>, <c>node 1 2</c> and <c>node 2 2</c>, with a token. Tests may kill its
/// nodes. Each begins with <see cref="StartStoppedNodesAsync"/>, so that a failed test does not also fail the next.
/// </summary>
public sealed class OperatedCluster() : MissionCluster(AdminToken)
{
    internal const string AdminToken = "the-first-token-of-the-mission";

    /// <summary>The first test that needs the nodes starts them.</summary>
    public override ValueTask InitializeAsync() => ValueTask.CompletedTask;

    /// <summary>Starts the nodes that do not run, with their existing files, and waits until all are ready.</summary>
    internal Task StartStoppedNodesAsync()
    {
        foreach (var node in Processes.Nodes.Where(node => !node.IsRunning))
        {
            node.Start();
        }

        return Processes.WaitUntilReadyAsync();
    }
}
