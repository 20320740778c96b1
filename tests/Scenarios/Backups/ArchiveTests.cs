using DistDb.Data.Core;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Backups;

/// <summary>The archive of a node's log.</summary>
public sealed class ArchiveTests : IDisposable
{
    private readonly DirectoryInfo _place = Directory.CreateTempSubdirectory("distdb-archive-");

    private string Folder => Path.Combine(_place.FullName, "archive");

    public void Dispose() => _place.Delete(recursive: true);

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_log_is_archived_before_compaction_and_can_restore_a_database()
    {
        File.WriteAllText(Folder, "a file in the folder's place");
        await using var cluster = await ScenarioCluster.StartAsync(
            _ => ScenarioCluster.Options with { Log = ScenarioCluster.Options.Log with { TailEntriesMax = 10 } },
            archives: OnNode1
        );
        await InsertAsync(cluster, "first", 30);
        await cluster.UntilAsync(() => cluster[2].Monitor.View.FirstLogIndex.Value > 1, "a node without an archive cuts its log");
        await cluster.UntilAsync(
            () =>
                cluster.Messages.Any(m =>
                    m.Contains("archive", StringComparison.Ordinal) && m.Contains("cannot be written", StringComparison.Ordinal)
                ),
            "it is said"
        );
        cluster[1].Monitor.View.FirstLogIndex.Value.Should().Be(1);
        cluster[1].Monitor.View.ArchivedIndex!.Value.Value.Should().Be(0);
        var (backups, failure) = await cluster[1].Backups.BackUpAsync("main", isStrong: true, _place.FullName, default);
        failure.Should().BeNull();

        File.Delete(Folder);
        await InsertAsync(cluster, "second", 15);
        var point = cluster[0].Position.Acknowledged;
        await InsertAsync(cluster, "third", 15);
        await cluster.UntilAsync(() => cluster[1].Monitor.View.ArchivedIndex >= point, "it is archived now");
        await cluster.CrashAsync(1);
        await cluster.StartAsync(1);
        await InsertAsync(cluster, "fourth", 30);
        await cluster.UntilAsync(
            () => cluster[1].Monitor.View.ArchivedIndex >= cluster[0].Position.Acknowledged,
            "it goes on after a restart"
        );
        for (var more = 0; cluster[1].Monitor.View.FirstLogIndex.Value == 1; more++)
        {
            more.Should().BeLessThan(20, "the log is cut behind what is archived");
            await InsertAsync(cluster, $"more-{more}", 15);
        }

        var source = DatabaseFile.PathIn(_place.FullName, "main");
        (await TokensAsync(PointInTimeTarget.At(point.Value))).Should().Be(45);
        (await TokensAsync(PointInTimeTarget.At(backups[0].Index))).Should().Be(30);
        (await TokensAsync(PointInTimeTarget.Last)).Should().BeGreaterThanOrEqualTo(90);
        await cluster.CheckAsync();

        async Task<long> TokensAsync(PointInTimeTarget target)
        {
            var path = Path.Combine(_place.FullName, $"{Guid.NewGuid():n}.db");
            PointInTime.Rebuild(source, [Folder], target, path, SqliteExtensions.None, null, null, default);
            using var pool = new ReadPool(path, new());
            var outcome = await pool.QueryAsync(ScenarioCluster.Sql("SELECT count(*) FROM w"), new(TimeSpan.FromMinutes(1)), default);
            return outcome.Should().BeOfType<ReadOutcome.RowsRead>().Subject.Rows.Rows[0][0].Integer;
        }
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_restore_passes_a_repair_but_not_an_operators_choice(bool isChosen)
    {
        await using var cluster = await ScenarioCluster.StartAsync(archives: OnNode1);
        await TenantCluster.CreateAsync(cluster, "a");
        await cluster[1].Backups.BackUpAsync("a", isStrong: true, _place.FullName, default);
        await cluster.SettleAsync();
        await cluster.StopAsync(2);
        cluster.Tamper(2, "UPDATE t SET n = 81", "a");
        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        await (isChosen ? TenantCluster.KeepAsync(cluster, 2, "a") : TenantCluster.WriteAsync(cluster, 0, "a"));
        await TenantCluster.RequireHealedAsync(cluster, "a", isChosen ? 81 : 1);
        var last = cluster[1].Monitor.View.LastLogIndex;
        await cluster.UntilAsync(() => cluster[1].Monitor.View.ArchivedIndex >= last, "the verdict is archived");
        var (backup, path) = (DatabaseFile.PathIn(_place.FullName, "a"), DatabaseFile.PathIn(_place.FullName, "restored"));

        var restore = () => PointInTime.Rebuild(backup, [Folder], PointInTimeTarget.Last, path, SqliteExtensions.None, null, null, default);

        if (isChosen)
        {
            restore.Should().Throw<PointInTimeException>().WithMessage("*an operator chose*a later backup*");
            return;
        }

        restore();
        using var restored = PlainSqlite.Open(path);
        PlainSqlite.Texts(restored, "SELECT CAST(n AS TEXT) FROM t").Should().Equal("1");
    }

    /// <summary>The tenant's database either grows, or only its log does. It writes in bursts, so the archive lags far behind.</summary>
    [ScenarioTheory]
    [InlineData("INSERT INTO t VALUES (?)", 100_000, 0)]
    [InlineData("INSERT INTO t VALUES (?)", 100_000, 8_000_000)]
    [InlineData("UPDATE t SET n = length(?)", 500_000, 0)]
    [InlineData("UPDATE t SET n = length(?)", 500_000, 8_000_000)]
    [InlineData("UPDATE t SET n = length(?)", 500_000, 20_000_000)]
    public async Task A_tenant_that_fills_the_disk_never_keeps_its_neighbour_from_writing(string sql, int bytes, int neighbourBytes)
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        await TenantCluster.CreateAsync(cluster, "hostile");
        for (var written = 0; written < neighbourBytes; written += 1_000_000)
        {
            await TenantCluster.DoAsync(cluster, 0, "main", "INSERT INTO w(token) VALUES (hex(zeroblob(500000)))");
        }

        var shared = Path.Combine(cluster.FolderOf(0).Path, "shared");
        cluster.Machines[0].Archive = new(Path.Combine(shared, "log"), LogArchiveOptions.DefaultInterval) { BackupFolder = shared };
        await TenantCluster.StopAllAsync(cluster, node => cluster.Machines[node].Disk.CapacityBytes = 96 << 20);
        await TenantCluster.StartAllAsync(cluster);
        var statement = ScenarioCluster.Sql(sql, SqlValue.From(new string('x', bytes)));

        // The tenant continues after its first refusals, while the archive catches up and is measured again.
        for (var refusedCount = 0; refusedCount < 50; )
        {
            if (await cluster[0].WriteAsync("hostile", [statement], false, null, default) is WriteResult.NotDone refused)
            {
                refused.Failure.Code.Should().Be(FailureCode.DiskFull);
                refusedCount++;
                await Task.Delay(TimeSpan.FromMilliseconds(100), cluster.Time);
            }

            var neighbour = await cluster[0]
                .WriteAsync("main", [ScenarioCluster.Sql("INSERT INTO w VALUES ('a', NULL)")], false, null, default);
            (neighbour as WriteResult.NotDone)?.Failure.Detail.Should().BeNull($"the tenant was refused {refusedCount} times");
        }
    }

    private LogArchiveOptions? OnNode1(int node) => node == 1 ? new(Folder, TimeSpan.FromMilliseconds(100)) : null;

    private static async Task InsertAsync(ScenarioCluster cluster, string prefix, int count)
    {
        for (var i = 0; i < count; i++)
        {
            await cluster.InsertAsync(0, $"{prefix}-{i}");
        }
    }
}
