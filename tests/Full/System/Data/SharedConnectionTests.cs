using System.Collections.Concurrent;
using System.Data.Common;
using System.Diagnostics;
using System.Net;
using Dapper;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Hosting;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary>The callers of a process share one connection to a node, and must not notice each other.</summary>
public sealed class SharedConnectionTests(SharedNode shared) : IClassFixture<SharedNode>
{
    private const string Numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
    private const string Slow = $"{Numbers} SELECT count(*) FROM n";
    private const string Rows = $"{Numbers} SELECT i, printf('%100d', i) FROM n";

    private ProcessNode Node => shared.Cluster.Master;

    [Fact]
    public async Task Many_callers_get_their_own_answers_through_one_socket()
    {
        using var handler = new CountingHandler();
        await using var source = new DistDbDataSource($"Servers={Node.Address};Command Timeout=120", handler);
        await RunAsync(source, "CREATE TABLE mixed (id INTEGER PRIMARY KEY, value)");

        await Task.WhenAll(
            Enumerable
                .Range(0, 50)
                .Select(caller =>
                    Task.Run(async () =>
                    {
                        await using var connection = await source.OpenConnectionAsync();
                        var random = new Random(caller);
                        for (var id = caller * 100; id < (caller * 100) + TestSize.Of(small: 4, large: 20); id++)
                        {
                            // Around the size of a frame, and of the first rows of a result.
                            var value = new byte[
                                random.GetItems([0, 10, Frame.PayloadBytesMax - 100, 70_000, 300_000], 1)[0] + random.Next(100)
                            ];
                            random.NextBytes(value);
                            await using var transaction = id % 7 == 0 ? connection.BeginTransaction() : null;
                            await connection.ExecuteAsync("INSERT INTO mixed VALUES (@id, @value)", new { id, value });
                            transaction?.Commit();
                            var read = await connection.QuerySingleAsync<byte[]>("SELECT value FROM mixed WHERE id = @id", new { id });
                            read.SequenceEqual(value).Should().BeTrue();
                        }
                    })
                )
        );

        handler.Paths.Should().Equal("/calls");
    }

