using System.CommandLine;
using DistDb.Tools;

namespace DistDb.Bench.Growth;

/// <summary><c>distdb-bench grow</c>: measures how clusters perform as their data grows.</summary>
internal static class GrowCommand
{
    private static readonly string[] _axes = ["rows", "nodes", "values", "databases", "log", "megabytes", "tenants"];

    public static Command Create()
    {
        var rows = Sizes("--rows", "Numbers of rows in a table", "10000,1000000,10000000");
        var nodes = Sizes("--nodes", "Numbers of nodes", "3,5,7");
        var values = Sizes("--values", "Sizes of a value, in bytes", "100,1000,10000,100000,1048576");
        var databases = Sizes("--databases", "Numbers of databases", "1,10,100,1000");
        var log = Sizes("--log-seconds", "Durations of continuous inserts with 100 rows per request, in seconds", "30,120,300");
        var megabytes = Sizes("--megabytes", "Sizes of an imported database for the cases, in MB", "200,2000");
        var tenants = Sizes("--tenants", "Numbers of databases with five filled tables for the cases", "1000,20000");
        var cases = OptionLists.Create<AvailabilityCase>(
            "--cases",
            "Cases in which availability is measured; megabytes are always imported",
            string.Join(',', Enum.GetNames<AvailabilityCase>()).ToLowerInvariant(),
            text => Enum.TryParse<AvailabilityCase>(text, ignoreCase: true, out var chosen) && Enum.IsDefined(chosen) ? chosen : null
        );
        var limit = new Option<int>("--case-limit") { Description = "Time limit of each case, in seconds", DefaultValueFactory = _ => 600 };
        var only = OptionLists.Create<int>("--only", "Quantities to grow", string.Join(',', _axes), text =>
            Array.IndexOf(_axes, text) is var i and >= 0 ? i : null
        );
        var seconds = new Option<int>("--seconds") { Description = "Measured time of each load, in seconds", DefaultValueFactory = _ => 5 };
        var warmUp = new Option<int>("--warm-up") { Description = "Warm-up time of each load, in seconds", DefaultValueFactory = _ => 1 };
        var practice = new Option<int>("--practice")
        {
            Description = "Warm-up time of each cluster before the first measurement, in seconds, for writes and for reads",
            DefaultValueFactory = _ => 15,
        };
        var command = new Command(
            "grow",
            "Start clusters on this machine, grow one quantity at a time, and measure speed, memory, files, startup time and pauses"
        )
        {
            rows,
            nodes,
            values,
            databases,
            log,
            megabytes,
            tenants,
            cases,
            limit,
            only,
            seconds,
            warmUp,
            practice,
        };
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var folder = Directory.CreateTempSubdirectory("distdb-grow-");
                try
                {
                    var plan = new GrowthPlan
                    {
                        Rows = Chosen(rows, 0),
                        Nodes = Chosen(nodes, 1),
                        Values = Chosen(values, 2),
                        Databases = Chosen(databases, 3),
                        LogSeconds = Chosen(log, 4),
                        Megabytes = Chosen(megabytes, 5),
                        Tenants = Chosen(tenants, 6),
                        Cases = parsed.GetRequiredValue(cases).Values,
                        CaseLimit = TimeSpan.FromSeconds(parsed.GetValue(limit)),
                        Load = new(TimeSpan.FromSeconds(parsed.GetValue(warmUp)), TimeSpan.FromSeconds(parsed.GetValue(seconds))),
                        Practice = TimeSpan.FromSeconds(parsed.GetValue(practice)),
                    };
                    await new GrowthMeasurement(folder.FullName, plan, Console.Error, Console.Out)
                        .RunAsync(cancellation)
                        .ConfigureAwait(false);
                    return ExitCode.Success;
                }
                finally
                {
                    folder.Delete(recursive: true);
                }

                int[] Chosen(Option<ValueList<int>> sizes, int axis) =>
                    parsed.GetRequiredValue(only).Values.Contains(axis) ? [.. parsed.GetRequiredValue(sizes).Values.Order()] : [];
            }
        );
        return command;
    }

    private static Option<ValueList<int>> Sizes(string name, string description, string byDefault) =>
        OptionLists.Create<int>(name, description, byDefault, text => int.TryParse(text, out var size) && size > 0 ? size : null);
}
