using System.Text.Json;
using System.Text.RegularExpressions;
using DistDb.Node.Api.Status;
using DistDb.Node.Backups;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Backups;

/// <summary>
/// The rules in <c>docs/prometheus-alerts.yml</c> fire for real failures, and not otherwise. Each test scrapes real nodes, and lets
/// <c>promtool</c> evaluate the rules as if the metrics had stayed the same for twenty minutes.
/// </summary>
public sealed partial class AlertTests
{
    /// <summary>The alerts that fire, without those that depend on the machine which runs the test.</summary>
    private const string Firing =
        """group by (alertname, code) (ALERTS{alertstate="firing",code!~"disk_low|disk_slow|secrets_readable"})""";

    private static readonly string _rules = Repository.PathOf("docs/prometheus-alerts.yml");

    [Fact]
    [Trait("Suite", "large")]
    public async Task Healthy_cluster_has_no_alert_but_a_dead_node_and_a_lost_quorum_have()
    {
        await using var place = new BackupPlace { Interval = "10s" };
        await using var cluster = BackedUpCluster.Create(place, nodeCount: 2);
        await cluster.StartAsync();
        await cluster.Processes.WaitUntilAsync("the replicas were compared", cluster.Master.HasVerifiedAsync);
        await cluster.Processes.WaitUntilAsync("the master has seen a backup", async () =>
            (await cluster.StatusAsync()).GetProperty("newest_backup_at").ValueKind == JsonValueKind.String
        );

        await ShouldFireAsync(cluster.Processes, []);
        var names = (await ScrapeAsync(cluster.Master)).Select(sample => sample.Name).ToHashSet();
        var used = MetricNames().Matches(await File.ReadAllTextAsync(_rules)).Select(name => name.Value);
        names.Should().Contain(used.Except(["distdb_alarm"]), "only that metric exists only while its alert fires");

        cluster.Processes[2].Kill();
        await ShouldFireAsync(cluster.Processes, ["DistDbNodeDown", "node_unavailable"]);

        cluster.Processes[1].Kill();
        await ShouldFireAsync(cluster.Processes, ["DistDbNodeDown", "node_unavailable", "no_majority"]);
    }

    [Fact]
    public async Task Target_that_has_never_worked_has_alerts()
    {
        await using var place = new BackupPlace();
        await using var cluster = BackedUpCluster.Create(place);

        // A node refuses to start if its target is a file, but not if the parent of the target is one.
        Directory.Delete(place.Folder);
        await File.WriteAllTextAsync(place.Folder, "not a folder");
        try
        {
            await cluster.StartAsync();
            await ShouldFireAsync(cluster.Processes, ["archive_failing", "backup_failing"]);
        }
        finally
        {
            File.Delete(place.Folder);
            Directory.CreateDirectory(place.Folder);
        }
    }

    [Fact]
    public async Task Damaged_object_and_a_second_writer_have_alerts()
    {
        await using var place = new BackupPlace { Interval = "3s" };
        await using var cluster = BackedUpCluster.Create(place);
        await using var other = BackedUpCluster.Create(place);
        await cluster.StartAsync();
        var list = BackupList.Read(BackupSource.LocationIn(place.Backups, await cluster.WaitUntilBackedUpAsync()))!;

        await place.DamageAsync($"backups/{list.Databases[0].Object!.Name}", content => content[..100]);
        await other.StartAsync();

        await ShouldFireAsync(cluster.Processes, ["backup_damaged", "backup_target_shared"]);
    }

    [Fact]
    public async Task Alarm_is_explained_by_doctor_and_an_alert_and_ends_with_the_advised_command()
    {
        await using var place = new BackupPlace();
        var extensions = Directory.CreateDirectory(Path.Combine(place.Folder, "extensions")).FullName;
        await TestExtension.CompileAsync(extensions);
        Dictionary<string, string> other = new() { [TestExtension.OtherMachine] = "1" };
        string[] settings = ["--extensions", extensions, "--backup-to", place.Backups, "--backup-every", "1h"];
        await using var cluster = ProcessCluster.Create(1, _ => settings, id => id == 1 ? other : []);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await cluster.WaitUntilAsync("there is a backup", async () =>
            await BackupSource.ListBackupsAsync(place.Backups, default) is [_, ..]
        );

        // A node that has lost the race for the first backup can take minutes to see it. After a restart, both know of it.
        foreach (var node in cluster.Nodes)
        {
            (await node.StopAsync()).Should().Be(0);
        }

        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);

