using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>The list of all faults. New ones must be added here.</summary>
internal static class FaultCatalogue
{
    public static IReadOnlyList<Fault> All { get; } =
    [
        new KillFault(Victim.Leader),
        new KillFault(Victim.Follower),
        new KillFault(Victim.Master),
        new KillAllFault(),
        new PauseFault(Victim.Leader),
        new PauseFault(Victim.Any),
        new LinkFault(AffectedLinks.PairBothWays, "cut", Cut),
        new LinkFault(AffectedLinks.PairOneWay, "cut", Cut),
        new LinkFault(AffectedLinks.AllBothWays, "cut", Cut),
        new LinkFault(AffectedLinks.AllIncoming, "cut", Cut),
        new LinkFault(AffectedLinks.AllOutgoing, "cut", Cut),
        new LinkFault(AffectedLinks.AllBothWays, "slow links", Slow),
        new LinkFault(AffectedLinks.AllOutgoing, "slow links", Slow),
        new ClockFault(),
        new LostRepliesFault(),
        new RestartFault(isRolling: false),
        new RestartFault(isRolling: true),
        new LostFilesFault(),
        new ForeignChangeFault(),
        new RemovalFault(),
        new PromotionFault(),
    ];

    private static LinkFaultKind Cut(Random random) => random.Next(2) == 0 ? new LinkFaultKind.Cut() : new LinkFaultKind.Stalled();

    private static LinkFaultKind.Slow Slow(Random random) =>
        new(TimeSpan.FromMilliseconds(random.Next(5, 300)), random.Next(20_000, 1_000_000));
}
