namespace DistDb.Bench.Breadth;

/// <summary>What one run of a job has cost.</summary>
/// <param name="Seconds">The time until the client was done.</param>
/// <param name="ProcessorSeconds">The processor time of the client and all servers, until all replicas had applied the writes.</param>
/// <param name="NodeBytes">The peak memory of DistDb's largest node outside of this process.</param>
/// <param name="CommandBytes">The peak memory of the command, if the job is one.</param>
internal sealed record Cost(double Seconds, double ProcessorSeconds, long? NodeBytes, long? CommandBytes)
{
    /// <summary>Returns the median times and the highest memory of several runs, or null if there are none.</summary>
    public static Cost? Summarize(IReadOnlyList<Cost> runs) =>
        runs.Count == 0
            ? null
            : new(
                runs.Select(run => run.Seconds).Order().ElementAt(runs.Count / 2),
                runs.Select(run => run.ProcessorSeconds).Order().ElementAt(runs.Count / 2),
                runs.Max(run => run.NodeBytes),
                runs.Max(run => run.CommandBytes)
            );
}
