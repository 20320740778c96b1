using System.Text;
using DistDb.Tests.Support;
using static DistDb.Tools.ExitCode;

namespace DistDb.Tests.System.Tools;

/// <summary><c>distdb migrate</c> refuses a statement that would not do what it says, and its advice works.</summary>
public sealed class MigrationRuleTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private const string Family = """
        CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE);
        CREATE TABLE purge(a); CREATE TRIGGER g AFTER INSERT ON purge BEGIN DELETE FROM p; END;
        INSERT INTO p VALUES (1); INSERT INTO c VALUES (1);
        """;

    private const string Rebuild =
        "DROP TABLE purge; CREATE TABLE n(id INTEGER PRIMARY KEY); INSERT INTO n SELECT * FROM p; DROP TABLE p; ALTER TABLE n RENAME TO p";

    private const string On = "PRAGMA foreign_keys = ON;";

    private readonly Shops _shops = new(shared.Cluster);

    public void Dispose() => _shops.Dispose();

    /// <summary>SQLite 3.53 with <c>SQLITE_DQS=0</c> reports the same error: for a view or a trigger, when it is used.</summary>
    [Theory]
    [InlineData("""DELETE FROM t WHERE "a" <> 'keep'""")]
    [InlineData("""WITH n AS (SELECT "a" AS x FROM t) UPDATE t SET b = (SELECT x FROM n)""")]
    [InlineData("""SELECT "a" FROM t""")]
    [InlineData("""UPDATE t SET b = "{""x"":1}" WHERE "a" <> 'keep'""")]
    [InlineData("""CREATE VIEW v AS SELECT "a" FROM n; CREATE TABLE n(c); DELETE FROM t WHERE b NOT IN (SELECT * FROM v)""")]
    [InlineData("""CREATE TRIGGER g AFTER INSERT ON t BEGIN DELETE FROM n; DELETE FROM t WHERE "a" <> ''; END; CREATE TABLE n(c)""")]
    [InlineData("""CREATE TABLE n AS SELECT "a" FROM t""")]
    [InlineData("""CREATE TABLE n("b" CHECK ("a" <> ''))""")]
    [InlineData("""CREATE INDEX "i" ON "t" ("a")""")]
    [InlineData("""ALTER TABLE t ADD c AS (upper("a"))""")]
    [InlineData("""CREATE TEMP VIEW IF NOT EXISTS v AS SELECT "a" FROM t""")]
    [InlineData("""CREATE TRIGGER g AFTER INSERT ON t BEGIN DELETE FROM t WHERE "a" <> 'keep'; END""")]
    [InlineData("""CREATE TRIGGER g AFTER UPDATE OF "b" ON main."t" WHEN "a" <> 'keep' BEGIN DELETE FROM t; END""")]
    public async Task An_unknown_name_in_double_quotes_is_no_string(string sql)
    {
        await CreateAsync("CREATE TABLE t(a); INSERT INTO t VALUES ('keep')");
        _shops.Write("1.sql", $"ALTER TABLE t RENAME COLUMN \"a\" TO \"b\";\n{sql}");

        (await _shops.MigrateAsync(Failure)).Should().Match("1.sql:2: *no such column: a*single quotes*");

        (await _shops.QueryAsync("SELECT t.a FROM t")).Should().Be("a,keep");
    }

    [Fact]
    public async Task A_view_may_precede_its_table_whose_column_is_renamed_later()
    {
        await _shops.CreateAsync("a");
        _shops.Write(
            "1.sql",
            """
            CREATE VIEW v AS SELECT "a" FROM n; CREATE TABLE n(a); INSERT INTO n VALUES (7); ALTER TABLE n RENAME a TO b; CREATE TABLE m(a)
            """
        );

        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT * FROM v")).Should().Be("a,7");
    }

    [Fact]
    public async Task Definitions_with_double_quotes_are_stored_as_they_are_written()
    {
        string[] definitions =
        [
            """CREATE TABLE "t"("a" CHECK ("a" <> '"b"') DEFAULT "text")""",
            """CREATE INDEX "i" ON "t"("a")""",
            """CREATE VIEW "v" AS SELECT count("a") FROM "later" """.TrimEnd(),
            """CREATE TRIGGER "g" AFTER DELETE ON "t" BEGIN DELETE FROM "t" WHERE "a" = old."a"; END""",
        ];
        await _shops.CreateAsync("a");
        _shops.Write("1.sql", string.Join(';', definitions));

        await _shops.MigrateAsync(Success, "--check");
        await _shops.MigrateAsync(Success);

        var stored = await _shops.QueryAsync("SELECT hex(sql) FROM sqlite_master WHERE length(name) = 1 ORDER BY rowid");
        stored.Split(' ').Select(row => Encoding.UTF8.GetString(Convert.FromHexString(row[2..]))).Should().Equal(definitions);
    }

    /// <summary>SQLite 3.53 cascades in these statements, or rejects them.</summary>
    [Theory]
    [InlineData("DELETE FROM p")]
    [InlineData("DELETE FROM p; INSERT INTO p VALUES (1)")]
    [InlineData("UPDATE p SET id = 2")]
    [InlineData("REPLACE INTO p VALUES (1)")]
    [InlineData("INSERT INTO purge VALUES (1)")]
    [InlineData("INSERT INTO c VALUES (9)")]
    [InlineData("DROP TABLE p")]
    public async Task A_file_that_needs_foreign_keys_is_refused_by_a_database_without_them(string sql)
    {
        await CreateWithoutForeignKeysAsync();
        _shops.Write("1.sql", On + sql);

        (await _shops.MigrateAsync(Failure, "--check")).Should().Contain("was created WITH foreign_keys = off");
        (await _shops.MigrateAsync(Failure)).Should().Contain("was created WITH foreign_keys = off");

        (await _shops.QueryAsync("SELECT * FROM p, c")).Should().Be("a,1,1");
    }

    [Theory]
    [InlineData(On + "DELETE FROM c; DELETE FROM p", "a,0")]
    [InlineData("DELETE FROM p", "a,1")]
    [InlineData("PRAGMA foreign_keys = OFF;" + On + Rebuild, "a,1")]
    public async Task A_database_without_foreign_keys_accepts_a_file_that_does_not_need_them(string file, string count)
    {
        await CreateWithoutForeignKeysAsync();
        _shops.Write("1.sql", file);

        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT count(*) FROM c")).Should().Be(count);
    }

    /// <summary>By default, dbmate 2.36.0 runs its files without foreign keys, and SQLite accepts these statements only then.</summary>
    [Theory]
    [InlineData("ALTER TABLE c ADD q INTEGER NOT NULL DEFAULT 1 REFERENCES p", "a,1,1")]
    [InlineData("INSERT INTO c VALUES (2); INSERT INTO p VALUES (2)", "a,1 a,2")]
    public async Task A_file_of_dbmate_is_applied_without_foreign_keys(string sql, string rows)
    {
        await CreateAsync(Family);
        _shops.Write("1.sql", $"-- migrate:up\n{sql}");

        await _shops.MigrateAsync(Success, "--check");
        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT * FROM c")).Should().Be(rows);
    }

    [Theory]
    [InlineData("ALTER TABLE c ADD q INTEGER NOT NULL DEFAULT 9 REFERENCES p")]
    [InlineData("INSERT INTO c VALUES (9)")]
    [InlineData("INSERT INTO purge VALUES (1)")]
    public async Task A_file_of_dbmate_that_leaves_an_orphan_is_refused(string sql)
    {
        await CreateAsync(Family);
        _shops.Write("1.sql", $"-- migrate:up\n{sql}");

        (await _shops.MigrateAsync(Failure)).Should().Contain("refers to a missing row of \"p\"");

        (await _shops.QueryAsync("SELECT * FROM p, c")).Should().Be("a,1,1");
    }

    [Fact]
    public async Task The_advice_for_a_dropped_parent_keeps_the_rows_whose_key_is_set_to_null()
    {
        await CreateAsync(Family.Replace("DELETE CASCADE", "DELETE SET NULL"));
        _shops.Write("1.sql", "DROP TABLE purge; DROP TABLE p");
        (await _shops.MigrateAsync(Failure)).Should().Contain("run DELETE FROM \"p\" first");

        _shops.Write("1.sql", "DROP TABLE purge; DELETE FROM \"p\"; DROP TABLE p");
        await _shops.MigrateAsync(Success);

        (await _shops.QueryAsync("SELECT quote(p) FROM c")).Should().Be("a,NULL");
    }

    [Fact]
    public async Task An_old_foreign_key_without_a_unique_parent_blocks_no_file_and_hides_no_orphan()
    {
        await CreateAsync(
            "CREATE TABLE t(id INTEGER PRIMARY KEY); CREATE TABLE c(a, t REFERENCES t); CREATE TABLE p(a); INSERT INTO t VALUES (1); "
                + "INSERT INTO c VALUES (NULL, '1'); ALTER TABLE c ADD b REFERENCES p(a)"
        );
        static string Rebuild(string kept) =>
            "PRAGMA foreign_keys = OFF; CREATE TABLE n(id INTEGER PRIMARY KEY, added); "
            + $"INSERT INTO n(id) SELECT id FROM t WHERE {kept}; DROP TABLE t; ALTER TABLE n RENAME TO t";

        _shops.Write("1.sql", Rebuild(kept: "false"));
        (await _shops.MigrateAsync(Failure)).Should().Contain("a row of \"c\" refers to a missing row of \"t\"");

        _shops.Write("1.sql", Rebuild(kept: "true"));
        await _shops.MigrateAsync(Success);
    }

    [Fact]
    public async Task The_advice_for_a_new_foreign_key_without_a_unique_parent_lets_the_file_be_checked()
    {
        await CreateAsync("CREATE TABLE p(a); CREATE TABLE old(a REFERENCES p(a)); CREATE TABLE t(x)");
        const string Start = "-- migrate:up\nCREATE TABLE c(a REFERENCES p(a));";
        _shops.Write("1.sql", $"{Start} DELETE FROM t");
        (await _shops.MigrateAsync(Failure)).Should().Match("*foreign key mismatch*unique index*");

        _shops.Write("1.sql", $"{Start} CREATE UNIQUE INDEX i ON p(a); DELETE FROM t");

        await _shops.MigrateAsync(Success);
    }

    [Fact]
    public async Task The_advice_for_a_file_that_was_corrected_after_a_failure_lets_all_databases_continue()
    {
        await CreateAsync("CREATE TABLE t(obstacle)");
        await _shops.CreateAsync("b");
        _shops.Write("1.sql", "CREATE TABLE t(a)");
        await _shops.MigrateAsync(Failure, "--keep-going");
        _shops.Write("1.sql", "DROP TABLE IF EXISTS t; CREATE TABLE t(a)");
        (await _shops.MigrateAsync(Failure, "--status"))
            .Should()
            .Contain("--baseline 1, and limit --databases to the databases that have applied it");

        string[] baseline = [.. _shops.Migrate.Select(argument => argument == _shops["*"] ? _shops["b"] : argument), "--baseline", "1"];
        (await FakeCluster.RunToolAsync(baseline)).ExitCode.Should().Be(Success);

        (await _shops.MigrateAsync(Success)).Should().Be("2 databases: 1 migrated, 1 up to date.");
        (await _shops.QueryAsync("SELECT name FROM pragma_table_info('t')")).Should().Be("a,a b,a");
    }

    private async Task CreateAsync(string sql)
    {
        await _shops.CreateAsync("a");
        await _shops.AdoptAsync("a", sql);
    }

    private async Task CreateWithoutForeignKeysAsync()
    {
        (await shared.Cluster.Master.ExecAsync($"CREATE DATABASE {_shops["a"]} WITH foreign_keys = off")).IsOk.Should().BeTrue();
        await _shops.AdoptAsync("a", Family);
    }
}
