namespace DistDb.Tests.RaftSimulator;

/// <summary>A simulation has failed. The message contains the violation, the preceding events, and how to reproduce it.</summary>
internal sealed class SimulationFailedException(int seed, long step, Trace trace, Exception cause)
    : Exception(
        $"""
        Seed {seed} failed at step {step}: {cause.Message}
        The last events:
        {trace}
        To see it again: tests/run.sh simulate raft --seed {seed} --trace
        """,
        cause
    )
{
    public int Seed => seed;

    public long Step => step;
}
