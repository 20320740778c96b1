using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Engine;

/// <summary>Each PRAGMA has its documented effect or is rejected; none is silently ignored.</summary>
public sealed class PragmaTests : IDisposable
{
    private readonly TestDatabase _db = new();

    public PragmaTests() =>
        _db.Do(
            "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
            "CREATE TABLE child(parent REFERENCES parent(id) ON DELETE CASCADE)",
            "INSERT INTO parent VALUES (1)",
            "INSERT INTO child VALUES (1)"
        );

    public void Dispose() => _db.Dispose();

    /// <summary>If this fails for a new PRAGMA, decide whether clients may use it: see <see cref="PragmaRules"/>.</summary>
    [Fact]
    public void All_SQLite_pragmas_are_classified()
    {
        string[] unavailable = ["query_only", "temp_store_directory"];
        var pragmas = _db.Rows("PRAGMA pragma_list").Rows.Select(row => row[0].Text).ToList();
        pragmas.Where(name => KnownPragmas.UseOf(name) == PragmaUse.None).Should().BeSubsetOf(unavailable);
        pragmas.Should().Contain(unavailable);
    }

    [Theory]
    [InlineData("PRAGMA secure_delete", "0")]
    [InlineData("PRAGMA busy_timeout", "10000")]
    [InlineData("PRAGMA busy_timeout = 3", "10000")]
    [InlineData("PRAGMA journal_mode", "wal")]
    [InlineData("PRAGMA journal_mode = WAL", "wal")]
    [InlineData("PRAGMA main.journal_mode(delete)", "wal")]
    [InlineData("PRAGMA foreign_keys", "1")]
    [InlineData("PRAGMA synchronous", "2")]
    [InlineData("PRAGMA recursive_triggers", "0")]
    [InlineData("PRAGMA legacy_alter_table", "0")]
    [InlineData("PRAGMA query_only", "0")]
    [InlineData("PRAGMA encoding", "UTF-8")]
    [InlineData("PRAGMA user_version", "0")]
    [InlineData("PRAGMA analysis_limit = 400", "0")]
    [InlineData("PRAGMA mmap_size = 134217728", "0")]
    [InlineData("PRAGMA temp_store = MEMORY", "0")]
    [InlineData("PRAGMA secure_delete = off", "0")]
    [InlineData("PRAGMA threads = 4", "0")]
    public void Pragmas_return_the_effective_value(string sql, string expected)
    {
        var value = _db.Value(sql);
        (value.Kind == SqlValueKind.Text ? value.Text : value.ToString()).Should().Be(expected);
    }

    [Theory]
    [InlineData("PRAGMA foreign_keys = on")]
    [InlineData("PRAGMA foreign_keys = 1;")]
    [InlineData("PRAGMA foreign_keys = 2")]
    [InlineData("PRAGMA recursive_triggers = OFF")]
    [InlineData("PRAGMA synchronous = NORMAL")]
    [InlineData("PRAGMA encoding = 'UTF-8'")]
    [InlineData("PRAGMA legacy_alter_table(false)")]
    [InlineData("PRAGMA encoding = 'utf8'")]
    [InlineData("PRAGMA case_sensitive_like = off")]
    [InlineData("PRAGMA short_column_names = yes")]
    [InlineData("PRAGMA count_changes = 0")]
    [InlineData("PRAGMA writable_schema = RESET")]
    [InlineData("PRAGMA auto_vacuum = incremental")]
    [InlineData("PRAGMA auto_vacuum = 2")]
    [InlineData("PRAGMA main.auto_vacuum = FULL")]
    [InlineData("PRAGMA page_size = 8192")]
    [InlineData("PRAGMA cache_spill = false")]
    [InlineData("PRAGMA default_cache_size = 10")]
    [InlineData("PRAGMA read_uncommitted = 1")]
    [InlineData("PRAGMA fullfsync = ON")]
    public void Compatible_pragma_settings_are_accepted_without_effect(string sql)
    {
        var read = $"PRAGMA {Pragma.Parse(sql)!.Name}";
        var before = _db.Rows(read).Rows;

        _db.Rows(sql).Columns.Should().BeEmpty();

        _db.Rows(read).Rows.SelectMany(row => row).Should().Equal(before.SelectMany(row => row));
        _db.Value("PRAGMA synchronous").Should().Be(SqlValue.From(2));
        _db.Value("PRAGMA foreign_keys").Should().Be(SqlValue.From(1));
    }

    [Theory]
    [InlineData("PRAGMA case_sensitive_like = on")]
    [InlineData("PRAGMA short_column_names = 0")]
    [InlineData("PRAGMA writable_schema = 0x1")]
    [InlineData("PRAGMA encoding = 'utf16'")]
    [InlineData("PRAGMA max_page_count = 100")]
    public void Settings_that_would_change_results_are_rejected(string sql) =>
        _db.Query(sql).Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Detail.Should().Contain("cannot be set");

