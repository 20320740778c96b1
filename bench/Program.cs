using System.CommandLine;
using System.CommandLine.Parsing;
using DistDb.Bench.Breadth;
using DistDb.Bench.Compare;
using DistDb.Bench.Growth;
using DistDb.Tools;

namespace DistDb.Bench;

/// <summary>Measures a running cluster. <c>load.sh</c> starts one and runs this program.</summary>
internal static class Program
{
    private static readonly string[] _throughs = ["leader", "follower", "all"];

    private static Task<int> Main(string[] arguments)
    {
        var url = new Option<Uri>("--url")
        {
            Description = "Address of any node; only http is supported [DISTDB_URL]",
            CustomParser = ParseUrl,
            DefaultValueFactory = _ => new(Environment.GetEnvironmentVariable("DISTDB_URL") ?? "http://127.0.0.1:8080"),
        };
        var data = new Option<DirectoryInfo>("--data")
        {
            Description = "Folder on the disk whose sync rate is measured, preferably the nodes' disk",
            DefaultValueFactory = _ => new(Path.GetTempPath()),
        };
        data.AcceptExistingOnly();
        var seconds = new Option<double>("--seconds") { Description = "Measured seconds per combination", DefaultValueFactory = _ => 5 };
        var warmUp = new Option<double>("--warm-up") { Description = "Warm-up seconds per combination", DefaultValueFactory = _ => 1 };
        var clients = OptionLists.Clients("1,16,64,256");
        var operations = OptionLists.Create<Operation>(
            "--operations",
            "Operations to measure",
            string.Join(',', Enum.GetValues<Operation>().Select(Workload.NameOf)),
            text =>
                Enum.GetValues<Operation>()
                    .Select(operation => (Operation?)operation)
                    .FirstOrDefault(operation => Workload.NameOf(operation!.Value) == text)
        );
        var through = OptionLists.Create<int>("--through", "Nodes that receive the requests", string.Join(',', _throughs), text =>
            _throughs.Contains(text) ? _throughs.AsSpan().IndexOf(text) : null
        );
        var json = new Option<bool>("--json") { Description = "Print JSON" };

        var root = new RootCommand("Measure writes and reads of a DistDb cluster")
        {
            url,
            data,
            seconds,
            warmUp,
            clients,
            operations,
            through,
            json,
            BreadthCommand.Create(),
            CompareCommand.Create(),
            GrowCommand.Create(),
            LanesCommand.Create(),
            CatchUpCommand.Create(),
            TenantsCommand.Create(),
        };
        root.SetTool(
            async (parsed, cancellation) =>
            {
                var bench = new Benchmark(
                    parsed.GetRequiredValue(url),
                    TimeSpan.FromSeconds(parsed.GetValue(warmUp)),
                    TimeSpan.FromSeconds(parsed.GetValue(seconds)),
                    Console.Error
                );
                var measurements = await bench
                    .RunAsync(
                        parsed.GetRequiredValue(data).FullName,
                        parsed.GetRequiredValue(operations).Values,
                        [.. parsed.GetRequiredValue(through).Values.Select(i => _throughs[i])],
                        parsed.GetRequiredValue(clients).Values,
                        cancellation
                    )
                    .ConfigureAwait(false);
                if (parsed.GetValue(json))
                {
                    Console.WriteLine(Report.ToJson(measurements));
                }
                else
                {
                    Report.PrintTable(ToolConsole.Create(Console.Out), measurements);
                }

                return measurements.Any(one => one.Result.Failed > 0) ? ExitCode.Failure : ExitCode.Success;
            }
        );
        return ToolRunner.InvokeAsync(root, arguments);
    }

    private static Uri? ParseUrl(ArgumentResult result)
    {
        var text = result.Tokens[0].Value;
        if (Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme == Uri.UriSchemeHttp)
        {
            return url;
        }

        result.AddError($"--url must be an address such as http://127.0.0.1:8080, not '{text}'.");
        return null;
    }
}
