using System.Text;
using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tests.System.EntityFramework;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;
using static DistDb.Tools.ExitCode;

namespace DistDb.Tests.System.Tools;

/// <summary><c>distdb migrate</c> and <c>distdb shell --databases</c> without faults; see <see cref="MigrateFaultTests"/>.</summary>
public sealed class MigrateTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private const string Versions = "SELECT max(number) FROM distdb_migrations";

    private const string Family = """
        CREATE TABLE parents (id INTEGER PRIMARY KEY);
        CREATE TABLE children (parent REFERENCES parents ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED);
        INSERT INTO parents VALUES (1), (2);
        INSERT INTO children VALUES (1), (2);
        """;

    private readonly Shops _shops = new(shared.Cluster);

    public void Dispose() => _shops.Dispose();

    [Fact]
    public async Task Each_file_is_applied_once_and_only_to_matching_databases()
    {
        await _shops.CreateAsync("a", "b");
        _shops.Write("1_t.sql", "CREATE TABLE t (n); INSERT INTO t VALUES (1);");
        _shops.Write("2_empty.sql", "-- Nothing");
        (await _shops.MigrateAsync(Success)).Should().Be("2 databases: 2 migrated.");
        await _shops.CreateAsync("c");
        _shops.Write("3_more.sql", "UPDATE t SET n = n + 10; PRAGMA user_version = 3");

        (await _shops.MigrateAsync(Success)).Should().Be("3 databases: 3 migrated.");
        (await _shops.MigrateAsync(Success)).Should().Be("3 databases: 3 up to date.");

        (await _shops.QueryAsync("SELECT n FROM t")).Should().Be("a,11 b,11 c,11");
        (await _shops.QueryAsync("PRAGMA user_version")).Should().Be("a,3 b,3 c,3");
        (await shared.Cluster.Master.QueryAsync("SELECT name FROM sqlite_master")).Rows.Should().Be("[]");
    }

    [Fact]
    public async Task A_failure_is_found_by_the_check_and_stops_the_run_unless_it_keeps_going()
    {
        await _shops.CreateAsync("a", "b", "c");
        _shops.Write("1_users.sql", "CREATE TABLE users (email)");
        await _shops.MigrateAsync(Success);
        await _shops.ExecuteAsync("b", "INSERT INTO users VALUES ('x'), ('X')");
        _shops.Write("2_lower.sql", "ALTER TABLE users ADD lower; UPDATE users SET lower = lower(email);");
        _shops.Write("3_unique.sql", "CREATE TABLE half (a);\n\nCREATE UNIQUE INDEX one ON users (lower);");
        const string Reason = "3_unique.sql:3: UNIQUE constraint failed: users.lower*\n  1 database: b\n";

        (await _shops.MigrateAsync(Failure, "--check"))
            .Should()
            .Match(Reason + "3 databases: 1 would fail, 2 would succeed. Nothing was changed.");
        (await _shops.QueryAsync($"SELECT ({Versions}), count(*) FROM pragma_table_info('users')")).Should().Be("a,1,1 b,1,1 c,1,1");

        (await _shops.MigrateAsync(Failure, "--parallel", "1")).Should().Match(Reason + "3 databases: 1 failed, 1 migrated, 1 pending.*");
        (await _shops.QueryAsync($"SELECT ({Versions}), count(*) FROM sqlite_master WHERE name = 'half'")).Should().Be("a,3,1 b,2,0 c,1,0");

        var json = JsonElement.Parse(await _shops.MigrateAsync(Failure, "--parallel", "1", "--keep-going", "--json"));
        json.GetProperty("databases")
            .EnumerateArray()
            .Select(d => $"{d.GetProperty("name")} {d.GetProperty("state")} {d.GetProperty("version")} {d.GetProperty("pending")}")
            .Should()
            .Equal("a up_to_date 3_unique.sql 0", "b failed 2_lower.sql 1", "c migrated 3_unique.sql 0");

        await _shops.ExecuteAsync("b", "DELETE FROM users WHERE email = 'X'");
        (await _shops.MigrateAsync(Success)).Should().Be("3 databases: 1 migrated, 2 up to date.");
    }

    [Fact]
    public async Task A_changed_file_is_refused_before_any_database_gets_it()
    {
        await _shops.CreateAsync("z");
        _shops.Write("1_t.sql", "CREATE TABLE t (a)");
        await _shops.MigrateAsync(Success);
        await _shops.CreateAsync("a");
        _shops.Write("1_t.sql", "CREATE TABLE t (b)");

        (await _shops.MigrateAsync(Failure, "--parallel", "1"))
            .Should()
            .Match("1_t.sql has changed since it was applied.*\n  1 database: z\n2 databases: 1 pending, 1 refused.*");

        (await _shops.QueryAsync("SELECT count(*) FROM sqlite_master")).Should().Be("a,0 z,2");
    }

    [Theory]
    [InlineData("UPDATE distdb_migrations SET checksum = 'x'", "has changed")]
    [InlineData(
        "DROP TABLE distdb_migrations; CREATE VIEW distdb_migrations(number, name, checksum) AS WITH n(i) AS "
            + "(SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200000) SELECT i, format('%5000d', i), '' FROM n",
        "not migration records"
    )]
    public async Task A_tenant_that_changes_its_records_fails_alone_with_keep_going(string change, string reason)
    {
        await _shops.CreateAsync("a", "b");
        _shops.Write("1_t.sql", "CREATE TABLE t (a)");
        await _shops.MigrateAsync(Success);
        await _shops.ExecuteAsync("a", change);
        _shops.Write("2_u.sql", "CREATE TABLE u (a)");

        (await _shops.MigrateAsync(Failure, "--keep-going")).Should().Match($"*{reason}*\n  1 database: a\n*1 migrated*");
    }

    [Fact]
    public async Task A_database_that_keeps_losing_its_records_is_not_migrated_for_ever()
    {
        await _shops.CreateAsync("a", "b");
        _shops.Write("1_t.sql", "CREATE TABLE IF NOT EXISTS t (a)");
        await _shops.MigrateAsync(Success);
        await _shops.ExecuteAsync(
            "a",
            "CREATE TRIGGER forget AFTER INSERT ON distdb_migrations WHEN new.number = 2 AND (SELECT count(*) FROM t) < 9 "
                + "BEGIN DELETE FROM distdb_migrations; END"
        );
        _shops.Write("2_row.sql", "INSERT INTO t VALUES (1)");
        _shops.Write("3_u.sql", "CREATE TABLE u (a)");

        (await _shops.MigrateAsync(Failure, "--keep-going")).Should().Match("*lost migration records*\n  1 database: a\n*1 migrated*");

        (await _shops.QueryAsync("SELECT count(*) FROM t")).Should().Be("a,2 b,1");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(256, Traits = ["Suite", "large"])]
    public async Task A_changed_file_is_not_applied_to_new_databases_even_with_keep_going(int newCount)
    {
        await _shops.CreateAsync("b", "c");
        _shops.Write("1_t.sql", "CREATE TABLE t (a)");
        await _shops.MigrateAsync(Success);
        await _shops.CreateAsync([.. Enumerable.Range(0, newCount).Select(number => $"a{number}")]);
        _shops.Write("1_t.sql", "CREATE TABLE t (b)");

        (await _shops.MigrateAsync(Failure, "--keep-going")).Should().Contain($"{newCount} pending, 2 refused.\nThe run has stopped");
    }

    [Fact]
    public async Task Tenants_that_change_their_checksums_fail_alone_with_keep_going_if_as_many_confirm_the_file()
    {
        await _shops.CreateAsync("a", "b", "c", "d");
        _shops.Write("1_t.sql", "CREATE TABLE t (a)");
        await _shops.MigrateAsync(Success);
        await _shops.CreateAsync("new");
        await _shops.ExecuteAsync("a", "UPDATE distdb_migrations SET checksum = 'x'");
        await _shops.ExecuteAsync("b", "UPDATE distdb_migrations SET checksum = 'x'");

        (await _shops.MigrateAsync(Failure, "--keep-going")).Should().Contain("1 migrated, 2 refused, 2 up to date");
    }

    [Fact]
    public async Task The_status_groups_by_version_and_shows_other_schemas()
    {
        await _shops.CreateAsync("a", "b", "c");
        _shops.Write("1_t.sql", "CREATE TABLE t (a); CREATE INDEX i ON t (a)");
        await _shops.MigrateAsync(Success);
        await _shops.CreateAsync("d");
        await _shops.ExecuteAsync("c", "ANALYZE");
        (await _shops.MigrateAsync(Success, "--status")).Should().StartWith("1_t.sql (up to date), 3 databases: a, b, c\n");
        await _shops.ExecuteAsync("a", "DROP INDEX i; ALTER TABLE t ADD b");
        _shops.Write("2_u.sql", "CREATE TABLE u (a)");

        (await _shops.MigrateAsync(Failure, "--status"))
            .Should()
            .Be(
                """
                1_t.sql (1 file pending), 3 databases: a, b, c
                  Another schema in a: index i is missing; table t differs
                No migration (2 files pending), 1 database: d
                4 databases: 4 pending.
                """
            );
    }

    [Fact]
    public async Task A_copy_has_the_records_of_its_source()
    {
        await _shops.CreateAsync("template");
        _shops.Write("1_t.sql", "CREATE TABLE t (a)");
        await _shops.MigrateAsync(Success);
        var (file, url) = (Path.Combine(_shops.Folder, "copy.db"), $"{shared.Cluster.Master.Address}");
        (await FakeCluster.RunToolAsync("backup", _shops["template"], "--to", file, "--url", url)).ExitCode.Should().Be(Success);
        (await FakeCluster.RunToolAsync("restore", _shops["copy"], "--from", file, "--url", url)).ExitCode.Should().Be(Success);

        (await _shops.MigrateAsync(Success)).Should().Be("2 databases: 2 up to date.");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Scripts_of_EF_Core_rebuild_a_table_and_keep_the_rows_that_refer_to_it(bool isOfDistDb)
    {
        var options = new DbContextOptionsBuilder<Shop>();
        await using var shop = new Shop((isOfDistDb ? options.UseDistDb("") : options.UseSqlite()).Options);
        await _shops.CreateAsync("a");
        WriteScript("0001_Initial.sql", null, "Initial");
        await _shops.MigrateAsync(Success);
        await _shops.ExecuteAsync("a", "INSERT INTO Customers VALUES (5, NULL, 0); INSERT INTO Orders VALUES (6, 5, '1', '2026-01-01')");
        WriteScript("0002_RequiredNames.sql", "Initial", "RequiredNames").Should().Contain("PRAGMA foreign_keys = 0;");
        await _shops.CreateAsync("b");

        await _shops.MigrateAsync(Success, "--check");
        (await _shops.QueryAsync("SELECT count(*) FROM sqlite_master WHERE sql LIKE '%Name\" TEXT NOT NULL%'")).Should().Be("a,0 b,0");
        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT o.Id, quote(Name) FROM Orders o JOIN Customers c ON c.Id = CustomerId")).Should().Be("a,6,''");
        (await _shops.QueryAsync("SELECT count(*) FROM __EFMigrationsHistory")).Should().Be("a,2 b,2");

        string WriteScript(string file, string? from, string to)
        {
            // "dotnet ef" writes a byte order mark.
            var script = shop.GetService<IMigrator>().GenerateScript(from, to);
            File.WriteAllText(Path.Combine(_shops.Folder, file), script, new UTF8Encoding(encoderShouldEmitUTF8Identifier: true));
            return script;
        }
    }

    /// <summary>drizzle-kit has generated the files. It turns foreign keys on again after the first of the rebuilt tables.</summary>
    [Fact]
    public async Task Scripts_of_Drizzle_rebuild_tables_and_keep_the_rows_that_refer_to_them()
    {
        await _shops.CreateAsync("a");
        Copy("0000_blog.sql");
        await _shops.MigrateAsync(Success);
        await _shops.ExecuteAsync("a", "INSERT INTO users VALUES (1, 'Ann'); INSERT INTO posts VALUES (2, 1, 'Hello')");
        Copy("0001_required.sql");

        await _shops.MigrateAsync(Success, "--check");
        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT name, title FROM users JOIN posts ON author = users.id")).Should().Be("a,Ann,Hello");
        (await _shops.QueryAsync("SELECT \"notnull\" FROM pragma_table_info('users') WHERE name = 'name'")).Should().Be("a,1");

        void Copy(string file) => _shops.Write(file, Repository.Read($"tests/Fixtures/drizzle/{file}"));
    }

    [Fact]
    public async Task A_file_without_foreign_keys_must_leave_them_intact_unless_the_database_has_none()
    {
        await _shops.CreateAsync("a");
        (await shared.Cluster.Master.ExecAsync($"CREATE DATABASE {_shops["b"]} WITH foreign_keys = off")).IsOk.Should().BeTrue();
        _shops.Write("1_family.sql", Family);
        _shops.Write("2_orphan.sql", "PRAGMA foreign_keys = OFF; DELETE FROM parents WHERE id = 2; PRAGMA foreign_keys = ON;");
        const string Reason =
            "2_orphan.sql: FOREIGN KEY constraint failed: the row with the rowid 2 of \"children\" refers to a missing row of \"parents\".*"
            + "\n  1 database: a\n*";

        (await _shops.MigrateAsync(Failure, "--check")).Should().Match(Reason);
        (await _shops.MigrateAsync(Failure, "--keep-going")).Should().Match(Reason);

        (await _shops.QueryAsync($"SELECT ({Versions}), count(*) FROM parents")).Should().Be("a,1,2 b,2,1");
    }

    [Fact]
    public async Task Foreign_keys_apply_again_in_the_next_file()
    {
        await _shops.CreateAsync("a");
        _shops.Write("1_family.sql", "PRAGMA foreign_keys = OFF;" + Family);
        _shops.Write("2_cascade.sql", "DELETE FROM parents WHERE id = 2");

        (await _shops.MigrateAsync(Failure, "--check")).Should().Contain("The check runs without foreign keys after 1_family.sql.");
        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT parent FROM children")).Should().Be("a,1");
    }

    [Theory]
    [InlineData("")]
    [InlineData("PRAGMA foreign_keys = OFF;")]
    public async Task A_rehearsal_ends_each_file_like_a_commit(string last)
    {
        const string Temporary = "CREATE TEMP TABLE work (a);";
        await _shops.CreateAsync("a");
        _shops.Write("1_family.sql", Temporary + Family);
        _shops.Write("2_deferred.sql", Temporary + "INSERT INTO children VALUES (3)");
        _shops.Write("3_too_late.sql", last + "INSERT INTO parents VALUES (3)");

        (await _shops.MigrateAsync(Failure, "--check")).Should().StartWith("2_deferred.sql: FOREIGN KEY constraint failed");
        (await _shops.MigrateAsync(Failure)).Should().StartWith("2_deferred.sql: FOREIGN KEY constraint failed");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_file_that_is_too_large_for_one_request_is_still_one_transaction()
    {
        await _shops.CreateAsync("a");
        var rows = "CREATE TABLE t (a NOT NULL);\n" + string.Concat(Enumerable.Repeat("INSERT INTO t VALUES (1);\n", 10_000));
        _shops.Write("1_rows.sql", rows + "INSERT INTO t VALUES (NULL);");
        (await _shops.MigrateAsync(Failure)).Should().StartWith("1_rows.sql:10002: NOT NULL constraint failed");
        _shops.Write("1_rows.sql", rows);

        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT count(*) FROM t")).Should().Be("a,10000");
    }

    [Fact]
    public async Task A_pattern_without_a_match_is_an_error()
    {
        _shops.Write("1_t.sql", "CREATE TABLE t (a)");

        (await _shops.MigrateAsync(Failure)).Should().StartWith("distdb: No database matches \"*\".");
        (await _shops.ShellAsync(Failure, "--databases", "history_*", "-c", "SELECT 1")).Should().StartWith("distdb: No database matches");
    }

    [Fact]
    public async Task The_shell_prints_the_rows_of_all_databases_and_names_those_that_fail()
    {
        await _shops.CreateAsync("a", "b", "c", "d", "e", "long");
        await _shops.ExecuteAsync("a", "CREATE TABLE t AS SELECT 1 AS n UNION SELECT 2");
        await _shops.ExecuteAsync("c", "CREATE TABLE t AS SELECT 3 AS other");
        await _shops.ExecuteAsync("e", "CREATE TABLE t AS SELECT 4 AS n");

        (await _shops.ShellAsync(Failure, "--databases", _shops["?"], "--csv", "-c", "SELECT * FROM t"))
            .Should()
            .Match("database,n\na,1\na,2\ne,4\ndistdb: b, d: no such table: t*\ndistdb: c: The result has different columns than in a.*");
        (await _shops.ShellAsync(Success, "--databases", _shops["L*"], "--json", "-c", "SELECT 1 AS a; SELECT 2 AS b"))
            .Should()
            .Be("[{\"database\":\"long\",\"a\":1}]\n[{\"database\":\"long\",\"b\":2}]");
    }

    [Theory]
    [InlineData("-c", "SELECT 1; DELETE FROM t")]
    [InlineData("-c", "WITH x AS (SELECT 1) DELETE FROM t")]
    [InlineData("-c", "PRAGMA user_version = 1")]
    [InlineData("-c", "SELECT ?")]
    [InlineData("-c", ".tables")]
    [InlineData("-c", "SELECT 1", "--database", "main")]
    [InlineData("--csv")]
    public async Task The_shell_runs_only_queries_in_many_databases(params string[] options) =>
        (await _shops.ShellAsync(WrongUsage, ["--databases", "*", .. options])).Should().Contain("--databases");
}
