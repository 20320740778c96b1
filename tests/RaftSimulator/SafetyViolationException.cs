namespace DistDb.Tests.RaftSimulator;

/// <summary>A guarantee of Raft or of the write path was violated.</summary>
internal sealed class SafetyViolationException(string property, string detail) : Exception($"{property}: {detail}");
