namespace DistDb.Tests.Simulator;

/// <summary>The outcome of a <see cref="Simulation"/>.</summary>
/// <param name="Options">What was run.</param>
/// <param name="Failure">Why it has failed; null if it has passed.</param>
/// <param name="Timeline">What has happened.</param>
/// <param name="Duration">The virtual time that it took.</param>
/// <param name="Counts">How often each kind of request, fault and recovery has occurred.</param>
internal sealed record SimulationResult(
    SimulationOptions Options,
    Exception? Failure,
    Timeline Timeline,
    TimeSpan Duration,
    IReadOnlyDictionary<string, int> Counts
)
{
    /// <summary>The failure, the end of the timeline, and the command that repeats the run.</summary>
    public string DescribeFailure(int lineCount = 40) =>
        $"Seed {Options.Seed} has failed: {(Failure is FindingException or TimeoutException ? Failure.Message : Failure)}\n\n"
        + string.Join('\n', Timeline.Lines.TakeLast(lineCount))
        + $"\n\nTo repeat it and see the whole timeline: {Options.Command}";
}

/// <summary>A simulated cluster has broken a promise.</summary>
internal sealed class FindingException(string message) : Exception(message);
