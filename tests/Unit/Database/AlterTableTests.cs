using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

/// <summary>ALTER TABLE preserves the behavior of triggers, views and constraints, or is rejected.</summary>
public sealed class AlterTableTests : IDisposable
{
    private const string Upsert = "INSERT INTO inv VALUES (new.sku, new.qty) ON CONFLICT(sku) DO UPDATE SET qty = qty + excluded.qty;";

    private readonly TestDatabase _db = new() { ChangesBytesMax = 1 << 20 };

    [Theory]
    [InlineData("ALTER TABLE inc RENAME TO stock", "inv", "stock")]
    [InlineData("ALTER TABLE inv RENAME TO inventory", "inventory", "inc")]
    [InlineData("ALTER TABLE main.\"inv\" RENAME TO \"an inventory\"", "an inventory", "inc")]
    [InlineData("/* target */ alter table inv rename to excluded2 -- done", "excluded2", "inc")]
    public void Renaming_a_table_preserves_upserts_in_triggers(string alter, string inventory, string incoming)
    {
        _db.Do(
            "CREATE TABLE inv(sku TEXT PRIMARY KEY, qty INT)",
            "CREATE TABLE inc(sku TEXT, qty INT)",
            $"CREATE TRIGGER add_up AFTER INSERT ON inc BEGIN {Upsert} END",
            alter,
            $"INSERT INTO \"{incoming}\" VALUES ('a', 5)",
            $"INSERT INTO \"{incoming}\" VALUES ('a', 3)"
        );

        _db.Value($"SELECT qty FROM \"{inventory}\"").Should().Be(SqlValue.From(8));
        _db.Value("SELECT sql FROM sqlite_master WHERE name = 'add_up'").Text.Should().Contain("qty + excluded.qty");
    }

    [Fact]
    public void Rebuilding_a_table_preserves_upserts_in_triggers()
    {
        _db.Do(
            "CREATE TABLE inv(sku TEXT PRIMARY KEY, qty INT)",
            "CREATE TABLE inc(sku TEXT, qty INT)",
            $"CREATE TRIGGER add_up AFTER INSERT ON inc BEGIN {Upsert} END",
            "INSERT INTO inc VALUES ('a', 5)"
        );
        _db.Execute(
                _db.Transaction(
                    TestDatabase.Sql("PRAGMA legacy_alter_table = ON"),
                    TestDatabase.Sql("CREATE TABLE new_inv(sku TEXT PRIMARY KEY, qty INT NOT NULL)"),
                    TestDatabase.Sql("INSERT INTO new_inv SELECT * FROM inv"),
                    TestDatabase.Sql("DROP TABLE inv"),
                    TestDatabase.Sql("ALTER TABLE new_inv RENAME TO inv"),
                    TestDatabase.Sql("INSERT INTO inc VALUES ('a', 3)")
                )
            )
            .Should()
            .BeOfType<DistDb.Node.Database.Writes.WriteOutcome.Succeeded>();

        _db.Value("SELECT qty FROM inv").Should().Be(SqlValue.From(8));
    }

    [Fact]
    public void Renaming_a_column_preserves_upserts_in_triggers()
    {
        _db.Do(
            "CREATE TABLE inv(sku TEXT PRIMARY KEY, qty INT)",
            "CREATE TABLE inc(sku TEXT, qty INT)",
            $"CREATE TRIGGER add_up AFTER INSERT ON inc BEGIN {Upsert} END",
            "ALTER TABLE inv RENAME COLUMN qty TO \"the count\"",
            "ALTER TABLE inc RENAME sku TO item",
            "INSERT INTO inc VALUES ('a', 5)",
            "INSERT INTO inc VALUES ('a', 3)"
        );

        _db.Value("SELECT \"the count\" FROM inv").Should().Be(SqlValue.From(8));
    }

