using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>
/// All that a node buffers or keeps for a client counts, and every read passes the limit of readers (docs/design/resources.md).
/// </summary>
public sealed class ClientMemoryTests(ClientMemoryTests.Fixture fixture) : IClassFixture<ClientMemoryTests.Fixture>
{
    private const int MemoryBytes = 8_000_000;
    private const int ReaderCount = 2;
    private const string Numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
    private const string RequestMemory = "distdb_request_memory_bytes";

    private static readonly string _long = new('x', 500_000);

    private ProcessCluster Cluster => fixture.Cluster;

    [Theory]
    [InlineData("read_only", "SELECT zeroblob(1000000)")]
    [InlineData("deferred", "SELECT zeroblob(1000000)")]
    [InlineData("immediate", "SELECT zeroblob(1000000)")]
    [InlineData("immediate", "INSERT INTO t VALUES (1) RETURNING zeroblob(1000000)")]
    [InlineData("read_only", "SELECT * FROM named WHERE 0")]
    [InlineData("immediate", "SELECT * FROM named WHERE 0")]
    public async Task Results_of_a_transaction_count(string mode, string sql)
    {
        var (tenant, node) = (await CreateTenantAsync(), Cluster.Master);
        (await tenant.RunAsync(node, $"CREATE VIEW named AS SELECT 1 AS {_long}")).IsOk.Should().BeTrue();
        var begin = mode == "read_only" ? "BEGIN TRANSACTION READONLY" : $"BEGIN {mode}";

        var answer = await tenant.PostAsync(node, tenant.PipelinePath, Tenant.Pipeline([begin, .. Enumerable.Repeat(sql, 20), "ROLLBACK"]));
        CodesOf(answer).Should().StartWith([null, null]).And.Contain("overloaded");
        (await tenant.BeginAsync(node, mode, Enumerable.Repeat(sql, 20))).Code.Should().Be("overloaded");
        await WaitUntilReleasedAsync();
    }

    [Theory]
    [InlineData("/query", """{"command":"query","query":"SELECT 1","params":[*]}""")]
    [InlineData("/query", """{"command":"search","table":"t","condition":{"a":{"in":[*]}}}""", Traits = ["Suite", "large"])]
    [InlineData("/transactions", """{"statements":[{"query":"SELECT 1","params":[*]}]}""", Traits = ["Suite", "large"])]
    [InlineData("/db/main", """{"statements":[*]}""", Traits = ["Suite", "large"])]
    [InlineData("/db/main/v3/pipeline", """{"requests":[],"unknown":[*]}""")]
    public async Task Bodies_with_very_many_small_values_are_refused_before_they_are_parsed(string path, string shape)
    {
        var tenant = await CreateTenantAsync();
        var body = shape.Replace("*", string.Join(',', Enumerable.Repeat("\"\"", 500_000)), StringComparison.Ordinal);

        var answer = await tenant.PostAsync(Cluster.Master, path, JsonElement.Parse(body));

        answer.Status.Should().Be(413);
        answer.Json.GetRawText().Should().Contain("values, and this node accepts");
        await WaitUntilReleasedAsync();
    }

    [Fact]
    public async Task Transaction_continues_if_its_client_closes_the_connection_as_soon_as_it_has_the_response()
    {
        var (tenant, node) = (await CreateTenantAsync(), Cluster.Master);
        var body = new { database = tenant.Database, statements = new[] { new { query = "SELECT count(*) FROM t" } } };
        await Parallel.ForAsync(0, 400, new ParallelOptions { MaxDegreeOfParallelism = ReaderCount }, async (_, _) =>
        {
            var request = tenant.Request("/transactions", body);
            request.Headers.ConnectionClose = true;
            var begun = await node.SendAsync(request);
            (await tenant.ContinueAsync(node, begun, new { commit = true })).Status.Should().Be(200);
        });
    }

    [Fact]
    public async Task Column_names_of_writes_count()
    {
        var (tenant, node) = (await CreateTenantAsync(), Cluster.Master);
        (await tenant.RunAsync(node, $"CREATE TABLE named({_long})")).IsOk.Should().BeTrue();
        var transaction = Enumerable.Repeat(new { query = "DELETE FROM named RETURNING *" }, 20);

        (
            await tenant.PostAsync(
                node,
                "/query",
                new
                {
                    command = "exec",
                    database = tenant.Database,
                    transaction,
                }
            )
        ).Code.Should().Be("overloaded");
    }

    [Fact]
    public async Task Small_results_of_many_writes_count()
    {
        var tenant = await CreateTenantAsync();
        var writes = Enumerable.Repeat("INSERT INTO t VALUES (1) RETURNING zeroblob(16000)", 300);

        var codes = CodesOf(await tenant.PostAsync(Cluster.Master, tenant.PipelinePath, Tenant.Pipeline(writes)));

        codes.Should().Contain("overloaded");
        (await tenant.RunAsync(Cluster.Master, "SELECT count(*) FROM t")).Scalar.GetInt32().Should().Be(codes.Count(code => code is null));
    }

