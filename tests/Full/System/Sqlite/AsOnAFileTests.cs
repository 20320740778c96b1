using System.Transactions;
using Dapper;
using DistDb.Sqlite;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;
using static SQLitePCL.raw;

namespace DistDb.Tests.System.Sqlite;

/// <summary>What applications do around their SQL: backups, pragmas, and a new connection for each request.</summary>
public sealed class AsOnAFileTests(SharedCluster shared) : IClassFixture<SharedCluster>, IDisposable
{
    private const string Seed = "CREATE TABLE t (name); INSERT INTO t VALUES ('ann'); PRAGMA user_version = 3";

    private readonly ReplicatedFile _file = new(shared.Cluster.Nodes);

    public void Dispose() => _file.Dispose();

    [Fact]
    public void Backups_are_local_copies() =>
        _file.Compare(
            (connection, log) =>
            {
                const string Content =
                    "SELECT t.name || group_concat(m.name) || user_version FROM t, sqlite_master AS m, pragma_user_version";
                connection.Execute(Seed);
                var target = $"{_file.Folder}/it's {Guid.NewGuid()}";
                foreach (var path in (string[])[":memory:", target, target])
                {
                    using var copy = ReplicatedFile.Open(path);
                    connection.BackupDatabase(copy);
                    log(copy.ExecuteScalar(Content));
                }

                using var reader = ReplicatedFile.Open(connection.DataSource, "Mode=ReadOnly");
                var vacuum = () => reader.Execute("VACUUM main INTO @target || '.db' -- comment", new { target });
                vacuum();
                log(ReplicatedFile.Run($"{target}.db", Content));
                log(vacuum.Should().Throw<SqliteException>().Which.Message);
            }
        );

    [Fact]
    public void Pragmas_that_nodes_do_not_have_are_accepted() =>
        Compare(
            isStrict: false,
            "PRAGMA no_such_thing = 1",
            "PRAGMA foreign_key",
            "PRAGMA trusted_schema",
            "PRAGMA trusted_schema = OFF",
            "PRAGMA trusted_schema",
            "PRAGMA foreign_keys = 1",
            "PRAGMA foreign_keys = 0",
            "PRAGMA foreign_keys",
            "PRAGMA foreign_keys = 1",
            "PRAGMA foreign_keys"
        );

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Misspelt_name_in_double_quotes_is_an_error_if_it_is_one_in_the_own_SQLite(bool isStrict) =>
        Compare(
            isStrict,
            """SELECT "nmae" FROM t""",
            """SELECT "name", upper("name"), '"x"', lower(`name`), 2 AS "c`d" FROM "t" /* "y" */ WHERE 1""",
            """SELECT "name" FROM "sqlite_master" ORDER BY 1""",
            """SELECT "count(""name"")", [count("name")] FROM (SELECT count("name") FROM t)""",
            """UPDATE t SET "name" = "nmae" RETURNING length("name")""",
            """CREATE INDEX "i" ON t ("nmae")""",
            "BEGIN",
            """CREATE TABLE "u" ("a" CHECK ("b" > 0))""",
            """CREATE TABLE "v" ("a" DEFAULT "text" CHECK ("a" > 0))""",
            """CREATE INDEX "j" ON "v" ("b")""",
            """DELETE FROM t WHERE "nmae" IS NOT NULL""",
            "COMMIT",
            "SELECT group_concat(sql), (SELECT name FROM t) FROM sqlite_master"
        );

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Misspelt_name_in_a_view_or_trigger_is_an_error_if_it_is_one_in_the_own_SQLite(bool isStrict) =>
        Compare(
            isStrict,
            """CREATE VIEW good AS SELECT upper("name") FROM t""",
            "SELECT * FROM good",
            """CREATE VIEW bad AS SELECT name FROM t WHERE "nmae" IS NOT NULL""",
            "SELECT * FROM bad",
            "SELECT * FROM good",
            "BEGIN",
            """CREATE TRIGGER wipe AFTER UPDATE ON t BEGIN DELETE FROM t WHERE "nmae" IS NOT NULL; END""",
            "INSERT INTO t VALUES ('bob')",
            "UPDATE t SET name = 'eve'",
            "COMMIT",
            "BEGIN",
            "UPDATE t SET name = 'eve'",
            "DELETE FROM t WHERE name IN bad",
            "COMMIT",
            "DROP TRIGGER wipe",
            "UPDATE t SET name = 'eve'",
            "SELECT *, (SELECT group_concat(sql) FROM sqlite_master) FROM t"
        );

    [Fact]
    public void Misspelt_name_in_an_imported_view_is_an_error_until_another_instance_corrects_it()
    {
        ReplicatedFile.Run(_file.PlainPath, $"""{Seed}; CREATE VIEW v AS SELECT "nmae" FROM t""");
        File.Copy(_file.PlainPath, _file.Path);
        foreach (var path in (string[])[_file.PlainPath, _file.Path])
        {
            path.Invoking(p => ReplicatedFile.Run(p, "SELECT * FROM v")).Should().Throw<SqliteException>().WithMessage("*no such column*");
        }

        using var other = new ReplicatedFile(shared.Cluster.Nodes, database: _file.Database);
        other.Run("""DROP VIEW v; CREATE VIEW v AS SELECT "name" FROM t""");

        _file.Run("SELECT * FROM v").Should().Be("ann");
    }

