namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>Graceful restarts (SIGTERM) of the leader, or of all nodes one after another, as in an upgrade.</summary>
/// <param name="isRolling">Whether to restart all nodes.</param>
internal sealed class RestartFault(bool isRolling) : Fault
{
    // The exit code if the process was stopped before it had installed its signal handler.
    private const int ExitCodeOfSigTerm = 128 + 15;

    public override string Kind => isRolling ? "rolling restart" : "restart the leader in order";

    public override async Task<bool> RunAsync(Arena arena, Random random, TimeSpan hold, Findings findings, CancellationToken end)
    {
        if (!isRolling)
        {
            return await Victim.Leader.TryClaimAsync(arena, random) is var (leader, claim)
                && await RestartAsync(arena, leader, claim, hold, findings, end);
        }

        var count = 0;
        for (var node = 0; node < arena.NodeCount && !end.IsCancellationRequested; node++)
        {
            if (arena.TryClaim(node) is { } each)
            {
                await RestartAsync(arena, node, each, hold / arena.NodeCount, findings, end);
                count++;
                await WaitUntilReadyAsync(arena, node, end);
            }
        }

        return count > 0;
    }

    private async Task<bool> RestartAsync(Arena arena, int node, IDisposable claim, TimeSpan hold, Findings findings, CancellationToken end)
    {
        using (claim)
        using (arena.Announce($"{Kind} (node {node})"))
        {
            if (await arena.StopAsync(node) is not (0 or ExitCodeOfSigTerm) and var exitCode)
            {
                findings.Add(FindingKind.Unexpected, $"Node {node} ended with exit code {exitCode} when it was asked to stop.");
            }

            await HoldAsync(hold, end);
            arena.Start(node);
        }

        return true;
    }

    /// <summary>Waits until the node is ready, like an operator, but with a time limit, because another fault may prevent it.</summary>
    private static async Task WaitUntilReadyAsync(Arena arena, int node, CancellationToken end)
    {
        using var timeoutSource = CancellationTokenSource.CreateLinkedTokenSource(end);
        timeoutSource.CancelAfter(TimeSpan.FromSeconds(15));
        while (!timeoutSource.IsCancellationRequested && !await arena.Cluster[node].IsReadyAsync())
        {
            await HoldAsync(TimeSpan.FromMilliseconds(50), timeoutSource.Token);
        }
    }
}
