using System.Text.Json;
using DistDb.Tests.Support;
using static DistDb.Tools.ExitCode;

namespace DistDb.Tests.System.Tools;

/// <summary><c>distdb migrate</c> gives the result of the tool that a folder was written for, or refuses.</summary>
public sealed class ForeignMigrationTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private const string Tables =
        "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE); "
        + "INSERT INTO p VALUES(1); INSERT INTO c VALUES(1);";

    private const string Rebuild =
        "CREATE TABLE n(id INTEGER PRIMARY KEY, x); INSERT INTO n(id) SELECT id FROM p; DROP TABLE p; ALTER TABLE n RENAME TO p;";

    private const string Purge = "CREATE TABLE purge(a); CREATE TRIGGER t AFTER INSERT ON purge BEGIN DELETE FROM p; END;";
    private const string Related = """
        CREATE TABLE p(id INTEGER PRIMARY KEY, x); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE);
        CREATE TABLE tree(id UNIQUE ON CONFLICT REPLACE, up REFERENCES tree(id) ON DELETE CASCADE); CREATE TABLE o(a);
        INSERT INTO p(id) VALUES (1), (2); INSERT INTO c VALUES (1); INSERT INTO o VALUES (1); INSERT INTO tree VALUES (1, NULL), (2, 1);
        """;

    private const string Off = "PRAGMA foreign_keys=OFF;";
    private const string On = "PRAGMA foreign_keys=ON;";

    private readonly Shops _shops = new(shared.Cluster);

    public void Dispose() => _shops.Dispose();

    [Fact]
    public async Task The_down_section_of_dbmate_2_does_not_run()
    {
        await CreateAsync("CREATE TABLE users AS SELECT 'Ann' AS name");
        _shops.Write("1.sql", "-- migrate:up\nCREATE TABLE IF NOT EXISTS users(name);\n-- migrate:down\nDROP TABLE users;");

        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT name FROM users")).Should().Be("a,Ann");
    }

    [Theory]
    [InlineData("Wrangler 4", "d1_migrations(name)", "('0001_t.sql'), ('0002_cents.sql')")]
    [InlineData("drizzle-orm 0.44", "__drizzle_migrations(created_at)", "(10), (20)")]
    [InlineData("Prisma 6", "_prisma_migrations(migration_name, finished_at)", "('0001_t', 1), ('0002_cents', 1), ('0003_fee', NULL)")]
    [InlineData("SQLx 0.8", "_sqlx_migrations(version, success)", "(1, 1), (2, 1)")]
    [InlineData("goose 3", "goose_db_version(version_id, is_applied)", "(0, 1), (1, 1), (2, 1), (3, 1), (3, 0)")]
    [InlineData("golang-migrate 4", "schema_migrations(version, dirty)", "(2, 0)")]
    [InlineData("dbmate 2", "schema_migrations(version)", "('0001'), ('0002')")]
    public async Task The_history_of_another_tool_needs_the_baseline_that_it_names(string tool, string table, string rows)
    {
        await CreateWithoutRecordsAsync($"CREATE TABLE t AS SELECT 500 AS cents; CREATE TABLE {table}; INSERT INTO {table} VALUES {rows}");
        await _shops.CreateAsync("new");
        _shops.Write("0001_t.sql", "CREATE TABLE IF NOT EXISTS t AS SELECT 1 AS cents");
        _shops.Write("0002_cents.sql", "UPDATE t SET cents = cents * 100");
        _shops.Write("0003_fee.sql", "UPDATE t SET cents = cents + 1");

        (await _shops.MigrateAsync(Failure)).Should().Contain("with --baseline 2.", $"{tool} has applied two files");
        (await _shops.MigrateAsync(Failure, "--baseline", "1")).Should().Contain("0002_cents.sql was already applied");
        (await _shops.MigrateAsync(Failure, "--baseline", "3")).Should().Contain("0003_fee.sql was not applied");
        (await _shops.MigrateAsync(Success, "--baseline", "2")).Should().Be("2 databases: 1 pending, 1 recorded.");
        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT cents FROM t")).Should().Be("a,501 new,101");
    }

    [Theory]
    [InlineData("CREATE TABLE __EFMigrationsHistory AS SELECT '1_First' AS MigrationId", "2.sql was not applied")]
    [InlineData("CREATE TABLE schema_migrations AS SELECT 3 AS version, 1 AS dirty", "may be partly applied")]
    public async Task A_baseline_is_refused_beyond_the_history_of_EF_Core_10_and_after_a_dirty_file(string history, string reason)
    {
        await CreateWithoutRecordsAsync(history);
        _shops.Write("1.sql", """INSERT INTO "__EFMigrationsHistory" ("MigrationId") VALUES ('1_First');""");
        _shops.Write("2.sql", """INSERT INTO "__EFMigrationsHistory" ("MigrationId") VALUES ('2_Second');""");

        (await _shops.MigrateAsync(Failure, "--baseline", "2")).Should().Contain(reason);
    }

    [Theory]
    [InlineData("CREATE TABLE knex_migrations AS SELECT 'first.js' AS name")]
    [InlineData("CREATE TABLE prices AS SELECT 500 AS cents; PRAGMA user_version = 1")]
    public async Task Tables_without_records_need_a_baseline_which_may_precede_all_files(string schema)
    {
        await CreateWithoutRecordsAsync(schema);
        _shops.Write("1.sql", "CREATE TABLE t AS SELECT 1");

        (await _shops.MigrateAsync(Failure)).Should().Contain("has tables, but no record").And.Contain("--baseline");
        await _shops.MigrateAsync(Success, "--baseline", "0");

        (await _shops.MigrateAsync(Success)).Should().Be("1 database: 1 migrated.");
    }

    [Fact]
    public async Task A_baseline_squashes_files_only_where_all_of_them_were_applied()
    {
        await _shops.CreateAsync("a", "behind");
        _shops.Write("1.sql", "CREATE TABLE t(a)");
        _shops.Write("2.sql", "CREATE TABLE u(a)");
        await _shops.AdoptAsync("behind", "CREATE TABLE u(obstacle)");
        await _shops.MigrateAsync(Failure, "--keep-going");
        File.Delete(Path.Combine(_shops.Folder, "1.sql"));
        _shops.Write("2.sql", "CREATE TABLE t(a); CREATE TABLE u(a)");

        (await _shops.MigrateAsync(Failure, "--baseline", "2"))
            .Should()
            .Match("Migration 2 was not applied.*behind\n*1 failed, 1 recorded.");

        await _shops.DropAsync("behind");
        (await _shops.MigrateAsync(Success)).Should().Be("1 database: 1 up to date.");
    }

    /// <summary>dbmate 2 has no foreign keys, and keeps the child. drizzle-kit 0.31.11 writes the copy, and then fails at it.</summary>
    [Theory]
    [InlineData("CASCADE", Rebuild, "Dropping \"p\" would delete or change rows of \"c\"")]
    [InlineData("SET NULL", "DROP TABLE IF EXISTS main.[P]", "Dropping \"P\" would delete or change rows of \"c\"")]
    [InlineData("CASCADE", Off + Rebuild + On + "DELETE FROM p; INSERT INTO p(x) VALUES('new');", "FOREIGN KEY constraint failed")]
    [InlineData("CASCADE", """CREATE TABLE n(id, b); INSERT INTO n("id","b") SELECT "id","b" FROM p""", "no such column: b")]
    [InlineData("CASCADE", Off + On + Purge + "INSERT INTO purge VALUES (1); INSERT INTO p VALUES (1)", "FOREIGN KEY constraint failed")]
    [InlineData("CASCADE", Off + On + "REPLACE INTO p VALUES (1)", "This statement may replace the parent rows of \"c\"")]
    [InlineData("NO ACTION", Rebuild, "FOREIGN KEY constraint failed")]
    public async Task A_file_that_would_change_other_data_fails_in_the_check_and_in_the_run(string action, string file, string reason)
    {
        await CreateAsync(Tables.Replace("CASCADE", action));
        _shops.Write("1.sql", Off + On);
        _shops.Write("2.sql", file);

        (await _shops.MigrateAsync(Failure, "--check")).Should().StartWith($"2.sql:1: {reason}");
        (await _shops.MigrateAsync(Failure)).Should().StartWith($"2.sql:1: {reason}");

        (await _shops.QueryAsync("SELECT * FROM p, c")).Should().Be("a,1,1");
    }

    [Theory]
    [InlineData("UPDATE OR REPLACE main.[P] SET id = 1 WHERE id = 2")]
    [InlineData("UPDATE tree SET id = 1 WHERE id = 2")]
    [InlineData("UPDATE p SET x = (SELECT 1 WHERE 1), id = id - 1")]
    [InlineData("UPDATE p SET (x, rowid) = (0, id - 1)")]
    [InlineData("UPDATE o SET a = 2", "UPDATE OF a ON o BEGIN REPLACE INTO p(id) VALUES (1)")]
    [InlineData("DELETE FROM o", "DELETE ON o BEGIN DELETE FROM p; INSERT INTO p(id) VALUES (1)")]
    [InlineData("DELETE FROM p WHERE id = 1", "DELETE ON p BEGIN INSERT INTO p(id) VALUES (old.id)")]
    [InlineData("REPLACE INTO o VALUES (1)", "INSERT ON o BEGIN INSERT INTO p(id) VALUES (1)")]
    [InlineData("INSERT INTO o VALUES (1)", "INSERT ON o BEGIN UPDATE c SET p = p", "UPDATE ON c BEGIN REPLACE INTO p(id) VALUES (1)")]
    [InlineData("INSERT INTO p(id) VALUES (2) ON CONFLICT DO UPDATE SET x = 1", "UPDATE ON p BEGIN REPLACE INTO p(id) VALUES (1)")]
    public async Task A_statement_that_may_replace_a_parent_is_refused_while_keys_stay_off(string sql, params string[] triggers)
    {
        await CreateAsync(Related + string.Concat(triggers.Select((trigger, i) => $"CREATE TRIGGER t{i} AFTER {trigger}; END;")));
        _shops.Write("1.sql", Off + On + sql);

        (await _shops.MigrateAsync(Failure)).Should().StartWith("1.sql:1: This statement may replace the parent rows");
    }

    [Theory]
    [InlineData("UPDATE p SET x = replace(x, id, 'b') WHERE id = 1", "UPDATE ON p BEGIN UPDATE p SET x = 1; REPLACE INTO o VALUES (1)")]
    [InlineData("INSERT INTO p(id) VALUES (1) ON CONFLICT (id) DO UPDATE SET x = id", "INSERT ON p BEGIN UPDATE p SET x = 1")]
    [InlineData("DELETE FROM p WHERE id = 2", "UPDATE ON p BEGIN REPLACE INTO p(id) VALUES (1)")]
    public async Task A_statement_that_replaces_no_parent_is_applied_while_keys_stay_off(string sql, string trigger)
    {
        await CreateAsync($"{Related} CREATE TRIGGER t AFTER {trigger}; END;");
        _shops.Write("1.sql", Off + On + sql);

        await _shops.MigrateAsync(Success);
    }

    [Theory]
    [InlineData("CASCADE", "-- migrate:up\n" + Rebuild, "a,1")]
    [InlineData("CASCADE", "-- +goose Up\nINSERT OR REPLACE INTO p VALUES (1);", "a,1")]
    [InlineData("CASCADE", "-- +goose Up\n" + On + "DELETE FROM p;", "a,0")]
    [InlineData("NO ACTION", "PRAGMA defer_foreign_keys=on;" + Rebuild + "PRAGMA defer_foreign_keys=off;", "a,1")]
    public async Task Files_of_dbmate_2_goose_3_and_D1_keep_children_unless_they_ask_for_keys(string action, string file, string count)
    {
        await CreateAsync(Tables.Replace("CASCADE", action));
        _shops.Write("1.sql", file);

        await _shops.MigrateAsync(Success, "--check");
        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT count(*) FROM c")).Should().Be(count);
    }

    [Theory]
    [InlineData("CREATE TABLE d1_migrations(name)")]
    [InlineData("CREATE TABLE __drizzle_migrations AS SELECT 20 AS created_at")]
    public async Task A_baseline_records_no_file_that_the_other_tool_has_not_applied(string history)
    {
        await CreateWithoutRecordsAsync(history);
        Directory.CreateDirectory(Path.Combine(_shops.Folder, "meta"));
        _shops.Write("meta/_journal.json", """{"entries":[{"tag":"10","when":10}]}""");
        _shops.Write("10.sql", "CREATE TABLE t(a)");

        (await _shops.MigrateAsync(Failure, "--baseline", "10")).Should().Contain("10.sql was not applied");
        (await _shops.MigrateAsync(WrongUsage, "--baseline", "1")).Should().Contain("must be the number of a file");
    }

    [Fact]
    public async Task A_foreign_key_without_a_unique_parent_does_not_fail_the_check_of_another_table()
    {
        await CreateAsync("CREATE TABLE p(a); CREATE TABLE c(a REFERENCES p(a)); CREATE TABLE t(x)");
        _shops.Write("1.sql", "INSERT INTO t VALUES (1)");

        (await _shops.MigrateAsync(Success, "--check")).Should().Contain("1 would succeed");
    }

    [Fact]
    public async Task An_old_orphan_is_not_blamed_on_a_file_but_a_new_one_is()
    {
        await CreateAsync(Off + Tables + "INSERT INTO c VALUES (9)");
        _shops.Write("1.sql", Off + Rebuild);

        await _shops.MigrateAsync(Success, "--check");
        await _shops.MigrateAsync(Success);

        _shops.Write("2.sql", Off + "DELETE FROM p");
        (await _shops.MigrateAsync(Failure)).Should().StartWith("2.sql: FOREIGN KEY constraint failed: a row of \"c\"");
        _shops.Write("2.sql", Off + "DELETE FROM c WHERE p = 9;" + On + "DELETE FROM p; INSERT INTO p(x) VALUES ('new')");
        (await _shops.MigrateAsync(Failure)).Should().StartWith("2.sql:1: FOREIGN KEY constraint failed");
    }

    [Fact]
    public async Task The_check_names_the_tables_that_would_be_dropped_or_lose_rows()
    {
        await CreateAsync(Tables + "CREATE TABLE old AS SELECT 1; CREATE TABLE renamed AS SELECT 1; CREATE VIRTUAL TABLE f USING fts5(a)");
        _shops.Write("1.sql", "DELETE FROM p; INSERT INTO p VALUES (2); DROP TABLE old; ALTER TABLE renamed RENAME TO kept;" + Rebuild);

        (await _shops.MigrateAsync(Success, "--check"))
            .Should()
            .Be(
                """
                The table c would lose 1 row in 1 database: a
                The table old would be dropped, with 1 row in 1 database: a
                1 database: 1 would succeed. Nothing was changed.
                """
            );
        (await _shops.MigrateAsync(Success, "--check", "--json")).Should().Contain("""{"table":"old","dropped":true,"rows":1}""");
    }

    [Fact]
    public async Task A_database_that_has_moved_away_is_named()
    {
        await _shops.CreateAsync("a", "gone");
        _shops.Write("1.sql", "CREATE TABLE t(a)");
        await using var target = await ProcessCluster.StartAsync(0);
        var move = await FakeCluster.RunToolAsync(
            "move",
            _shops["gone"],
            "--url",
            $"{shared.Cluster.Master.Address}",
            "--to",
            $"{target.Master.Address}"
        );
        move.ExitCode.Should().Be(Success, move.Error);

        (await _shops.MigrateAsync(Success))
            .Should()
            .Be("These databases have moved to another cluster, so run the command there too: gone\n1 database: 1 migrated.");
        JsonElement.Parse(await _shops.MigrateAsync(Success, "--json")).GetProperty("moved")[0].GetString().Should().Be("gone");
    }

    private async Task CreateAsync(string sql)
    {
        await _shops.CreateAsync("a");
        await _shops.AdoptAsync("a", sql);
    }

    private async Task CreateWithoutRecordsAsync(string sql)
    {
        await _shops.CreateAsync("a");
        await _shops.ExecuteAsync("a", sql);
    }
}