    [Theory]
    [InlineData("PRAGMA foreign_keys = ON")]
    [InlineData("PRAGMA foreign_keys")]
    public void Foreign_keys_cannot_be_turned_off_in_a_transaction(string next) =>
        Compare(
            isStrict: false,
            "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)",
            "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)",
            "BEGIN",
            "PRAGMA foreign_keys = OFF",
            next,
            "DELETE FROM p",
            "INSERT INTO c VALUES (2)",
            "COMMIT",
            "SELECT count(*) FROM c"
        );

    [Fact]
    public void Ambient_transaction_is_ignored() =>
        _file.Compare(
            (connection, log) =>
            {
                using (new TransactionScope())
                {
                    connection.Execute($"{Seed}; VACUUM INTO '{_file.Folder}/{Guid.NewGuid()}'");
                }

                log(connection.ExecuteScalar("SELECT name FROM t"));
            }
        );

    [Fact]
    public void Known_query_on_a_new_connection_costs_one_request()
    {
        var transport = new RecordingTransport();
        DistDbSqlite.Replicate(_file.Path, transport.CreateSource(_file.ConnectionString));
        _file.Run(Seed);
        var first = Serve();
        transport.Take();

        Serve().Should().Be(first);

        transport.Take().Select(sent => sent.Call.Statements[0].Sql).Should().Equal("SELECT name, NULL AS other FROM t");

        string Serve()
        {
            using var connection = ReplicatedFile.Open(_file.Path, "Foreign Keys=True;Recursive Triggers=False");
            connection.CreateFunction("own", () => 1);
            connection.Execute("PRAGMA locking_mode=NORMAL; PRAGMA journal_size_limit=1000; PRAGMA synchronous=1; PRAGMA temp_store=2");
            connection.Execute("PRAGMA cache_size=-2000; PRAGMA busy_timeout=5000; PRAGMA shrink_memory");
            using var rows = connection.ExecuteReader("SELECT name, NULL AS other FROM t");
            return $"{connection.ExecuteScalar("PRAGMA journal_mode=WAL")} {rows.Read()} {rows[0]} {rows.GetDataTypeName(1)}";
        }
    }

    [Fact]
    public void New_connection_knows_a_column_that_another_instance_has_added()
    {
        using var other = new ReplicatedFile(shared.Cluster.Nodes, database: _file.Database);
        _file.Run($"{Seed}; SELECT * FROM t");
        other.Run("ALTER TABLE t ADD age INT");

        using var connection = _file.Open();
        sqlite3_prepare_v2(connection.Handle, "SELECT * FROM t", out var statement);

        using (statement)
        {
            sqlite3_column_decltype(statement, 1).utf8_to_string().Should().Be("INT");
        }

        other.Run("DROP TABLE t; CREATE TABLE t (name, age text)");
        using var next = _file.Open();
        using var rows = next.ExecuteReader("SELECT * FROM t");
        rows.GetDataTypeName(1).Should().Be("TEXT");
    }

    [Fact]
    public async Task Reader_that_makes_progress_may_take_longer_than_the_timeout_and_a_forgotten_one_may_not()
    {
        const int Count = 5000;
        var sql = $"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {Count}) SELECT zeroblob(1000) FROM n";
        using var file = new ReplicatedFile([shared.Cluster.Master], "Command Timeout=8", "main");
        using var connection = file.Open();
        using var slow = connection.ExecuteReader(sql);
        using var other = file.Open();
        using var forgotten = other.ExecuteReader($"{sql} AS forgotten");
        var count = 0;

        await shared.Cluster.WaitUntilAsync("the later query has reached its limit", async () =>
        {
            count += slow.Read() ? 1 : 0;
            return !(await shared.Cluster.Master.GetAsync("/activity")).Text.Contains("forgotten", StringComparison.Ordinal);
        });

        (count + slow.Parse().Count()).Should().Be(Count);
        forgotten.Invoking(rows => rows.Parse().Count()).Should().Throw<SqliteException>().WithMessage("*time limit*");
    }

    private void Compare(bool isStrict, params string[] statements) =>
        _file.Compare(
            (connection, log) =>
            {
                sqlite3_db_config(connection.Handle, SQLITE_DBCONFIG_DQS_DML, isStrict ? 0 : 1, out _);
                sqlite3_db_config(connection.Handle, SQLITE_DBCONFIG_DQS_DDL, isStrict ? 0 : 1, out _);
                connection.Execute(Seed);
                foreach (var sql in statements)
                {
                    try
                    {
                        log($"{sql}: {string.Join(' ', connection.Query($"{sql};"))}");
                    }
                    catch (SqliteException e)
                    {
                        log($"{sql}: {e.Message.Split(':')[1]}");
                    }
                }
            }
        );
}
