using DistDb.Tests.Fuzz;
using DistDb.Tests.Overload;
using DistDb.Tests.Simulation;
using DistDb.Tests.Soak;

namespace DistDb.Tests;

/// <summary>
/// The entry point of the test executable. `dotnet test` does not need it. It provides the commands that tests run in separate processes,
/// and the long test runs.
/// </summary>
internal static class Program
{
    private static int Main(string[] args) =>
        args switch
        {
            ["replay", ..] => Database.ReplayProcess.Replay(args.AsSpan(1)),
            ["compare-getters", var file, var connection] => Data.TimeZoneProcess.Compare(file, connection),
            ["local-time"] => Database.LocalTimeTests.PrintHours(),
            ["simulate", .. var rest] => SimulateCommand.Run(rest),
            ["soak", .. var rest] => SoakCommand.Run(rest),
            ["overload", .. var rest] => OverloadCommand.Run(rest),
            ["fuzz", .. var rest] => FuzzCommand.Run(rest),
            _ => Usage(),
        };

    private static int Usage()
    {
        Console.Error.WriteLine(
            "usage: dotnet run --project tests -- simulate [--seeds N] [--from S] [--seed S [--trace]]\n   or: "
                + "dotnet run --project tests -- soak MINUTES [--seed N] [--nodes N]\n   or: dotnet run --project tests "
                + "-- overload [--connections N] [--seconds S] [--bytes N]\n   or: dotnet run --project tests -- fuzz "
                + "[COUNT] [--seed N] [--first N]"
        );
        return 2;
    }
}
