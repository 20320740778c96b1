using DistDb.Bench.Compare;

namespace DistDb.Bench.Applications;

/// <summary>The result of a workload on one system.</summary>
/// <param name="Workload">The name of the workload.</param>
/// <param name="Clients">Number of concurrent clients.</param>
/// <param name="System">The measured system.</param>
/// <param name="PerSecond">Successful operations per second.</param>
/// <param name="P99Ms">99th percentile of their latency in milliseconds, including retries.</param>
/// <param name="ClientUs">Processor time of the benchmark's process per operation, in microseconds.</param>
/// <param name="ServerUs">Processor time of all the system's processes per operation, in microseconds.</param>
internal sealed record ApplicationSample(
    string Workload,
    int Clients,
    string System,
    double PerSecond,
    double P99Ms,
    double ClientUs,
    double ServerUs
)
{
    /// <summary>Repeated attempts per transaction.</summary>
    public double Retries { get; init; }

    /// <summary>Creates a sample, and divides the processor time among the operations.</summary>
    public static ApplicationSample Of(string workload, int clients, string system, double perSecond, double p99Ms, ProcessorLoad busy) =>
        new(workload, clients, system, perSecond, p99Ms, busy.ClientCores * 1e6 / perSecond, busy.ServerCores * 1e6 / perSecond);

    /// <summary>Combines the rounds of each load, in the order of their first occurrence.</summary>
    public static IReadOnlyList<ApplicationSample> Medians(IEnumerable<ApplicationSample> samples) =>
        [.. samples.GroupBy(sample => (sample.Workload, sample.Clients, sample.System), (_, rounds) => Median([.. rounds]))];

    /// <summary>Returns the median of each value over the rounds of one load.</summary>
    public static ApplicationSample Median(IReadOnlyList<ApplicationSample> rounds)
    {
        return rounds[0] with
        {
            PerSecond = MedianOf(sample => sample.PerSecond),
            P99Ms = MedianOf(sample => sample.P99Ms),
            ClientUs = MedianOf(sample => sample.ClientUs),
            ServerUs = MedianOf(sample => sample.ServerUs),
            Retries = MedianOf(sample => sample.Retries),
        };

        double MedianOf(Func<ApplicationSample, double> value) => Comparison.MedianOf(rounds.Select(value));
    }
}
