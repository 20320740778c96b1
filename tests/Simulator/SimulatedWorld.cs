namespace DistDb.Tests.Simulator;

/// <summary>What all nodes of a simulation share. <see cref="Restart"/> stops or crashes a node now, and starts it later.</summary>
internal sealed record SimulatedWorld(
    SimulationParameters Parameters,
    VirtualClock Clock,
    Random Random,
    Trace Trace,
    SafetyChecker Checker,
    WriteChecker Writes,
    SimulatedNetwork Network,
    Action<SimulatedNode> Restart
);
