using System.Data;
using System.Data.Common;
using System.Transactions;
using Dapper;
using DistDb.Data;

namespace DistDb.Tests.System.Data;

/// <summary>Where the provider cannot give the result of Microsoft.Data.Sqlite, it fails instead of giving another one.</summary>
public sealed class SilentDifferenceTests(SharedNode shared) : IClassFixture<SharedNode>
{
    private const string Count = "SELECT count(*) FROM t";

    private const string Family = """
        CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);
        CREATE VIEW v AS SELECT * FROM p; CREATE TRIGGER gone INSTEAD OF DELETE ON v BEGIN DELETE FROM p; END;
        INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)
        """;

    [Theory]
    [InlineData(double.NaN)]
    [InlineData(float.NaN)]
    public async Task NaN_is_refused(object value)
    {
        using var pair = await OpenAsync();
        foreach (var connection in pair.Both)
        {
            var insert = () => connection.Execute("INSERT INTO t VALUES (@value)", new { value });
            insert.Should().Throw<InvalidOperationException>().WithMessage("*NaN*");
        }

        using var table = new DataTable { Columns = { { "a", value.GetType() } }, Rows = { value } };
        using var copy = new DistDbBulkCopy(pair.Ours) { DestinationTableName = "t" };
        copy.Invoking(c => c.WriteToServer(table)).Should().Throw<InvalidOperationException>().WithMessage("*NaN*");
        pair.Ours.ExecuteScalar(Count).Should().Be(0L);
    }

    [Theory]
    [InlineData("SELECT 1; INSERT INTO t VALUES (1), (2)", 2)]
    [InlineData("INSERT INTO t VALUES (1); SELECT 1; SELECT 2; UPDATE t SET a = 2; DELETE FROM t", 3)]
    [InlineData("SELECT 1; SELECT 2", -1)]
    public async Task Closed_reader_counts_the_rows_of_all_statements(string sql, int count)
    {
        using var pair = await OpenAsync();

        var counts = pair.Each(connection =>
        {
            using var command = CreateCommand(connection, sql);
            using var reader = command.ExecuteReader();
            reader.Close();
            return reader.RecordsAffected;
        });

        counts.Should().Be((count, count));
    }

    [Fact]
    public async Task Reader_ends_with_its_connection()
    {
        using var pair = await OpenAsync();
        foreach (var connection in pair.Both)
        {
            using var command = CreateCommand(connection, "SELECT 1 UNION ALL SELECT 2; INSERT INTO t VALUES (1)");
            var reader = command.ExecuteReader();
            reader.Read().Should().BeTrue();

            connection.Close();
            connection.Open();

            (reader.IsClosed, reader.RecordsAffected).Should().Be((true, 1), "it belongs to a {0}", connection);
            reader.Invoking(r => r.Read()).Should().Throw<InvalidOperationException>();
            reader.Dispose();
        }
    }

    [Fact]
    public async Task Nothing_runs_in_a_TransactionScope()
    {
        const string Insert = "INSERT INTO t VALUES (1)";
        using var pair = await OpenAsync();
        using var batch = pair.Ours.CreateBatch();
        batch.BatchCommands.Add(new DistDbBatchCommand { CommandText = Insert });
        using var table = new DataTable { Columns = { "a" }, Rows = { "1" } };
        using var copy = new DistDbBulkCopy(pair.Ours) { DestinationTableName = "t" };
        Func<Task>[] writes =
        [
            () => pair.Ours.ExecuteAsync(Insert),
            () => batch.ExecuteNonQueryAsync(),
            () => copy.WriteToServerAsync(table),
        ];

        using (new TransactionScope(TransactionScopeAsyncFlowOption.Enabled))
        {
            foreach (var write in writes)
            {
                await write.Should().ThrowAsync<InvalidOperationException>().WithMessage("*TransactionScope*BeginTransaction*");
            }

            using var suppressed = new TransactionScope(TransactionScopeOption.Suppress, TransactionScopeAsyncFlowOption.Enabled);
            pair.Ours.ExecuteScalar(Count).Should().Be(0L);
        }

        using (new TransactionScope())
        {
            pair.Ours.Invoking(c => c.Execute(Insert)).Should().Throw<InvalidOperationException>().WithMessage("*TransactionScope*");
        }
    }

    [Theory]
    [InlineData("DELETE FROM p", "|")]
    [InlineData("DELETE FROM p", ";")]
    [InlineData("INSERT INTO t VALUES (1); DELETE FROM \"P\"", "|")]
    [InlineData("DELETE FROM v", "|")]
    public async Task Foreign_keys_that_are_turned_on_again_in_a_transaction_are_not_ignored(string write, string separator)
    {
        using var pair = await OpenAsync();
        pair.Each(connection => connection.Execute(Family));
        var commands = $"BEGIN|PRAGMA foreign_keys = OFF|PRAGMA foreign_keys = ON|{write}|COMMIT".Replace("|", separator).Split('|');
        var run = (DbConnection connection) => Array.ForEach(commands, sql => connection.Execute($"{sql};"));
        run(pair.Theirs);
        pair.Theirs.ExecuteScalar("SELECT count(*) FROM c").Should().Be(0L);

        pair.Ours.Invoking(run).Should().Throw<DistDbException>().WithMessage("*foreign_keys = OFF*not executed*");

        // Tools for migrations record their progress in the same transaction.
        pair.Ours.Execute("INSERT INTO t VALUES (1); DELETE FROM t; COMMIT");
        pair.Ours.ExecuteScalar("SELECT count(*) FROM p JOIN c").Should().Be(1L);
        pair.Ours.ExecuteScalar($"BEGIN; {write}; COMMIT; SELECT count(*) FROM c").Should().Be(0L);
    }

    [Fact]
    public async Task Total_changes_is_refused_before_its_command_has_an_effect()
    {
        using var pair = await OpenAsync();
        pair.Each(connection => connection.Execute(Family));
        const string Sql = "DELETE FROM p; SELECT total_changes()";
        pair.Theirs.ExecuteScalar(Sql).Should().Be(4L);

        pair.Ours.Invoking(c => c.ExecuteScalar(Sql)).Should().Throw<DistDbException>().WithMessage("total_changes()*");

        pair.Ours.ExecuteScalar("SELECT count(*) FROM c").Should().Be(1L);
    }

    private static DbCommand CreateCommand(DbConnection connection, string sql)
    {
        var command = connection.CreateCommand();
        command.CommandText = sql;
        return command;
    }

    private async Task<ProviderPair> OpenAsync()
    {
        var pair = await ProviderPair.OpenAsync(shared.Cluster, $"silent_{Guid.NewGuid():N}");
        pair.Each(connection => connection.Execute("CREATE TABLE t (a)"));
        return pair;
    }
}
