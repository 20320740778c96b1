using DistDb.Node.Cluster;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Scenarios.Database;

/// <summary>
/// Internal statements that fail although the disk works. The client's write is not blamed, no entry is skipped, and a node with modified
/// internal tables is repaired.
/// </summary>
public sealed class InternalTableTests
{
    private const string Failing = "BEGIN SELECT abs(-9223372036854775807 - 1); END";

    /// <param name="victim">The node with the modified file; node 0 is the leader.</param>
    /// <param name="change">The modification.</param>
    /// <param name="database">The modified database.</param>
    [ScenarioTheory]
    [InlineData(0, $"CREATE TRIGGER bad BEFORE INSERT ON _distdb_requests {Failing}", "main")]
    [InlineData(2, $"CREATE TRIGGER bad BEFORE INSERT ON _distdb_requests {Failing}", "main")]
    [InlineData(0, $"CREATE TRIGGER bad BEFORE UPDATE OF applied_index ON _distdb_state {Failing}", "main")]
    [InlineData(2, "CREATE TRIGGER bad BEFORE UPDATE OF pin ON _distdb_state BEGIN SELECT RAISE(ABORT, 'no'); END", "main")]
    [InlineData(0, $"CREATE TRIGGER bad BEFORE INSERT ON queries {Failing}", "history_query")]
    [InlineData(2, $"CREATE TRIGGER bad BEFORE INSERT ON queries {Failing}", "history_query")]
    [InlineData(2, "ALTER TABLE _distdb_requests RENAME COLUMN results TO other", "main")]
    public async Task Damaged_internal_tables_are_repaired_without_affecting_clients(int victim, string change, string database)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await InsertAsync(cluster, 0, "before");
        await cluster.SettleAsync();
        await cluster.CrashAsync(victim);
        cluster.Tamper(victim, change, database);
        await cluster.StartAsync(victim);
        if (victim == 0 && cluster[0].Monitor.View.Repair is null)
        {
            await cluster.ElectAsync(0);
        }

        await InsertAsync(cluster, 1, "during");
        await cluster.UntilAsync(
            () => cluster.QuarantineFiles(victim).Length > 0 && cluster[victim].Monitor.View.Repair is null,
            "the bad file is put aside and replaced"
        );
        await Wait.ForAsync(() => cluster.Messages.Should().Contain(m => m.Contains("does not have the definition that DistDb gives it")));
        await InsertAsync(cluster, victim, "after");
        await cluster.CheckAsync();
    }

    [Fact]
    public void Errors_with_intact_internal_tables_are_reported_as_bugs()
    {
        using var database = new TestDatabase();
        using var connection = Connection.OpenReader(database.Path);
        var failed = FluentActions
            .Invoking(() => connection.RunInternal("SELECT a FROM nowhere"))
            .Should()
            .Throw<StorageFailedException>()
            .Which;
        failed.IsDamage.Should().BeFalse("a defect of all nodes must not make all of them put their files aside");
        failed.Message.Should().Contain("no such table: nowhere").And.Contain("This is a bug in DistDb");
    }

    private static async Task InsertAsync(ScenarioCluster cluster, int node, string token)
    {
        for (var i = 0; i < 3; i++)
        {
            // The idempotency key and the client address make the write use the internal tables and the query history.
            (await cluster.InsertAsync(node, $"{token}{i}", id: $"{token}{i}")).Should().BeOfType<WriteResult.Done>();
        }
    }
}
