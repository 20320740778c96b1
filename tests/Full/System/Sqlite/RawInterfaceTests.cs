using System.Data;
using System.Text;
using Dapper;
using Microsoft.Data.Sqlite;
using SQLitePCL;
using static SQLitePCL.raw;

namespace DistDb.Tests.System.Sqlite;

/// <summary>SQLite's C interface, and Microsoft.Data.Sqlite above it, give the same answers for a replicated file as for a file.</summary>
public sealed class RawInterfaceTests(SharedCluster shared) : IClassFixture<SharedCluster>, IDisposable
{
    private const string Script = """
        CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, name VarChar(20) NOT NULL UNIQUE COLLATE NoCase, n CHECK (n <> 13));
        CREATE TABLE late (t int REFERENCES t DEFERRABLE INITIALLY DEFERRED);;
        CREATE TRIGGER guard BEFORE DELETE ON t WHEN old.n = 7 BEGIN SELECT RAISE(ABORT, 'kept; for ever'); END;
        /* ; */ INSERT INTO t (name, n) VALUES ('é;', 1.5), ('12x', x'3100ff'), ('', NULL) -- ;
        ;
        SELECT *, id AS other, n + 1, rowid FROM t WHERE id <> 2 ORDER BY id;
        SELECT name, 9007199254740993, -0.1, 1e100, x'', 'a' || char(0) || 'b' FROM t WHERE id = 2;
        SELECT name FROM t WHERE 0;
        INSERT INTO t (name, n) VALUES (?, :n) RETURNING id, name, n * 2;
        INSERT INTO t (name) VALUES ('12X');
        INSERT INTO t (name) VALUES (NULL);
        INSERT INTO t (id, name) VALUES (1, 'key');
        UPDATE t SET n = 13;
        UPDATE t SET n = 7 WHERE id > 2;
        DELETE FROM t;
        SELECT abs(-9223372036854775807 - 1) FROM t;
        SELECT ?2, @a, ?, @a, $b;
        WITH c AS (SELECT 1) SELECT last_insert_rowid(), changes() FROM c;
        PRAGMA table_info(t);
        PRAGMA user_version = 3;
        PRAGMA user_version;
        PRAGMA foreign_keys;
        BEGIN;
        INSERT INTO late VALUES (99);
        COMMIT;
        SAVEPOINT s;
        ALTER TABLE late ADD COLUMN more text;
        SELECT * FROM late;
        ROLLBACK TO s;
        SELECT * FROM late;
        ROLLBACK;
        ROLLBACK;
        BEGIN IMMEDIATE;
        SELECT sqlite_version(), name FROM pragma_table_info('late');
        INSERT OR ROLLBACK INTO t (name) VALUES ('');
        COMMIT
        """;

    private readonly ReplicatedFile _file = new([shared.Cluster[1]]);

    public void Dispose() => _file.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Statements_have_the_same_codes_columns_and_values(bool readsColumnsFirst) =>
        _file.Compare(
            (connection, log) =>
            {
                var db = connection.Handle!;
                sqlite3_extended_result_codes(db, readsColumnsFirst ? 1 : 0);
                sqlite3_rollback_hook(db, _ => log("rolled back"), null);
                for (var rest = Script; rest.Length > 0; )
                {
                    sqlite3_prepare_v2(db, rest, out var statement, out rest).Should().Be(SQLITE_OK, sqlite3_errmsg(db).utf8_to_string());
                    using (statement)
                    {
                        Run(db, statement, readsColumnsFirst, log);
                    }
                }
            }
        );

    [Fact]
    public void Invalid_queries_fail_when_they_are_prepared() =>
        _file.Compare(
            (connection, log) =>
            {
                connection.Execute("CREATE TABLE t (a)");
                foreach (
                    var sql in (string[])["SELECT * FROM missing", "SELECT b FROM t", "SELECT FROM", "SELECT 'open", " -- nothing", ""]
                )
                {
                    var code = sqlite3_prepare_v2(connection.Handle, sql, out var statement);
                    var message = code == SQLITE_OK ? "" : sqlite3_errmsg(connection.Handle).utf8_to_string();
                    log($"{sql}: {code} {statement.IsInvalid} {message}");
                }
            }
        );

