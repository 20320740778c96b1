using System.Diagnostics.CodeAnalysis;

namespace DistDb.Node.Raft;

/// <summary>Checks that are active in every build. A node with a broken invariant must stop before it damages data.</summary>
internal static class Invariant
{
    /// <exception cref="InvariantViolationException">The condition is false.</exception>
    public static void Check([DoesNotReturnIf(false)] bool condition, string rule)
    {
        if (!condition)
        {
            throw new InvariantViolationException(rule);
        }
    }
}

/// <summary>
/// Something happened that the algorithm rules out: a bug, or storage that lost data it had confirmed. The node must stop.
/// </summary>
internal sealed class InvariantViolationException(string rule) : Exception("Broken invariant: " + rule);