    [Theory]
    [InlineData("b", "CREATE TABLE t(a)", "CREATE INDEX i ON t(a, (\"b\"))")]
    [InlineData("b", "CREATE TABLE t(a)", "CREATE INDEX i ON t(a) WHERE \"B\" = 'B'")]
    [InlineData("b", "CREATE TABLE t(a, g AS (a || \"b\"))", "CREATE INDEX i ON t(g)")]
    [InlineData("b", "CREATE TABLE t(a, CHECK (a <> \"b\"))", "CREATE INDEX i ON t(a)")]
    [InlineData("false", "CREATE TABLE t(a)", "CREATE INDEX i ON t(a, (FALSE))")]
    [InlineData("rowid", "CREATE TABLE t(a)", "CREATE INDEX i ON t(a) WHERE rowid > 1")]
    public void Column_name_cannot_change_the_meaning_of_an_index_or_constraint(string name, string table, string index)
    {
        _db.Do(table, index, "INSERT INTO t(a) VALUES (1), (2)");

        _db.Fail($"ALTER TABLE t ADD COLUMN {name}").Detail.Should().MatchRegex("for something else.*Nothing was changed|rowid alias");
        _db.Fail($"ALTER TABLE t RENAME a TO {name}").Detail.Should().MatchRegex("for something else|rowid alias");
        _db.Fail(
                _db.Transaction(TestDatabase.Sql("PRAGMA legacy_alter_table = ON"), TestDatabase.Sql($"ALTER TABLE main.t ADD \"{name}\""))
            )
            .Detail.Should()
            .MatchRegex("for something else|rowid alias");

        _db.Do("ALTER TABLE t ADD COLUMN c", "DELETE FROM t");
    }

    [Fact]
    public void ALTER_TABLE_has_a_time_limit()
    {
        _db.Do("CREATE TABLE t(a)", "CREATE VIEW v AS SELECT * FROM t");

        _db.Fail(_db.Command(TestDatabase.Sql("ALTER TABLE t ADD COLUMN b")), limit: TimeSpan.Zero).Code.Should().Be(FailureCode.Timeout);

        _db.Do("ALTER TABLE t ADD COLUMN b");
    }

    [Fact]
    public void New_column_can_have_the_quoted_name_of_another_table()
    {
        _db.Do(
            "CREATE TABLE b(id INTEGER PRIMARY KEY)",
            "CREATE TABLE t(a, \"c\" CHECK (\"c\" > 0) REFERENCES \"b\"(\"id\"))",
            "CREATE INDEX \"b of t\" ON t(\"c\")",
            "ALTER TABLE t ADD COLUMN \"b\""
        );
    }

    [Theory]
    [InlineData("ALTER TABLE log DROP COLUMN y", "trigger \"note\"", "no such column: y")]
    [InlineData("ALTER TABLE log ADD COLUMN z", "trigger \"copy\"", "3 columns but 2 values")]
    [InlineData("ALTER TABLE t ADD COLUMN c", "view \"both\"", "same number of result columns")]
    public void ALTER_TABLE_that_breaks_a_trigger_or_view_is_rejected(string alter, string what, string why)
    {
        _db.Do(
            "CREATE TABLE t(a)",
            "CREATE TABLE log(x, y)",
            "CREATE TRIGGER harmless AFTER UPDATE ON t BEGIN DELETE FROM log WHERE x = 9; END",
            "CREATE TRIGGER note AFTER UPDATE ON t BEGIN UPDATE log SET y = 1 WHERE x = new.a; END",
            "CREATE TRIGGER copy AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.a, 1); END",
            "CREATE VIEW both AS SELECT * FROM t UNION SELECT x FROM log"
        );

        _db.Fail(alter).Detail.Should().Contain(what).And.Contain(why).And.Contain("Nothing was changed");

        _db.Do("INSERT INTO t VALUES (1)", "UPDATE t SET a = 2");
        _db.Value("SELECT count(*) FROM log").Should().Be(SqlValue.From(1));
    }

