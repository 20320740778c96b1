using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>What node 2 has told its offline clients still holds after migrations, other writes and failures, or is a conflict.</summary>
public sealed class OfflineResultTests
{
    private const string Schema = """
        CREATE TABLE t(id INTEGER PRIMARY KEY, state TEXT, note TEXT, n INTEGER)
        CREATE TABLE u(id INTEGER PRIMARY KEY, state TEXT, t_id)
        CREATE TABLE v AS SELECT 'open' AS "état"
        CREATE VIEW done AS SELECT id FROM t WHERE state = 'done'
        INSERT INTO t VALUES (1, 'open', 'a', 10), (2, 'open', 'b', 20), (3, 'done', 'c', 30)
        INSERT INTO u VALUES (1, 'done', 3)
        """;

    private const string SwapColumns = """
        ALTER TABLE t RENAME state TO x
        ALTER TABLE t RENAME note TO state
        ALTER TABLE t RENAME x TO note
        """;

    private const string IgnoreCase = """
        DROP VIEW done
        CREATE TABLE t2(id INTEGER PRIMARY KEY, state TEXT COLLATE NOCASE, note TEXT, n INTEGER)
        INSERT INTO t2 SELECT * FROM t
        DROP TABLE t
        ALTER TABLE t2 RENAME TO t
        """;

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    [ScenarioTheory]
    [InlineData("""DELETE FROM "t" WHERE "state" <> 'open'""", "ALTER TABLE t RENAME state TO status")]
    [InlineData("""DELETE FROM "t" WHERE "note" <> 'a'""", "ALTER TABLE t DROP note")]
    [InlineData("""DELETE FROM t WHERE state IS NOT "open" """, "ALTER TABLE t ADD open")]
    [InlineData("UPDATE t SET n = 0 WHERE state <> 'open' OR false", "ALTER TABLE t ADD \"false\" DEFAULT 1")]
    [InlineData("""DELETE FROM v WHERE "état" <> 'open'""", "ALTER TABLE v RENAME état TO État")]
    [InlineData("DELETE FROM t WHERE state <> 'open'", SwapColumns)]
    [InlineData("INSERT INTO t VALUES (9, 'open', 'x', 0)", SwapColumns)]
    [InlineData("DELETE FROM t WHERE state = 'done'", IgnoreCase)]
    [InlineData("DELETE FROM t WHERE EXISTS (SELECT 1 FROM u WHERE state = 'done')", "ALTER TABLE u DROP state")]
    [InlineData("DELETE FROM t WHERE id IN done", "DROP VIEW done\nCREATE VIEW done AS SELECT id FROM t")]
    [InlineData("UPDATE u SET t_id = (SELECT count(*) FROM u NATURAL JOIN t)", "ALTER TABLE u ADD note")]
    public async Task A_write_that_could_mean_something_else_after_a_migration_is_a_conflict(string write, string migration)
    {
        await using var cluster = await StartAsync();
        await AcceptAsync(cluster, write);
        await RunAsync(cluster, migration);
        var before = await ReadAsync(cluster, 0, "SELECT * FROM t");

        (await SubmitAsync(cluster))!.Code.ToString().Should().Be("SchemaChanged");

        (await ReadAsync(cluster, 0, "SELECT * FROM t")).Should().Be(before);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("CREATE INDEX by_state ON t(state)")]
    [InlineData("CREATE TABLE state(id INTEGER PRIMARY KEY, n REFERENCES t)")]
    [InlineData("ALTER TABLE t ADD price")]
    [InlineData("ALTER TABLE t RENAME note TO remark")]
    [InlineData("ALTER TABLE u DROP state")]
    [InlineData("DROP VIEW done\nDROP TABLE u")]
    [InlineData("CREATE TRIGGER audit AFTER UPDATE ON t BEGIN UPDATE u SET t_id = new.id; END")]
    public async Task A_migration_of_something_else_is_no_conflict(string migration)
    {
        await using var cluster = await StartAsync();
        await AcceptAsync(cluster, """UPDATE "t" SET n = n * 2 WHERE "state" <> 'open'""", "INSERT INTO t(id, n) VALUES (9, 1)");
        await RunAsync(cluster, migration);

        (await SubmitAsync(cluster)).Should().BeNull();

        (await ReadAsync(cluster, 0, "SELECT n FROM t ORDER BY id")).Should().Be("10 20 60 1");
    }

