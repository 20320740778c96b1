using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using DistDb.Bench.Applications;
using DistDb.Bench.Costs;
using DistDb.Bench.Provider;
using DistDb.Tools;

namespace DistDb.Bench.Compare;

/// <summary><c>distdb-bench compare</c>: starts DistDb and other systems and measures them alternately.</summary>
internal static class CompareCommand
{
    private static readonly string[] _names = ["dqlite", "etcd", "postgresql", "galera"];

    public static Command Create()
    {
        var peers = OptionLists.Create<int>("--peers", "Systems to compare DistDb with", string.Join(',', _names), text =>
            Array.IndexOf(_names, text) is var i and >= 0 ? i : null
        );
        var clients = OptionLists.Clients("1,16,64,256");
        var seconds = new Option<int>("--seconds") { Description = "Measured time of each load, in seconds", DefaultValueFactory = _ => 5 };
        var warmUp = new Option<int>("--warm-up") { Description = "Warm-up time of each load, in seconds", DefaultValueFactory = _ => 1 };
        var practice = new Option<int>("--practice")
        {
            Description =
                "Warm-up time of each system and operation before the first measurement, in seconds, so that "
                + "JIT-compiled code is fully optimized",
            DefaultValueFactory = _ => 15,
        };
        var rounds = new Option<int>("--rounds")
        {
            Description = "Number of rounds; the results are medians",
            DefaultValueFactory = _ => 3,
        };
        var failOvers = new Option<int>("--failovers") { Description = "Number of failovers to measure", DefaultValueFactory = _ => 5 };
        var election = new Option<int?>("--election-timeout")
        {
            Description = "Shortest election timeout of dqlite and etcd in milliseconds, instead of their defaults; DistDb's is 300",
        };
        string[] workloadNames = [.. ApplicationComparison.All.Select(application => application.Name)];
        var workloads = OptionLists.Create<int>(
            "--workloads",
            "Application workloads to compare with PostgreSQL, instead of single operations",
            string.Join(',', workloadNames),
            text => Array.IndexOf(workloadNames, text) is var i and >= 0 ? i : null
        );
        var roundTrip = new Option<TimeSpan>("--round-trip")
        {
            Description = "Delay of all links, such as 2ms; selects the application workloads",
            CustomParser = ParseMilliseconds,
        };
        var mode = new Option<BeginMode>("--transaction-mode")
        {
            Description = "Mode of DistDb's transactions, except EF Core's; selects the application workloads",
            DefaultValueFactory = _ => BeginMode.Concurrent,
        };
        var bridge = new Option<Placement?>("--bridge")
        {
            Description =
                "Use DistDb.Sqlite, with remote nodes, a follower on this machine, or a follower or the leader in the application",
        };
        string[] caseNames = [.. ProviderCase.All.Select(one => one.Name)];
        var provider = OptionLists.Create<int>(
            "--provider",
            "Compare the .NET provider with Npgsql over direct connections, in these cases; without a value, in all",
            string.Join(',', caseNames),
            text => Array.IndexOf(caseNames, text) is var i and >= 0 ? i : null
        );
        provider.Arity = ArgumentArity.ZeroOrOne;
        var baseline = new Option<FileInfo>("--baseline-executable")
        {
            Description = "Compare the JSON API with that of this build of distdb; compare.sh --baseline [COMMIT] builds one",
        };
        baseline.AcceptExistingOnly();
        string[] costNames = [.. CostCase.All.Select(one => one.Name)];
        var costs = OptionLists.Create<int>(
            "--costs",
            "Compare the cost of writes with 600 tenants with PostgreSQL or the baseline, in these cases; without a value, in all",
            string.Join(',', costNames),
            text => Array.IndexOf(costNames, text) is var i and >= 0 ? i : null
        );
        costs.Arity = ArgumentArity.ZeroOrOne;
        var json = new Option<bool>("--json") { Description = "Print JSON" };
        var command = new Command("compare", "Start three nodes of DistDb and of each other system, and measure them alternately")
        {
            peers,
            clients,
            seconds,
            warmUp,
            practice,
            rounds,
            failOvers,
            election,
            workloads,
            roundTrip,
            mode,
            bridge,
            provider,
            baseline,
            costs,
            json,
        };
        Option[] applicationOptions = [workloads, roundTrip, mode, bridge];
        command.Validators.Add(result =>
        {
            Option[][] comparisons = [applicationOptions, [provider], [baseline, costs], [peers]];
            if (comparisons.Count(options => options.Any(option => result.GetResult(option) is { Implicit: false })) > 1)
            {
                result.AddError("Choose one comparison: --peers, --provider, --costs or --baseline, or the application workloads.");
            }
        });
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var folder = Directory.CreateTempSubdirectory("distdb-compare-");
                try
                {
                    // Some systems run as their own users.
                    folder.UnixFileMode |= UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;
                    var plan = new ComparisonPlan
                    {
                        Clients = parsed.GetRequiredValue(clients).Values,
                        Load = new(TimeSpan.FromSeconds(parsed.GetValue(warmUp)), TimeSpan.FromSeconds(parsed.GetValue(seconds))),
                        Practice = TimeSpan.FromSeconds(parsed.GetValue(practice)),
                        Rounds = parsed.GetValue(rounds),
                        FailOvers = parsed.GetValue(failOvers),
                        ElectionTimeoutMs = parsed.GetValue(election),
                    };
                    if (parsed.GetResult(provider) is { Implicit: false })
                    {
                        ProviderCase[] cases = [.. parsed.GetRequiredValue(provider).Values.Distinct().Select(i => ProviderCase.All[i])];
                        return Print(
                            await new ProviderComparison(cases, plan).RunAsync(Subfolder, cancellation),
                            ProviderComparison.Legend
                        );
                    }

                    if (parsed.GetResult(costs) is { Implicit: false })
                    {
                        CostCase[] cases = [.. parsed.GetRequiredValue(costs).Values.Distinct().Order().Select(i => CostCase.All[i])];
                        var comparison = new CostComparison(cases, plan.Rounds, parsed.GetValue(baseline)?.FullName);
                        (await comparison.RunAsync(Subfolder, cancellation)).Write(Console.Out, isCsv: false);
                        return ExitCode.Success;
                    }

                    if (parsed.GetValue(baseline) is { FullName: var executable })
                    {
                        var comparison = new BaselineComparison(executable, plan);
                        return Print(await comparison.RunAsync(Subfolder, cancellation), BaselineComparison.Legend);
                    }

                    if (applicationOptions.Any(option => parsed.GetResult(option) is { Implicit: false }))
                    {
                        Application[] chosen =
                        [
                            .. parsed.GetRequiredValue(workloads).Values.Distinct().Select(i => ApplicationComparison.All[i]),
                        ];
                        var comparison = new ApplicationComparison(
                            chosen,
                            plan,
                            parsed.GetValue(roundTrip),
                            parsed.GetValue(mode),
                            parsed.GetValue(bridge)
                        );
                        return Print(await comparison.RunAsync(Subfolder, cancellation), ApplicationComparison.Legend);
                    }

                    string[] names = [.. parsed.GetRequiredValue(peers).Values.Select(i => _names[i])];
                    var outcome = await RunAsync(folder.FullName, names, plan, cancellation).ConfigureAwait(false);
                    if (parsed.GetValue(json))
                    {
                        Console.WriteLine(ComparisonReport.ToJson(outcome));
                    }
                    else
                    {
                        ComparisonReport.PrintTable(Console.Out, outcome, "distdb");
                    }

                    return ExitCode.Success;
                }
                finally
                {
                    folder.Delete(recursive: true);
                }

                string Subfolder(string name) => FolderOf(folder.FullName, name);

                int Print(IReadOnlyList<ApplicationSample> samples, string legend)
                {
                    if (parsed.GetValue(json))
                    {
                        Console.WriteLine(ComparisonReport.ToJson(samples));
                    }
                    else
                    {
                        ApplicationReport.PrintTable(Console.Out, samples);
                        Console.WriteLine(legend);
                    }

                    return ExitCode.Success;
                }
            }
        );
        return command;
    }

    private static TimeSpan ParseMilliseconds(ArgumentResult result)
    {
        var text = result.Tokens[0].Value;
        if (
            text is [.. var number, 'm', 's']
            && double.TryParse(number, CultureInfo.InvariantCulture, out var ms)
            && ms is >= 0 and <= 1000
        )
        {
            return TimeSpan.FromMilliseconds(ms);
        }

        result.AddError($"--round-trip must be from 0ms to 1000ms, not '{text}'.");
        return TimeSpan.Zero;
    }

    private static async Task<ComparisonOutcome> RunAsync(
        string folder,
        IReadOnlyList<string> names,
        ComparisonPlan plan,
        CancellationToken cancellation
    )
    {
        var distDb = new DistDbPeer(FolderOf(folder, "distdb"));
        Peer[] others = [.. names.Select(name => Create(name, FolderOf(folder, name), plan))];
        try
        {
            foreach (var peer in others.Prepend(distDb))
            {
                Console.Error.WriteLine($"starting {peer.Name}");
                await peer.StartAsync(cancellation).ConfigureAwait(false);
            }

            return await new Comparison(distDb, others, folder, plan, Console.Error).RunAsync(cancellation).ConfigureAwait(false);
        }
        finally
        {
            foreach (var peer in others.Prepend(distDb))
            {
                await peer.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    private static Peer Create(string name, string folder, ComparisonPlan plan) =>
        name switch
        {
            "dqlite" => new DqlitePeer(folder, plan.ElectionTimeoutMs),
            "etcd" => new EtcdPeer(folder, plan.ElectionTimeoutMs),
            "postgresql" => new PostgresPeer(folder),
            "galera" => new GaleraPeer(folder),
            _ => throw new ArgumentOutOfRangeException(nameof(name), name, null),
        };

    /// <summary>Creates a subfolder in which a system that runs as another user can write.</summary>
    public static string FolderOf(string folder, string name)
    {
        var own = Directory.CreateDirectory(Path.Combine(folder, name));
        own.UnixFileMode = (UnixFileMode)0x1FF;
        return own.FullName;
    }
}
