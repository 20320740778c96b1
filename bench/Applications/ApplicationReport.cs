using DistDb.Tools;

namespace DistDb.Bench.Applications;

/// <summary>Prints the results of workloads as a table.</summary>
internal static class ApplicationReport
{
    /// <summary>Prints results, with the rate of each load's first system, which must be DistDb, divided by that of the others.</summary>
    public static void PrintTable(TextWriter output, IReadOnlyList<ApplicationSample> samples)
    {
        var table = new ToolTable([
            "workload",
            "clients",
            "system",
            "per second",
            "distdb is",
            "client µs",
            "server µs",
            "p99 ms",
            "retries",
        ]);
        foreach (var load in samples.GroupBy(sample => (sample.Workload, sample.Clients)))
        {
            foreach (var sample in load)
            {
                table.Add([
                    sample.Workload,
                    Report.Number(sample.Clients, "N0"),
                    sample.System,
                    Rounded(sample.PerSecond),
                    sample == load.First() ? "" : Report.Number(load.First().PerSecond / sample.PerSecond, "0.000") + " times",
                    Rounded(sample.ClientUs),
                    Rounded(sample.ServerUs),
                    Report.Number(sample.P99Ms, "0.0"),
                    Report.Number(sample.Retries, "0.00"),
                ]);
            }
        }

        table.Write(output, isCsv: false);
    }

    private static string Rounded(double value) => Report.Number(value, value < 100 ? "N1" : "N0");
}