    [Scenario]
    public async Task Tentative_reads_leave_out_a_write_whose_meaning_has_changed()
    {
        await using var cluster = await StartAsync(isCutOff: false);
        cluster.Network.Drop(letter => letter is { From: 2, Message: Node.Transport.ForwardedWrite });
        await AcceptAsync(cluster, """DELETE FROM "t" WHERE "state" <> 'open'""");
        await RunAsync(cluster, "ALTER TABLE t RENAME state TO status");
        await cluster.SettleAsync();

        (await ReadAsync(cluster, 2, "SELECT status FROM t")).Should().Be("open open done");
    }

    [ScenarioTheory]
    [InlineData("UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n", "UPDATE t SET n = 11 WHERE id = 1", "UnexpectedKeys")]
    [InlineData("UPDATE t SET n = n + 1 WHERE id = 1\nSELECT n FROM t WHERE id = 1", "UPDATE t SET n = 11 WHERE id = 1", "UnexpectedKeys")]
    [InlineData("DELETE FROM t WHERE id = 1 RETURNING note", "UPDATE t SET note = 'z'", "UnexpectedKeys")]
    [InlineData("DELETE FROM t WHERE id = 9 RETURNING note", "INSERT INTO t(id) VALUES (9)", "UnexpectedKeys")]
    [InlineData("UPDATE t SET n = 5 WHERE id = 1", "DELETE FROM t WHERE id = 1", "UnexpectedRows")]
    [InlineData("UPDATE t SET n = 5 WHERE id IN (1, 2)", "DELETE FROM t WHERE id = 1", "UnexpectedRows")]
    [InlineData("DELETE FROM t WHERE id = 1", "DELETE FROM t WHERE id = 1", "UnexpectedRows")]
    [InlineData("WITH x AS (SELECT 1) DELETE FROM t WHERE id IN x", "DELETE FROM t WHERE id = 1", "UnexpectedRows")]
    [InlineData("INSERT INTO w SELECT 'a', 1 WHERE NOT EXISTS (SELECT 1 FROM w)", "INSERT INTO w VALUES ('b', 1)", null)]
    [InlineData("UPDATE t SET n = n + 1 WHERE id = 1", "UPDATE t SET n = 11 WHERE id = 1", null)]
    [InlineData("UPDATE t SET n = 0 WHERE state = 'open'", "UPDATE t SET state = 'open'", null)]
    [InlineData("INSERT OR IGNORE INTO w VALUES ('a', 1)", "INSERT INTO w VALUES ('b', 1)", null)]
    [InlineData("INSERT INTO w VALUES ('a', 1) ON CONFLICT DO NOTHING", "INSERT INTO w VALUES ('b', 1)", null)]
    [InlineData("UPDATE u SET t_id = 1\nSELECT id FROM t WHERE -n < 0", "CREATE INDEX backwards ON t(-n)", null)]
    public async Task A_write_is_a_conflict_if_its_result_is_no_longer_what_its_client_was_told(string write, string other, string? code)
    {
        await using var cluster = await StartAsync();
        await AcceptAsync(cluster, write.Split('\n'));
        await RunAsync(cluster, other);

        ((await SubmitAsync(cluster))?.Code.ToString()).Should().Be(code);
    }

    [ScenarioTheory]
    [InlineData("at once")]
    [InlineData("from the outbox")]
    [InlineData("as ordinary writes")]
    public async Task A_node_that_returns_alone_from_a_power_failure_has_the_writes_that_were_committed(string how)
    {
        const string Sale = "INSERT INTO u(state) VALUES ('sold')";
        await using var cluster = await StartAsync(isCutOff: how == "from the outbox");
        cluster.SaveDatabase(2);
        for (var i = 0; i < 5; i++)
        {
            (await WriteAsync(cluster, 2, isOffline: how != "as ordinary writes", Sale)).Should().NotBeOfType<WriteResult.NotDone>();
        }

        (await SubmitAsync(cluster)).Should().BeNull();
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(how == "as ordinary writes" ? 1.5 : 0));
        await Task.WhenAll(cluster.CrashAsync(0), cluster.CrashAsync(1), cluster.CrashAsync(2));
        cluster.LoseUnsynced(2);
        await cluster.StartAsync(2);

