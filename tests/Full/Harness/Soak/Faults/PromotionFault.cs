using System.Globalization;

namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>Transfers the master role to another node and back.</summary>
internal sealed class PromotionFault : Fault
{
    public override string Kind => "promote another master";

    public override bool NeedsPeers => true;

    public override async Task<bool> RunAsync(Arena arena, Random random, TimeSpan hold, Findings findings, CancellationToken end)
    {
        if (arena.TryClaimDestruction() is not { } right)
        {
            return false;
        }

        using (right)
        using (arena.Announce(Kind))
        {
            // If the node is currently a learner, the request is rejected without consequences.
            await TryPromoteAsync(arena, random.Next(arena.NodeCount), random.Next(1, arena.NodeCount));
            await HoldAsync(hold, end);

            // Retry until node 0 is the master again, because the clients create tables there.
            while (!await TryPromoteAsync(arena, random.Next(arena.NodeCount), 0))
            {
                await Task.Delay(100, CancellationToken.None);
            }
        }

        return true;
    }

    private static async Task<bool> TryPromoteAsync(Arena arena, int via, int candidate)
    {
        try
        {
            return (
                await arena
                    .Cluster[via]
                    .PostAsync("/cluster/promote", string.Create(CultureInfo.InvariantCulture, $"{{\"id\":{candidate}}}"))
            ).IsOk;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return false;
        }
    }
}