    [Fact]
    public async Task A_slow_query_delays_neither_the_calls_before_it_nor_those_after_it()
    {
        using var client = await RawCallClient.OpenAsync(Node.Address);

        // In one message, so that one thread of the node gets all three, and nothing else arrives.
        await client.SendAsync([
            .. RawCallClient.Query(1, "SELECT 1"),
            .. RawCallClient.Query(2, Slow),
            .. RawCallClient.Query(3, "SELECT 3"),
        ]);

        new[] { (await client.ReadAsync())?.Call, (await client.ReadAsync())?.Call }.Should().BeEquivalentTo([1u, 3u]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_unread_result_waits_for_its_reader_and_ends_with_it(bool isEmbedded)
    {
        await using var embedded = isEmbedded ? await DistDbNode.StartTemporaryAsync() : null;
        await using var source = embedded?.CreateDataSource("main") ?? new($"Servers={Node.Address}");
        await using var connection = await source.OpenConnectionAsync();

        // More than a database has readers, so each must be given back.
        for (var i = 0; i < 40; i++)
        {
            await using var unread = await connection.ExecuteReaderAsync(Rows, commandTimeout: 120);
            (await connection.ExecuteScalarAsync<int>("SELECT @i", new { i })).Should().Be(i);
        }

        await using var reader = await connection.ExecuteReaderAsync($"{Rows} LIMIT 200000", commandTimeout: 120);
        var (count, sum) = (0, 0L);
        while (await reader.ReadAsync())
        {
            (count, sum) = (count + 1, sum + reader.GetInt64(0) + reader.GetInt64(1));
        }

        (count, sum).Should().Be((200_000, 200_000L * 200_001));
    }

    [Fact]
    public async Task A_node_sends_only_the_rows_that_the_client_has_room_for()
    {
        using var client = await RawCallClient.OpenAsync(Node.Address);
        await client.SendAsync(RawCallClient.Query(1, Rows));
        while (await client.ReadAsync() is { Kind: not FrameKind.Answer }) { }

        var bytes = 0;
        while (bytes < Frame.WindowBytes)
        {
            bytes += (await client.ReadAsync()) is (not FrameKind.Long, _, var payload) ? payload.Length : 0;
        }

        // The rest of the last batch may follow. Then the node only answers other calls.
        for (var number = 2u; number < 50; number++)
        {
            await client.SendAsync(RawCallClient.Query(number, "SELECT 1"));
            while (await client.ReadAsync() is (_, 1, var payload))
            {
                bytes += payload.Length;
            }
        }

        bytes.Should().BeLessThan(Frame.WindowBytes + 300_000);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_error_after_the_first_rows_has_its_own_code(bool isEmbedded)
    {
        await using var embedded = isEmbedded ? await DistDbNode.StartTemporaryAsync() : null;
        await using var source = embedded?.CreateDataSource("main") ?? new($"Servers={Node.Address}");
        await using var connection = await source.OpenConnectionAsync();

        var late = connection.Awaiting(c => c.QueryAsync($"{Numbers} SELECT json(iif(i < 50000, '1', '{{')) FROM n"));

        (await late.Should().ThrowAsync<DistDbException>().WithMessage("*malformed JSON*")).Which.Code.Should().Be("sql_error");
    }

    [Theory]
    [InlineData(Slow, false)]
    [InlineData(Rows, false)]
    [InlineData(Slow, true)]
    [InlineData(Rows, true)]
    public async Task Cancelling_ends_a_query_on_its_node(string sql, bool isEmbedded)
    {
        await using var embedded = isEmbedded ? await DistDbNode.StartTemporaryAsync() : null;
        await using var source = embedded?.CreateDataSource("main") ?? new($"Servers={Node.Address}");
        using var cancel = new CancellationTokenSource();
        var query = Task.Run(async () =>
        {
            await using var command = source.CreateCommand($"{sql} -- cancelled");
            command.CommandTimeout = 0;
            await using var reader = await command.ExecuteReaderAsync(cancel.Token);
            while (await reader.ReadAsync()) { }
        });
        await Wait.UntilAsync("it runs", RunsAsync);

        await cancel.CancelAsync();

        await FluentActions.Awaiting(() => query).Should().ThrowAsync<OperationCanceledException>();
        await Wait.UntilAsync("it has ended", async () => !await RunsAsync());

        async Task<bool> RunsAsync() =>
            embedded is null
                ? (await Node.GetAsync("/activity")).Text.Contains("RECURSIVE", StringComparison.Ordinal)
                : embedded.Running!.Activity.List().Count > 0;
    }

    [Fact]
    public async Task An_unread_result_does_not_keep_its_database_from_being_dropped()
    {
        await using var source = new DistDbDataSource($"Servers={Node.Address};Database=dropped;Command Timeout=120");
        await RunAsync(source, "CREATE DATABASE dropped");
        await using var connection = await source.OpenConnectionAsync();
        await using var unread = await connection.ExecuteReaderAsync(Rows);

        await RunAsync(source, "DROP DATABASE dropped");

        var reading = FluentActions.Awaiting(async () =>
        {
            while (await unread.ReadAsync()) { }
        });
        (await reading.Should().ThrowAsync<DistDbException>()).Which.Code.Should().Be("no_such_database");
    }

    [Fact]
    public async Task A_silent_connection_is_replaced_and_a_write_is_applied_once_but_a_slow_query_keeps_its_connection()
    {
        await using var proxy = new TcpProxy { Target = new(IPAddress.Loopback, Node.Address.Port) };
        using CountingHandler silenced = new(),
            healthy = new();
        await using var source = new DistDbDataSource(
            $"Servers=http://127.0.0.1:{proxy.Port},http://127.0.0.1:{proxy.Port};Command Timeout=120",
            silenced
        );
        await using var other = new DistDbDataSource($"Servers={Node.Address},{Node.Address};Command Timeout=120", healthy);
        await RunAsync(source, "CREATE TABLE silent (a)");
        using var cancel = new CancellationTokenSource();
        await using var slow = other.CreateCommand(Slow);
        var running = slow.ExecuteScalarAsync(cancel.Token);

        Task write;
        using (proxy.Begin(new LinkFaultKind.Stalled()))
        {
            write = RunAsync(source, "INSERT INTO silent VALUES (1)");
            await Wait.UntilAsync("the client connects again", () => silenced.Paths.Count > 1);
        }

        await write;
        (await Node.QueryAsync("SELECT count(*) FROM silent")).Scalar.GetInt32().Should().Be(1);
        (running.IsCompleted, healthy.Paths.Count).Should().Be((false, 1));
        await cancel.CancelAsync();
    }

    [Fact]
    public async Task A_revoked_token_ends_running_and_later_calls_and_its_connection()
    {
        await using var cluster = ProcessCluster.Create(
            0,
            _ => [],
            _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = GuardedCluster.Admin }
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        var admin = new TokenClient(cluster.Master.Address, GuardedCluster.Admin);
        await admin.RunAsync("CREATE TABLE t (a)", "main");
        var client = await admin.CreateAsync("ending", "write");
        using var handler = new CountingHandler();
        await using var source = new DistDbDataSource($"Servers={client.Node};Token={client.Token};Command Timeout=120", handler);
        await using var connection = await source.OpenConnectionAsync();
        await using var unread = await connection.ExecuteReaderAsync(Rows);
        Task[] running = [RunAsync(source, Slow), RunAsync(source, $"INSERT INTO t {Slow}")];
        await Wait.UntilAsync("all run", async () => (await admin.GetAsync("/activity")).Text.Split("RECURSIVE").Length > 3);

        await admin.RevokeAsync("ending");

        foreach (var call in running.Append(RunAsync(source, "SELECT 1")).Append(Task.Run(() => Drain(unread))))
        {
            var failure = (await FluentActions.Awaiting(() => call).Should().ThrowAsync<DistDbException>()).Which;
            (failure.Code, failure.Outcome).Should().Be(("unauthorized", DistDbOutcome.NotDone));
        }

        await Wait.UntilAsync("the node has closed the connection", async () =>
        {
            await source.Awaiting(s => RunAsync(s, "SELECT 1")).Should().ThrowAsync<DistDbException>().WithMessage("*revoked*");
            return handler.Paths.Count > 1;
        });

        static void Drain(DbDataReader reader)
        {
            while (reader.Read()) { }
        }
    }

    [Fact]
    public async Task A_stopping_node_lets_calls_finish_and_does_not_wait_for_idle_connections()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        await using var source = new DistDbDataSource($"Servers={cluster.Master.Address}");
        await using var connection = await source.OpenConnectionAsync();
        await using var reader = await connection.ExecuteReaderAsync($"{Rows} LIMIT 20000");
        using var idle = await RawCallClient.OpenAsync(cluster.Master.Address);

        var stopped = cluster.Master.StopAsync();

        (await idle.ReadAsync())?.Kind.Should().Be(FrameKind.Closing);
        reader.Parse<long>().Count().Should().Be(20_000);
        (await stopped).Should().Be(0);
        cluster.Master.Log.Should().NotContainAny("warn", "fail");
    }

    [Fact]
    public async Task Calls_count_for_the_limits_of_requests_and_memory()
    {
        await using var cluster = await ProcessCluster.StartAsync(
            0,
            "--max-requests",
            "2",
            "--request-memory",
            "40000000",
            "--timeout",
            "3s"
        );
        using var client = await RawCallClient.OpenAsync(cluster.Master.Address);

        await client.SendAsync([.. Announce(1, 16 << 20), .. Announce(2, 16 << 20), .. RawCallClient.Query(3, "SELECT 1")]);
        (await client.ReadErrorAsync()).Should().Be("overloaded");
        (await client.ReadErrorAsync(), await client.ReadErrorAsync()).Should().Be(("timeout", "timeout"), "the rest has never arrived");
        (await cluster.Master.GetAsync("/metrics")).Text.Should().Contain("""route="/calls",command="",code="503"} 1""");

        var nulls = new DistDbParameter[1_000_000];
        Array.Fill(nulls, new() { Value = null });
        await using var connection = new DistDbConnection($"Servers={cluster.Master.Address}");
        await connection.OpenAsync();
        await using var command = new DistDbCommand(
            string.Concat(Enumerable.Repeat($"VALUES (?{string.Concat(Enumerable.Repeat(",?", 999))}) UNION SELECT 1;", 999))
                + "DELETE FROM t",
            connection
        );
        command.Parameters.AddRange(nulls);
        (await command.Awaiting(c => c.ExecuteNonQueryAsync()).Should().ThrowAsync<DistDbException>()).Which.Code.Should().Be("too_large");
        (await connection.ExecuteScalarAsync<int>("SELECT length(@text)", new { text = new string('x', 15 << 20) })).Should().Be(15 << 20);

        static byte[] Announce(uint number, int bytes) => RawCallClient.Bytes(Frame.OfByteCount(FrameKind.Long, number, bytes));
    }

    [Fact]
    public async Task A_result_that_is_too_large_to_forward_moves_its_transaction()
    {
        await using var cluster = await ProcessCluster.StartAsync(1, "--transaction-idle", "10m");
        var calls = new RecordingTransport();
        await using var connection = await calls.CreateSource($"Servers={cluster[0].Address};Command Timeout=120").OpenConnectionAsync();
        await connection.ExecuteAsync("CREATE TABLE t (a); BEGIN; INSERT INTO t VALUES (zeroblob(2000000))");
        calls.OnCall = (_, send) => send(cluster[1].Address);

        (await connection.ExecuteScalarAsync<byte[]>("SELECT substr(a, 1, 500000) FROM t")).Should().HaveCount(500_000);
        (await connection.ExecuteScalarAsync<byte[]>("SELECT a FROM t")).Should().HaveCount(2_000_000);
        await connection.ExecuteAsync("ROLLBACK");

        // Neither of its two places has kept the write lock.
        (await cluster[0].ExecAsync("DELETE FROM t")).Text.Should().Contain("\"rows_affected\":0");

        // Here the rollback fails, and its error must not be taken for that of the call.
        await connection.CloseAsync();
        await connection.OpenAsync();
        calls.OnCall = null;
        await connection.ExecuteAsync("BEGIN; INSERT INTO t VALUES (zeroblob(2000000))");
        await connection.ExecuteAsync("SELECT 1");
        var commit = calls.Take()[^1].Call with { Kind = CallKind.Commit, Statements = [new("SELECT a FROM t", [])] };
        var failure = await calls.Awaiting(c => c.CallAsync(cluster[1].Address, commit, default)).Should().ThrowAsync<NodeFailure>();
        failure.Which.Error!.TransactionState.Should().Be("unknown");
        (await cluster[0].StrongQueryAsync("SELECT count(*) FROM t")).Rows.Should().Be("[[1]]");
    }

    [Fact]
    public async Task A_call_continues_the_trace_of_its_caller_and_is_counted()
    {
        List<Activity> spans = [];
        using var caller = new Activity("caller").Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "DistDb",
            Sample = (ref options) =>
                options.Parent.TraceId == caller.TraceId ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStarted = spans.Add,
        };
        await using var embedded = await DistDbNode.StartTemporaryAsync();
        ActivitySource.AddActivityListener(listener);

        await RunAsync(embedded.CreateDataSource("main"), "SELECT 1");
        await RunAsync(new($"Servers={Node.Address}"), "SELECT 1");

        spans.Where(span => span.TraceId == caller.TraceId).Select(span => span.DisplayName).Should().Equal("CALL /calls", "query");
        await Wait.UntilAsync("it is counted", async () =>
            (await Node.GetAsync("/metrics")).Text.Contains("""route="/calls",command="query",code="200"}""", StringComparison.Ordinal)
        );
    }

    private static async Task RunAsync(DistDbDataSource source, string sql)
    {
        await using var connection = await source.OpenConnectionAsync();
        await connection.ExecuteAsync(sql);
    }

    private sealed class CountingHandler() : DelegatingHandler(new SocketsHttpHandler { UseProxy = false })
    {
        public ConcurrentQueue<string> Paths { get; } = [];

        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            Paths.Enqueue(request.RequestUri!.AbsolutePath);
            return base.SendAsync(request, cancellationToken);
        }
    }
}
