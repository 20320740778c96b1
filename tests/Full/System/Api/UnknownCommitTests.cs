using Dapper;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Tests.Support;
using DistDb.Tests.System.Sqlite;
using Microsoft.Data.Sqlite;
using static SQLitePCL.raw;

namespace DistDb.Tests.System.Api;

/// <summary>A commit has an unknown outcome, and takes effect later. No protocol may then report that it was rolled back.</summary>
public sealed class UnknownCommitTests : IAsyncLifetime
{
    private ProcessCluster _cluster = null!;

    public async ValueTask InitializeAsync()
    {
        // With two voters, only the node that has the commit in its log can be the next leader.
        _cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        (await _cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task JSON_requests_get_the_state_unknown()
    {
        var (owner, path) = await CommitWithUnknownOutcomeAsync(
            async (leader, insert) =>
            {
                var begun = await leader.PostAsync("/transactions", $$"""{"statements":[{"query":"{{insert}}"}]}""");
                return (Node: leader, Path: $"/transactions/{begun.Json.GetProperty("id")}");
            },
            async open => (await open.Node.PostAsync(open.Path, """{"commit":true,"timeout_ms":1000}""")).Code == "outcome_unknown"
        );

        string[] bodies =
        [
            """{"rollback":true}""",
            """{"statements":[{"query":"SELECT 1"}]}""",
            """{"commit":true}""",
            """{"keep_alive":true}""",
        ];
        List<string> answers = [];
        foreach (var (node, body) in _cluster.Nodes.SelectMany(_ => bodies, (node, body) => (node, body)))
        {
            var answer = await node.PostAsync(path, body);
            answers.Add($"{answer.Status} {answer.Code} {answer.Json.GetProperty("state")}");
        }

        answers.Should().AllBe("504 outcome_unknown unknown");

        owner.Kill();
        foreach (var body in bodies)
        {
            var answer = await _cluster.Nodes.Single(node => node != owner).PostAsync(path, body);
            answer.Json.GetProperty("state").GetString().Should().Be("unknown", "only the owner knows whether it has got a commit");
        }
    }

    [Fact]
    public async Task Calls_get_the_state_unknown()
    {
        var network = new RecordingTransport();
        await using var source = network.CreateSource($"Servers={_cluster.Master.Address}");
        var (_, id) = await CommitWithUnknownOutcomeAsync(
            async (leader, insert) =>
            {
                var begin = new Call(CallKind.Begin, [new(insert, [])]) { Database = "main", Mode = TransactionMode.Immediate };
                return (Node: leader, Id: (await network.CallAsync(leader.Address, begin, default)).Transaction);
            },
            async open =>
                await SendAsync(open.Node, new(CallKind.Commit, []) { Transaction = open.Id, TimeoutMs = 1000 })
                == "outcome_unknown unknown"
        );

        Call[] calls = [new(CallKind.Rollback, []), new(CallKind.Continue, [new("SELECT 1", [])]), new(CallKind.Commit, [])];
        List<string> answers = [];
        foreach (var (node, call) in _cluster.Nodes.SelectMany(_ => calls, (node, call) => (node, call)))
        {
            answers.Add(await SendAsync(node, call with { Transaction = id }));
        }

        answers.Should().AllBe("outcome_unknown unknown");

        async Task<string> SendAsync(ProcessNode node, Call call) =>
            await Record.ExceptionAsync(() => network.CallAsync(node.Address, call, default)) is NodeFailure failure
                ? $"{failure.Code} {failure.TransactionState}"
                : "success";
    }

    [Fact]
    public async Task Provider_repeats_the_unknown_outcome_until_ROLLBACK()
    {
        await using var connection = await CommitWithUnknownOutcomeAsync(
            async (leader, insert) =>
            {
                var opened = new DistDbConnection($"Servers={leader.Address}");
                await opened.OpenAsync();
                await opened.ExecuteAsync($"BEGIN; {insert}");
                return opened;
            },
            async open => await OutcomeAsync(open, "COMMIT") == DistDbOutcome.Unknown
        );

        (await OutcomeAsync(connection, "SELECT 1")).Should().Be(DistDbOutcome.Unknown);
        (await OutcomeAsync(connection, "COMMIT")).Should().Be(DistDbOutcome.Unknown);
        (await OutcomeAsync(connection, "ROLLBACK")).Should().BeNull("it only makes the connection usable again");

        static async Task<DistDbOutcome?> OutcomeAsync(DistDbConnection connection, string sql) =>
            (await Record.ExceptionAsync(() => connection.ExecuteAsync(sql, commandTimeout: 1)) as DistDbException)?.Outcome;
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Replicated_file_repeats_the_unknown_outcome_until_ROLLBACK()
    {
        using var file = new ReplicatedFile(_cluster.Nodes, "Command Timeout=3", "main");
        using var connection = await CommitWithUnknownOutcomeAsync(
            (_, insert) =>
            {
                var opened = file.Open();
                sqlite3_busy_timeout(opened.Handle, 30_000);
                opened.Execute($"BEGIN; {insert}");
                sqlite3_busy_timeout(opened.Handle, 0);
                return Task.FromResult(opened);
            },
            open => Task.FromResult(IsUnknown(open, "COMMIT"))
        );

        IsUnknown(connection, "INSERT INTO t VALUES ('later')").Should().BeTrue();
        IsUnknown(connection, "COMMIT").Should().BeTrue();
        sqlite3_exec(connection.Handle, "ROLLBACK").Should().Be(SQLITE_OK, "it only makes the connection usable again");

        static bool IsUnknown(SqliteConnection connection, string sql) =>
            sqlite3_exec(connection.Handle, sql) == SQLITE_IOERR
            && sqlite3_errmsg(connection.Handle).utf8_to_string().Contains("The outcome is unknown", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Hrana_stream_has_no_transaction_and_reads_the_true_outcome()
    {
        var (stream, inserted) = await CommitWithUnknownOutcomeAsync(
            async (leader, insert) =>
            {
                var opened = new HranaClient(leader);
                await opened.ExecuteAsync("BEGIN");
                return (Stream: opened, Rowid: await opened.ExecuteAsync($"{insert} RETURNING rowid"));
            },
            async open =>
                (await open.Stream.SendAsync(new { type = "execute", stmt = new { sql = "COMMIT" } }))
                    .ToString()
                    .Contains("outcome_unknown", StringComparison.Ordinal)
        );

        (await stream.ExecuteAsync("COMMIT")).Should().Contain("no transaction is active");
        (await stream.ExecuteAsync($"SELECT count(*) FROM t WHERE rowid = {inserted}")).Should().Be("1");
        (await stream.ExecuteAsync("ROLLBACK")).Should().BeEmpty("an error here would hide that of the COMMIT in libSQL's clients");
    }

    /// <summary>
    /// Commits a transaction while the follower is frozen, and returns when its row is committed. If the leader resigns before the commit
    /// arrives, the outcome is known, and another transaction is needed.
    /// </summary>
    /// <param name="begin">Begins a transaction on a node, with the given INSERT.</param>
    /// <param name="commit">Commits it, and returns whether the outcome is unknown.</param>
    private async Task<T> CommitWithUnknownOutcomeAsync<T>(Func<ProcessNode, string, Task<T>> begin, Func<T, Task<bool>> commit)
    {
        var (transaction, row) = (default(T)!, 0);
        await _cluster.WaitUntilAsync("a commit with an unknown outcome has taken effect", TryAsync, TimeSpan.FromMinutes(2));
        return transaction;

        async Task<bool> TryAsync()
        {
            var leader = await _cluster.FindLeaderAsync();
            var follower = _cluster.Nodes.Single(node => node != leader);
            transaction = await begin(leader, $"INSERT INTO t VALUES ({++row})");
            follower.Pause();
            var isUnknown = await commit(transaction);
            follower.Resume();
            await _cluster.WaitUntilAsync("a later write is committed", async () => (await leader.ExecAsync("DELETE FROM t WHERE 0")).IsOk);
            return isUnknown && (await leader.QueryAsync("SELECT count(*) FROM t WHERE a = ?", row)).Rows == "[[1]]";
        }
    }
}
