using System.Text.Json;
using DistDb.Data;
using DistDb.Tests.Support;
using static DistDb.Tools.ExitCode;

namespace DistDb.Tests.System.Tools;

/// <summary><c>distdb migrate</c> while other things happen.</summary>
public sealed class MigrateFaultTests
{
    [Fact]
    public async Task Nothing_is_applied_twice_after_kills_or_by_two_runs()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--schema-changes", "forward");
        using var shops = new Shops(cluster);
        var names = Enumerable.Range(10, 12).Select(number => $"{number}").ToList();
        await shops.CreateAsync(names);
        shops.Write("0_t.sql", "CREATE TABLE t AS SELECT '' AS files");
        await shops.MigrateAsync(Success);
        foreach (var number in Enumerable.Range(1, 6))
        {
            // Every second file needs an interactive transaction.
            var start = number % 2 == 0 ? "PRAGMA foreign_keys = OFF;" : "";
            shops.Write($"{number}.sql", $"{start} UPDATE t SET files = files || {number}");
        }

        // A blocked database keeps the runs from ending before the kills.
        await using (await BlockAsync(cluster, shops["15"]))
        {
            using var killed = DistDbProcess.Start(cluster.Folder, new Dictionary<string, string>(), [.. shops.Migrate, "--parallel", "2"]);
            await WaitForProgressAsync("10");
            killed.Kill();
        }

        var blocker = await BlockAsync(cluster, shops["21"]);
        Task[] runs = [shops.MigrateAsync(Success, "--parallel", "3"), shops.MigrateAsync(Success, "--parallel", "3")];
        await WaitForProgressAsync("15");
        (await cluster.FindLeaderAsync()).Kill();
        await blocker.DisposeAsync();
        await Task.WhenAll(runs);

        (await shops.QueryAsync("SELECT files FROM t")).Should().Be(string.Join(' ', names.Select(name => $"{name},123456")));

        Task WaitForProgressAsync(string name) =>
            cluster.WaitUntilAsync($"{name} has a file", async () =>
                (await shops.QueryAsync("SELECT 1 FROM t WHERE files <> ''")).Contains($"{name},", StringComparison.Ordinal)
            );
    }

    [Fact]
    public async Task Databases_can_be_dropped_and_created_during_a_run()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        using var shops = new Shops(cluster);
        await shops.CreateAsync("a", "dropped", "replaced");
        shops.Write("1.sql", "CREATE TABLE t (a)");
        await shops.MigrateAsync(Success);
        shops.Write("2.sql", "CREATE TABLE u (a)");

        Task<string> run;
        await using (await BlockAsync(cluster, shops["a"]))
        {
            run = shops.MigrateAsync(Success, "--parallel", "1");
            await WaitForWriteAsync(cluster);
            await shops.DropAsync("dropped");
            await shops.DropAsync("replaced");
            await shops.CreateAsync("new", "replaced");
        }

        (await run).Should().Be("4 databases: 1 dropped, 3 migrated.");
        (await shops.QueryAsync("SELECT group_concat(name, '') FROM sqlite_master WHERE name IN ('t', 'u')"))
            .Should()
            .Be("a,tu new,tu replaced,tu");
    }

    [Fact]
    public async Task A_token_migrates_only_its_databases_and_only_with_the_role_schema()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        using var shops = new Shops(cluster);
        await shops.CreateAsync("a", "dropped", "foreign");
        shops.Write("1.sql", "PRAGMA foreign_keys = OFF; CREATE TABLE t (a)");
        var admin = (await cluster.Master.PostAsync("/tokens/init", "")).Json.GetProperty("token").GetString()!;
        cluster.Master.Authenticate(admin);

        await UseNewTokenAsync("read");
        (await shops.MigrateAsync(Success, "--status")).Should().StartWith("No migration (1 file pending), 2 databases: a, dropped\n");
        (await shops.MigrateAsync(Failure)).Should().StartWith("1.sql").And.Contain("role");

        await UseNewTokenAsync("schema");
        shops.Write("0.sql", "CREATE TABLE s (a)");
        Task<string> run;
        await using (await BlockAsync(cluster, shops["a"], admin))
        {
            run = shops.MigrateAsync(Success, "--parallel", "1");
            await WaitForWriteAsync(cluster);
            await shops.DropAsync("dropped");
        }

        (await run).Should().Be("2 databases: 1 dropped, 1 migrated.");

        async Task UseNewTokenAsync(string role)
        {
            var request = new
            {
                name = role,
                role,
                databases = (string[])[shops["a"], shops["dropped"]],
            };
            var (created, file) = (await cluster.Master.PostAsync("/tokens", JsonSerializer.Serialize(request)), $"{shops.Folder}/{role}");
            await File.WriteAllTextAsync(file, created.Json.GetProperty("token").GetString());
            shops.Options = ["--token-file", file];
        }
    }

    /// <summary>Makes other writes to a database wait until the result is disposed.</summary>
    private static async Task<DistDbConnection> BlockAsync(ProcessCluster cluster, string database, string? token = null)
    {
        var connection = new DistDbConnection($"Servers={cluster.Master.Address};Database={database};Token={token}");
        await connection.OpenAsync();
        await using var command = connection.CreateCommand();
        command.CommandText = "BEGIN IMMEDIATE; SELECT 1";
        await command.ExecuteNonQueryAsync();
        return connection;
    }

    /// <summary>Waits until a run has read all records, and its first write is blocked.</summary>
    private static Task WaitForWriteAsync(ProcessCluster cluster) =>
        cluster.WaitUntilAsync("a migration waits", async () =>
            (await cluster.Master.GetAsync("/activity")).Text is var text
            && (
                text.Contains("INTO distdb_migrations", StringComparison.Ordinal)
                || text.Contains("EXISTS distdb_migrations", StringComparison.Ordinal)
            )
        );
}