    [Fact]
    public void Exec_reports_rows_and_stops_at_an_error() =>
        _file.Compare(
            (connection, log) =>
            {
                foreach (var stop in (int[])[0, 1])
                {
                    var code = sqlite3_exec(
                        connection.Handle,
                        "CREATE TABLE IF NOT EXISTS t (a); INSERT INTO t VALUES (1.5), (NULL); SELECT a FROM t; "
                            + "DELETE FROM gone; DROP TABLE t",
                        (_, values, names) =>
                        {
                            log($"{names[0]} {values[0] ?? "null"}");
                            return stop;
                        },
                        null,
                        out var message
                    );
                    log($"{code} {message} {connection.ExecuteScalar("SELECT count(*) FROM t")}");
                }
            }
        );

    [Fact]
    public void Columns_have_the_same_metadata() =>
        _file.Compare(
            (connection, log) =>
            {
                connection.Execute($"{Script.Split(';')[0]}; CREATE TABLE bare (a); INSERT INTO t VALUES (1, 'a', 2)");
                foreach (var (table, column) in new[] { ("t", "id"), ("T", "NAME"), ("t", "n"), ("t", "missing"), ("missing", "a") })
                {
                    var code = sqlite3_table_column_metadata(
                        connection.Handle,
                        "main",
                        table,
                        column,
                        out var type,
                        out var collation,
                        out var notNull,
                        out var key,
                        out var auto
                    );
                    log($"{table}.{column}: {code} {type} {collation} {notNull} {key} {auto}");
                }

                using var reader = connection.ExecuteReader("SELECT t.*, 1 AS one, a FROM t LEFT JOIN bare");
                foreach (DataRow row in reader.GetSchemaTable()!.Rows)
                {
                    row["BaseServerName"] = "";
                    log(string.Join(' ', row.ItemArray));
                }
            }
        );

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Blobs_are_written_in_parts_and_read_as_streams(bool isInTransaction) =>
        _file.Compare(
            (connection, log) =>
            {
                var bytes = Enumerable.Range(0, 300_000).Select(i => (byte)(i % 251)).ToArray();
                connection.Execute($"CREATE TABLE t (id INTEGER PRIMARY KEY, b); {(isInTransaction ? "BEGIN;" : "")}");
                connection.Execute("INSERT INTO t VALUES (1, zeroblob(300010)), (2, 'text'), (3, 4)");
                using (var blob = new SqliteBlob(connection, "t", "b", 1))
                {
                    new MemoryStream(bytes).CopyTo(blob, 81_920);
                    log(connection.ExecuteScalar("SELECT hex(substr(b, 299990)) || changes() FROM t WHERE id = 1"));
                    blob.Position = 5;
                    blob.Write([0, 0xff, 0]);
                }

                using (var text = new SqliteBlob(connection, "t", "b", 2))
                {
                    text.Write("n"u8);
                }

                connection.Execute(isInTransaction ? "COMMIT" : "SELECT 1");
                using var reader = connection.ExecuteReader("SELECT id, b, typeof(b) FROM t WHERE id < 3");
                while (reader.Read())
                {
                    using var copy = new MemoryStream();
                    ((SqliteDataReader)((IWrappedDataReader)reader).Reader).GetStream(1).CopyTo(copy);
                    log($"{reader[2]} {Convert.ToHexString(global::System.Security.Cryptography.SHA256.HashData(copy.ToArray()))}");
                }

                foreach (var (column, rowid) in new[] { ("b", 3), ("b", 4) })
                {
                    log(
                        FluentActions
                            .Invoking(() => new SqliteBlob(connection, "t", column, rowid))
                            .Should()
                            .Throw<SqliteException>()
                            .Which.Message
                    );
                }
            }
        );

    [Theory]
    [InlineData("SELECT child.id, parent.b FROM t AS child JOIN t AS parent ON parent.id = child.id - 1")]
    [InlineData("SELECT child.id, parent.b FROM t child, t parent WHERE parent.id = child.id - 1")]
    [InlineData("SELECT id, b FROM t WHERE 0 UNION ALL VALUES (2, x'33')")]
    [InlineData("SELECT id, (SELECT b FROM t) FROM t WHERE id = 2")]
    public void Blob_has_its_own_row_whatever_an_open_query_shows(string sql) =>
        _file.Compare(
            (connection, log) =>
            {
                connection.Execute("CREATE TABLE t (id INTEGER PRIMARY KEY, b); INSERT INTO t VALUES (1, x'11'), (2, x'22')");
                using var reader = connection.ExecuteReader(sql);
                reader.Read().Should().BeTrue();
                using var blob = new SqliteBlob(connection, "t", "b", 2, readOnly: true);
                log(blob.ReadByte());
            }
        );

