using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Scenarios.Database;

/// <summary>The pieces of an import of rows, between their replication and the write that inserts them.</summary>
public sealed class StagedRowsTests
{
    private static readonly ImportPart _first = new(ImportStep.Stage, new(1, 0, 0, new byte[8]), Guid.AllBitsSet, 0, 1, BatchRows: 2);
    private static readonly ImportPart _insert = _first with { Step = ImportStep.Insert, Number = 1 };

    [Scenario]
    public async Task Pieces_survive_a_restart_of_all_nodes_and_are_inserted_once()
    {
        await using var cluster = await StartAsync();
        await SendAsync(cluster, _first, 1, 2, 3);
        await TenantCluster.StopAllAsync(cluster, _ => { });
        await TenantCluster.StartAllAsync(cluster);

        (await SendAsync(cluster, _insert, 4)).Should().BeOfType<WriteResult.Done>();

        (await TenantCluster.ValuesAsync(cluster, 1, "SELECT v FROM imported")).Should().Equal(1, 2, 3, 4);
        (await SendAsync(cluster, _insert, 4)).Should().BeOfType<WriteResult.NotDone>();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_retry_replaces_the_pieces_of_the_earlier_attempt()
    {
        await using var cluster = await StartAsync();
        await SendAsync(cluster, _first, 1);

        await SendAsync(cluster, _first with { Attempt = Guid.Empty }, 2);

        (await SendAsync(cluster, _insert, 3)).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain("are gone");
        await SendAsync(cluster, _insert with { Attempt = Guid.Empty }, 3);
        (await TenantCluster.ValuesAsync(cluster, 1, "SELECT v FROM imported")).Should().Equal(2, 3);
    }

    [Scenario]
    public async Task A_backup_keeps_the_pieces_for_a_replay_and_a_restore_drops_them()
    {
        await using var cluster = await StartAsync();
        await SendAsync(cluster, _first, 1);
        var folder = Directory.CreateTempSubdirectory("distdb-pieces-");
        try
        {
            await cluster[1].Backups.BackUpAsync("b", isStrong: true, folder.FullName, default);
            using var backup = PlainSqlite.Open(DatabaseFile.PathIn(folder.FullName, "b"), SqliteOpenMode.ReadOnly);
            PlainSqlite.Texts(backup, "SELECT '' FROM _distdb_pieces").Should().ContainSingle();
        }
        finally
        {
            folder.Delete(recursive: true);
        }

        await TenantCluster.RestoreAsync(cluster, "b", "b");

        (await SendAsync(cluster, _insert, 2)).Should().BeOfType<WriteResult.NotDone>();
        await cluster.CheckAsync();
    }

    private static async Task<ScenarioCluster> StartAsync()
    {
        var cluster = await TenantCluster.StartAsync();
        await TenantCluster.DoAsync(cluster, 0, "b", "CREATE TABLE imported (v)");
        return cluster;
    }

    private static Task<WriteResult> SendAsync(ScenarioCluster cluster, ImportPart part, params long[] values)
    {
        var rows = new WireWriter();
        Array.ForEach(values, value => rows.WriteValue(SqlValue.From(value)));
        var isInsert = part.Step == ImportStep.Insert;
        var statement = part.ToStatement(isInsert ? "INSERT INTO imported (v) VALUES (?)" : "", rows.ToArray());
        var write = new WriteCommand
        {
            Database = "b",
            Statements = [statement],
            IsTransaction = isInsert,
            Client = "127.0.0.1",
        };
        return cluster[1].Writes.WriteAsync(write, TimeSpan.FromSeconds(10), memory: null, default);
    }
}
