namespace DistDb.Tests.RaftSimulator;

/// <summary>Statistics of a successful simulation.</summary>
internal sealed record SimulationResult(
    int Seed,
    int NodeCount,
    long StepCount,
    ulong TraceHash,
    int LeaderCount,
    long CommittedCount,
    int ReadCount,
    int CrashCount,
    int ReplacedCount,
    int SnapshotCount,
    int ChangeCount,
    int WipeCount,
    int ConflictCount,
    int StuckCount
)
{
    /// <summary>Adds the statistics of two simulations. The sum has no seed and trace.</summary>
    public static SimulationResult operator +(SimulationResult left, SimulationResult right) =>
        new(
            0,
            left.NodeCount + right.NodeCount,
            left.StepCount + right.StepCount,
            0,
            left.LeaderCount + right.LeaderCount,
            left.CommittedCount + right.CommittedCount,
            left.ReadCount + right.ReadCount,
            left.CrashCount + right.CrashCount,
            left.ReplacedCount + right.ReplacedCount,
            left.SnapshotCount + right.SnapshotCount,
            left.ChangeCount + right.ChangeCount,
            left.WipeCount + right.WipeCount,
            left.ConflictCount + right.ConflictCount,
            left.StuckCount + right.StuckCount
        );
}