        await cluster.Master.ExecAsync("INSERT INTO t VALUES (steady())");

        await cluster.WaitUntilAsync("the metric names the database and the statement", async () =>
            (await ScrapeAsync(cluster.Master)).Any(s =>
                s.Name == "distdb_alarm" && s.Labels.Contains("main") && s.Labels.Contains("steady()")
            )
        );
        await ShouldFireAsync(cluster, ["DistDbAlarm", "DistDbReplicasDiffer", "node_repairing", "replicas_differ"]);
        var url = $"--url {cluster.Master.Address}";
        var (exitCode, report) = await BashCommand.RunAsync(cluster.Folder, $"COLUMNS=1000 distdb doctor {url}");
        exitCode.Should().Be(1, report);
        report.Should().Contain("INSERT INTO t VALUES (steady())");
        (await BashCommand.RunAsync(cluster.Folder, $"distdb show-all {url}")).Output.Should().Contain("42").And.Contain("43");

        var index = (await cluster.Master.StatusAsync())!.Value.GetProperty("commit_index").GetInt64();
        (exitCode, report) = await BashCommand.RunAsync(cluster.Folder, $"{AdvisedCommand().Match(report).Value} {url}");

        exitCode.Should().Be(0, report);
        await cluster.WaitUntilAsync("writes work again", async () => (await cluster.Master.ExecAsync("INSERT INTO t VALUES (1)")).IsOk);
        await cluster.WaitUntilAsync("the choice has started a backup", async () =>
            await BackupSource.ListBackupsAsync(place.Backups, default) is [.., var last] && last.Index > index
        );
        await cluster.ConvergeAsync();
    }

    /// <summary>Waits until exactly these alerts fire for the master, or for a dead node. A problem is given by its code.</summary>
    private static Task ShouldFireAsync(ProcessCluster cluster, string[] alerts) =>
        Wait.ForAsync(async () =>
        {
            var up = cluster.Nodes.Select(node => new Sample("up", $"instance=\"{node.Id}\"", node.IsRunning ? "1" : "0"));
            var samples = (await ScrapeAsync(cluster.Master)).Concat(up);
            var test = new
            {
                rule_files = new[] { _rules },
                tests = new[]
                {
                    new
                    {
                        interval = "1m",
                        input_series = samples.Select(sample => new
                        {
                            series = $"{sample.Name}{{job=\"distdb\",{sample.Labels}}}",
                            values = string.Join(' ', Enumerable.Repeat(sample.Value, 21)),
                        }),
                        promql_expr_test = new[]
                        {
                            new
                            {
                                expr = Firing,
                                eval_time = "20m",
                                exp_samples = alerts.Select(alert => new { labels = LabelsOf(alert), value = 1 }),
                            },
                        },
                    },
                },
            };

            // JSON is also YAML.
            await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "test.yml"), JsonSerializer.Serialize(test));
            var (exitCode, output) = await BashCommand.RunAsync(cluster.Folder, $"{Prerequisites.Program("promtool")} test rules test.yml");
            exitCode.Should().Be(0, output);
        });

    private static string LabelsOf(string alert) =>
        ProblemDefinition.All.FirstOrDefault(problem => problem.Code == alert) is { Severity: var severity }
            ? $"{{alertname=\"{(severity == Severity.Critical ? "DistDbCriticalProblem" : "DistDbProblem")}\", code=\"{alert}\"}}"
            : $"{{alertname=\"{alert}\"}}";

    private static async Task<List<Sample>> ScrapeAsync(ProcessNode node) =>
        [
            .. Samples()
                .Matches((await node.GetAsync("/metrics")).Text)
                .Select(line => new Sample(line.Groups["name"].Value, line.Groups["labels"].Value, line.Groups["value"].Value)),
        ];

    [GeneratedRegex(@"^(?<name>distdb_\w+)(\{(?<labels>.*)\})? (?<value>\S+)$", RegexOptions.Multiline)]
    private static partial Regex Samples();

    [GeneratedRegex(@"distdb verify --keep \d --database main")]
    private static partial Regex AdvisedCommand();

    [GeneratedRegex(@"\bdistdb_\w+")]
    private static partial Regex MetricNames();

    private sealed record Sample(string Name, string Labels, string Value);
}
