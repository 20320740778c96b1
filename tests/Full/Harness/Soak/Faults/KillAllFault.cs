namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>All nodes crash at the same time, as in a power failure, and restart one by one.</summary>
internal sealed class KillAllFault : Fault
{
    public override string Kind => "kill all";

    public override async Task<bool> RunAsync(Arena arena, Random random, TimeSpan hold, Findings findings, CancellationToken end)
    {
        int[] nodes = [.. Enumerable.Range(0, arena.NodeCount)];
        if (arena.TryClaim(nodes) is not { } claim)
        {
            return false;
        }

        using (claim)
        using (arena.Announce(Kind))
        {
            await Task.WhenAll(nodes.Select(n => Task.Run(() => arena.Kill(n), CancellationToken.None)));
            random.Shuffle(nodes);
            foreach (var node in nodes)
            {
                await HoldAsync(hold / nodes.Length, end);
                arena.Start(node);
            }
        }

        return true;
    }
}
