using Dapper;
using Microsoft.Data.Sqlite;
using static SQLitePCL.raw;

namespace DistDb.Tests.System.Sqlite;

/// <summary>While a reader is open, all statements of its connection share its snapshot, as they do with a file in WAL mode.</summary>
public sealed class OpenReaderTests(SharedCluster shared) : IClassFixture<SharedCluster>, IDisposable
{
    private const string Seed =
        "CREATE TABLE t (id INTEGER PRIMARY KEY, n, b); INSERT INTO t VALUES (1, 10, x'00'), (2, 20, x'00'), (3, 30, x'00')";

    private const string Rows = "SELECT id, n FROM t";
    private const string Sum = "SELECT sum(n) FROM t";
    private const string Deposit = "UPDATE t SET n = n + 100 WHERE id = 3";

    private readonly ReplicatedFile _file = new(shared.Cluster.Nodes);

    public void Dispose() => _file.Dispose();

    [Theory]
    [InlineData("", "", 0)]
    [InlineData("", "", 1)]
    [InlineData("", "", 2)]
    [InlineData("BEGIN IMMEDIATE;", "COMMIT", 0)]
    [InlineData("BEGIN IMMEDIATE;", "COMMIT", 2)]
    [InlineData("BEGIN;", "COMMIT", 0)]
    [InlineData("BEGIN;", "COMMIT", 2)]
    [InlineData("SAVEPOINT s;", "RELEASE s", 0)]
    [InlineData("SAVEPOINT s;", "RELEASE s", 2)]
    [InlineData("BEGIN;", "ROLLBACK", 0)]
    public void Loop_that_writes_each_row_back_does_not_overwrite_another_commit(string begin, string end, int depositAt) =>
        Compare(
            (connection, other, log) =>
            {
                using (var reader = connection.ExecuteReader(Rows))
                {
                    while (reader.Read())
                    {
                        other.Execute(reader.GetInt32(0) == depositAt ? Deposit : "SELECT 1");
                        log(Run(connection, $"{begin} UPDATE t SET n = {reader.GetInt32(1) + 1} WHERE id = {reader[0]}; {end}"));
                        _ = sqlite3_get_autocommit(connection.Handle) == 0 ? connection.Execute("ROLLBACK") : 0;
                    }
                }

                log(Run(connection, "UPDATE t SET n = n + 1000 WHERE id = 1"));
                log(connection.ExecuteScalar(Sum));
            }
        );

    [Theory]
    [InlineData("SELECT 1", "COMMIT", true)]
    [InlineData("SELECT 1", "COMMIT", false)]
    [InlineData("DELETE FROM t WHERE id = 2", "COMMIT", true)]
    [InlineData("DELETE FROM t WHERE id = 2", "COMMIT", false)]
    [InlineData("DELETE FROM t WHERE id = 2", "ROLLBACK", false)]
    public void Reader_keeps_its_snapshot_after_its_transaction(string first, string end, bool hasDeposit) =>
        Compare(
            (connection, other, log) =>
            {
                connection.Execute($"BEGIN; {first}");
                using var reader = connection.ExecuteReader(Rows);
                connection.Execute(end);
                other.Execute(hasDeposit ? Deposit : "SELECT 1");
                log(Run(connection, "UPDATE t SET n = 31 WHERE id = 3"));
                log(other.ExecuteScalar(Sum));
            }
        );

    [Fact]
    public void Queries_see_the_snapshot_and_the_own_writes_until_the_reader_is_closed() =>
        Compare(
            (connection, other, log) =>
            {
                using (connection.ExecuteReader(Rows))
                {
                    log(connection.ExecuteScalar(Sum));
                    log(connection.Execute("INSERT INTO t (n) VALUES (5)"));
                    log(connection.ExecuteScalar("SELECT sum(n) || ' ' || last_insert_rowid() || ' ' || changes() FROM t"));
                    log(Run(connection, "INSERT INTO t (id) VALUES (1)"));
                    other.Execute(Deposit);
                    log(connection.ExecuteScalar(Sum));
                    log(Run(connection, "DELETE FROM t"));
                    log(connection.ExecuteScalar(Sum));
                }

                log(connection.ExecuteScalar(Sum));
            }
        );

