using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Resources;

/// <summary>
/// On a full disk, the statement fails, and the node continues (docs/design/resources.md). Each node has its own small disk.
/// </summary>
public sealed class FullDiskTests : IAsyncDisposable
{
    private const int MiB = 1 << 20;

    private readonly List<SmallDisk> _disks = [];
    private ProcessCluster _cluster = null!;

    public async ValueTask DisposeAsync()
    {
        _disks.ForEach(disk => disk.Dispose());
        await (_cluster?.DisposeAsync() ?? default);
    }

    [Fact]
    public async Task Writes_that_do_not_fit_fail_and_give_their_space_back()
    {
        // The test compares terms, so a busy machine must cause no election.
        await StartAsync([40, 40, 40], "--slow-elections");
        var leader = await _cluster.FindLeaderAsync();
        var term = (await leader.StatusAsync())!.Value.GetProperty("term").GetInt64();

        // The first fits into the write-ahead log, but its checkpoint would not.
        foreach (var (node, megabytes) in _cluster.Nodes.SelectMany(node => new[] { (node, 24), (node, 60) }))
        {
            var answer = await node.ExecAsync(Insert(megabytes));
            (answer.Status, answer.Code).Should().Be((507, "disk_full"), answer.Text);
            answer.Detail.Should().MatchRegex(@"^The disk of node \d has 3\d(\.\d)? MiB free\. This needs .* Nothing was changed; ");
            FreeBytesOf(leader).Should().BeGreaterThan(34 * MiB);
        }

        var begun = await leader.PostAsync(
            "/transactions",
            JsonSerializer.Serialize(new { statements = new[] { new { query = Insert(24) } } })
        );
        begun.Code.Should().Be("disk_full", begun.Text);
        FreeBytesOf(leader).Should().BeGreaterThan(34 * MiB);
        (await leader.ExecAsync(Insert(8))).Status.Should().Be(200);
        (await leader.StatusAsync())!.Value.GetProperty("term").GetInt64().Should().Be(term, "no write went to another leader");
        await _cluster.ConvergeAsync();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task The_operator_can_make_room_on_full_disks_even_after_a_restart()
    {
        await StartAsync([48, 48, 48]);
        await DoAsync("CREATE DATABASE other");
        await DoAsync("CREATE TABLE small AS WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 9999) SELECT i FROM n");

        // Full nodes release their unused space, so there can be room again for a while.
        await _cluster.WaitUntilAsync("the disks stay full", async () =>
        {
            await FillAsync();
            return (await _cluster.Master.GetAsync("/cluster")).Text.Contains(
                    "not enough for writes that add data",
                    StringComparison.Ordinal
                )
                && (await _cluster.Master.ExecAsync($"CREATE DATABASE d{Guid.NewGuid():N}")).Code == "disk_full";
        });
        (await _cluster.Master.GetAsync("/backup/main")).Code.Should().Be("disk_full");
        foreach (var node in _cluster.Nodes)
        {
            node.Kill();
        }

        _cluster.StartAll();
        await _cluster.WaitUntilReadyAsync();
        (await _cluster[1].QueryAsync("SELECT count(*) FROM small")).Rows.Should().Be("[[9999]]");
        (await _cluster[1].VerifyAsync(repair: false)).Status.Should().Be(200);
        await DoAsync("DELETE FROM small WHERE i % 2");
        await DoAsync("DROP DATABASE other");
        await DoAsync("DELETE FROM t WHERE rowid % 2");
        await UntilDoneAsync(_cluster[1], Insert(2));
        await FillAsync();
        await DoAsync("DROP TABLE t");
        await _cluster.WaitUntilAsync("the files shrink", () => _cluster.Nodes.All(node => FreeBytesOf(node) > 36 * MiB));
        await _cluster.ConvergeAsync();
    }

    [Fact]
    public async Task Large_statements_that_store_nothing_do_not_leave_the_disk_full()
    {
        await StartAsync([40]);
        var log = Path.Combine(_cluster.Master.Folder, "raft.db");
        var text = new string('x', 14 * MiB);
        Answer answer;
        var count = 0;
        while ((answer = await _cluster.Master.ExecAsync("DELETE FROM t WHERE b = ?", text)).IsOk && ++count < 4) { }

        answer.Status.Should().BeOneOf(200, 507);
        FreeBytesOf(_cluster.Master).Should().BeGreaterThan(5 * MiB, "the reserve is only for short deletes");
        _disks[0].Resize((int)((40 * MiB) - FreeBytesOf(_cluster.Master) + (2 * MiB)) >> 10);
        await _cluster.WaitUntilAsync("the log shrinks", () => new FileInfo(log).Length < 4 * MiB);
        await UntilDoneAsync(_cluster.Master, Insert(1));
        _cluster.Master.Kill();
        await _cluster.RestartAsync(_cluster.Master);
        (await _cluster.Master.QueryAsync("SELECT count(*) FROM t")).Rows.Should().Be("[[10]]");
    }

    [Fact]
    public async Task An_outbox_that_has_filled_its_share_of_the_disk_can_still_be_submitted()
    {
        await StartAsync([48, 48, 48], "--timeout", "5s");
        await _cluster.ConvergeAsync();
        _cluster[0].Kill();
        _cluster[2].Kill();
        var body = JsonSerializer.Serialize(
            new
            {
                command = "exec",
                query = "DELETE FROM t WHERE b = ?",
                @params = new[] { new string('x', 2 * MiB) },
                offline = true,
            }
        );
        await _cluster.WaitUntilAsync("the outbox is full", async () => (await _cluster[1].PostAsync(body)).Code == "disk_full");

        _cluster[0].Start();
        _cluster[2].Start();
        await _cluster.WaitUntilAsync("the disk has room again", () => FreeBytesOf(_cluster[1]) > 28 * MiB);
        await UntilDoneAsync(_cluster[1], Insert(1));
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Concurrent_writes_share_the_room_of_the_followers()
    {
        await StartAsync([48, 48, 48]);
        _disks[(await _cluster.FindLeaderAsync()).Id].Resize(300 << 10);
        string[] databases = ["a", "b", "c", "d", "e"];
        await CreateAsync(databases);

        var answers = await Task.WhenAll(databases.Select(database => ExecInAsync(database, Insert(15))));

        answers.Count(answer => answer.IsOk).Should().BeLessThanOrEqualTo(1);
        await UntilDoneAsync(_cluster[1], "INSERT INTO t VALUES (1)");
        await _cluster.ConvergeAsync();
    }

    /// <param name="smallCount">The number of earlier writes, whose commit the later entries may share.</param>
    [Theory]
    [InlineData(0)]
    [InlineData(30)]
    [Trait("Suite", "large")]
    public async Task Later_entries_do_not_take_the_room_of_earlier_ones(int smallCount)
    {
        await StartAsync([64, 64, 64]);
        await CreateAsync("a", "b");
        await _cluster.ConvergeAsync();
        _cluster[2].Kill();
        for (var i = 0; i < smallCount; i++)
        {
            await _cluster.WaitUntilAsync("b has a row", async () => (await ExecInAsync("b", "INSERT INTO t VALUES (1)")).IsOk);
        }

        await _cluster.WaitUntilAsync("a is filled", async () => (await ExecInAsync("a", Insert(23))).IsOk);
        await DoAsync("DROP DATABASE a");
        await _cluster.WaitUntilAsync("b is filled", async () => (await ExecInAsync("b", Insert(20))).IsOk);
        await _cluster.RestartAsync(_cluster[2]);
        await _cluster.ConvergeAsync();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Results_of_idempotent_writes_cannot_fill_the_disk()
    {
        await StartAsync([40]);
        for (var i = 0; i < 60; i++)
        {
            await DoAsync("INSERT INTO t VALUES (1)");
            (await _cluster.Master.ExecOnceAsync($"key{i}", "DELETE FROM t RETURNING randomblob(900000)")).Status.Should().Be(200);
        }

        await DoAsync(Insert(5));

        // Without the bytes that the checkpoint still needs. The rest is too little for any write.
        var free = (await _cluster.Master.StatusAsync())!.Value.GetProperty("machine").GetProperty("disk_free_bytes").GetInt64();
        _disks[0].Resize((int)((40 * MiB) - free + (2 * MiB)) >> 10);
        await _cluster.WaitUntilAsync("a committed write can be repeated", async () =>
            (await _cluster.Master.ExecOnceAsync("key59", "DELETE FROM t RETURNING randomblob(900000)")).IsOk
        );
    }

    [Fact]
    public async Task A_table_that_has_a_third_of_the_disk_can_be_dropped()
    {
        await StartAsync([64]);
        await DoAsync(Insert(21));
        await _cluster.WaitUntilAsync("the write-ahead log is truncated", () => FreeBytesOf(_cluster.Master) > 38 * MiB);
        await DoAsync("DROP TABLE t");
    }

    [Fact]
    public async Task The_limit_of_a_database_stops_a_write_while_it_grows()
    {
        await StartAsync([24, 24, 24], "--max-database", $"{2 * MiB}");
        var answer = await _cluster[1].ExecAsync(Insert(40));
        answer.Code.Should().Be("too_large", answer.Text);
        answer.Detail.Should().Contain("--max-database");
        await DoAsync(Insert(1));
    }

    [Fact]
    public async Task Temporary_files_of_queries_leave_room_for_writes()
    {
        await StartAsync([32]);
        await DoAsync("CREATE DATABASE other");
        const string Sort =
            "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 100000) "
            + "SELECT count(*) FROM (SELECT DISTINCT printf('%0900d', i) FROM n)";
        var body = JsonSerializer.Serialize(
            new
            {
                command = "query",
                database = "other",
                query = Sort,
            }
        );
        var queries = Task.WhenAll(Enumerable.Range(0, 8).Select(_ => _cluster.Master.PostAsync(body)));
        do
        {
            await DoAsync("REPLACE INTO t (rowid, b) VALUES (1, randomblob(100000))");
        } while (!queries.IsCompleted);

        (await queries).Should().AllSatisfy(answer => answer.Code.Should().Be("disk_full", answer.Text));
        FreeBytesOf(_cluster.Master).Should().BeGreaterThan(24 * MiB);
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_snapshot_needs_room_only_on_its_receiver()
    {
        await StartAsync([48, 48, 48], "--log-tail", "5");
        _cluster[2].Kill();
        await _cluster.WriteBeyondLogTailAsync(28, _ => UntilDoneAsync(_cluster.Master, Insert(1)));

        _disks[2].Resize(24 << 10);
        _cluster[2].Start();
        await LoggedAsync(_cluster[2], "A snapshot cannot be stored");
        await DoAsync("INSERT INTO t VALUES (1)");
        FreeBytesOf(_cluster.Master).Should().BeLessThan(28 * MiB, "the sender has no room for a copy");
        FreeBytesOf(_cluster[2]).Should().BeGreaterThan(20 * MiB, "the transfer has not begun");
        _disks[2].Resize(64 << 10);
        await _cluster.ConvergeAsync();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_write_needs_room_on_a_majority_and_the_others_catch_up_later()
    {
        await StartAsync([200, 200, 200]);
        var leader = await _cluster.FindLeaderAsync();
        var followers = _cluster.Nodes.Where(node => node != leader).ToList();
        var (smaller, larger) = (followers[0], followers[1]);
        _disks[smaller.Id].Resize(16 << 10);
        _disks[larger.Id].Resize(48 << 10);
        await _cluster.WaitUntilAsync("the leader knows", async () =>
            (await leader.GetAsync("/cluster")).Text.Contains($"\"disk_reserve_bytes\":{6 * MiB}", StringComparison.Ordinal)
        );

        (await leader.ExecAsync(Insert(30))).Detail.Should().StartWith($"The disk of node {larger.Id} has 4");
        (await leader.ExecAsync(Insert(12))).Status.Should().Be(200);
        await LoggedAsync(smaller, "too little for the next log entry");
        (await smaller.LocalQueryAsync("SELECT count(*) FROM t")).Rows.Should().Be("[[0]]");
        (await smaller.ExecAsync(Insert(1))).Detail.Should().StartWith($"The disk of node {smaller.Id}");
        (await smaller.StopAsync()).Should().Be(0, smaller.Current());
        smaller.Start();
        await LoggedAsync(smaller, "too little for the next log entry");
        _disks[smaller.Id].Resize(200 << 10);
        await _cluster.ConvergeAsync();
    }

    [Fact]
    public async Task If_another_program_fills_the_disk_the_node_stops_leading_serves_reads_and_continues_later()
    {
        await StartAsync([64, 64, 64]);
        await DoAsync("INSERT INTO t VALUES ('before')");
        await _cluster.ConvergeAsync();
        var victim = await _cluster.FindLeaderAsync();
        var other = _cluster.Nodes.First(node => node != victim);
        var filler = FillByOtherProgram(victim);
        await _cluster.WaitUntilAsync("another node leads", async () => await _cluster.FindLeaderAsync() != victim);

        // Enough for both the database and the log to need more space.
        for (var i = 0; i < 10; i++)
        {
            await UntilDoneAsync(other, "INSERT INTO t VALUES (?)", new string('x', 100_000));
        }

        await LoggedAsync(victim, "too little for the next log entry");
        (await victim.IsReadyAsync()).Should().BeFalse();
        (await victim.LocalQueryAsync("SELECT b FROM t WHERE rowid = 1")).Rows.Should().Be("""[["before"]]""");
        (await victim.GetAsync("/metrics")).Text.Should().MatchRegex(@"(?m)^distdb_problem\{.*""disk_full"".*\} 1");
        victim.Kill();
        FillByOtherProgram(victim);
        victim.Start();
        await LoggedAsync(victim, "too little for the next log entry");
        File.Delete(filler);
        await _cluster.ConvergeAsync();
        await UntilDoneAsync(victim, "INSERT INTO t VALUES ('after')");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_database_can_be_dropped_although_another_program_has_filled_the_only_disk()
    {
        await StartAsync([64]);
        await DoAsync("CREATE DATABASE large");
        const string Create = "CREATE TABLE t AS SELECT randomblob(15000000)";
        var body = JsonSerializer.Serialize(
            new
            {
                command = "exec",
                database = "large",
                query = Create,
            }
        );
        (await _cluster.Master.PostAsync(body)).Status.Should().Be(200);
        await _cluster.WaitUntilAsync("it is checkpointed", () => new FileInfo(_cluster.Master.PathOf("large") + "-wal").Length < MiB);
        (await _cluster.Master.StopAsync()).Should().Be(0);
        FillByOtherProgram(_cluster.Master);
        _cluster.Master.Start();
        await _cluster.WaitUntilAsync("it serves reads", async () => await _cluster.Master.StatusAsync() is not null);
        await UntilDoneAsync(_cluster.Master, "DROP DATABASE large");
        await UntilDoneAsync(_cluster.Master, "INSERT INTO t VALUES (1)");
    }

    [Fact]
    public async Task Writes_with_ids_open_no_database_on_a_full_disk()
    {
        await StartAsync([64], "--open-databases", "2");
        string[] databases = ["a", "b", "c", "d"];
        await CreateAsync(databases);
        var ballast = new FileInfo(Path.Combine(_cluster.Master.Folder, "ballast")).Length;
        FillByOtherProgram(_cluster.Master);
        await _cluster.WaitUntilAsync("writes are refused", async () => (await ExecInAsync("d", "INSERT INTO t VALUES (1)")).Status == 507);

        for (var i = 0; i < 40; i++)
        {
            FillByOtherProgram(_cluster.Master);
            var body = $$"""{"command":"exec","database":"{{databases[i % 4]}}","id":"key{{i}}","query":"INSERT INTO t VALUES (1)"}""";
            (await _cluster.Master.PostAsync(body)).Detail.Should().EndWith("keep the id when you try again.");
        }

        new FileInfo(Path.Combine(_cluster.Master.Folder, "ballast")).Length.Should().BeGreaterThan(ballast * 3 / 4);
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Overlapping_read_transactions_do_not_make_the_write_ahead_log_grow()
    {
        // On a disk of this size, the log restarts after 16 MiB instead of 64.
        await StartAsync([256]);
        var node = _cluster.Master;
        await DoAsync(Insert(1));
        Queue<string> readers = [];
        long largest = 0;
        for (var i = 0; i < 40; i++)
        {
            var begun = await node.PostAsync(
                "/transactions",
                """{"mode": "read_only", "statements": [{"query": "SELECT count(*) FROM t"}]}"""
            );
            readers.Enqueue(begun.Json.GetProperty("id").GetString()!);
            await DoAsync("UPDATE t SET b = randomblob(length(b))");
            largest = Math.Max(largest, new FileInfo(node.DatabasePath + "-wal").Length);
            if (readers.Count > 2)
            {
                (await node.PostAsync($"/transactions/{readers.Dequeue()}", """{"rollback": true}""")).Status.Should().BeLessThan(500);
            }
        }

        largest.Should().BeInRange(16 * MiB, 32 * MiB);
    }

    private static string Insert(int megabytes) =>
        $"WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT {megabytes * 10}) "
        + "INSERT INTO t SELECT randomblob(100000) FROM n";

    private static long FreeBytesOf(ProcessNode node) => new DriveInfo(node.Folder).AvailableFreeSpace;

    /// <summary>Takes all free space of a node's disk, and returns the file that has it.</summary>
    private static string FillByOtherProgram(ProcessNode node)
    {
        var path = Path.Combine(node.Folder, "filler");
        using var file = new FileStream(path, FileMode.Append, FileAccess.Write, FileShare.None, bufferSize: 0);
        FluentActions
            .Invoking(() =>
            {
                while (true)
                {
                    file.Write(new byte[MiB]);
                }
            })
            .Should()
            .Throw<IOException>();
        return path;
    }

    /// <summary>Starts a node on a disk of each size, and creates the table <c>t</c>.</summary>
    private async Task StartAsync(int[] mebibytes, params string[] options)
    {
        _cluster = ProcessCluster.Create(mebibytes.Length - 1, _ => ["--host", "127.0.0.1", .. options]);
        foreach (var node in _cluster.Nodes)
        {
            _disks.Add(SmallDisk.Mount(node.Folder, mebibytes[node.Id] << 10));
        }

        _cluster.StartAll();
        await _cluster.WaitUntilReadyAsync();
        await DoAsync("CREATE TABLE t (b BLOB)");
    }

    /// <summary>Inserts ever smaller rows, until none fits.</summary>
    private async Task FillAsync()
    {
        foreach (var bytes in new[] { 1_000_000, 100_000, 10_000, 1000 })
        {
            Answer answer;
            while ((answer = await _cluster[1].ExecAsync($"INSERT INTO t VALUES (randomblob({bytes}))")).IsOk) { }

            answer.Code.Should().Be("disk_full", $"{answer.Text} {_cluster.Logs}");
        }
    }

    /// <summary>Creates databases with the table <c>t</c>.</summary>
    private async Task CreateAsync(params string[] databases)
    {
        foreach (var database in databases)
        {
            await DoAsync($"CREATE DATABASE {database}");
            (await ExecInAsync(database, "CREATE TABLE t (b BLOB)")).Status.Should().Be(200);
        }
    }

    private Task<Answer> ExecInAsync(string database, string query) =>
        _cluster.Master.PostAsync(
            JsonSerializer.Serialize(
                new
                {
                    command = "exec",
                    database,
                    query,
                }
            )
        );

    private async Task DoAsync(string sql)
    {
        var answer = await _cluster.Master.ExecAsync(sql);
        answer.Status.Should().Be(200, $"{sql}: {answer.Text}");
    }

    private Task UntilDoneAsync(ProcessNode node, string sql, params object?[] parameters)
    {
        var id = Guid.NewGuid().ToString();
        return _cluster.WaitUntilAsync($"{sql} succeeds", async () => (await node.ExecOnceAsync(id, sql, parameters)).IsOk);
    }

    private Task LoggedAsync(ProcessNode node, string text) =>
        _cluster.WaitUntilAsync($"node {node.Id} logs \"{text}\"", () => node.Current().Contains(text, StringComparison.Ordinal));
}
