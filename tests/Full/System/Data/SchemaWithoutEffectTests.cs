using Dapper;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Node.Commands;
using DistDb.Tests.Support;
using DistDb.Tests.System.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace DistDb.Tests.System.Data;

/// <summary>A start that changes no schema needs neither the master nor the role schema.</summary>
public sealed class SchemaWithoutEffectTests(GuardedCluster guarded) : IClassFixture<GuardedCluster>
{
    private const string Start = """
        CREATE TABLE IF NOT EXISTS main."Items" (id INTEGER PRIMARY KEY); INSERT OR IGNORE INTO items VALUES (1);
        create unique index if not exists [i] on items (id); CREATE VIEW IF NOT EXISTS v AS SELECT 1; DROP TABLE IF EXISTS old;
        CREATE TRIGGER IF NOT EXISTS g AFTER DELETE ON items BEGIN SELECT 1; END; CREATE VIRTUAL TABLE IF NOT EXISTS f USING fts5(a);
        PRAGMA user_version = 4; SELECT 'started'
        """;

    [Fact]
    public Task Role_write_can_start_but_change_nothing() =>
        WithinOneTermAsync(async _ =>
        {
            await using var admin = await OpenAsync(TokenRole.Admin);
            await using var writer = await OpenAsync(TokenRole.Write);
            await admin.ExecuteAsync(Start);

            RequireStart(writer);

            foreach (
                var sql in (string[])
                    [
                        "DROP VIEW IF EXISTS V",
                        "CREATE TRIGGER IF NOT EXISTS items AFTER DELETE ON t BEGIN SELECT 1; END",
                        "PRAGMA user_version = 5",
                    ]
            )
            {
                writer.Invoking(c => c.Execute(sql)).Should().Throw<DistDbException>(sql).Which.Code.Should().Be("forbidden");
            }
        });

    [Theory]
    [InlineData("CREATE TABLE IF NOT EXISTS t (a,, b)", "*syntax error*")]
    [InlineData("DROP VIEW IF EXISTS t", "use DROP TABLE*")]
    [InlineData("DROP TABLE IF EXISTS _distdb_state", "*reserved*")]
    [InlineData("CREATE TABLE IF NOT EXISTS n (a); DROP TABLE IF EXISTS n; SELECT * FROM n", "no such table*")]
    [InlineData("BEGIN; CREATE TEMP TABLE n (a); SAVEPOINT s; DROP TABLE IF EXISTS n; SELECT * FROM n", "no such table*")]
    public Task Other_statements_are_executed(string sql, string error) =>
        WithinOneTermAsync(async _ =>
        {
            await using var admin = await OpenAsync(TokenRole.Admin);

            admin.Invoking(c => c.Execute(sql)).Should().Throw<DistDbException>().WithMessage(error);
        });

    [Fact]
    [Trait("Suite", "large")]
    public async Task Applications_start_while_the_master_is_down()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--slow-elections");
        using var file = new ReplicatedFile(cluster.Nodes, database: "main");
        var options = new DbContextOptionsBuilder().UseSqlite($"Data Source={file.Path}");

        // Like an application that is up to date, this one has no migration to apply.
        using var context = new DbContext(options.ConfigureWarnings(one => one.Ignore(RelationalEventId.MigrationsNotFound)).Options);
        file.Run(Start);
        await context.Database.MigrateAsync();
        cluster.Master.Kill();
        file.Run("DELETE FROM items");

        await context.Database.MigrateAsync();

        file.Run("SELECT count(*) FROM __EFMigrationsLock").Should().Be(0);
        using var bridged = file.Open();
        RequireStart(bridged);
        var transport = new RecordingTransport();
        await using var local = await transport.CreateSource($"{file.ConnectionString};Consistency=Local").OpenConnectionAsync();
        await local.ExecuteAsync("DROP TABLE IF EXISTS old");
        transport.Take().Should().OnlyContain(sent => sent.Call.Kind == CallKind.Query && sent.Call.Has(CallOptions.Strong));
        RequireStart(local);
        (await cluster[1].ExecAsync("CREATE TABLE IF NOT EXISTS items (id)")).Code.Should().Be("not_master");
    }

    private static void RequireStart(global::System.Data.IDbConnection connection)
    {
        foreach (var sql in (string[])[Start, $"BEGIN; {Start}; COMMIT", $"BEGIN IMMEDIATE; DELETE FROM items; {Start}; COMMIT"])
        {
            connection.ExecuteScalar(sql).Should().Be("started");
        }
    }

    private ValueTask<DistDbConnection> OpenAsync(TokenRole role) =>
        new DistDbDataSource(
            $"Servers={guarded.Cluster[1].Address};Token={guarded.Clients.First(client => client.Role == role).Token}"
        ).OpenConnectionAsync();

    private Task WithinOneTermAsync(Func<int, Task> work)
    {
        guarded.Cluster.Nodes.ToList().ForEach(node => node.Authenticate(GuardedCluster.Admin));
        return guarded.Cluster.WithinOneTermAsync(work);
    }
}
