using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Scenarios.Master;

/// <summary>Imports of files that are larger than the log's tail.</summary>
public sealed class ImportTests : IDisposable
{
    private readonly DirectoryInfo _files = Directory.CreateTempSubdirectory("distdb-import-");

    public void Dispose() => _files.Delete(recursive: true);

    [Scenario]
    public async Task Backup_knows_where_an_upload_in_progress_has_begun()
    {
        await using var cluster = await TenantCluster.StartAsync(size: 1);
        using var before = (await cluster[0].Backups.PinAsync(null, isStrong: true, default)).Snapshot!;
        var staging = new CreateDatabaseOperation(DatabaseName.StagingOf(Guid.AllBitsSet, isCopy: true), IfNotExists: true);
        var begun = (WriteResult.Done)await cluster[0].Writes.SubmitAsync(staging, Caller.Node, default);
        await TenantCluster.WriteAsync(cluster, 0, "a");

        using var during = (await cluster[0].Backups.PinAsync(null, isStrong: true, default)).Snapshot!;

        (before.UploadIndex, during.UploadIndex).Should().Be((null, begun.Index.Value - 1));
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Large_import_truncates_the_log_and_reaches_a_follower_that_crashes_during_it()
    {
        const int RowBytes = 100_000;
        var path = Path.Combine(_files.FullName, "file.db");
        using (var connection = PlainSqlite.Open(path))
        {
            PlainSqlite.Run(
                connection,
                $"CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i * {RowBytes} < "
                    + $"{LogOptions.CheckpointBytes * 5 / 4}) SELECT randomblob({RowBytes}) AS a FROM n"
            );
        }

        ImportedFile.Prepare(path, foreignKeys: true, SqliteExtensions.None, [], default).Should().BeNull();
        var wanted = Sample(path);
        var options = ScenarioCluster.Options with { Log = ScenarioCluster.Options.Log with { TailBytesMax = 8 << 20 } };
        await using var cluster = await ScenarioCluster.StartAsync(options: _ => options);

        var import = cluster[0]
            .Loader.LoadAsync(path, "imported", replaces: false, foreignKeys: true, new("127.0.0.1", null), asOf: null, default);
        await cluster.UntilAsync(
            () => import.IsCompleted || cluster[2].Monitor.MeasureStorage().LogEntryBytes > 8 << 20,
            "node 2 has some pieces"
        );
        await cluster.CrashAsync(2);
        await cluster.StartAsync(2);

        (await import).Should().BeOfType<WriteResult.Done>();
        File.Exists(path).Should().BeFalse();
        await cluster.UntilAsync(
            () => cluster[0].Monitor.View.FirstLogIndex.Value > 1,
            "the log is truncated after far fewer than 1,000 entries"
        );
        await cluster.CheckAsync();
        for (var node = 0; node < cluster.Size; node++)
        {
            Sample(DatabaseFile.PathIn(cluster.FolderOf(node).DatabasesPath, "imported")).Should().Equal(wanted);
        }
    }

    /// <summary>The end of each row, which SQLite reaches through all of its pages.</summary>
    private static List<string> Sample(string path)
    {
        using var connection = PlainSqlite.Open(path, SqliteOpenMode.ReadOnly);
        return PlainSqlite.Texts(connection, "SELECT hex(substr(a, -8)) FROM t");
    }
}
