namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>
/// Destroys data of a stopped node, and lasts until the cluster has repaired it. Only one such fault is active at a time, because the other
/// copies must stay intact.
/// </summary>
internal abstract class DestructiveFault : Fault
{
    public override bool NeedsPeers => true;

    /// <summary>
    /// Whether only a comparison of all nodes finds the damage. If one of them needed a copy first, an operator would have to decide
    /// (docs/design/integrity.md).
    /// </summary>
    protected virtual bool NeedsComparison => false;

    public override async Task<bool> RunAsync(Arena arena, Random random, TimeSpan hold, Findings findings, CancellationToken end)
    {
        if (arena.TryClaimDestruction() is not { } right)
        {
            return false;
        }

        using (right)
        {
            if (await Victim.Any.TryClaimAsync(arena, random) is not var (node, claim))
            {
                return false;
            }

            int[] others = NeedsComparison ? [.. Enumerable.Range(0, arena.NodeCount).Where(other => other != node)] : [];
            using var spared = arena.TryClaim(others);
            if (spared is null || (NeedsComparison && !await arena.IsEqualAsync()))
            {
                claim.Dispose();
                return false;
            }

            using (arena.Announce($"{Kind} (node {node})"))
            {
                Func<Task<bool>> isHealed;
                using (claim)
                {
                    arena.Kill(node);
                    isHealed = Destroy(arena, random, node);
                    await HoldAsync(hold, end);
                    arena.Start(node);
                }

                while (!end.IsCancellationRequested && !await isHealed())
                {
                    await Task.Delay(50, CancellationToken.None);
                }
            }
        }

        return true;
    }

    /// <summary>Destroys data of a stopped node.</summary>
    /// <returns>A function that checks whether the node has been repaired.</returns>
    protected abstract Func<Task<bool>> Destroy(Arena arena, Random random, int node);
}
