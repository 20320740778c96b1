namespace DistDb.Tests.Simulator;

/// <summary>Stands for a bug in a node. It is a failure of the test only if it stops the node.</summary>
internal sealed class InjectedBugException() : Exception("A test has injected this bug.");
