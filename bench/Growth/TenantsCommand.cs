using System.CommandLine;
using DistDb.Bench.Compare;
using DistDb.Tools;

namespace DistDb.Bench.Growth;

/// <summary><c>distdb-bench tenants</c>: runs a <see cref="TenantMeasurement"/> for this build and a baseline, and divides them.</summary>
internal static class TenantsCommand
{
    public static Command Create()
    {
        var baseline = new Option<FileInfo>("--baseline") { Description = "Executable of another version to compare with" };
        baseline.AcceptExistingOnly();
        var databases = new Option<int>("--databases") { Description = "Number of databases", DefaultValueFactory = _ => 2000 };
        var kilobytes = new Option<int>("--kilobytes") { Description = "Rows of each database, in kB", DefaultValueFactory = _ => 200 };
        var only = OptionLists.Create<TenantCase>("--only", "Cases to measure", "backup,migrate,token,join", text =>
            Enum.TryParse<TenantCase>(text, ignoreCase: true, out var one) && Enum.IsDefined(one) ? one : null
        );
        var command = new Command("tenants", "Start a node with many databases, and measure what an operator's tasks cost")
        {
            baseline,
            databases,
            kilobytes,
            only,
        };
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var current = await MeasureAsync(DistDbPeer.DefaultExecutable).ConfigureAwait(false);
                var earlier = parsed.GetValue(baseline) is { } file ? await MeasureAsync(file.FullName).ConfigureAwait(false) : null;
                var table = new ToolTable("case", "this build", "baseline", "ratio");
                foreach (var (name, value) in current)
                {
                    table.Add(name, Format(value, "N2"), Format(earlier?[name], "N2"), Format(value / earlier?[name], "0.000"));
                }

                table.Write(Console.Out, isCsv: false);
                return ExitCode.Success;

                async Task<OrderedDictionary<string, double>> MeasureAsync(string executable)
                {
                    using var measurement = new TenantMeasurement(executable, parsed.GetValue(databases), Console.Error, cancellation);
                    return await measurement
                        .RunAsync(parsed.GetValue(kilobytes), parsed.GetRequiredValue(only).Values)
                        .ConfigureAwait(false);
                }
            }
        );
        return command;
    }

    private static string Format(double? value, string format) => value is { } number ? Report.Number(number, format) : "";
}
