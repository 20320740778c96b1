using System.Diagnostics;

namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>The node affected by a fault.</summary>
internal enum Victim
{
    Leader,
    Follower,
    Master,
    Any,
}

/// <summary>Finds the affected node.</summary>
internal static class VictimExtensions
{
    /// <summary>Claims a matching node; returns null if there is none or another fault has claimed it.</summary>
    public static async Task<(int Node, IDisposable Claim)?> TryClaimAsync(this Victim victim, Arena arena, Random random)
    {
        if (victim == Victim.Any)
        {
            return arena.TryClaimAny(random);
        }

        var leader = await arena.FindLeaderAsync();
        int? node = victim switch
        {
            Victim.Leader => leader,
            Victim.Follower => leader is null || arena.NodeCount == 1 ? null : (leader + random.Next(1, arena.NodeCount)) % arena.NodeCount,
            Victim.Master => 0,
            _ => throw new UnreachableException(victim.ToString()),
        };
        return node is { } found && arena.TryClaim(found) is { } claim ? (found, claim) : null;
    }
}