    [Theory]
    [InlineData("ALTER TABLE t DROP COLUMN note", "trigger tr ")]
    [InlineData("ALTER TABLE t ADD COLUMN lit", "view \"v\"")]
    public void ALTER_TABLE_cannot_change_whether_a_quoted_name_is_a_column_or_text(string alter, string what)
    {
        _db.Do(
            "CREATE TABLE t(a, \"note\")",
            "CREATE TABLE log(n)",
            "CREATE VIEW v AS SELECT a, \"lit\" AS l FROM t",
            "CREATE TRIGGER tr AFTER INSERT ON t BEGIN INSERT INTO log SELECT \"note\" FROM t; END"
        );

        _db.Fail(alter).Detail.Should().Contain(what).And.MatchRegex("double quotes|single-quotes");

        _db.Do("ALTER TABLE t ADD COLUMN other", "INSERT INTO t(note) VALUES (5)");
        _db.Value("SELECT n FROM log").Should().Be(SqlValue.From(5));
        _db.Value("SELECT l FROM v").Text.Should().Be("lit");
    }

    [Theory]
    [InlineData("ALTER TABLE t DROP COLUMN note", "view v ")]
    [InlineData("ALTER TABLE t ADD COLUMN Closed", "view \"v\"")]
    public void ALTER_TABLE_cannot_change_the_meaning_of_one_of_several_quoted_names(string alter, string what)
    {
        _db.Do("CREATE TABLE t(a, state, note)", "CREATE VIEW v AS SELECT \"note\" FROM t WHERE state = \"open\" OR state = \"closed\"");

        _db.Fail(alter).Detail.Should().Contain(what).And.MatchRegex("double quotes|single-quotes");
    }

    [Theory]
    [InlineData("ALTER TABLE other RENAME COLUMN a TO \"b c\"")]
    [InlineData("ALTER TABLE other DROP COLUMN b")]
    [InlineData("ALTER TABLE other ADD COLUMN c")]
    [InlineData("ALTER TABLE other RENAME TO others")]
    [InlineData("ALTER TABLE t RENAME COLUMN a TO \"open\"")]
    public void Text_in_double_quotes_does_not_prevent_ALTER_TABLE(string alter)
    {
        _db.Do(
            "CREATE TABLE t(a, state)",
            "CREATE TABLE other(a, b)",
            "CREATE VIEW v AS SELECT a FROM t WHERE state = \"open\" OR state = \"closed\"",
            "CREATE TRIGGER tr AFTER INSERT ON other BEGIN INSERT INTO t VALUES (new.a, \"open\"); END",
            alter,
            "INSERT INTO t VALUES (5, 'open')"
        );

        _db.Value("SELECT * FROM v").Should().Be(SqlValue.From(5));
    }

    [Theory]
    [InlineData("ALTER TABLE other RENAME COLUMN a TO c")]
    [InlineData("ALTER TABLE other DROP COLUMN b")]
    [InlineData("ALTER TABLE other ADD COLUMN c")]
    [InlineData("ALTER TABLE t RENAME COLUMN a TO c")]
    public void Text_in_double_quotes_in_a_view_that_others_use_does_not_prevent_ALTER_TABLE(string alter)
    {
        _db.Do(
            "CREATE TABLE t(a)",
            "CREATE TABLE other(a, b)",
            "CREATE VIEW v1 AS SELECT a || \"-\" AS x FROM t",
            "CREATE VIEW v2 AS SELECT \"x\" FROM v1",
            "CREATE TRIGGER tr AFTER INSERT ON other BEGIN SELECT x FROM v2; END",
            alter,
            "INSERT INTO t VALUES (5)"
        );

        _db.Value("SELECT * FROM v2").Text.Should().Be("5-");
    }

