namespace DistDb.Tests.RaftSimulator;

/// <summary>What all nodes of a simulation share.</summary>
internal sealed record SimulatedWorld(
    SimulationParameters Parameters,
    VirtualClock Clock,
    Random Random,
    Trace Trace,
    SafetyChecker Checker,
    SimulatedNetwork Network
);