    [Theory]
    [InlineData("PRAGMA secure_delete = ON")]
    [InlineData("PRAGMA main.secure_delete(1)")]
    [InlineData("PRAGMA secure_delete = FAST")]
    public void Secure_delete_is_not_confirmed_because_other_copies_of_a_value_remain(string sql)
    {
        _db.Query(sql).Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Detail.Should().Contain("Erase a value everywhere");
        _db.Fail(sql).Detail.Should().Contain("Erase a value everywhere");
        _db.Rows("SELECT * FROM pragma_secure_delete").Rows.Should().BeEmpty();
    }

    /// <summary>Many programs send these before they close a connection.</summary>
    [Theory]
    [InlineData("PRAGMA wal_checkpoint(TRUNCATE)", "0", "0", "0")]
    [InlineData("PRAGMA optimize")]
    [InlineData("PRAGMA optimize = 0x10002;")]
    [InlineData("PRAGMA incremental_vacuum(10)")]
    [InlineData("PRAGMA shrink_memory")]
    public void Maintenance_pragmas_return_what_SQLite_returns_without_work(string sql, params string[] expected)
    {
        _db.Rows(sql).Rows.SelectMany(row => row).Select(value => value.ToString()).Should().Equal(expected);
    }

    [Theory]
    [InlineData("SELECT * FROM school.students", "no such table: school.students. A statement uses one database*")]
    [InlineData("use school", "*SQLite has no USE. Choose the database with*")]
    [InlineData("SHOW TABLES", "*SQLite has no SHOW. List the tables with*")]
    [InlineData("truncate table students", "*SQLite has no TRUNCATE*DELETE FROM*")]
    [InlineData("DESCRIBE students", "*SQLite has no DESCRIBE*table_info*")]
    [InlineData("desc students", "*SQLite has no DESCRIBE*table_info*")]
    [InlineData("CREATE TABLE e (a) ENGINE=InnoDB DEFAULT CHARSET=utf8", "*no storage engines*")]
    [InlineData("SELECT now()", "*SQLite has no NOW()*CURRENT_TIMESTAMP*")]
    [InlineData("CREATE TABLE e (a DATETIME DEFAULT NOW())", "*SQLite has no NOW()*CURRENT_TIMESTAMP*")]
    [InlineData("SELECT * FROM main.students", "no such table: main.students")]
    public void Habits_from_other_databases_get_a_hint(string sql, string expected) =>
        _db.Query(sql).Should().BeOfType<Node.Database.Reads.ReadOutcome.Failed>().Which.Failure.Detail.Should().Match(expected);

    [Fact]
    public void Database_list_hides_the_file_path_and_the_temporary_schema_is_empty()
    {
        foreach (
            var sql in (string[])["PRAGMA database_list", "SELECT * FROM pragma_database_list", "SELECT * FROM pragma_database_list() AS d"]
        )
        {
            _db.Rows(sql).Columns.Should().Equal("seq", "name", "file");
            _db.Rows(sql).Rows.Should().ContainSingle().Which[2].Text.Should().BeEmpty("a client must not see the path of the file");
        }

        _db.Do("CREATE VIEW files AS SELECT file FROM pragma_database_list");
        _db.Rows("SELECT * FROM files").Rows.Should().BeEmpty();
        _db.Value("SELECT name FROM (SELECT 1) JOIN pragma_table_info('parent')").Text.Should().Be("id");
        _db.Rows("PRAGMA temp.table_info(\"parent\")").Rows.Should().BeEmpty();
        _db.Rows("PRAGMA main.table_info(\"parent\")").Rows.Should().HaveCount(1);
    }

    [Fact]
    public void User_version_and_application_id_are_rolled_back()
    {
        _db.Do("PRAGMA user_version = 7", "PRAGMA application_id = -5");
        _db.Fail(_db.Transaction(Sql("PRAGMA user_version = 8"), Sql("INSERT INTO child VALUES (9)")))
            .Code.Should()
            .Be(FailureCode.Constraint);

        _db.Value("PRAGMA user_version").Should().Be(SqlValue.From(7));
        _db.Value("PRAGMA application_id").Should().Be(SqlValue.From(-5));
    }

    [Fact]
    public void Replacing_a_parent_table_without_foreign_keys_keeps_its_children()
    {
        Succeed(
            "PRAGMA foreign_keys = OFF",
            "CREATE TABLE new_parent(id INTEGER PRIMARY KEY, name)",
            "INSERT INTO new_parent(id) SELECT id FROM parent",
            "DROP TABLE parent",
            "ALTER TABLE new_parent RENAME TO parent",
            "PRAGMA foreign_keys = ON"
        );

        _db.Value("SELECT count(*) FROM child").Should().Be(SqlValue.From(1));
        _db.Fail("INSERT INTO child VALUES (2)").Code.Should().Be(FailureCode.Constraint, "they are enforced again");
    }