    /// <summary>The transactions arrive at the follower, so only the leader has the statements of those that have written.</summary>
    [Theory]
    [InlineData("concurrent", "INSERT INTO t VALUES (length('{0}'))")]
    [InlineData("read_only", "SAVEPOINT {0}", Traits = ["Suite", "large"])]
    public async Task Statements_of_open_transactions_count(string mode, string statement)
    {
        var (greedy, other) = (await CreateTenantAsync(), await CreateTenantAsync());
        var leader = await Cluster.FindLeaderAsync();
        var follower = Cluster.Nodes.First(node => node != leader);
        string[] statements = [statement.Replace("{0}", _long, StringComparison.Ordinal)];
        List<Answer> open = [];
        Answer answer;
        while ((answer = await greedy.BeginAsync(follower, mode, statements)).IsOk)
        {
            open.Add(answer);
            open.Count.Should().BeLessThanOrEqualTo(MemoryBytes / 2 / (_long.Length - (32 << 10)));
        }

        answer.Code.Should().Be("overloaded");
        var begun = await other.BeginAsync(follower, mode, statements);
        (await other.ContinueAsync(follower, begun, new { commit = true })).IsOk.Should().BeTrue();
        foreach (var transaction in open)
        {
            (await greedy.ContinueAsync(follower, transaction, new { rollback = true })).IsOk.Should().BeTrue();
        }

        await WaitUntilReleasedAsync();
    }

