using System.Diagnostics;
using System.Text.Json;
using DistDb.Node.Backups;
using DistDb.Tests.Support;
using DistDb.Tests.System;
using DistDb.Tools;

namespace DistDb.Tests.Harness.Fuzz;

/// <summary>
/// Administers the cluster of a <see cref="TenantFuzzRun"/>. Whatever the hostile tenant does, each task must succeed in time.
/// </summary>
/// <param name="cluster">The cluster.</param>
/// <param name="hostile">That tenant, with its first token.</param>
/// <param name="count">Receives the name of each task.</param>
/// <param name="find">Receives the findings.</param>
internal sealed class TenantOperator(ProcessCluster cluster, Tenant hostile, Action<string> count, Action<string> find)
{
    /// <summary>The nodes' options for backups, relative to the cluster's folder.</summary>
    public const string Settings = "--backup-to backups --backup-every 10s --backup-keep 20";

    /// <summary>Twice the budgets of the largest database, for checking and compacting it.</summary>
    private static readonly TimeSpan _taskMax = TimeSpan.FromSeconds(90);

    private int _round;

    /// <summary>The hostile tenant with its current token.</summary>
    public Tenant Hostile { get; private set; } = hostile;

    /// <summary>Performs each task once.</summary>
    public async Task RunRoundAsync()
    {
        var (backups, name) = (Path.Combine(cluster.Folder, "backups"), Hostile.Database);
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "token"), GuardedCluster.Admin);
        var index = (await cluster.Master.StatusAsync())?.GetProperty("commit_index").GetInt64();
        await cluster.WaitUntilAsync(
            "there is a new backup",
            async () => await BackupSource.ListBackupsAsync(backups, default) is [.., var last] && last.Index >= index,
            _taskMax
        );
        var newest = BackupSource.Find(backups, await BackupSource.ListBackupsAsync(backups, default), default);
        var list = BackupList.Read(newest.Location)!;
        if (list.Databases.Any(database => database is { Gap: not null, Name: not TenantFuzzRun.Divergent }))
        {
            find(list.DescribeGaps()!);
        }

        await RunAsync(["restore", "restored", "--source", name, "--from", newest.Location, "--replace"]);

        var files = Directory.CreateDirectory(Path.Combine(cluster.Folder, "migrations")).FullName;
        await File.WriteAllTextAsync(Path.Combine(files, $"{++_round}.sql"), "CREATE TABLE IF NOT EXISTS migrated (a)");
        if (_round == 1)
        {
            // The tenants have created tables without migrations.
            await MigrateAsync("recorded", "--baseline", "0");
        }

        await MigrateAsync("migrated");

        await RunAsync(["token", "revoke", name]);
        var created = await RunAsync(["token", "create", name, "--role", "schema", "--database", name, "--json"]);
        if (created.ExitCode == ExitCode.Success)
        {
            Hostile = Hostile with { Token = JsonElement.Parse(created.Output).GetProperty("token").GetString()! };
        }

        Task MigrateAsync(string state, params string[] options) =>
            RunAsync(["migrate", files, "--databases", $"{name},second", "--keep-going", "--json", "--timeout", "20", .. options], result =>
                result.Output.Contains($"\"second\",\"state\":\"{state}\"", StringComparison.Ordinal)
            );
    }

    private async Task<ToolResult> RunAsync(string[] arguments, Func<ToolResult, bool>? hasSucceeded = null)
    {
        var watch = Stopwatch.StartNew();
        string[] connection = ["--url", $"{cluster[_round % 3].Address}", "--token-file", Path.Combine(cluster.Folder, "token")];
        var result = await FakeCluster.RunToolAsync([.. arguments, .. connection]);
        if (watch.Elapsed > _taskMax || !(hasSucceeded?.Invoke(result) ?? result.ExitCode == ExitCode.Success))
        {
            find($"the operator's {arguments[0]}, after {watch.Elapsed.TotalSeconds:F0} s: {result.Error} {result.Output}");
        }

        count($"operator's {arguments[0]}");
        return result;
    }
}
