using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>A Hrana stream outlives its node and lost responses, and statements of a lost transaction never run outside of it.</summary>
public sealed class HranaRecoveryTests(ApiCluster api) : IClassFixture<ApiCluster>
{
    private const string Ended = "The transaction has ended";

    [Fact]
    public async Task Streams_continue_on_another_node_and_after_a_restart()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--transaction-idle", "30s");
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        await cluster.ConvergeAsync();
        var leader = await cluster.FindLeaderAsync();
        var owner = cluster.Nodes.First(node => node != leader);
        var (idle, moved, waiting) = (new HranaClient(owner), new HranaClient(owner), new HranaClient(owner));
        await ExecuteAsync(idle, "PRAGMA foreign_keys = OFF", "PRAGMA legacy_alter_table = ON", "INSERT INTO t (rowid) VALUES (7), (8)");
        await ExecuteAsync(moved, "BEGIN", "INSERT INTO t VALUES ('lost')");
        await ExecuteAsync(waiting, "BEGIN CONCURRENT", "INSERT INTO t VALUES ('lost')");

        owner.Kill();
        (idle.Node, moved.Node) = (leader, leader);

        (await idle.ExecuteAsync("SELECT last_insert_rowid(), changes()")).Should().Be("8 2");
        (await idle.ExecuteAsync("PRAGMA foreign_keys")).Should().Be("0");
        (await idle.ExecuteAsync("PRAGMA legacy_alter_table")).Should().Be("1");
        await AssertLostAsync(moved);
        owner.Start();
        await cluster.WaitUntilReadyAsync();
        await AssertLostAsync(waiting);
        idle.Node = owner;
        (await idle.ExecuteAsync("SELECT last_insert_rowid(), group_concat(a) FROM t")).Should().Be("8 after,after");
    }

    [Fact]
    public async Task Forwarded_request_is_not_executed_again_if_its_node_fails()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--transaction-idle", "30s", "--timeout", "120s");
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        var leader = await cluster.FindLeaderAsync();
        var owner = cluster.Nodes.First(node => node != leader);
        var stream = new HranaClient(owner);
        await ExecuteAsync(stream, "BEGIN IMMEDIATE");
        stream.Node = leader;
        const string Slow = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1e10) SELECT count(*) FROM n";
        var steps = ((string[])["COMMIT", "INSERT INTO t VALUES (1)", Slow]).Select(sql => new { stmt = new { sql } });
        var sent = stream.SendAsync(new { type = "batch", batch = new { steps } });
        await cluster.WaitUntilAsync("the row is inserted", async () => (await leader.QueryAsync("SELECT a FROM t")).Rows == "[[1]]");

        owner.Kill();

        var errors = (await sent).GetProperty("response").GetProperty("result").GetProperty("step_errors").EnumerateArray();
        errors.Select(e => e.GetProperty("code").GetString()).Should().Equal(Enumerable.Repeat("outcome_unknown", 3));
        await ExecuteAsync(stream, "ROLLBACK");
        (await stream.ExecuteAsync("SELECT count(*) FROM t")).Should().Be("1");
    }

    [Fact]
    public async Task Forwarded_response_is_aborted_if_its_node_fails_while_sending_it()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--transaction-idle", "30s", "--timeout", "120s");
        var leader = await cluster.FindLeaderAsync();
        var owner = cluster.Nodes.First(node => node != leader);
        var begun = await owner.PostAsync("/transactions", """{"mode":"read_only"}""");
        using var http = new HttpClient { BaseAddress = leader.Address };
        using var request = new HttpRequestMessage(HttpMethod.Post, $"/transactions/{begun.Json.GetProperty("id")}");

        // JSON needs six bytes for each of these characters, so the response is larger than the buffers of all sockets on its way.
        request.Content = new StringContent("""{"statements":[{"query":"SELECT printf('%.*c', 8000000, char(1))"}]}""");
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        response.EnsureSuccessStatusCode();

        owner.Kill();

        await response.Content.Awaiting(content => content.CopyToAsync(Stream.Null)).Should().ThrowAsync<HttpRequestException>();
        await Wait.ForAsync(() => leader.Log.Should().ContainAny("Response aborted", "fail:"));
        leader.Log.Should().NotContain("fail:");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false, Traits = ["Suite", "large"])]
    public async Task Repeated_COMMIT_with_a_key_gets_the_outcome_although_its_node_has_failed(bool isCommitted)
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--timeout", "120s");
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        var leader = await cluster.FindLeaderAsync();
        var stream = new HranaClient(cluster.Nodes.First(node => node != leader));
        await ExecuteAsync(stream, "BEGIN IMMEDIATE", "INSERT INTO t VALUES (1)");
        (var baton, stream.Key) = (stream.Baton, "commit");
        await ExecuteAsync(stream, isCommitted ? ["COMMIT"] : []);

        stream.Node.Kill();

        foreach (var node in cluster.Nodes.Where(node => node.IsRunning))
        {
            (stream.Node, stream.Baton) = (node, baton);
            (await stream.ExecuteAsync("COMMIT")).Should().MatchRegex(isCommitted ? "^$" : Ended);
        }

        (await new HranaClient(leader).ExecuteAsync("SELECT count(*) FROM t")).Should().Be(isCommitted ? "1" : "0");
    }

    [Fact]
    public async Task Statements_after_a_failed_BEGIN_are_not_committed_alone_if_the_request_can_be_repeated()
    {
        var stream = await OpenAsync("unbegun_keyed");
        await ExecuteAsync(stream, "PRAGMA query_only = ON");
        stream.Key = "key";
        var steps = "BEGIN IMMEDIATE;PRAGMA query_only = OFF;INSERT INTO t VALUES (1);COMMIT"
            .Split(';')
            .Select(sql => new { stmt = new { sql } });

        await stream.SendAsync(new { type = "batch", batch = new { steps } });

        (await stream.ExecuteAsync("SELECT count(*) FROM t")).Should().Be("0");
    }

    [Theory]
    [InlineData("branch_alone", "INSERT INTO account SELECT sum(amount) - 100 FROM deposit")]
    [InlineData("branch_of_transaction", "BEGIN;INSERT INTO account SELECT sum(amount) - 100 FROM deposit;COMMIT")]
    public async Task Repeated_batch_with_a_key_takes_the_same_branch_although_the_data_has_changed(string database, string withdrawal)
    {
        var stream = await OpenAsync(database);
        var other = new HranaClient(api.Cluster.Master, database);
        await ExecuteAsync(other, "CREATE TABLE account (balance CHECK (balance >= 0))", "CREATE TABLE deposit AS SELECT 0 AS amount");
        var statements = withdrawal.Split(';');
        var last = statements.Length - 1;
        object failed = new { type = "not", cond = new { type = "ok", step = last } };
        object[] steps =
        [
            .. statements.Select((sql, i) => new { stmt = new { sql }, condition = i == 0 ? null : new { type = "ok", step = i - 1 } }),
            new { stmt = new { sql = "INSERT INTO t VALUES ('paid')" }, condition = new { type = "ok", step = last } },
            new { stmt = new { sql = last > 0 ? "ROLLBACK" : "SELECT 1" }, condition = failed },
            new { stmt = new { sql = "INSERT INTO t VALUES ('refused')" }, condition = failed },
        ];
        stream.Key = "key";
        await stream.SendAsync(new { type = "batch", batch = new { steps } });
        await ExecuteAsync(other, "INSERT INTO deposit VALUES (500)");

        stream.Baton = null;
        await stream.SendAsync(new { type = "batch", batch = new { steps } });

        (await stream.ExecuteAsync("SELECT group_concat(a), (SELECT count(*) FROM account) FROM t")).Should().Be("refused 0");
    }

    [Theory]
    [InlineData("missed_empty_commit", "SELECT 1", "refused")]
    [InlineData("missed_commit", "INSERT INTO t VALUES ('other')", "other,refused")]
    public async Task Statement_that_has_failed_in_a_transaction_with_a_key_is_not_committed_by_another_attempt(
        string database,
        string next,
        string rows
    )
    {
        var stream = await OpenAsync(database);
        var other = new HranaClient(api.Cluster.Master, database);
        await ExecuteAsync(other, "INSERT INTO t (rowid, a) VALUES (0, 'obstacle')");
        var failed = new { type = "error", step = 1 };
        object[] steps =
        [
            new { stmt = new { sql = "BEGIN IMMEDIATE" } },
            new { stmt = new { sql = "INSERT INTO t (rowid, a) VALUES (0, 'done')" } },
            new { stmt = new { sql = "SELECT 1" }, condition = failed },
            new { stmt = new { sql = next } },
            new { stmt = new { sql = "COMMIT" }, condition = new { type = "not", cond = new { type = "is_autocommit" } } },
            new { stmt = new { sql = "INSERT INTO t VALUES ('refused')" }, condition = failed },
        ];
        stream.Key = "key";
        await stream.SendAsync(new { type = "batch", batch = new { steps } });
        await ExecuteAsync(other, "DELETE FROM t WHERE rowid = 0");

        await stream.PostAsync(new { type = "batch", batch = new { steps } });

        (await other.ExecuteAsync("SELECT group_concat(a) FROM t")).Should().Be(rows);
    }

    /// <summary>Each request is written as for <see cref="Pipeline"/>.</summary>
    [Fact]
    public async Task Request_with_a_key_is_refused_if_a_condition_can_move_the_bounds_of_its_transaction()
    {
        var stream = await OpenWithInputAsync("movable");
        string[] requests =
        [
            "BEGIN IMMEDIATE;TEST;COMMIT?;WRITE;ROLLBACK",
            "BEGIN IMMEDIATE;TEST;ROLLBACK?;WRITE;ROLLBACK",
            "BEGIN IMMEDIATE;TEST;COMMIT?;WRITE;COMMIT",
            "BEGIN TRANSACTION READONLY;TEST;COMMIT?;WRITE",
            "BEGIN IMMEDIATE;TEST;ROLLBACK?;WRITE;COMMIT",
            "BEGIN IMMEDIATE;WRITE;TEST;ROLLBACK?;COMMIT",
            "BEGIN IMMEDIATE;WRITE;ROLLBACK!;COMMIT",
            "SAVEPOINT a;TEST;SAVEPOINT a?;RELEASE a;WRITE;ROLLBACK",
            "SAVEPOINT a;WRITE;TEST;SAVEPOINT a?;RELEASE a;ROLLBACK",
            "SAVEPOINT a;WRITE;SAVEPOINT a;RELEASE a;RELEASE a",
            "TEST;BEGIN IMMEDIATE?;WRITE;ROLLBACK",
            "BEGIN;TEST?;COMMIT?;SELECT 1;WRITE?",
            "BEGIN;TEST?;COMMIT?;BEGIN?;ROLLBACK!;WRITE",
            "BEGIN;TEST?;COMMIT?|WRITE|ROLLBACK",
            "script BEGIN;TEST;COMMIT|WRITE|ROLLBACK",
        ];

        foreach (var (number, request) in requests.Index())
        {
            stream.Key = $"key{number}";
            (await stream.PostAsync(Pipeline(request))).Text.Should().Contain("A request with an Idempotency-Key cannot", request);
        }

        stream.Key = null;
        (await stream.ExecuteAsync("SELECT count(*) FROM t")).Should().Be("0");
        (await stream.PostAsync(Pipeline(requests[0]))).IsOk.Should().BeTrue("a request without a key is never repeated");
    }

    /// <summary>
    /// TEST succeeds in one of two attempts. <c>@libsql/client</c> 0.18.0 sends chains with a ROLLBACK. The Rust crate <c>libsql</c> also
    /// sends any script as a chain.
    /// </summary>
    [Theory]
    [InlineData("usual_chain", "PRAGMA foreign_keys = OFF;BEGIN;TEST?;WRITE?;COMMIT?;ROLLBACK!;PRAGMA foreign_keys = ON", 0, 1)]
    [InlineData("after_usual_chain", "BEGIN;TEST?;WRITE?;COMMIT?;ROLLBACK!|WRITE", 1, 2)]
    [InlineData("chain_with_probe", "BEGIN;TEST?;WRITE?;COMMIT?;SELECT 1", 0, 1)]
    [InlineData("late_begin", "TEST;BEGIN?;WRITE?;COMMIT?", 0, 1)]
    [InlineData("after_empty_commit", "BEGIN IMMEDIATE;TEST?;COMMIT?;WRITE?", 0, 1)]
    [InlineData("after_rollback", "BEGIN IMMEDIATE;WRITE?;TEST?;ROLLBACK?;WRITE?", 0, 1)]
    [InlineData("chain_of_savepoints", "SAVEPOINT a;WRITE?;SAVEPOINT b?;TEST?;RELEASE a?;WRITE?", 0, 2)]
    [InlineData("second_begin", "BEGIN IMMEDIATE;INSERT OR ROLLBACK INTO valid SELECT text FROM input;BEGIN;WRITE;COMMIT", 0, 1)]
    [InlineData("script_before_empty_commit", "script TEST;BEGIN;SELECT 1;COMMIT;WRITE", 0, 1)]
    [InlineData("script_with_empty_commit", "script BEGIN;TEST;COMMIT;WRITE", 0, 1)]
    [InlineData("script_with_rollback", "script TEST;SAVEPOINT a;WRITE;ROLLBACK;WRITE", 0, 1)]
    [InlineData("script_with_rollback_to", "script BEGIN;TEST;SAVEPOINT a;WRITE;ROLLBACK TO a;COMMIT;WRITE", 0, 1)]
    [InlineData("after_deferred_violation", "BEGIN;INSERT INTO child SELECT text FROM input;COMMIT;WRITE", 0, 1)]
    [InlineData("item_after_deferred_violation", "SAVEPOINT a;INSERT INTO child SELECT text FROM input;RELEASE a|WRITE", 0, 1)]
    [InlineData("savepoint_after_violation", "BEGIN;INSERT INTO child SELECT text FROM input;COMMIT;SAVEPOINT b;WRITE;RELEASE b", 0, 1)]
    [InlineData("lost_savepoint", "SAVEPOINT a;INSERT OR ROLLBACK INTO valid SELECT text FROM input;WRITE;RELEASE a;WRITE", 0, 2)]
    [InlineData("lost_script", "script SAVEPOINT a;INSERT OR ROLLBACK INTO valid SELECT text FROM input;WRITE;RELEASE a", 0, 1)]
    [InlineData("script_with_inner_release", "script TEST;SAVEPOINT a;SAVEPOINT b;RELEASE b;WRITE;RELEASE a", 0, 1)]
    [InlineData("script_with_release_in_begin", "script TEST;BEGIN;SAVEPOINT a;RELEASE a;WRITE;COMMIT", 0, 1)]
    [InlineData("script_with_setting", "script TEST;PRAGMA foreign_keys = OFF;WRITE", 0, 1)]
    public async Task Attempt_that_gets_further_or_less_far_than_the_first_changes_nothing(
        string database,
        string request,
        int rowsIfFailed,
        int rowsIfPassed
    )
    {
        var stream = await OpenWithInputAsync(database);
        var other = new HranaClient(api.Cluster.Master, database);
        foreach (var passesFirst in new[] { false, true })
        {
            await ExecuteAsync(other, "DELETE FROM t");
            foreach (var passes in new[] { passesFirst, !passesFirst })
            {
                await ExecuteAsync(other, $"UPDATE input SET text = '{(passes ? "1" : "no JSON")}'");
                (stream.Key, stream.Baton) = ($"key{passesFirst}", null);
                await stream.PostAsync([.. Pipeline(request), new { type = "close" }]);

                (await other.ExecuteAsync("SELECT count(*) FROM t")).Should().Be($"{(passesFirst ? rowsIfPassed : rowsIfFailed)}");
            }
        }
    }

    [Theory]
    [InlineData("read_alone", "{0}; INSERT INTO t VALUES (1)")]
    [InlineData("read_before_begin", "{0}; BEGIN; INSERT INTO t VALUES (1); COMMIT")]
    [InlineData("read_in_transaction", "BEGIN; {0}; INSERT INTO t VALUES (1); COMMIT")]
    [InlineData("read_before_rollback", "BEGIN; {0}; ROLLBACK; INSERT INTO t VALUES (1)")]
    public async Task Script_with_a_key_stays_failed_after_its_read_has_failed(string database, string script)
    {
        var stream = await OpenAsync(database);
        var other = new HranaClient(api.Cluster.Master, database);
        await ExecuteAsync(other, "CREATE TABLE input AS SELECT 'no JSON' AS text");
        var request = new { type = "sequence", sql = script.Replace("{0}", "SELECT json(text) FROM input") };
        stream.Key = "key";
        (await stream.SendAsync(request)).ToString().Should().Contain("malformed JSON");
        await ExecuteAsync(other, "UPDATE input SET text = '1'");

        stream.Baton = null;
        (await stream.SendAsync(request)).ToString().Should().Contain("was skipped in an earlier attempt");

        (await other.ExecuteAsync("SELECT count(*) FROM t")).Should().Be("0");
    }

    [Theory]
    [InlineData("begin_after_setting", "PRAGMA query_only = ON;ROLLBACK;BEGIN IMMEDIATE;WRITE?;COMMIT?")]
    [InlineData("nested_begin", "SELECT 1;BEGIN;WRITE?;COMMIT?;ROLLBACK!")]
    [InlineData("two_nested_begins", "BEGIN;BEGIN;WRITE?;COMMIT?;ROLLBACK!")]
    [InlineData("skipped_nested_begin", "SELECT 1;BEGIN!;WRITE?;COMMIT?;ROLLBACK!")]
    public async Task Retry_does_not_commit_a_transaction_that_the_first_attempt_could_not_begin(string database, string request)
    {
        var stream = await OpenAsync(database);
        await ExecuteAsync(stream, "BEGIN");
        stream.Key = "key";

        for (var attempt = 0; attempt < 2; attempt++)
        {
            (await stream.PostAsync(Pipeline(request))).IsOk.Should().BeTrue();
            (await new HranaClient(stream.Node, database).ExecuteAsync("SELECT count(*) FROM t")).Should().Be("0");
        }
    }

    [Fact]
    public async Task BEGIN_with_a_key_replaces_a_transaction_whose_loss_an_earlier_response_has_reported()
    {
        var stream = await OpenAsync("replaced_keyed");
        await ExecuteAsync(stream, "BEGIN");
        await stream.PostAsync(Pipeline("WRITE"));
        (await stream.ExecuteAsync("SELECT 1")).Should().Contain(Ended);
        stream.Key = "key";

        for (var attempt = 0; attempt < 2; attempt++)
        {
            await stream.PostAsync(Pipeline("BEGIN;WRITE?;COMMIT?"));
            (await new HranaClient(stream.Node, "replaced_keyed").ExecuteAsync("SELECT count(*) FROM t")).Should().Be("1");
        }
    }

    [Theory]
    [InlineData("stored_write", "SELECT 1", "WRITE", "STORED")]
    [InlineData("stored_script", "SELECT 1", "WRITE", "script STORED")]
    [InlineData("stored_in_batch", "SELECT 1", "WRITE", "BEGIN;STORED?;COMMIT?;ROLLBACK!")]
    [InlineData("stored_after_commit", "BEGIN", "WRITE", "COMMIT;STORED")]
    [InlineData("stored_in_later_item", "BEGIN", "WRITE", "ROLLBACK|STORED")]
    [InlineData("stored_rollback", "BEGIN", "ROLLBACK", "STORED;WRITE")]
    [InlineData("stored_release", "SAVEPOINT a", "RELEASE a", "STORED;WRITE")]
    [InlineData("stored_script_with_end", "BEGIN", "ROLLBACK;WRITE", "script STORED")]
    public async Task Retry_without_its_stored_text_does_not_deny_a_committed_write(
        string database,
        string before,
        string stored,
        string request
    )
    {
        var stream = await OpenAsync(database);
        await stream.SendAsync(Store(stored));
        await stream.ExecuteAsync(before);
        stream.Key = "key";
        await stream.PostAsync(Pipeline(request));

        (await stream.PostAsync(Pipeline(request))).Text.Should().Contain("outcome_unknown").And.Contain("the same Idempotency-Key");

        var advised = await stream.PostAsync(Pipeline(request.Replace("STORED", stored)));
        advised.Text.Should().MatchRegex("\"type\":\"ok\"|id_reused");
        (await new HranaClient(stream.Node, database).ExecuteAsync("SELECT count(*) FROM t")).Should().Be("1");
    }

    /// <summary><c>@libsql/client</c> 0.18.0 stores all statements of a transaction, including those for savepoints.</summary>
    [Fact]
    public async Task Retry_without_its_stored_text_reports_the_loss_of_its_transaction()
    {
        var stream = await OpenAsync("stored_in_transaction");
        await ExecuteAsync(stream, "BEGIN");
        await stream.SendAsync(Store("WRITE"));
        await stream.SendAsync(Store("RELEASE inner_savepoint", id: 2));
        stream.Key = "key";
        object[] request = [Store("RELEASE a", id: 3), .. Pipeline("SAVEPOINT a;STORED?;RELEASE a?;STORED?")];
        await stream.PostAsync(request);

        (await stream.PostAsync(request)).Text.Should().Contain("STREAM_LOST");

        (stream.Key, stream.Baton) = ("other", null);
        (await stream.PostAsync(Pipeline("STORED"))).Text.Should().Contain("Unknown sql_id", "no attempt on a new stream has that text");
    }

    [Theory]
    [InlineData("refused_chain", "BEGIN", "SELECT 1;STORED?;COMMIT;WRITE")]
    [InlineData("forgotten_savepoint", "SAVEPOINT a;INSERT INTO child VALUES (2);RELEASE a", "RELEASE a;SAVEPOINT b;BEGIN;WRITE?;COMMIT?")]
    public async Task Retry_without_its_stream_does_not_commit_what_the_first_attempt_has_refused(
        string database,
        string before,
        string request
    )
    {
        var stream = await OpenWithInputAsync(database);
        await stream.SendAsync(Store("SAVEPOINT s"));
        stream.Key = "before";
        await stream.SendAsync(Pipeline(before)[0]);
        stream.Key = "key";

        await stream.PostAsync(Pipeline(request));
        await stream.PostAsync(Pipeline(request));

        (await new HranaClient(stream.Node, database).ExecuteAsync("SELECT count(*) FROM t")).Should().Be("0");
    }

    [Fact]
    public async Task Repeated_RELEASE_that_closes_its_stream_is_not_reported_as_rolled_back()
    {
        var stream = await OpenAsync("released_and_closed");
        await ExecuteAsync(stream, "SAVEPOINT a", "INSERT INTO t VALUES (1)");
        object[] request = [.. Pipeline("RELEASE a"), new { type = "get_autocommit" }, new { type = "close" }];
        stream.Key = "key";
        await stream.PostAsync(request);

        (await stream.PostAsync(request)).Text.Should().Contain("An earlier attempt of this request has committed");
    }

    [Fact]
    public async Task Failed_script_writes_no_tombstones_for_transactions_that_commit_nothing()
    {
        var stream = await OpenWithInputAsync("few_tombstones");
        var idle = string.Concat(Enumerable.Repeat("BEGIN;TEST;COMMIT;BEGIN;WRITE;ROLLBACK;SAVEPOINT a;TEST;RELEASE a;", 50));
        var busy = string.Concat(Enumerable.Repeat("BEGIN;WRITE;COMMIT;BEGIN;ROLLBACK;", 50));
        var before = await WriteAsync();
        stream.Key = "key";

        (await stream.PostAsync(Pipeline($"script SELECT json('no JSON');{idle}{busy}"))).Text.Should().Contain("malformed JSON");

        (await WriteAsync() - before).Should().BeLessThan(25, "there is one tombstone, and a few entries for maintenance at most");

        async Task<long> WriteAsync() => (await api.Cluster.Master.ExecAsync("PRAGMA user_version = 1")).Index;
    }

    [Fact]
    public async Task Write_with_a_key_stays_too_large_after_there_is_room()
    {
        await using var cluster = await ProcessCluster.StartAsync(0, "--max-database", $"{1 << 20}");
        var (stream, other) = (new HranaClient(cluster.Master) { Key = "key" }, new HranaClient(cluster.Master));
        const string Insert = "INSERT INTO t VALUES (zeroblob(600000))";
        await ExecuteAsync(other, "CREATE TABLE t (a)", Insert);
        (await stream.ExecuteAsync(Insert)).Should().Contain("--max-database");
        await ExecuteAsync(other, "DELETE FROM t");

        stream.Baton = null;
        (await stream.ExecuteAsync(Insert)).Should().Contain("failed or was skipped in an earlier attempt");

        (await other.ExecuteAsync("SELECT count(*) FROM t")).Should().Be("0");
    }

    [Fact]
    public async Task Write_with_a_key_that_waits_too_long_names_the_lock_and_can_be_sent_again()
    {
        await using var cluster = await ProcessCluster.StartAsync(0, "--timeout", "2s", "--transaction-idle", "60s");
        var (stream, other) = (new HranaClient(cluster.Master) { Key = "key" }, new HranaClient(cluster.Master));
        await ExecuteAsync(other, "CREATE TABLE t (a)", "BEGIN IMMEDIATE");

        (await stream.ExecuteAsync("INSERT INTO t VALUES (1)")).Should().Contain("transaction");

        await ExecuteAsync(other, "COMMIT");
        await ExecuteAsync(stream, "INSERT INTO t VALUES (1)");
    }

    [Theory]
    [InlineData("overtaken_commit", "INSERT INTO t VALUES ('once')")]
    [InlineData("overtaken_statement", "INSERT INTO t (rowid, a) VALUES (1, 'once')")]
    public async Task Repeated_batch_takes_no_branch_after_a_transaction_that_an_earlier_attempt_has_committed(string database, string sql)
    {
        var stream = await OpenAsync(database);
        object[] steps =
        [
            new { stmt = new { sql = "BEGIN IMMEDIATE" } },
            new { stmt = new { sql } },
            new { stmt = new { sql = "COMMIT" } },
            new { stmt = new { sql = "INSERT INTO t VALUES ('compensated')" }, condition = new { type = "error", step = 2 } },
        ];
        stream.Key = "key";

        // The first attempt ends after its commit, as if its node had failed there.
        await stream.SendAsync(new { type = "batch", batch = new { steps = steps[..3] } });
        var answer = await stream.PostAsync(new { type = "batch", batch = new { steps } });

        answer.Json.GetProperty("code").GetString().Should().Be("id_reused");
        (await stream.ExecuteAsync("SELECT group_concat(a) FROM t")).Should().Be("once");
    }

    [Fact]
    public async Task Repeated_script_says_that_its_transaction_was_committed()
    {
        var stream = await OpenAsync("scripted");
        stream.Key = "key";
        var script = new { type = "sequence", sql = "BEGIN; INSERT INTO t VALUES (1); COMMIT" };
        await stream.SendAsync(script);

        (await stream.SendAsync(script)).ToString().Should().Contain("An earlier attempt of this request has committed");

        (await stream.ExecuteAsync("SELECT count(*) FROM t")).Should().Be("1");
    }

    [Theory]
    [InlineData("batch", "BEGIN;INSERT INTO t VALUES (1) RETURNING zeroblob(1500000);INSERT INTO t VALUES (2);COMMIT", "1,2")]
    [InlineData("alone", "INSERT INTO t VALUES (1) RETURNING zeroblob(1500000)", "1")]
    [InlineData("preamble", "PRAGMA legacy_alter_table = ON;INSERT INTO t VALUES (1) RETURNING zeroblob(1500000)", "1")]
    public async Task Repeated_write_whose_result_was_too_large_to_store_is_applied_once(string name, string script, string rows)
    {
        var stream = await OpenAsync($"unstored_{name}");
        var steps = script
            .Split(';')
            .Select((sql, i) => new { stmt = new { sql }, condition = i == 0 ? null : new { type = "ok", step = i - 1 } });
        var batch = new { type = "batch", batch = new { steps } };
        (stream.Key, var before) = ("key", stream.Baton);
        await stream.SendAsync(batch);
        stream.Baton = before;

        (await stream.SendAsync(batch)).ToString().Should().Contain("An earlier attempt of this request has committed");

        (await stream.ExecuteAsync("SELECT group_concat(a) FROM t")).Should().Be(rows);
    }

    [Fact]
    public async Task Commit_whose_key_has_a_tombstone_is_not_reported_as_committed()
    {
        var stream = await OpenAsync("tombstone");
        await ExecuteAsync(stream, "BEGIN", "INSERT INTO t VALUES (1)");
        var stale = stream.Baton;
        await ExecuteAsync(stream, "ROLLBACK");

        // Like a node that cannot reach a stream's owner, the node of an outdated baton uses up the key.
        (await new HranaClient(stream.Node, "tombstone") { Baton = stale, Key = "key" }.ExecuteAsync("COMMIT")).Should().Contain(Ended);
        stream.Baton = null;
        await ExecuteAsync(stream, "BEGIN", "INSERT INTO t VALUES (2)");
        stream.Key = "key";

        (await stream.ExecuteAsync("COMMIT")).Should().Contain("rolled back").And.NotContain("has committed");

        (await new HranaClient(stream.Node, "tombstone").ExecuteAsync("SELECT count(*) FROM t")).Should().Be("0");
    }

    [Fact]
    public async Task Statements_after_OR_ROLLBACK_are_not_committed_alone_if_the_request_can_be_repeated()
    {
        var stream = await OpenAsync("conflicting_keyed");
        await ExecuteAsync(stream, "BEGIN", "INSERT INTO t (rowid) VALUES (1)");
        stream.Key = "key";
        var steps = "INSERT OR ROLLBACK INTO t (rowid) VALUES (1);INSERT INTO t VALUES (2)"
            .Split(';')
            .Select(sql => new { stmt = new { sql } });

        await stream.SendAsync(new { type = "batch", batch = new { steps } });

        (await new HranaClient(stream.Node, "conflicting_keyed").ExecuteAsync("SELECT count(*) FROM t")).Should().Be("0");
    }

    [Fact]
    public async Task Statements_between_two_COMMITs_are_not_committed_twice()
    {
        var stream = await OpenAsync("violating_keyed");
        stream.Node = api.Cluster.Master;
        await ExecuteAsync(stream, "CREATE TABLE p (id INTEGER PRIMARY KEY)");
        await ExecuteAsync(stream, "CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED)", "BEGIN", "INSERT INTO c VALUES (1)");
        var steps = "COMMIT;INSERT INTO p VALUES (NULL);COMMIT".Split(';').Select(sql => new { stmt = new { sql } });
        (stream.Key, var before) = ("key", stream.Baton);

        for (var attempt = 0; attempt < 2; attempt++)
        {
            stream.Baton = before;
            await stream.SendAsync(new { type = "batch", batch = new { steps } });
        }

        (await new HranaClient(stream.Node, "violating_keyed").ExecuteAsync("SELECT count(*) FROM p")).Should().BeOneOf("0", "1");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Node_without_a_majority_names_the_URL_for_local_reads()
    {
        // One of two voters could read alone.
        await using var cluster = await ProcessCluster.StartAsync(2, "--timeout", "3s");
        cluster.Master.Kill();
        cluster[2].Kill();
        await cluster.WaitUntilAsync("the lease has ended", async () => await new HranaClient(cluster[1]).ExecuteAsync("SELECT 1") != "1");

        foreach (var sql in (string[])["SELECT 1", "BEGIN"])
        {
            (await new HranaClient(cluster[1]).ExecuteAsync(sql)).Should().Contain("end this client's URL with /db/main/local/");
        }

        var local = new HranaClient(cluster[1], "main/local");
        (await local.ExecuteAsync("SELECT 1")).Should().Be("1");
        await ExecuteAsync(local, "BEGIN", "COMMIT");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Stream_reads_its_writes_on_a_node_that_lags()
    {
        // On a busy machine, the slow write takes longer than the default time limit.
        await using var cluster = await ProcessCluster.StartAsync(2, "--timeout", "120s");
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        await cluster.ConvergeAsync();
        var leader = await cluster.FindLeaderAsync();
        var stream = new HranaClient(leader, "main/local");

        // Followers begin the slow write when the leader has finished it.
        await ExecuteAsync(stream, $"INSERT INTO t SELECT 'own' WHERE ({HranaTests.Slow}) > 0");

        stream.Node = cluster.Nodes.First(node => node != leader);

        var otherStream = new HranaClient(cluster.Nodes.Last(node => node != leader)).ExecuteAsync("SELECT a FROM t");
        (await stream.ExecuteAsync("SELECT a FROM t")).Should().Be("own");
        (await otherStream).Should().Be("own", "reads are strong by default");
    }

    [Theory]
    [InlineData("statement", "INSERT INTO t VALUES ('unseen')", "after")]
    [InlineData("commit", "COMMIT", "first,after")]
    [InlineData("rollback", "ROLLBACK", "after")]
    public async Task Lost_response_ends_the_transaction(string database, string unanswered, string expected)
    {
        var stream = await OpenAsync($"lost_{database}");
        await ExecuteAsync(stream, "BEGIN IMMEDIATE", "INSERT INTO t VALUES ('first')");
        var baton = stream.Baton;
        await ExecuteAsync(stream, unanswered);

        (stream.Baton, stream.Node) = (baton, api.Cluster[2]);

        await AssertLostAsync(stream);
        (await stream.ExecuteAsync("SELECT group_concat(a) FROM t")).Should().Be(expected);
    }

    [Fact]
    public async Task Old_baton_does_not_reach_a_later_transaction()
    {
        var stream = await OpenAsync("later");
        await stream.SendAsync(Store("SELECT 1"));
        await ExecuteAsync(stream, "BEGIN");
        var old = new HranaClient(api.Cluster[2], "later") { Baton = stream.Baton };
        await ExecuteAsync(stream, "COMMIT", "BEGIN", "INSERT INTO t VALUES ('half')");

        (await old.ExecuteAsync("COMMIT")).Should().Contain(Ended);

        var stored = await stream.SendAsync(new { type = "execute", stmt = new { sql_id = 1 } });
        stored.GetProperty("error").GetProperty("code").GetString().Should().Be("STREAM_LOST");
        await AssertLostAsync(stream);
        (await stream.ExecuteAsync("SELECT group_concat(a) FROM t")).Should().Be("after");
    }

    [Fact]
    public async Task Stream_has_no_transaction_after_a_lost_response_to_BEGIN()
    {
        var stream = await OpenAsync("unbegun");
        var baton = stream.Baton;
        await ExecuteAsync(stream, "BEGIN", "INSERT INTO t VALUES ('unseen')");

        stream.Baton = baton;

        await ExecuteAsync(stream, "ROLLBACK", "BEGIN", "INSERT INTO t VALUES ('after')", "COMMIT");
        (await stream.ExecuteAsync("SELECT group_concat(a) FROM t")).Should().Be("after");
    }

    [Fact]
    public async Task BEGIN_replaces_a_lost_transaction_only_after_the_client_has_received_the_loss()
    {
        var stream = await OpenAsync("replaced");
        await ExecuteAsync(stream, "BEGIN");
        var baton = stream.Baton;
        await ExecuteAsync(stream, "INSERT INTO t VALUES ('unseen')");
        stream.Baton = baton;
        await stream.SendAsync(new { type = "get_autocommit" });

        (await stream.ExecuteAsync("BEGIN")).Should().Contain(Ended);

        await ExecuteAsync(stream, "BEGIN", "INSERT INTO t VALUES ('after')", "COMMIT");
        (await stream.ExecuteAsync("SELECT group_concat(a) FROM t")).Should().Be("after");
    }

    [Fact]
    public async Task Baton_of_a_cursor_has_the_state_after_its_steps()
    {
        var stream = await OpenAsync("cursor");
        var cursor = await stream.Node.PostAsync("/db/cursor/v3/cursor", """{"batch":{"steps":[{"stmt":{"sql":"BEGIN"}}]}}""");
        cursor.Text.Should().Contain("step_end", "a new stream finds the database that another node has just created");
        var baton = JsonElement.Parse(cursor.Text.Split('\n')[0]).GetProperty("baton").GetString();
        stream.Baton = baton;
        await stream.SendAsync(new { type = "close" });

        stream.Baton = baton;

        await AssertLostAsync(stream);
    }

    [Fact]
    public async Task Baton_is_valid_only_for_its_database()
    {
        var stream = await OpenAsync("own");
        await ExecuteAsync(stream, "BEGIN", "INSERT INTO t VALUES (1)");

        foreach (var baton in (string[])[stream.Baton!, new('!', stream.Baton!.Length)])
        {
            var answer = await stream.Node.PostAsync("/v2/pipeline", $$"""{"baton":"{{baton}}","requests":[{"type":"close"}]}""");
            answer.Status.Should().Be(400);
            answer.Text.Should().Contain("another database");
        }

        await ExecuteAsync(stream, "COMMIT");
    }

    /// <summary>Asserts that statements fail until ROLLBACK, and then inserts the row <c>after</c>.</summary>
    private static async Task AssertLostAsync(HranaClient stream)
    {
        foreach (var sql in (string[])["INSERT INTO t VALUES ('outside')", "SAVEPOINT s", "INSERT INTO t VALUES ('outside')"])
        {
            (await stream.ExecuteAsync(sql)).Should().StartWith("error: ");
        }

        var state = await stream.SendAsync(new { type = "get_autocommit" });
        state.GetProperty("response").GetProperty("is_autocommit").GetBoolean().Should().BeFalse();
        var baton = stream.Baton;
        (await stream.ExecuteAsync("COMMIT")).Should().Contain(Ended).And.Contain("unless an earlier COMMIT");
        await ExecuteAsync(stream, "ROLLBACK");
        stream.Baton = baton;
        await ExecuteAsync(stream, "ROLLBACK", "INSERT INTO t VALUES ('after')");
    }

    private static async Task ExecuteAsync(HranaClient stream, params string[] statements)
    {
        foreach (var sql in statements)
        {
            (await stream.ExecuteAsync(sql)).Should().BeEmpty(sql);
        }
    }

    /// <summary>
    /// Creates batches and scripts, which are separated by "|". A step with "?" runs only if the step before it has succeeded, and one with
    /// "!" only if it has not. TEST is a query that depends on the table <c>input</c>, and WRITE inserts a row into <c>t</c>. STORED is
    /// the text of <see cref="Store"/>.
    /// </summary>
    private static object[] Pipeline(string text)
    {
        var items = Expand(text).Split('|');
        return Array.ConvertAll<string, object>(items, item => item.Split(' ', 2) switch
            {
                ["script", "STORED"] => new { type = "sequence", sql_id = 1 },
                ["script", var sql] => new { type = "sequence", sql },
                _ => new { type = "batch", batch = new { steps = item.Split(';').Select(Step) } },
            });

        static object Step(string sql, int position)
        {
            object passed = new { type = "ok", step = position - 1 };
            var condition = sql[^1] switch
            {
                '?' => passed,
                '!' => new { type = "not", cond = passed },
                _ => null,
            };
            sql = sql.TrimEnd('?', '!');
            return new { stmt = sql == "STORED" ? new { sql_id = 1 } : (object)new { sql }, condition };
        }
    }

    private static string Expand(string text) =>
        text.Replace("TEST", "SELECT json(text) FROM input").Replace("WRITE", "INSERT INTO t VALUES (1)");

    private static object Store(string text, int id = 1) =>
        new
        {
            type = "store_sql",
            sql_id = id,
            sql = Expand(text),
        };

    /// <summary>Like <see cref="OpenAsync"/>, with the tables for <see cref="Pipeline"/>.</summary>
    private async Task<HranaClient> OpenWithInputAsync(string database)
    {
        var stream = await OpenAsync(database);
        string[] tables =
        [
            "CREATE TABLE input AS SELECT '1' AS text",
            "CREATE TABLE valid(text CHECK (json_valid(text)))",
            "CREATE TABLE parent(text PRIMARY KEY)",
            "INSERT INTO parent VALUES ('1')",
            "CREATE TABLE child(text REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
        ];
        await ExecuteAsync(new(api.Cluster.Master, database), tables);
        return stream;
    }

    /// <summary>Creates a database with the table <c>t</c>, and returns the stream that has created it.</summary>
    private async Task<HranaClient> OpenAsync(string database)
    {
        (await api.Cluster.Master.ExecAsync($"CREATE DATABASE {database}")).IsOk.Should().BeTrue();
        var stream = new HranaClient(api.Cluster.Master, database);
        await ExecuteAsync(stream, "CREATE TABLE t (a)");
        stream.Node = api.Cluster[1];
        return stream;
    }
}