    [Fact]
    public void A_write_is_refused_if_its_transaction_has_enabled_foreign_keys_too_late()
    {
        _db.Fail(_db.Transaction(Sql("PRAGMA foreign_keys = OFF"), Sql("PRAGMA foreign_keys = ON"), Sql("DELETE FROM parent")))
            .Detail.Should()
            .Contain("neither checked nor cascaded");

        _db.Value("SELECT count(*) FROM parent JOIN child").Should().Be(SqlValue.From(1));
    }

    [Fact]
    public void Deferred_foreign_keys_are_checked_at_the_end_of_the_transaction()
    {
        Succeed(
            "PRAGMA defer_foreign_keys = ON",
            "INSERT INTO child VALUES (2)",
            "INSERT INTO parent VALUES (2)",
            "PRAGMA defer_foreign_keys = OFF"
        );

        _db.Fail(_db.Transaction(Sql("PRAGMA defer_foreign_keys = ON"), Sql("INSERT INTO child VALUES (3)")))
            .Code.Should()
            .Be(FailureCode.Constraint);
        _db.Fail(
                _db.Transaction(
                    Sql("PRAGMA defer_foreign_keys = ON"),
                    Sql("INSERT INTO child VALUES (3)"),
                    Sql("PRAGMA defer_foreign_keys = OFF")
                )
            )
            .Should()
            .BeEquivalentTo(new { Code = FailureCode.Constraint, StatementIndex = 2 });
        _db.Fail(_db.Transaction(Sql("INSERT INTO child VALUES (3)"), Sql("INSERT INTO parent VALUES (3)")))
            .StatementIndex.Should()
            .Be(0, "it was for one transaction");
    }

    [Fact]
    public void Legacy_alter_table_applies_to_one_transaction()
    {
        _db.Do("CREATE TABLE t(a)", "CREATE VIEW v AS SELECT a FROM t");

        Succeed(
            "PRAGMA legacy_alter_table = ON",
            "ALTER TABLE t RENAME TO old_t",
            "CREATE TABLE t(a, b)",
            "INSERT INTO t(a) SELECT a FROM old_t",
            "DROP TABLE old_t"
        );
        _db.Do("INSERT INTO t VALUES (5, 6)");
        _db.Value("SELECT a FROM v").Should().Be(SqlValue.From(5));

        _db.Do("ALTER TABLE t RENAME TO u");
        _db.Value("SELECT a FROM v").Should().Be(SqlValue.From(5), "the view follows again");
    }

    [Fact]
    public void Pragma_without_subsequent_statements_is_rejected_with_advice()
    {
        foreach (var sql in (string[])["PRAGMA foreign_keys = OFF", "PRAGMA defer_foreign_keys = ON", "PRAGMA legacy_alter_table = ON"])
        {
            _db.Fail(sql).Detail.Should().ContainAll("none follow", "\"transaction\"", "migrate()");
            _db.Query(sql).Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Detail.Should().Contain("none follow");
        }
    }

    [Fact]
    public void Unsupported_pragma_is_rejected_without_suggesting_another_command()
    {
        var reason = _db.Fail("PRAGMA temp_store_directory").Detail;

        reason.Should().Contain("is not available. Available:");
        _db.Query("PRAGMA temp_store_directory").Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Detail.Should().Be(reason);
    }

    [Fact]
    public void Pragma_at_the_end_of_a_transaction_is_rejected()
    {
        _db.Fail(_db.Transaction(Sql("DELETE FROM child"), Sql("PRAGMA foreign_keys = OFF"), Sql("PRAGMA defer_foreign_keys = OFF")))
            .Should()
            .Match<Failure>(f => f.StatementIndex == 1 && f.Detail.Contains("none follow"));
    }

    [Fact]
    public void Schema_pragmas_work_in_a_transaction_with_an_id()
    {
        var write = _db.Transaction(
            Sql("PRAGMA foreign_key_check"),
            Sql("PRAGMA table_info(parent)"),
            Sql("PRAGMA user_version"),
            Sql("DELETE FROM child")
        ) with
        {
            IdempotencyKey = "k",
        };

        var results = _db.Execute(write).Should().BeOfType<WriteOutcome.Succeeded>().Which.Results;

        results[0].Rows!.Rows.Should().BeEmpty();
        results[1].Rows!.Rows.Single()[1].Text.Should().Be("id");
        results[2].Rows!.Rows.Single()[0].Should().Be(SqlValue.From(0));
    }

    private void Succeed(params string[] statements)
    {
        var outcome = _db.Execute(_db.Transaction([.. statements.Select(s => Sql(s))]));
        outcome.Should().BeOfType<WriteOutcome.Succeeded>((outcome as WriteOutcome.Failed)?.Failure.Detail);
    }
}
