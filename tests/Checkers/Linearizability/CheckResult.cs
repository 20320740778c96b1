namespace DistDb.Tests.Checkers.Linearizability;

/// <summary>The checker's result for a history.</summary>
/// <param name="Verdict">The verdict.</param>
/// <param name="Steps">Number of transitions tried.</param>
/// <param name="Report">For a violation, the operations that led to it; otherwise the reason for a missing verdict, or empty.</param>
internal sealed record CheckResult(Verdict Verdict, long Steps, string Report);
