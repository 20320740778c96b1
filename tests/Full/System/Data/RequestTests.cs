using System.Collections;
using System.Data;
using Dapper;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Tests.Support;
using DistDb.Tests.System.EntityFramework;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.System.Data;

/// <summary>The requests that the provider sends with default settings, and what it concludes from the responses.</summary>
public sealed class RequestTests(SharedNode shared) : IClassFixture<SharedNode>, IAsyncLifetime
{
    private const string Endless = "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n) SELECT count(*) FROM n";

    private readonly RecordingTransport _requests = new();
    private DistDbConnection _connection = null!;

    public async ValueTask InitializeAsync()
    {
        _connection = await _requests.CreateSource($"Servers={shared.Cluster.Master.Address}").OpenConnectionAsync();
        await _connection.ExecuteAsync("CREATE TABLE IF NOT EXISTS t (a); DELETE FROM t WHERE 0");
        _requests.Take();
    }

    public async ValueTask DisposeAsync() => await _connection.DisposeAsync();

    [Theory]
    [InlineData("SELECT 1", 1)]
    [InlineData("SELECT 1; SELECT 2", 2)]
    [InlineData("WITH n AS (SELECT 1) SELECT * FROM n", 1)]
    [InlineData("WITH n AS (SELECT 1) INSERT INTO t SELECT * FROM n", 1)]
    [InlineData("PRAGMA table_info(t)", 1)]
    [InlineData("INSERT INTO t VALUES (1)", 1)]
    [InlineData("INSERT INTO t VALUES (1) RETURNING a; DELETE FROM t; SELECT 1", 1)]
    [InlineData("CREATE TABLE IF NOT EXISTS u (a)", 2)]
    [InlineData("CREATE DATABASE IF NOT EXISTS other", 1)]
    public async Task Commands_are_sent_once_with_any_timeout(string sql, int count)
    {
        foreach (var seconds in (int?[])[null, 0, 9, 3600])
        {
            await _connection.ExecuteAsync(sql, commandTimeout: seconds);
            _requests.Take().Should().HaveCount(count);
        }
    }

    [Fact]
    public async Task A_whole_transaction_is_one_request_if_it_could_be_an_interactive_one()
    {
        static string Transaction(int count) => $"BEGIN; {string.Concat(Enumerable.Repeat("DELETE FROM t WHERE 0;", count))} COMMIT";

        await _connection.ExecuteAsync(Transaction(10_001));
        _requests.Take().Should().ContainSingle();

        var tooMany = () => _connection.ExecuteAsync(string.Concat(Enumerable.Repeat("DELETE FROM t;", 100_001)));
        await tooMany.Should().ThrowAsync<DistDbException>().WithMessage("*more than 100000 statements*");
    }

    [Fact]
    public async Task Thousands_of_named_parameters_are_bound()
    {
        var names = Enumerable.Range(0, 8000).Select(i => $"@p{i}").ToList();
        await using var command = _connection.CreateCommand();
        command.CommandText = $"SELECT '@p1 ' || @p7 || ' ' || group_concat(column1) FROM (VALUES ({string.Join("), (", names)}))";
        command.Parameters.AddRange(names.Select((name, i) => new DistDbParameter(name, i)).Reverse().ToArray());

        (await command.ExecuteScalarAsync()).Should().Be($"@p1 7 {string.Join(',', Enumerable.Range(0, 8000))}");

        var sql = _requests.Take().Single().Call.Statements[0].Sql;
        sql.Count(c => c == '?').Should().Be(7999, "SQLite compiles names in quadratic time, and only the repeated one is needed");
    }

    [Fact]
    public void Parameters_whose_names_are_numbers_keep_their_values()
    {
        using var command = _connection.CreateCommand();
        command.CommandText = "SELECT $2 || $1";
        command.Parameters.AddWithValue("$1", "a");
        command.Parameters.AddWithValue("$2", "b");

        command.ExecuteScalar().Should().Be("ba");
    }