    [Fact]
    public void First_query_after_another_commit_is_busy_and_the_next_reader_has_its_snapshot_from_the_start()
    {
        using var connection = _file.Open();
        connection.Execute(Seed);
        using (connection.ExecuteReader(Rows))
        {
            _file.Run(Deposit);
            Run(connection, Sum).Should().Be(SQLITE_BUSY);
            connection.ExecuteScalar("SELECT 1").Should().Be(1L, "that reads no table");
        }

        using var next = _file.Open();
        using (next.ExecuteReader(Rows))
        {
            _file.Run(Deposit);
            next.ExecuteScalar(Sum).Should().Be(160L);
            Run(next, Deposit).Should().Be(SQLITE_BUSY);
        }

        next.ExecuteScalar(Sum).Should().Be(260L);
    }

    [Fact]
    public void Query_that_is_too_large_for_a_snapshot_is_streamed_while_the_database_is_unchanged()
    {
        const string Large = "WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 300) SELECT zeroblob(1000000) FROM c";
        using var connection = _file.Open();
        connection.Execute(Seed);
        using var reader = connection.ExecuteReader(Rows);

        connection.ExecuteScalar<byte[]>(Large).Should().HaveCount(1_000_000);

        _file.Run(Deposit);
        Run(connection, Large).Should().Be(SQLITE_BUSY);
    }

    [Fact]
    public void Reader_without_a_table_has_no_snapshot() =>
        Compare(
            (connection, other, log) =>
            {
                using var reader = connection.ExecuteReader("SELECT 1");
                other.Execute(Deposit);
                log(Run(connection, Deposit));
                log(connection.ExecuteScalar(Sum));
            }
        );

    [Fact]
    public void Blob_is_not_written_over_another_commit() =>
        Compare(
            (connection, other, log) =>
            {
                using (connection.ExecuteReader(Rows))
                {
                    log(WriteBlob(1));
                    other.Execute("UPDATE t SET b = x'07' WHERE id = 2");
                    log(WriteBlob(2));
                }

                log(other.ExecuteScalar("SELECT group_concat(hex(b)) FROM t"));

                int WriteBlob(int id)
                {
                    var code = sqlite3_blob_open(connection.Handle, "main", "t", "b", id, 1, out var blob);
                    using (blob)
                    {
                        return code == SQLITE_OK ? sqlite3_blob_write(blob, [1], 0) : code;
                    }
                }
            }
        );

    [Theory]
    [InlineData("UPDATE t SET n = 31 WHERE id = 3")]
    [InlineData("BEGIN; UPDATE t SET n = 31 WHERE id = 3; COMMIT")]
    public void Offline_connection_does_not_overwrite_another_commit(string write)
    {
        _file.Run(Seed);
        using var offline = new ReplicatedFile([shared.Cluster.Master], "Offline=true", _file.Database);
        using var connection = offline.Open();
        using (connection.ExecuteReader(Rows))
        {
            _file.Run(Deposit);

            connection.Invoking(c => c.Execute(write)).Should().Throw<SqliteException>().WithMessage("*Offline=true*Close the reader*");
            connection.ExecuteScalar("SELECT count(*) FROM t").Should().Be(3L);
        }

        _file.Run(Sum).Should().Be(160L);
        connection.Execute("DELETE FROM t WHERE id = 1").Should().Be(1);
    }

    /// <summary>Returns the result code at once. Microsoft.Data.Sqlite would repeat a busy statement until its timeout.</summary>
    private static int Run(SqliteConnection connection, string sql) => sqlite3_exec(connection.Handle, sql);

    private void Compare(Action<SqliteConnection, SqliteConnection, Action<object?>> use) =>
        _file.Compare(
            (connection, log) =>
            {
                connection.Execute($"PRAGMA journal_mode = WAL; {Seed}");
                using var other = ReplicatedFile.Open(connection.DataSource);
                use(connection, other, log);
            }
        );
}
