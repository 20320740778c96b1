using System.CommandLine;
using System.IO.Enumeration;
using DistDb.Tools;

namespace DistDb.Bench.Breadth;

/// <summary><c>distdb-bench breadth</c>: times everyday jobs through every interface, next to PostgreSQL and a plain file.</summary>
internal static class BreadthCommand
{
    /// <summary>The smallest size at which every job has something to do.</summary>
    private const int RowsMin = 1000;

    public static Command Create()
    {
        BreadthJob[] all = [.. CommandJob.All, .. RequestJob.All, .. ProviderJob.All];
        var jobs = new Option<string>("--jobs")
        {
            Description = $"Names or patterns such as import-*, separated by commas: {string.Join(", ", all.Select(job => job.Name))}",
            DefaultValueFactory = _ => "*",
        };
        var sizes = OptionLists.Create<int>("--rows", $"Sizes of the table, at least {RowsMin}", "30000,300000", text =>
            int.TryParse(text, out var count) && count >= RowsMin ? count : null
        );
        var rounds = new Option<int>("--rounds") { Description = "Runs of each job; the median counts", DefaultValueFactory = _ => 1 };
        var warmUp = new Option<double>("--warm-up")
        {
            Description = "Longest warm-up of C# code, in seconds",
            DefaultValueFactory = _ => 4,
        };
        var seed = new Option<int>("--seed") { Description = "Selects the values of the rows", DefaultValueFactory = _ => 1 };
        var withoutPostgres = new Option<bool>("--without-postgresql") { Description = "Compare only with the plain file" };
        var command = new Command("breadth", "Time everyday jobs on three nodes, on PostgreSQL with two standbys, and on a plain file")
        {
            jobs,
            sizes,
            rounds,
            warmUp,
            seed,
            withoutPostgres,
        };
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var selected = Select(all, parsed.GetRequiredValue(jobs).Split(','));
                var folder = Directory.CreateTempSubdirectory("distdb-breadth-");
                try
                {
                    // PostgreSQL runs as another user.
                    folder.UnixFileMode |= UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;
                    FileSite.UseOwnLibrary(folder.FullName);
                    await using var run = new BreadthRun(
                        folder.FullName,
                        Math.Max(1, parsed.GetValue(rounds)),
                        TimeSpan.FromSeconds(parsed.GetValue(warmUp)),
                        cancellation
                    );
                    var rows = parsed.GetRequiredValue(sizes).Values.Distinct().ToList();
                    BreadthReport.Print(
                        Console.Out,
                        await run.RunAsync(selected, rows, parsed.GetValue(seed), !parsed.GetValue(withoutPostgres))
                    );
                    return ExitCode.Success;
                }
                finally
                {
                    folder.Delete(recursive: true);
                }
            }
        );
        return command;
    }

    private static BreadthJob[] Select(BreadthJob[] all, string[] patterns)
    {
        return patterns.FirstOrDefault(pattern => !all.Any(job => Matches(pattern, job))) is { } unknown
            ? throw new ToolException($"No job matches '{unknown}', so nothing was run. --help lists the jobs.", ExitCode.WrongUsage)
            : Array.FindAll(all, job => patterns.Any(pattern => Matches(pattern, job)));

        static bool Matches(string pattern, BreadthJob job) => FileSystemName.MatchesSimpleExpression(pattern, job.Name);
    }
}