    [Theory]
    [InlineData("SELECT 1")]
    [InlineData("BEGIN;")]
    public void Blob_expires_if_its_value_is_changed_in_another_way(string begin)
    {
        using var connection = _file.Open();
        connection.Execute($"CREATE TABLE t (b); CREATE TABLE other (a); INSERT INTO t VALUES (zeroblob(2)); {begin}");
        using var first = new SqliteBlob(connection, "t", "b", 1);
        using var second = new SqliteBlob(connection, "t", "b", 1);
        second.Write([1]);
        connection.Execute("INSERT INTO other VALUES (1)");
        second.Write([2]);

        first.Invoking(blob => blob.Write([9])).Should().Throw<SqliteException>().Which.SqliteErrorCode.Should().Be(SQLITE_ABORT);
        connection.ExecuteScalar("SELECT hex(b) FROM t").Should().Be("0102");
        connection.Execute("DELETE FROM t; INSERT INTO t VALUES (x'2222')");
        second.Position = 0;
        second.Invoking(blob => blob.Write([9])).Should().Throw<SqliteException>().Which.SqliteErrorCode.Should().Be(SQLITE_ABORT);
    }

    [Fact]
    public void Blob_of_a_transaction_that_is_rolled_back_is_not_written() =>
        _file.Compare(
            (connection, log) =>
            {
                connection.Execute("CREATE TABLE t (b); INSERT INTO t VALUES (x'0102'); BEGIN");
                using (var blob = new SqliteBlob(connection, "t", "b", 1))
                {
                    blob.Write([9]);
                }

                log(connection.ExecuteScalar("ROLLBACK; SELECT hex(b) FROM t"));
            }
        );

    private static void Run(sqlite3 db, sqlite3_stmt statement, bool readsColumnsFirst, Action<object?> log)
    {
        var sql = sqlite3_sql(statement).utf8_to_string().Trim();
        var parameters = Enumerable.Range(1, sqlite3_bind_parameter_count(statement)).ToList();
        log($"{sql} has {string.Join(',', parameters.Select(i => sqlite3_bind_parameter_name(statement, i).utf8_to_string()))}");
        log($"{sqlite3_bind_parameter_index(statement, "@a")} {sqlite3_bind_int(statement, parameters.Count + 1, 0)}");
        parameters.ForEach(i => _ = i % 2 == 0 ? sqlite3_bind_double(statement, i, i) : sqlite3_bind_text(statement, i, $"text {i}"));
        if (readsColumnsFirst)
        {
            LogColumns();
        }

        int code;
        while ((code = sqlite3_step(statement)) == SQLITE_ROW)
        {
            for (var i = 0; i <= sqlite3_data_count(statement); i++)
            {
                log(
                    $"{sql} [{i}] {sqlite3_column_type(statement, i)} {sqlite3_column_int64(statement, i)} "
                        + $"{sqlite3_column_int(statement, i)} "
                        + $"{sqlite3_column_double(statement, i)} {sqlite3_column_text(statement, i).utf8_to_string() ?? "null"} "
                        + $"{Encoding.Latin1.GetString(sqlite3_column_blob(statement, i))} {sqlite3_column_bytes(statement, i)}"
                );
            }
        }

        if (code == SQLITE_DONE)
        {
            LogColumns();
        }
        else
        {
            log($"{sql} {code} {sqlite3_errcode(db)} {sqlite3_extended_errcode(db)} {sqlite3_errmsg(db).utf8_to_string()}");
        }

        log($"{sql} {sqlite3_reset(statement)} {sqlite3_changes(db)} {sqlite3_last_insert_rowid(db)} {sqlite3_get_autocommit(db)}");
        log($"{sql} is read-only: {sqlite3_stmt_readonly(statement)}");

        void LogColumns()
        {
            for (var i = 0; i < sqlite3_column_count(statement); i++)
            {
                log(
                    $"{sql} [{i}] {sqlite3_column_name(statement, i).utf8_to_string()} "
                        + $"{sqlite3_column_decltype(statement, i).utf8_to_string()} "
                        + (
                            sql.Contains("pragma_", StringComparison.Ordinal)
                                ? ""
                                : sqlite3_column_table_name(statement, i).utf8_to_string()
                                    + sqlite3_column_origin_name(statement, i).utf8_to_string()
                        )
                );
            }
        }
    }
}