        (await ReadAsync(cluster, 2, "SELECT count(*) FROM u")).Should().Be("6");
        (await AcceptAsync(cluster, Sale)).Results[0].LastInsertId.Should().Be(7);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("*", true)]
    [InlineData("*", false)]
    [InlineData("outbox.db", true)]
    [InlineData("outbox.db-wal", true)]
    public async Task Offline_writes_survive_the_deletion_of_a_running_nodes_files(string pattern, bool writesAgain)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows cannot delete an open file.");
        await using var cluster = await StartAsync();
        await AcceptAsync(cluster, "INSERT INTO w(token) VALUES ('before')");

        Array.ForEach(Directory.GetFiles(cluster.FolderOf(2).Path, pattern), File.Delete);
        if (writesAgain)
        {
            await AcceptAsync(cluster, "INSERT INTO w(token) VALUES ('after')");
        }

        if (pattern == "*")
        {
            string[] files = [cluster.FolderOf(2).RaftLogPath, cluster.FolderOf(2).OutboxPath];
            await cluster.UntilAsync(() => files.All(File.Exists), "the node has written its files again");
        }

        await cluster.CrashAsync(2);
        await cluster.StartAsync(2);
        (await SubmitAsync(cluster)).Should().BeNull();
        (await cluster.TokensAsync(0, isStrong: true)).Should().HaveCount(writesAgain ? 2 : 1);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Writes_behind_a_conflict_share_a_copy_although_another_client_writes()
    {
        await using var cluster = await StartAsync(more: "CREATE TABLE filler AS SELECT zeroblob(2000000)");
        await AcceptAsync(cluster, "INSERT INTO w VALUES ('mine', 1)");
        await RunAsync(cluster, "INSERT INTO w VALUES ('other', 1)");
        (await SubmitAsync(cluster))!.Code.Should().Be(FailureCode.Constraint);

        HashSet<long> copiedAt = [];
        for (var i = 0; i < 50; i++)
        {
            await RunAsync(cluster, "UPDATE t SET n = n + 1 WHERE id = 1");
            await cluster.TokensAsync(2, isStrong: true);
            copiedAt.Add((await AcceptAsync(cluster, "INSERT INTO w(token) VALUES ('later')")).Index.Value);
        }

        copiedAt.Should().HaveCountLessThan(5);
        await RunAsync(cluster, "CREATE TABLE fresh(a)");
        await cluster.TokensAsync(2, isStrong: true);
        await AcceptAsync(cluster, "INSERT INTO fresh VALUES (1)");
        await RunAsync(cluster, "UPDATE t SET n = n + 1 WHERE id = 1");
        await Wait.UntilAsync("the copy is renewed", async () => await ReadAsync(cluster, 2, "SELECT n FROM t WHERE id = 1") == "61");
    }

    private static async Task<ScenarioCluster> StartAsync(bool isCutOff = true, string? more = null)
    {
        var cluster = await ScenarioCluster.StartAsync();
        await RunAsync(cluster, more is null ? Schema : $"{Schema}\n{more}");
        await cluster.SettleAsync();
        if (isCutOff)
        {
            cluster.Network.CutOff(2);
            await cluster.UntilAsync(() => cluster[2].Offline.Writer.IsCutOff, "node 2 knows that it is cut off");
        }

        return cluster;
    }

    /// <summary>Executes the lines as a transaction on the master.</summary>
    private static async Task RunAsync(ScenarioCluster cluster, string lines) =>
        (await WriteAsync(cluster, 0, isOffline: false, lines.Split('\n'))).Should().BeOfType<WriteResult.Done>();

    private static async Task<WriteResult.Tentative> AcceptAsync(ScenarioCluster cluster, params string[] statements) =>
        (await WriteAsync(cluster, 2, isOffline: true, statements)).Should().BeOfType<WriteResult.Tentative>().Subject;

    private static Task<WriteResult> WriteAsync(ScenarioCluster cluster, int node, bool isOffline, params string[] statements)
    {
        var write = new WriteCommand { Statements = [.. statements.Select(sql => ScenarioCluster.Sql(sql))], IsTransaction = true };
        return isOffline
            ? cluster[node].Offline.Writer.WriteAsync(write, _timeout, memory: null)
            : cluster[node].Writes.WriteAsync(write, _timeout, memory: null, default);
    }

    /// <summary>Connects node 2 again. Returns the reason of its first conflict, or null.</summary>
    private static async Task<Failure?> SubmitAsync(ScenarioCluster cluster)
    {
        cluster.Network.Heal();
        var outbox = cluster[2].Offline.Outbox;
        await cluster.UntilAsync(() => outbox.Totals is { WaitingCount: 0 } or { ConflictCount: > 0 }, "the outbox is submitted");
        return outbox.List(_ => true).FirstOrDefault()?.Writes[0].Conflict?.Failure;
    }

    /// <summary>All values of a tentative read, separated by spaces.</summary>
    private static async Task<string> ReadAsync(ScenarioCluster cluster, int node, string sql)
    {
        var read = await cluster[node]
            .Reads.QueryAsync("main", ScenarioCluster.Sql(sql), new() { IsTentative = true }, new(_timeout), default);
        var rows = read.Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows;
        return string.Join(' ', rows.SelectMany(row => row).Select(value => value.ToString().Trim('\'')));
    }
}
