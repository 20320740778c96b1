namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>The links affected by a fault.</summary>
internal enum AffectedLinks
{
    PairBothWays,
    PairOneWay,
    AllBothWays,
    AllIncoming,
    AllOutgoing,
}
