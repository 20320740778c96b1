namespace DistDb.Tests.Simulator;

/// <summary>What decides a <see cref="Simulation"/>.</summary>
/// <param name="Seed">The seed.</param>
internal sealed record SimulationOptions(int Seed)
{
    /// <summary>Whether the timeline shows every message and request. This does not change what happens.</summary>
    public bool IsDetailed { get; init; }

    /// <summary>The arguments that repeat the run.</summary>
    public string Arguments => $"simulate --seed {Seed}";

    /// <summary>The command that repeats the run.</summary>
    public string Command => $"tests/run.sh {Arguments}";
}
