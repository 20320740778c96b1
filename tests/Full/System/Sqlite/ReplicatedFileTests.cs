using Dapper;
using DistDb.Data;
using DistDb.Hosting;
using DistDb.Sqlite;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using static SQLitePCL.raw;

namespace DistDb.Tests.System.Sqlite;

/// <summary>Which files are replicated, and what their connections do beside other clients, other threads and failures.</summary>
public sealed class ReplicatedFileTests(SharedCluster shared) : IClassFixture<SharedCluster>, IDisposable
{
    private const string Endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1e10)";

    private readonly ReplicatedFile _file = new(shared.Cluster.Nodes);

    public void Dispose() => _file.Dispose();

    [Fact]
    public void Each_spelling_of_the_name_is_replicated_and_other_files_are_not()
    {
        using var first = _file.Open();
        first.Execute("CREATE TABLE t (a)");
        var (folder, uri) = (Path.GetDirectoryName(_file.Path), new Uri(_file.Path).AbsoluteUri);

        foreach (var name in (string[])[$"{folder}/../{Path.GetFileName(folder)}/replicated.db", $"{uri}?cache=shared", first.DataSource])
        {
            HasTable(name).Should().BeTrue(name);
        }

        foreach (var name in (string[])[_file.PlainPath, ":memory:", "", $"{uri}?mode=memory", $"{_file.Path};Mode=Memory"])
        {
            HasTable(name).Should().BeFalse(name);
        }

        Directory.GetFiles(folder!).Should().BeEquivalentTo(_file.Path, _file.PlainPath);

        static bool HasTable(string name)
        {
            using var connection = ReplicatedFile.Open(name);
            return connection.ExecuteScalar<bool>("SELECT count(*) FROM sqlite_master");
        }
    }

    [Fact]
    public void Modes_decide_whether_the_database_is_created_and_written()
    {
        foreach (var mode in (string[])["ReadOnly", "ReadWrite"])
        {
            ErrorOf(() => ReplicatedFile.Open(_file.Path, $"Mode={mode}")).SqliteErrorCode.Should().Be(SQLITE_CANTOPEN);
        }

        _file.Open().Dispose();

        using var reader = ReplicatedFile.Open(_file.Path, "Mode=ReadOnly");
        ErrorOf(() => reader.Execute("PRAGMA query_only = OFF; CREATE TABLE t (a)")).SqliteErrorCode.Should().Be(SQLITE_READONLY);
        using var transaction = reader.BeginTransaction();
        reader.ExecuteScalar<int>("SELECT count(*) FROM sqlite_master", transaction: transaction).Should().Be(0);
    }

    [Fact]
    public void EF_Core_creates_the_database_and_does_not_pretend_to_delete_it()
    {
        using var context = new DbContext(new DbContextOptionsBuilder().UseSqlite($"Data Source={_file.Path}").Options);

        context.Database.CanConnect().Should().BeFalse();
        context.Database.EnsureCreated().Should().BeTrue();

        context.Database.CanConnect().Should().BeTrue();
        context.Database.Invoking(d => d.EnsureDeleted()).Should().Throw<IOException>().WithMessage("*a DistDb database, not a file*");
    }

    [Fact]
    public async Task Node_in_the_process_keeps_its_own_files()
    {
        await using var node = await DistDbNode.StartTemporaryAsync();
        await using var source = node.CreateDataSource("main");
        var isRouting = new AsyncLocal<bool> { Value = true };
        DistDbSqlite.Replicate(_ => isRouting.Value ? source : null);
        using var connection = ReplicatedFile.Open($"{_file.Folder}/any.db");

        connection.Execute("CREATE TABLE t (a); INSERT INTO t VALUES ('embedded')");
        await node.BackUpAsync(_file.PlainPath);
        using var own = Node.Database.Files.PlainSqlite.Open(_file.PlainPath);
        connection.Execute("DELETE FROM t");

        own.ExecuteScalar("SELECT a FROM t").Should().Be("embedded");
    }

    [Fact]
    public void Instances_on_different_nodes_see_the_commits_of_each_other()
    {
        using var second = new ReplicatedFile([shared.Cluster[2]], database: _file.Database);
        using var writer = _file.Open();
        using var reader = second.Open();
        writer.Execute("CREATE TABLE t (a)");

        for (var i = 1; i <= 100; i++)
        {
            writer.Execute("INSERT INTO t VALUES (1)");
            reader.ExecuteScalar<int>(i % 2 == 0 ? "SELECT count(*) FROM t" : "BEGIN; SELECT count(*) FROM t; COMMIT").Should().Be(i);
        }
    }

    [Fact]
    public async Task Threads_share_a_connection()
    {
        using var connection = _file.Open();
        connection.Execute("CREATE TABLE t (a UNIQUE)");

        await Task.WhenAll(
            Enumerable
                .Range(0, 8)
                .Select(thread =>
                    Task.Run(() =>
                    {
                        for (var i = 0; i < 20; i++)
                        {
                            sqlite3_exec(connection.Handle, $"INSERT INTO t VALUES ({(20 * thread) + i}); SELECT * FROM t")
                                .Should()
                                .Be(SQLITE_OK);
                        }
                    })
                )
        );

        connection.ExecuteScalar<int>("SELECT count(*) FROM t").Should().Be(160);
    }

    [Fact]
    public async Task Rows_are_streamed_and_queries_can_be_interrupted()
    {
        using var connection = _file.Open();
        using (var rows = connection.ExecuteReader($"{Endless} SELECT i FROM n"))
        {
            rows.Read().Should().BeTrue();
            connection.ExecuteScalar<int>("SELECT 7").Should().Be(7);
            rows.Read().Should().BeTrue();
            sqlite3_interrupt(connection.Handle);
            ErrorOf(() => rows.Read()).SqliteErrorCode.Should().Be(SQLITE_INTERRUPT);
        }

        var slow = Task.Run(() => ErrorOf(() => connection.Execute($"{Endless} SELECT count(*) FROM n")));
        await Wait.UntilAsync("the query has ended", () =>
        {
            sqlite3_interrupt(connection.Handle);
            return slow.IsCompleted;
        });

        (await slow).Message.Should().Contain("'interrupted'");
        connection.ExecuteScalar<int>("SELECT 7").Should().Be(7);
    }

    [Theory]
    [InlineData("BEGIN IMMEDIATE", Traits = ["Suite", "large"])]
    [InlineData("BEGIN; SELECT count(*) FROM t; INSERT INTO t VALUES (1)")]
    public Task Write_lock_is_taken_when_SQLite_takes_it_and_other_writers_get_BUSY(string begin) =>
        shared.Cluster.WithinOneTermAsync(async _ => AssertWriteLock(await shared.Cluster.FindLeaderAsync(), begin));

    private void AssertWriteLock(ProcessNode leader, string begin)
    {
        // While others wait, the leader rightly ends the transaction of a follower that is silent for half a second.
        using var file = new ReplicatedFile([leader]);
        using var holder = file.Open();
        holder.Execute($"CREATE TABLE t (a); {begin}");
        using var impatient = new ReplicatedFile(shared.Cluster.Nodes, "Command Timeout=2", file.Database);
        using var other = Retry(() => ReplicatedFile.Open(impatient.Path, "Default Timeout=1"));

        // On a busy machine, a node may not answer at all within this timeout.
        Retry(() => ErrorOf(() => other.Execute("INSERT INTO t VALUES (2)")) is { SqliteErrorCode: not SQLITE_BUSY } e ? throw e : 0);
        Retry(() => ErrorOf(() => other.Execute("BEGIN IMMEDIATE")) is { SqliteErrorCode: not SQLITE_BUSY } e ? throw e : 0);

        sqlite3_get_autocommit(other.Handle).Should().Be(1);
        Retry(() =>
            ErrorOf(() => other.Execute("BEGIN; INSERT INTO t VALUES (2)")) is { SqliteErrorCode: not SQLITE_BUSY } e ? throw e : 0
        );
        holder.Execute("COMMIT;");

        // The short timeout only served to get SQLITE_BUSY soon.
        sqlite3_busy_timeout(other.Handle, 30_000);
        other.Execute("INSERT INTO t VALUES (2); COMMIT");

        static T Retry<T>(Func<T> call, int left = 10)
        {
            try
            {
                return call();
            }
            catch (SqliteException e) when (e.SqliteErrorCode == SQLITE_IOERR && left > 0)
            {
                return Retry(call, left - 1);
            }
        }
    }

    [Fact]
    public void Transaction_whose_read_is_outdated_stays_BUSY_until_it_is_rolled_back() =>
        _file.Compare(
            (connection, log) =>
            {
                using var other = ReplicatedFile.Open(connection.DataSource);
                connection.Execute("PRAGMA journal_mode = WAL; CREATE TABLE t (a); BEGIN; SELECT count(*) FROM t");
                other.Execute("INSERT INTO t VALUES (1)");
                for (var i = 0; i < 2; i++)
                {
                    log($"{sqlite3_exec(connection.Handle, "INSERT INTO t VALUES (2)")} {sqlite3_extended_errcode(connection.Handle)}");
                }

                log(connection.ExecuteScalar("ROLLBACK; SELECT sum(a) FROM t"));
            }
        );

    [Fact]
    public void Single_write_can_return_large_rows() =>
        _file.Compare(
            (connection, log) =>
            {
                connection.Execute("CREATE TABLE t (a); INSERT INTO t SELECT zeroblob(500000) FROM json_each('[1,2,3,4,5,6,7,8,9]')");
                log(connection.Query<byte[]>("DELETE FROM t RETURNING a").Sum(page => page.Length));
                log($"{sqlite3_get_autocommit(connection.Handle)} {connection.ExecuteScalar("SELECT count(*) || changes() FROM t")}");
            }
        );

    [Fact]
    public void Invalid_write_is_not_taken_for_an_empty_result()
    {
        using var connection = _file.Open();

        FluentActions.Invoking(() => QueryLikeSqliteNet(connection, "DELETE FROM missing")).Should().Throw<DistDbException>();
    }

    [Fact]
    public void Query_whose_columns_another_client_has_moved_returns_no_rows_under_the_old_names()
    {
        using var connection = _file.Open();
        using var other = _file.Open();
        connection.Execute("CREATE TABLE t (a, b); INSERT INTO t VALUES (1, 2); SELECT * FROM t");
        other.Execute("ALTER TABLE t DROP COLUMN a");

        FluentActions
            .Invoking(() => QueryLikeSqliteNet(connection, "SELECT * FROM t"))
            .Should()
            .Throw<DistDbException>()
            .WithMessage("*again*");

        QueryLikeSqliteNet(connection, "SELECT * FROM t").Should().Equal("b=2");
    }

    [Fact]
    public async Task Failures_of_the_cluster_are_never_BUSY_or_an_empty_result()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        using var file = new ReplicatedFile(cluster.Nodes, database: "main");
        using var inTransaction = file.Open();

        // The random number from its snapshot does not repeat, so the transaction cannot be resumed.
        inTransaction.Execute("CREATE TABLE t (a); BEGIN; SELECT random(); INSERT INTO t VALUES ('lost')");

        await cluster.RestartAsync(cluster.Master);

        ErrorOf(() => inTransaction.Execute("INSERT INTO t VALUES ('second half')"))
            .SqliteExtendedErrorCode.Should()
            .Be(SQLITE_ABORT_ROLLBACK);
        ErrorOf(() => inTransaction.Execute("COMMIT")).SqliteExtendedErrorCode.Should().Be(SQLITE_ABORT_ROLLBACK);
        inTransaction.ExecuteScalar<int>("ROLLBACK; SELECT count(*) FROM t").Should().Be(0);

        using var impatient = new ReplicatedFile(cluster.Nodes, "Command Timeout=3", "main");
        using var connection = impatient.Open();
        QueryLikeSqliteNet(connection, "SELECT a FROM t").Should().BeEmpty();
        cluster.Master.Pause();
        var unknown = ErrorOf(() => connection.Execute("INSERT INTO t VALUES ('unknown')"));
        cluster.Master.Kill();

        (unknown.SqliteErrorCode, unknown.Message.Contains("outcome of the write is unknown")).Should().Be((SQLITE_IOERR, true));
        FluentActions.Invoking(() => QueryLikeSqliteNet(connection, "SELECT a FROM t")).Should().Throw<DistDbException>();
        impatient.Restart();
        ErrorOf(() => impatient.Open()).SqliteErrorCode.Should().Be(SQLITE_IOERR, "CANTOPEN would mean that there is no database");
    }

    private static SqliteException ErrorOf(Action call) => call.Should().Throw<SqliteException>().Which;

    /// <summary>Reads the names first, and ends at the first step that gives no row, as sqlite-net 1.11 does.</summary>
    private static List<string> QueryLikeSqliteNet(SqliteConnection connection, string sql)
    {
        sqlite3_prepare_v2(connection.Handle, sql, out var statement).Should().Be(SQLITE_OK);
        using (statement)
        {
            var name = sqlite3_column_name(statement, 0).utf8_to_string();
            List<string> values = [];
            while (sqlite3_step(statement) == SQLITE_ROW)
            {
                values.Add($"{name}={sqlite3_column_int(statement, 0)}");
            }

            return values;
        }
    }
}
