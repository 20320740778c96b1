using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>Removes a node from the cluster. The node must stop by itself, and then joins again with a new log.</summary>
internal sealed class RemovalFault : Fault
{
    public override string Kind => "remove a node, and let it join";

    public override bool NeedsPeers => true;

    public override async Task<bool> RunAsync(Arena arena, Random random, TimeSpan hold, Findings findings, CancellationToken end)
    {
        if (arena.TryClaimDestruction() is not { } right)
        {
            return false;
        }

        using (right)
        {
            if (await Victim.Follower.TryClaimAsync(arena, random) is not var (node, claim))
            {
                return false;
            }

            using (claim)
            {
                var host = (node + random.Next(1, arena.NodeCount)) % arena.NodeCount;
                if (node == 0 || await TryRemoveAsync(arena.Cluster[host], node) is false)
                {
                    return false;
                }

                using (arena.Announce($"{Kind} (node {node})"))
                {
                    // Kill it, because it may not learn about its removal while other faults isolate it.
                    arena.Kill(node);
                    await HoldAsync(hold, end);
                    arena.Start(node, "--rebuild", "--join", arena.AddressFor(node, host));
                    while (!end.IsCancellationRequested && !await arena.IsVoterAsync(node))
                    {
                        await Task.Delay(50, CancellationToken.None);
                    }
                }
            }
        }

        return true;
    }

    /// <summary>
    /// Removes a node. Returns null if the outcome is unknown; the caller then treats the node as removed, because it can join again in
    /// either case.
    /// </summary>
    private static async Task<bool?> TryRemoveAsync(ProcessNode host, int node)
    {
        try
        {
            var answer = await host.DeleteAsync($"/cluster/members/{node}?abandon_outbox=true");
            return answer.IsOk ? true
                : answer.Code is "outcome_unknown" ? null
                : false;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return null;
        }
    }
}
