namespace DistDb.Bench.Applications;

/// <summary>The result of a workload on one system.</summary>
/// <param name="Workload">The name of the workload.</param>
/// <param name="Clients">Number of concurrent clients.</param>
/// <param name="System">The measured system.</param>
/// <param name="PerSecond">Successful transactions per second.</param>
/// <param name="P99Ms">99th percentile of their latency in milliseconds, including retries.</param>
/// <param name="Retries">Repeated attempts per transaction.</param>
/// <param name="RoundTrips">Round trips between client and server per transaction, including retries.</param>
internal sealed record ApplicationSample(
    string Workload,
    int Clients,
    string System,
    double PerSecond,
    double P99Ms,
    double Retries,
    double RoundTrips
);
