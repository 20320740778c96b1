namespace DistDb.Tests.Harness.Simulation;

/// <summary>A guarantee of Raft was violated.</summary>
internal sealed class SafetyViolationException(string property, string detail) : Exception($"{property}: {detail}");
