namespace DistDb.Bench.Breadth;

/// <summary>The costs of a job at one size. A system that cannot do the job, or was left out, has none.</summary>
internal sealed record JobResult(BreadthJob Job, int RowCount, Cost DistDb, Cost? Postgres, Cost? File)
{
    /// <summary>DistDb's rate divided by PostgreSQL's.</summary>
    public double? Ratio => Postgres?.Seconds / DistDb.Seconds;
}

/// <summary>Prints the results of the largest size as a Markdown table, with the worst job first.</summary>
internal static class BreadthReport
{
    private static readonly (string Heading, Func<JobResult, JobResult, string> TextOf)[] _columns =
    [
        ("job", (large, _) => $"`{large.Job.Name}`"),
        ("what", (large, _) => large.Job.Description),
        ("size", (large, _) => Text(large.RowCount / large.Job.Divisor, "N0")),
        ("DistDb, s", (large, _) => Text(large.DistDb.Seconds, "0.000")),
        ("PostgreSQL, s", (large, _) => Text(large.Postgres?.Seconds, "0.000")),
        ("file, s", (large, _) => Text(large.File?.Seconds, "0.000")),
        ("rate ÷ PostgreSQL", (large, _) => Text(large.Ratio, "0.00")),
        ("the same, small", (_, small) => Text(small.Ratio, "0.00")),
        ("growth", (large, small) => Text(large.DistDb.Seconds / small.DistDb.Seconds, "0.0")),
        ("CPU, s", (large, _) => Text(large.DistDb.ProcessorSeconds, "0.00")),
        ("CPU ÷ PostgreSQL", (large, _) => Text(large.DistDb.ProcessorSeconds / large.Postgres?.ProcessorSeconds, "0.00")),
        ("CPU ÷ file", (large, _) => Text(large.DistDb.ProcessorSeconds / large.File?.ProcessorSeconds, "0.0")),
        ("node, MiB", (large, _) => Text(large.DistDb.NodeBytes >> 20, "N0")),
        ("command, MiB", (large, _) => Text(large.DistDb.CommandBytes >> 20, "N0")),
    ];

    public static void Print(TextWriter output, IReadOnlyList<JobResult> results)
    {
        var jobs = results
            .GroupBy(result => result.Job.Name)
            .Select(sizes => (Large: sizes.MaxBy(one => one.RowCount)!, Small: sizes.MinBy(one => one.RowCount)!))
            .OrderBy(job => job.Large.Ratio ?? double.MaxValue)
            .ToList();
        PrintLine(_columns.Select(column => column.Heading));
        PrintLine(_columns.Select(_ => "---"));
        jobs.ForEach(job => PrintLine(_columns.Select(column => column.TextOf(job.Large, job.Small))));
        output.WriteLine();
        PrintMean("large jobs", jobs.Where(job => job.Large.Job is CommandJob).Select(job => job.Large.Ratio));
        PrintMean("jobs of applications", jobs.Where(job => job.Large.Job is not CommandJob).Select(job => job.Large.Ratio));

        void PrintLine(IEnumerable<string> cells) => output.WriteLine($"| {string.Join(" | ", cells)} |");

        void PrintMean(string group, IEnumerable<double?> ratios)
        {
            if (ratios.OfType<double>().ToList() is [_, ..] known)
            {
                var mean = Text(Math.Exp(known.Average(Math.Log)), "0.00");
                output.WriteLine($"The geometric mean of {known.Count} {group} is {mean} times PostgreSQL's rate.");
            }
        }
    }

    private static string Text(double? number, string format) =>
        number is { } known && double.IsFinite(known) ? Report.Number(known, format) : "";
}