    [Fact]
    public void ALTER_TABLE_cannot_turn_a_column_of_a_view_with_a_quoted_text_into_a_text()
    {
        _db.Do("CREATE TABLE t(a, b)", "CREATE VIEW v1 AS SELECT *, a || \"-\" AS x FROM t", "CREATE VIEW v2 AS SELECT \"b\" FROM v1");

        _db.Fail("ALTER TABLE t RENAME b TO c").Detail.Should().Contain("view v2 ").And.Contain("single-quotes");
    }

    [Fact]
    public void Table_cannot_be_renamed_to_excluded()
    {
        _db.Do("CREATE TABLE inv(a)");

        _db.Fail("ALTER TABLE inv RENAME TO Excluded").Detail.Should().Contain("choose another name");
    }

    [Fact]
    public void Already_broken_views_and_triggers_do_not_prevent_ALTER_TABLE()
    {
        _db.Do(
            "CREATE TABLE t(a)",
            "CREATE TABLE gone(a)",
            "CREATE VIEW v AS SELECT * FROM gone",
            "CREATE TRIGGER tr AFTER INSERT ON t BEGIN INSERT INTO gone VALUES (1); END",
            "DROP TABLE gone",
            "ALTER TABLE t ADD COLUMN b"
        );

        _db.Rows("SELECT b FROM t").Rows.Should().BeEmpty();
    }

    [Fact]
    public void Renaming_a_virtual_table_renames_its_shadow_tables()
    {
        _db.Do(
            "CREATE VIRTUAL TABLE docs USING fts5(body)",
            "CREATE VIRTUAL TABLE box USING rtree(id, x0, x1)",
            "INSERT INTO docs VALUES ('hello world')",
            "INSERT INTO box VALUES (1, 2, 3)",
            "ALTER TABLE docs RENAME TO texts",
            "ALTER TABLE box RENAME TO boxes",
            "INSERT INTO texts VALUES ('hello again')",
            "INSERT INTO boxes VALUES (2, 3, 4)"
        );
        _db.Restart();

        _db.Value("SELECT count(*) FROM texts WHERE texts MATCH 'hello'").Should().Be(SqlValue.From(2));
        _db.Value("SELECT count(*) FROM boxes").Should().Be(SqlValue.From(2));
    }

    [Fact]
    public void Renaming_updates_foreign_keys_checks_indexes_and_generated_columns()
    {
        _db.Do(
            "CREATE TABLE parent(id INTEGER PRIMARY KEY, kind TEXT CHECK (kind <> 'id'), twice AS (id * 2))",
            "CREATE TABLE child(parent REFERENCES parent(id))",
            "CREATE INDEX by_id ON parent(kind) WHERE id > 0",
            "ALTER TABLE parent RENAME COLUMN id TO number",
            "ALTER TABLE parent RENAME TO mother",
            "INSERT INTO mother(number, kind) VALUES (1, 'x')",
            "INSERT INTO child VALUES (1)"
        );

        _db.Fail("INSERT INTO child VALUES (2)").Code.Should().Be(FailureCode.Constraint);
        _db.Fail("INSERT INTO mother VALUES (2, 'id')").Code.Should().Be(FailureCode.Constraint);
        _db.Value("SELECT twice FROM mother").Should().Be(SqlValue.From(2));
    }

    [Fact]
    public void Column_with_a_constraint_can_be_added_if_the_rows_satisfy_it()
    {
        _db.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES (1)", "ALTER TABLE t ADD COLUMN b NOT NULL DEFAULT 1 CHECK (b > 0)");

        _db.Fail("ALTER TABLE t ADD COLUMN c DEFAULT 0 CHECK (c > 0)").Detail.Should().Contain("CHECK");
        _db.Fail("ALTER TABLE t ADD COLUMN c AS (a - 1) CHECK (c > 0)").Detail.Should().Contain("CHECK");
        _db.Fail("INSERT INTO t VALUES (1, 0)").Code.Should().Be(FailureCode.Constraint);
    }

    public void Dispose() => _db.Dispose();
}
