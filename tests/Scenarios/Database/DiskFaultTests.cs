using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Storage;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Database;

/// <summary>
/// Disk failures in each type of call to a file. The node stops with a clear error and without a retry, the others continue, and
/// the node catches up after a restart. No acknowledged write is lost, even if the disk loses unsynced data.
/// </summary>
public sealed class DiskFaultTests
{
    private const string Log = "raft.db";
    private const string Database = "databases/main.db";

    private static readonly ReplicationOptions _options = ScenarioCluster.Options with
    {
        Log = ScenarioCluster.Options.Log with { TailEntriesMax = 50, CheckpointEntries = 10 },
    };

    /// <param name="victim">The node with the fault; node 0 is the leader.</param>
    /// <param name="file">The affected file.</param>
    /// <param name="suffix">Suffix of the affected file, such as "-wal".</param>
    /// <param name="call">The failing call.</param>
    /// <param name="passes">Number of successful calls before the failure.</param>
    /// <param name="losesUnsynced">Whether unsynced data is lost, like in a power failure.</param>
    [ScenarioTheory]
    [InlineData(0, Log, "", FaultyCall.Sync, 0, false)]
    [InlineData(0, Log, "", FaultyCall.Sync, 0, true)]
    [InlineData(2, Log, "", FaultyCall.Sync, 0, false)]
    [InlineData(2, Log, "", FaultyCall.Sync, 3, true)]
    [InlineData(0, Log, "", FaultyCall.Write, 0, true)]
    [InlineData(2, Log, "", FaultyCall.Write, 7, false)]
    [InlineData(0, Database, "-wal", FaultyCall.Write, 2, false)]
    [InlineData(2, Database, "-wal", FaultyCall.Write, 2, true)]
    [InlineData(0, Database, "-wal", FaultyCall.Sync, 0, true)]
    [InlineData(2, Database, "-wal", FaultyCall.Sync, 1, false)]
    [InlineData(0, Database, ".db", FaultyCall.Write, 0, false)]
    [InlineData(0, Database, ".db", FaultyCall.Sync, 0, true)]
    [InlineData(2, Database, ".db", FaultyCall.Sync, 0, false)]
    public async Task Disk_failures_stop_the_node_without_losing_acknowledged_writes(
        int victim,
        string file,
        string suffix,
        FaultyCall call,
        int passes,
        bool losesUnsynced
    )
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _options);
        await InsertAsync(cluster, 1, "before", 5);
        var path = Path.Combine(cluster.FolderOf(victim).Path, file);
        using (var fault = DiskFault.Arm(path, call, code: null, passes, suffix))
        {
            var failure = cluster.FailureAsync(victim);
            var during = new List<Task<WriteResult>>();
            for (var i = 0; !failure.IsCompleted; i++)
            {
                during.Add(cluster.InsertAsync(victim == 0 ? 0 : 1, $"during{i}"));
                await Task.WhenAny(during[^1], failure);

                // A node that is stopping refuses writes at once, so no virtual time would pass.
                await Task.Yield();
            }

            (await failure).Should().Contain(path).And.Contain("start the node again").And.NotContain("   at ").And.NotContain("\n");
            await cluster.CrashAsync(victim);
            (fault.Count, fault.RetryCount).Should().Be((1, 0), "what failed is not tried again, not even on the way out");
            if (losesUnsynced)
            {
                fault.LoseUnsynced();
            }
        }

        if (victim == 0)
        {
            await cluster.ElectAsync(1, 2);
        }

        await InsertAsync(cluster, 1, "without", 5);
        await cluster.StartAsync(victim);
        await InsertAsync(cluster, victim, "after", 5);
        await cluster.CheckAsync();
    }

    /// <summary>Another program fills the disk for a moment, after the node has found room on it.</summary>
    [ScenarioTheory]
    [InlineData(0, "-wal")]
    [InlineData(2, "-wal")]
    [InlineData(0, ".db")]
    [InlineData(2, ".db")]
    public async Task A_write_that_finds_the_disk_full_is_repeated(int victim, string suffix)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _options);
        await InsertAsync(cluster, 1, "before", 5);
        using var fault = DiskFault.Arm(cluster.FolderOf(victim).DatabasePath("main"), FaultyCall.Write, DiskFault.Full, 1, suffix);
        for (var i = 0; fault.RetryCount == 0; i++)
        {
            i.Should().BeLessThan(1000);
            await InsertAsync(cluster, 1, $"during{i}-", 1);
        }

        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_failure_is_reported_while_the_worker_of_another_database_is_stuck()
    {
        await using var cluster = await TenantCluster.StartAsync();
        var databases = Path.Combine(cluster.FolderOf(2).Path, "databases");
        using (var stuck = DiskFault.Hold(Path.Combine(databases, "a.db"), FaultyCall.Write, "-wal"))
        using (DiskFault.Arm(Path.Combine(databases, "b.db"), FaultyCall.Write, suffix: "-wal"))
        {
            await TenantCluster.WriteAsync(cluster, 0, "a");
            await cluster.UntilAsync(() => stuck.HeldCount > 0, "a worker is stuck");

            await TenantCluster.WriteAsync(cluster, 0, "b");

            await cluster.UntilAsync(() => cluster.Failures.Any(failure => failure.Node == 2), "the node reports the failure");
        }

        (await cluster.FailureAsync(2)).Should().Contain("b.db");
        await cluster.CrashAsync(2);
    }

    [Scenario]
    public async Task A_failed_start_releases_the_node_lock()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await cluster.CrashAsync(2);
        File.Delete(cluster.FolderOf(2).RaftLogPath);

        for (var i = 0; i < 2; i++)
        {
            await FluentActions
                .Awaiting(() => cluster.StartAsync(2))
                .Should()
                .ThrowAsync<RaftStorageException>()
                .WithMessage("*the log was lost*");
        }

        NodeLock.Acquire(cluster.FolderOf(2).Path).Dispose();
    }

    [Scenario]
    public async Task Acknowledged_writes_survive_a_power_failure_on_all_nodes()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _options);
        await InsertAsync(cluster, 0, "before", 25);
        DiskFault[] faults =
        [
            .. Enumerable.Range(0, 3).Select(n => DiskFault.Arm(cluster.FolderOf(n).Path, FaultyCall.Sync, passes: 40 + n)),
        ];
        var failures = Task.WhenAny(Enumerable.Range(0, 3).Select(cluster.FailureAsync));
        for (var i = 0; i < 300 && !failures.IsCompleted; i++)
        {
            await Task.WhenAny(cluster.InsertAsync(i % 2, $"during{i}"), failures);
        }

        await await failures;
        for (var node = 0; node < 3; node++)
        {
            await cluster.CrashAsync(node);
            faults[node].LoseUnsynced();
            faults[node].Dispose();
        }

        cluster.Failures.Clear();
        for (var node = 0; node < 3; node++)
        {
            await cluster.StartAsync(node);
        }

        await cluster.ElectAsync(0, 1, 2);
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Writes_to_databases_that_were_closed_since_survive_a_power_failure_on_all_nodes()
    {
        string[] names = ["a", "b", "c", "d", "e", "f"];
        await using var cluster = await ScenarioCluster.StartAsync(_ => TenantCluster.Options, databases: new() { OpenDatabasesMax = 2 });
        await TenantCluster.StopAllAsync(cluster, node =>
        {
            cluster.Machines[node].Disk.Synced = new(cluster.FolderOf(node).Path);
            cluster.Machines[node].Disk.SyncAll();
        });
        await TenantCluster.StartAllAsync(cluster);
        foreach (var name in names)
        {
            await TenantCluster.CreateAsync(cluster, name);
        }

        // The log is short, so it no longer has most of these writes.
        for (var i = 0; i < 10 * names.Length; i++)
        {
            await TenantCluster.WriteAsync(cluster, i % 3, names[i % names.Length]);
        }

        cluster.Machines.ToList().ForEach(machine => machine.Kill(losesPower: true));
        await TenantCluster.StartAllAsync(cluster);

        foreach (var name in names)
        {
            await TenantCluster.RequireHealedAsync(cluster, name, 10);
        }
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Read_errors_while_applying_an_entry_stop_the_node(int victim)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _options);

        // The rows must fill several pages. Concurrent writes share log entries, so they take much less processor time.
        var inserted = await Task.WhenAll(Enumerable.Range(0, 300).Select(i => cluster.InsertAsync(1, $"before{i}")));
        inserted.Should().AllBeOfType<WriteResult.Done>();
        await cluster.SettleAsync();
        await cluster.CrashAsync(victim);
        if (victim == 0)
        {
            await cluster.ElectAsync(1, 2);
        }

        // The restart clears the page cache, so the table must be read from the file.
        await cluster.StartAsync(victim);
        await cluster.SettleAsync();
        if (victim == 0)
        {
            await cluster.ElectAsync(0);
        }

        var path = cluster.FolderOf(victim).DatabasePath("main");
        using (var fault = DiskFault.Arm(path, FaultyCall.Read))
        {
            var failure = cluster.FailureAsync(victim);
            for (var i = 0; i < 100 && !failure.IsCompleted; i++)
            {
                await Task.WhenAny(cluster.InsertAsync(1, $"during{i}", k: 1000 - i), failure);
            }

            (await failure).Should().Contain(path).And.Contain("start the node again");
            fault.Count.Should().Be(1);
            await cluster.CrashAsync(victim);
        }

        if (victim == 0)
        {
            await cluster.ElectAsync(1, 2);
        }

        await cluster.StartAsync(victim);
        await InsertAsync(cluster, victim, "after", 5);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(DiskFault.NoMemory, FailureCode.TooLarge)]
    [InlineData(SqliteErrors.Corrupt, FailureCode.SqlError)]
    [InlineData(SqliteErrors.NotADatabase, FailureCode.SqlError)]
    [InlineData(SqliteErrors.ReadOnly, FailureCode.SqlError)]
    [InlineData(SqliteErrors.CannotOpen, FailureCode.SqlError)]
    internal async Task Errors_without_evidence_fail_only_their_write(int code, FailureCode expected)
    {
        await using var cluster = await StartWithUnreadTableAsync();
        using (DiskFault.Arm(cluster.FolderOf(0).DatabasePath("main"), FaultyCall.Read, code))
        {
            var result = await cluster.WriteAsync(1, "during", "INSERT INTO w(token, k) SELECT ?, count(*) FROM w NOT INDEXED");
            var failure = result.Should().BeOfType<WriteResult.NotDone>().Subject.Failure;
            failure.Code.Should().Be(expected);
            failure.Detail.Should().NotContain(cluster.FolderOf(0).Path);
        }

        await InsertAsync(cluster, 0, "after", 5);
        cluster.QuarantineFiles(0).Should().BeEmpty();
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Writes_that_find_damage_at_the_leader_are_executed_by_the_next_leader()
    {
        await using var cluster = await StartWithUnreadTableAsync();
        using var fault = DiskFault.Arm(cluster.FolderOf(0).DatabasePath("main"), FaultyCall.Read, SqliteErrors.Corrupt);
        using var confirmation = DiskFault.Arm(cluster.FolderOf(0).DatabasePath("main"), FaultyCall.Read, SqliteErrors.Corrupt);

        // If a write were part of the copy that repairs node 0, that node could not know its outcome.
        var sentAgain = cluster.Network.Hold(m => m.From == 0 && m.Message is ForwardedWrite);
        Task<WriteResult>[] writes =
        [
            cluster.WriteAsync(0, "during", "INSERT INTO w(token, k) SELECT ?, count(*) FROM w NOT INDEXED"),
            cluster.InsertAsync(0, "after"),
        ];
        if (writes[1].IsCompleted)
        {
            // On a busy machine, the repair can begin before the second write arrives.
            (await writes[1]).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Repairing);
            writes = writes[..1];
        }

        await cluster.UntilAsync(() => fault.Count > 0, "the damage is found");
        var isolated = cluster.Network.Drop(m => m.From == 0 || m.To == 0);
        await cluster.ElectAsync(1, 2);
        await InsertAsync(cluster, 1, "meanwhile", 1);
        var index = cluster[1].Position.Acknowledged;
        isolated.Remove();
        await cluster.UntilAsync(
            () => cluster[0].Monitor.View.Repair is null && cluster[0].Position.Acknowledged >= index,
            "node 0 is repaired"
        );
        await cluster.UntilAsync(() => sentAgain.Count >= writes.Length, "its writes are sent to the new leader");
        sentAgain.Release();
        foreach (var write in writes)
        {
            (await write).Should().BeOfType<WriteResult.Done>();
        }

        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task An_unreadable_log_can_be_opened_after_the_disk_recovers()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _options);
        await InsertAsync(cluster, 0, "x", 5);
        await cluster.CrashAsync(2);
        var path = cluster.FolderOf(2).RaftLogPath;
        using (DiskFault.Arm(path, FaultyCall.Read, passes: 2))
        {
            cluster
                .Invoking(_ => RaftStorage.Open(path, new(2), FaultyFile.Options))
                .Should()
                .Throw<RaftStorageException>()
                .WithMessage($"*{path}*Nothing was changed*Check*disk*start the node again*");
        }

        await cluster.StartAsync(2);
        await cluster.CheckAsync();
    }

    /// <summary>Starts a cluster whose leader, node 0, must still read most pages of the table and its indexes.</summary>
    private static async Task<ScenarioCluster> StartWithUnreadTableAsync()
    {
        // A fault hits the next read of the file, and a checkpoint reads it too. Then node 0 would stop, and the next leader would execute
        // the write that was meant to fail. So no checkpoint may become due.
        var options = ScenarioCluster.Options with { Log = ScenarioCluster.Options.Log with { CheckpointEntries = 10_000 } };
        var cluster = await ScenarioCluster.StartAsync(_ => options);
        await InsertAsync(cluster, 1, "before", 300);
        await cluster.SettleAsync();
        await cluster.CrashAsync(0);
        await cluster.ElectAsync(1, 2);
        await cluster.StartAsync(0);
        await cluster.SettleAsync();
        await cluster.ElectAsync(0);
        await InsertAsync(cluster, 1, "first", 1);

        // The leader commits after the answer, and must not meet the test's fault there.
        await cluster.SettleAsync();
        return cluster;
    }

    private static async Task InsertAsync(ScenarioCluster cluster, int node, string prefix, int count)
    {
        for (var i = 0; i < count; i++)
        {
            (await cluster.InsertAsync(node, $"{prefix}{i}")).Should().BeOfType<WriteResult.Done>();
        }
    }
}