    [Fact]
    public async Task Other_calls_are_sent_once()
    {
        _connection.Close();
        Count(_connection.Open).Should().Be(0);
        Count(() => _connection.Invoking(c => c.Execute("INSERT INTO timeout_ms VALUES (1)")).Should().Throw<DistDbException>())
            .Should()
            .Be(1);
        Count(() => _connection.GetSchema("Tables")).Should().Be(1);
        await using var batch = _connection.CreateBatch();
        batch.BatchCommands.Add(new DistDbBatchCommand("INSERT INTO t VALUES (1)"));
        batch.BatchCommands.Add(new DistDbBatchCommand("SELECT 1"));
        Count(() => batch.ExecuteNonQuery()).Should().Be(1);
        foreach (var mode in Enum.GetValues<DistDbTransactionMode>())
        {
            DistDbTransaction transaction = null!;
            Action[] calls =
            [
                () => transaction = _connection.BeginTransaction(mode),
                () => _connection.Execute("SELECT 1; SELECT 2"),
                () => transaction.Save("s"),
                () => transaction.Rollback("s"),
                () => transaction.Release("s"),
                () => transaction.Commit(),
                () => transaction = _connection.BeginTransaction(mode),
                () => transaction.Dispose(),
            ];
            var locking = mode == DistDbTransactionMode.Immediate ? 1 : 0;
            calls.Select(Count).Should().Equal(locking, 1, 1, 1, 1, 1, locking, locking);
        }

        await using var shop = new Shop(new DbContextOptionsBuilder<Shop>().UseDistDb(_connection).Options);
        await _connection.ExecuteAsync("CREATE TABLE Customers (Id INTEGER PRIMARY KEY, Name, Version)");
        shop.Add(new Customer { Name = "a" });
        Count(() => shop.SaveChanges()).Should().Be(1);
        Count(() => _ = shop.Customers.ToList()).Should().Be(1);
        shop.AddRange(new Customer { Name = "b" }, new Customer { Name = "c" });
        Count(() => shop.SaveChanges()).Should().Be(1);
    }

    [Fact]
    public async Task Late_response_to_a_write_does_not_lower_the_index()
    {
        TaskCompletionSource answered = new(),
            released = new();
        _requests.OnCall = async (_, send) =>
        {
            var response = await send(null);
            await (answered.TrySetResult() ? released.Task : Task.CompletedTask);
            return response;
        };
        var first = _connection.ExecuteAsync("INSERT INTO t VALUES (1)");
        await answered.Task;
        await _connection.ExecuteAsync("INSERT INTO t VALUES (2)");
        var index = await MinIndexAsync();
        released.SetResult();
        await first;
        (await MinIndexAsync()).Should().BeGreaterThanOrEqualTo(index);
    }

    [Fact]
    public async Task Timeouts_do_not_lower_the_index()
    {
        var index = await MinIndexAsync();
        (await FailAsync(() => _connection.QueryAsync(Endless, commandTimeout: 1))).Code.Should().Be("timeout");
        (await MinIndexAsync()).Should().BeGreaterThanOrEqualTo(index);

        // A node that is behind.
        Fail(Timeout);
        (await FailAsync(() => _connection.QueryAsync("SELECT 1"))).Code.Should().Be("timeout");
        (await MinIndexAsync()).Should().BeGreaterThanOrEqualTo(index);
    }

    [Fact]
    public async Task Index_of_a_partly_read_result_is_recorded()
    {
        var written = await shared.Cluster.Master.ExecAsync("INSERT INTO t VALUES (1)");
        await _connection.ExecuteScalarAsync("VALUES (1), (2)");
        (await MinIndexAsync()).Should().BeGreaterThanOrEqualTo(written.Index);
    }

    [Theory]
    [InlineData(DistDbTransactionMode.ReadOnly)]
    [InlineData(DistDbTransactionMode.Deferred)]
    public async Task Transactions_wait_for_the_index(DistDbTransactionMode mode)
    {
        var index = await MinIndexAsync();
        await using var transaction = await _connection.BeginTransactionAsync(mode);
        await _connection.QueryAsync("SELECT 1");
        _requests.Take().Single().Call.MinIndex.Should().BeGreaterThanOrEqualTo(index);
    }