    [Fact]
    public async Task Transaction_whose_reads_could_not_be_kept_cannot_write()
    {
        var (tenant, node) = (await CreateTenantAsync(), Cluster.Master);
        var begun = await tenant.BeginAsync(node, "deferred", ["SELECT 1"]);
        var read = new { statements = new[] { new { query = $"SELECT length('{_long}{_long}{_long}') AS n" } } };
        var isKept = true;
        for (var count = 0; isKept; count++)
        {
            count.Should().BeLessThan(10);

            // Without its reads, the transaction needs no memory. The requests themselves are small enough to fit beside them.
            var answer = await tenant.ContinueAsync(node, begun, read);
            answer.IsOk.Should().BeTrue(answer.Text);
            isKept = await Tenant.MeasureAsync(node, RequestMemory) > 0;
        }

        var write = await tenant.ContinueAsync(node, begun, new { statements = new[] { new { query = "INSERT INTO t VALUES (1)" } } });
        (write.Code, write.Json.GetProperty("state").GetString()).Should().Be(("overloaded", "rolled_back"));
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Ended_transactions_keep_no_statements()
    {
        var (tenant, node) = (await CreateTenantAsync(), Cluster.Master);
        var before = node.MemoryBytes;
        for (var i = 0; i < 150; i++)
        {
            var begun = await tenant.BeginAsync(node, "deferred", [$"SELECT length(?) -- {_long}"], _long);
            (await tenant.ContinueAsync(node, begun, new { rollback = true })).IsOk.Should().BeTrue();
        }

        // Their texts have 300 MB. The rest is garbage.
        (node.MemoryBytes - before).Should().BeLessThan(200 << 20);
    }

    [Fact]
    public async Task Parsed_values_count()
    {
        var (tenant, node) = (await CreateTenantAsync(), Cluster.Master);
        var open = await tenant.BeginAsync(node, "read_only", Enumerable.Repeat($"SAVEPOINT {_long}", 3));

        // 180 KB of JSON each, which the token's share would allow.
        (await tenant.RunAsync(node, "SELECT 1", [.. Enumerable.Repeat<object>(1, 90_000)])).Code.Should().Be("overloaded");
        (await tenant.RunAsync(node, "SELECT length(?)", string.Concat(Enumerable.Repeat("1,", 90_000)))).IsOk.Should().BeTrue();
        (await tenant.ContinueAsync(node, open, new { rollback = true })).IsOk.Should().BeTrue();
    }

    [Fact]
    public async Task Long_error_is_shortened_and_not_kept_by_its_connection()
    {
        var (tenant, node) = (await CreateTenantAsync(), Cluster.Master);
        var begun = await tenant.BeginAsync(node, "read_only", ["SELECT 1"]);
        var before = await Tenant.MeasureAsync(node, "distdb_sqlite_memory_bytes");

        var answer = await tenant.ContinueAsync(
            node,
            begun,
            new { statements = new[] { new { query = "SELECT '{}' -> ('$' || hex(zeroblob(10000000)))" } } }
        );

        answer.Detail.Length.Should().BeInRange(1000, 4000);
        (await Tenant.MeasureAsync(node, "distdb_sqlite_memory_bytes")).Should().BeLessThan(before + 10_000_000);
        (await tenant.ContinueAsync(node, begun, new { rollback = true })).IsOk.Should().BeTrue();
    }

    [Fact]
    public async Task Statement_cache_holds_few_large_statements()
    {
        var (tenant, node) = (await CreateTenantAsync(), Cluster.Master);
        (await tenant.RunAsync(node, $"CREATE VIEW v AS SELECT '{_long[..300_000]}' AS a")).IsOk.Should().BeTrue();
        var before = await Tenant.MeasureAsync(node, "distdb_sqlite_memory_bytes");

        var queries = Enumerable.Range(0, 200).Select(i => $"SELECT length(a) + {i} FROM v");
        CodesOf(await tenant.PostAsync(node, tenant.PipelinePath, Tenant.Pipeline(queries))).Should().OnlyContain(code => code == null);

        (await Tenant.MeasureAsync(node, "distdb_sqlite_memory_bytes")).Should().BeLessThan(before + 20_000_000);
    }

    [Fact]
    public async Task Large_rows_after_the_first_batch_count()
    {
        var tenant = await CreateTenantAsync();
        var query = $"{Numbers} SELECT zeroblob(iif(i < 10, 100000, {MemoryBytes})) FROM n LIMIT 10";

        await FluentActions.Awaiting(() => tenant.RunAsync(Cluster.Master, query)).Should().ThrowAsync<HttpRequestException>();
    }

    [Fact]
    public async Task Reads_of_transactions_wait_for_the_readers_of_their_token()
    {
        var (greedy, other, node) = (await CreateTenantAsync(), await CreateTenantAsync(), Cluster.Master);
        var waiting = await greedy.BeginAsync(node, "read_only", ["SELECT 1"]);
        var endless = new
        {
            database = greedy.Database,
            mode = "read_only",
            statements = new[] { new { query = $"{Numbers} SELECT count(*) FROM n" } },
        };
        using var http = new HttpClient { BaseAddress = node.Address };
        var slow = Enumerable.Range(0, ReaderCount).Select(_ => http.SendAsync(greedy.Request("/transactions", endless))).ToList();

        var quick = new { timeout_ms = 200, statements = new[] { new { query = "SELECT 1" } } };
        await Cluster.WaitUntilAsync("all readers are busy", async () =>
            (await greedy.ContinueAsync(node, waiting, quick)).Code == "overloaded"
        );

        (await other.RunAsync(node, "SELECT * FROM t")).IsOk.Should().BeTrue();
        await CheckWritesAsync(greedy);
        slow.Should().OnlyContain(query => !query.IsCompleted);
    }

    [Fact]
    public async Task Unread_results_do_not_block_writes()
    {
        var tenant = await CreateTenantAsync();
        var endless = new
        {
            command = "query",
            database = tenant.Database,
            query = $"{Numbers} SELECT zeroblob(10000) FROM n",
        };
        using var http = new HttpClient { BaseAddress = Cluster.Master.Address };
        var unread = await Task.WhenAll(
            Enumerable
                .Range(0, ReaderCount)
                .Select(_ => http.SendAsync(tenant.Request("/query", endless), HttpCompletionOption.ResponseHeadersRead))
        );

        await CheckWritesAsync(tenant);

        Array.ForEach(unread, response => response.Dispose());
        await WaitUntilReleasedAsync();
    }

    /// <summary>The error code of each request of a pipeline; null if it has succeeded.</summary>
    private static List<string?> CodesOf(Answer pipeline) =>
        [
            .. pipeline
                .Json.GetProperty("results")
                .EnumerateArray()
                .Select(r => r.TryGetProperty("error", out var e) ? e.GetProperty("code").GetString() : null),
        ];

    private async Task CheckWritesAsync(Tenant tenant)
    {
        const string Insert = "WITH v(a) AS (SELECT 1) INSERT INTO t SELECT a FROM v";
        var node = Cluster.Master;
        (await tenant.RunAsync(node, Insert)).IsOk.Should().BeTrue();
        var pipeline = Tenant.Pipeline([Insert, "PRAGMA user_version = 1", "BEGIN", Insert, "COMMIT"]);
        CodesOf(await tenant.PostAsync(node, tenant.PipelinePath, pipeline)).Should().OnlyContain(code => code == null);
        var describe = new { requests = new[] { new { type = "describe", sql = Insert } } };
        CodesOf(await tenant.PostAsync(node, tenant.PipelinePath, describe)).Should().OnlyContain(code => code == null);
    }

    private Task<Tenant> CreateTenantAsync() => Tenant.CreateAsync(Cluster, $"t{Guid.NewGuid():N}");

    private async Task WaitUntilReleasedAsync()
    {
        foreach (var node in Cluster.Nodes)
        {
            await Cluster.WaitUntilAsync($"node {node.Id} has released the memory", async () =>
                await Tenant.MeasureAsync(node, RequestMemory) == 0
            );
        }
    }

    public sealed class Fixture : IAsyncLifetime
    {
        internal ProcessCluster Cluster { get; } =
            ProcessCluster.Create(
                1,
                _ =>
                    [
                        .. $"--max-body 2000000 --request-memory {MemoryBytes} --readers {ReaderCount}".Split(' '),
                        .. "--timeout 5m --transaction-idle 1h --transaction-timeout 1h".Split(' '),
                    ],
                _ => Tenant.Environment
            );

        public async ValueTask InitializeAsync()
        {
            Cluster.StartAll();
            await Cluster.WaitUntilReadyAsync();
            foreach (var node in Cluster.Nodes)
            {
                node.Authenticate(GuardedCluster.Admin);
            }
        }

        public async ValueTask DisposeAsync() => await Cluster.DisposeAsync();
    }
}
