using System.Diagnostics;
using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>Network faults on some of the links between a node and the others.</summary>
/// <param name="reach">The affected links.</param>
/// <param name="name">The name of the fault.</param>
/// <param name="draw">Creates a random fault.</param>
internal sealed class LinkFault(AffectedLinks reach, string name, Func<Random, LinkFaultKind> draw) : Fault
{
    public override string Kind =>
        $"{name} {reach switch
    {
        AffectedLinks.PairBothWays => "between two nodes",
        AffectedLinks.PairOneWay => "from one node to another",
        AffectedLinks.AllBothWays => "to and from a node",
        AffectedLinks.AllIncoming => "to a node",
        AffectedLinks.AllOutgoing => "from a node",
        _ => throw new UnreachableException(reach.ToString()),
    }}";

    public override bool NeedsPeers => true;

    public override async Task<bool> RunAsync(Arena arena, Random random, TimeSpan hold, Findings findings, CancellationToken end)
    {
        // Affect the leader in half of the cases, because this has the greatest effect.
        var victim = random.Next(2) == 0 ? Victim.Leader : Victim.Any;
        if (await victim.TryClaimAsync(arena, random) is not var (node, claim))
        {
            return false;
        }

        var other = (node + random.Next(1, arena.NodeCount)) % arena.NodeCount;
        int[] others = reach is AffectedLinks.PairBothWays or AffectedLinks.PairOneWay
            ? [other]
            : [.. Enumerable.Range(0, arena.NodeCount).Where(n => n != node)];
        List<TcpProxy> links = [];
        if (reach != AffectedLinks.AllIncoming)
        {
            links.AddRange(others.Select(o => arena.Link(node, o)));
        }

        if (reach is not (AffectedLinks.AllOutgoing or AffectedLinks.PairOneWay))
        {
            links.AddRange(others.Select(o => arena.Link(o, node)));
        }

        var trouble = draw(random);
        using (claim)
        using (arena.Announce($"{Kind} (node {node}{(others.Length == 1 ? $", node {other}" : "")}): {trouble}"))
        {
            var endings = links.ConvertAll(l => l.Begin(trouble));
            await HoldAsync(hold, end);
            endings.ForEach(e => e.Dispose());
        }

        return true;
    }
}