    [Fact]
    public async Task Node_begins_a_transaction_only_when_it_has_reached_the_index()
    {
        var node = shared.Cluster.Master;
        var index = (await node.ExecAsync("DELETE FROM t")).Index;
        var begin = node.PostAsync("/transactions", $$"""{"mode":"read_only","min_index":{{index + 3}}}""");
        for (var i = 0; i < 3; i++)
        {
            await node.ExecAsync("INSERT INTO t VALUES (1)");
        }

        var path = $"/transactions/{(await begin).Json.GetProperty("id")}";
        var read = await node.PostAsync(path, """{"statements":[{"query":"SELECT count(*) FROM t"}],"commit":true}""");
        read.Text.Should().Contain("[[3]]");
        (await node.PostAsync("/transactions", """{"min_index":-1}""")).Code.Should().Be("bad_request");
    }

    [Fact]
    public async Task Index_is_replaced_if_the_address_belongs_to_a_new_cluster()
    {
        await using var fresh = await ProcessCluster.StartAsync(0);
        var replaced = new RecordingTransport();
        await using var source = replaced.CreateSource($"Servers={fresh.Master.Address}");
        for (var i = 0; i < 30; i++)
        {
            await _connection.ExecuteAsync("INSERT INTO t VALUES (1)");
        }

        var index = await MinIndexAsync();
        _requests.OnCall = (call, _) => replaced.CallAsync(fresh.Master.Address, call, default);
        await _connection.ExecuteAsync("CREATE TABLE t (a)");
        (await MinIndexAsync()).Should().BeLessThan(index, "a write shows where the log ends");

        _requests.OnCall = null;
        await _connection.ExecuteAsync("INSERT INTO t VALUES (1)");
        _requests.OnCall = (call, _) => replaced.CallAsync(fresh.Master.Address, call, default);
        (await FailAsync(() => _connection.QueryAsync("SELECT 1", commandTimeout: 1))).Code.Should().Be("timeout");
        (await MinIndexAsync()).Should().BeLessThan(index);
    }

    [Fact]
    public async Task Error_after_a_lost_response_has_an_unknown_outcome()
    {
        Fail(RecordingTransport.Lost, Timeout);
        var failure = await FailAsync(() => _connection.ExecuteAsync("INSERT INTO t VALUES ('lost')"));
        (failure.Outcome, failure.IsTransient).Should().Be((DistDbOutcome.Unknown, false));
        (await _connection.ExecuteScalarAsync<int>("SELECT count(*) FROM t WHERE a = 'lost'")).Should().Be(1);
        (await FailAsync(() => _connection.QueryAsync("SELECT last_insert_rowid()"))).Message.Should().Contain("is unknown");
    }

    [Theory]
    [InlineData("INSERT INTO t VALUES (@value)", false)]
    [InlineData("INSERT INTO t VALUES (1); INSERT INTO t VALUES (@value)", false)]
    [InlineData("SELECT length(@value)", false)]
    [InlineData("INSERT INTO t VALUES (@value)", true)]
    public async Task Request_over_the_limit_is_too_large(string sql, bool isInTransaction)
    {
        await using var connection = new DistDbConnection($"Servers={shared.Cluster.Master.Address}");
        await connection.OpenAsync();
        var parameters = new { value = new byte[17_000_000] };
        await using var transaction = isInTransaction ? connection.BeginTransaction() : null;
        var failure = await FailAsync(() => connection.ExecuteAsync(sql, parameters));
        (failure.Code, failure.Outcome, failure.IsTransient).Should().Be(("too_large", DistDbOutcome.NotDone, false));
        (await connection.ExecuteScalarAsync<int>("SELECT length(@value)", new { value = new byte[100_000] })).Should().Be(100_000);
    }

