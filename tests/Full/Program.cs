using DistDb.Tests.Harness.Endurance;
using DistDb.Tests.Harness.Fuzz;
using DistDb.Tests.Harness.Overload;
using DistDb.Tests.Harness.Soak;
using DistDb.Tests.Integration.Database;
using DistDb.Tests.System.Data;
using DistDb.Tests.System.Hosting;
using DistDb.Tests.System.Sqlite;
using Xunit.Runner.InProc.SystemConsole;

[assembly: TestCollectionOrderer(typeof(DistDb.Tests.Support.LongestFirst))]

namespace DistDb.Tests;

/// <summary>
/// The entry point of the test executable. Besides xUnit, it runs the long tests in Harness, and what tests need in a separate process.
/// </summary>
internal static class Program
{
    private static int Main(string[] args) =>
        args switch
        {
            ["replay", ..] => ReplayProcess.Replay(args.AsSpan(1)),
            ["compare-getters", var file, var connection] => TimeZoneProcess.Compare(file, connection),
            ["blocked-pool", .. var rest] => BlockedApplication.Run(rest),
            ["application", .. var rest] => UnchangedApplication.Run(rest),
            ["local-time"] => LocalTimeTests.PrintHours(),
            ["sqlite-first", var kind] => EmbeddedStartTests.StartAfterSqliteAsync(kind == "temporary").GetAwaiter().GetResult(),
            ["concurrent", var writes, var reads] => ConcurrentProgram.Run(writes, reads),
            ["simulate", "raft", .. var rest] => RaftSimulator.SimulateCommand.Run(rest),
            ["simulate", .. var rest] => Simulator.SimulateCommand.Run(rest),
            ["soak", .. var rest] => SoakCommand.Run(rest),
            ["endurance", .. var rest] => EnduranceCommand.Run(rest),
            ["overload", .. var rest] => OverloadCommand.Run(rest),
            ["fuzz", "tenants", .. var rest] => TenantFuzzCommand.Run(rest),
            ["fuzz", .. var rest] => FuzzCommand.Run(rest),
            _ => ConsoleRunner.Run(args).GetAwaiter().GetResult(),
        };
}