    [Fact]
    public async Task Writes_continue_a_session_unless_an_outcome_is_unknown()
    {
        await InsertAsync();
        await FailAsync(() => _connection.ExecuteAsync("INSERT INTO missing VALUES (1)"));
        Fail(RecordingTransport.Lost, Timeout);
        var unknown = await FailAsync(InsertAsync);
        await InsertAsync();

        var ids = _requests.Take().ConvertAll(request => NumberedId.TryParse(request.Call.Id!, out var id) ? id : default);
        ids.Select(id => id.Number).Should().Equal(2, 3, 4, 4, 1);
        ids.Select(id => id.Session == ids[0].Session).Should().Equal(true, true, true, true, false);
        var again = await shared.Cluster.Master.PostAsync(
            $$"""{"command":"exec","query":"INSERT INTO t VALUES ('numbered')","id":"{{unknown.WriteId}}"}"""
        );
        again.IsOk.Should().BeTrue("the application can still ask for the outcome");
        (await _connection.ExecuteScalarAsync<int>("SELECT count(*) FROM t WHERE a = 'numbered'")).Should().Be(3);

        Task InsertAsync() => _connection.ExecuteAsync("INSERT INTO t VALUES ('numbered')");
    }

    [Theory]
    [InlineData("decimal(10,2)", "(1), (2.5), (3.49)", typeof(double))]
    [InlineData("numeric", "(NULL), (1), (2.5)", typeof(double))]
    [InlineData("integer", "(1), (2.5)", typeof(double))]
    [InlineData("integer", "(NULL), (9007199254740993)", typeof(long))]
    [InlineData("numeric", "(2.5), (9007199254740993)", typeof(object))]
    [InlineData("numeric", "(2.5), (9223372036854775807)", typeof(object))]
    [InlineData("", "(1), ('007'), (2.5)", typeof(object))]
    [InlineData("text", "('a'), (x'00')", typeof(object))]
    [InlineData("datetime", "(NULL), (2460706.89)", typeof(double))]
    [InlineData("text", "(NULL)", typeof(string))]
    public async Task DataTable_keeps_all_values(string declared, string values, Type type)
    {
        await _connection.ExecuteAsync($"DROP TABLE IF EXISTS v; CREATE TABLE v (a {declared}); INSERT INTO v VALUES {values}");
        foreach (var sql in (string[])["SELECT a FROM v", "SELECT coalesce(a, NULL) AS a FROM v WHERE a NOT NULL"])
        {
            var expected = (await _connection.QueryAsync(sql)).Select(row => (object?)row.a ?? DBNull.Value).ToList();
            using var table = Load(sql);
            table
                .Rows.Cast<DataRow>()
                .Select(row => row[0])
                .Should()
                .Equal(expected.Select(v => Widen(v, type)), StructuralComparisons.StructuralEqualityComparer.Equals);
            if (expected.Count > 0)
            {
                table.Columns[0].DataType.Should().Be(type);
            }
        }

        static object Widen(object value, Type type) => value is long integer && type == typeof(double) ? (double)integer : value;
    }

    [Fact]
    public void DataTable_keeps_a_fraction_at_the_end_of_a_large_result()
    {
        using var table = Load(
            "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 30000) SELECT x FROM n UNION ALL SELECT 0.5"
        );
        table.Rows.Cast<DataRow>().Sum(row => (double)row[0]).Should().Be((30_000.0 * 30_001 / 2) + 0.5);
    }

    private NodeFailure Timeout => NodeFailure.Of(shared.Cluster.Master.Address, new("timeout", 408, "Time is over."));

    private static async Task<DistDbException> FailAsync(Func<Task> act) => (await act.Should().ThrowAsync<DistDbException>()).Which;

    private DataTable Load(string sql)
    {
        using var command = new DistDbCommand(sql, _connection);
        using var reader = command.ExecuteReader();
        var table = new DataTable();
        table.Load(reader);
        return table;
    }

    /// <summary>Replaces the next answers.</summary>
    private void Fail(params NodeFailure[] failures)
    {
        var left = new Queue<NodeFailure>(failures);
        _requests.OnCall = async (_, send) => await send(null) is var answer && left.TryDequeue(out var failure) ? throw failure : answer;
    }

    private int Count(Action call)
    {
        _requests.Take();
        call();
        return _requests.Take().Count;
    }

    private async Task<long> MinIndexAsync()
    {
        await _connection.QueryAsync("SELECT 1");
        return _requests.Take()[^1].Call.MinIndex;
    }
}
