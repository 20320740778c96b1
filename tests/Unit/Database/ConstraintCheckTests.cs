using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

/// <summary>Statements with which SQLite checks existing rows.</summary>
public sealed class ConstraintCheckTests : IDisposable
{
    private readonly TestDatabase _database = new(new() { ReaderCount = 1 });

    public ConstraintCheckTests() => _database.Do("CREATE TABLE t AS SELECT 1 AS a");

    public void Dispose() => _database.Dispose();

    [Theory]
    [InlineData("RANDOM()")]
    [InlineData("randomblob(1)")]
    [InlineData("total_changes()")]
    [InlineData("sqlite_version()")]
    [InlineData("sqlite_source_id()")]
    [InlineData("sqlite_compileoption_get(0)")]
    [InlineData("sqlite_compileoption_used('x')")]
    public void New_constraints_cannot_depend_on_the_replica(string call)
    {
        _database.Fail($"ALTER TABLE t ADD CONSTRAINT c CHECK ({call} IS NOT NULL)").Code.Should().Be(FailureCode.Forbidden);
        _database.Fail($"ALTER TABLE t ADD CHECK ({call} IS NOT NULL)").Code.Should().Be(FailureCode.Forbidden);
    }

    [Fact]
    public void New_constraint_is_rejected_only_if_it_is_false_for_an_existing_row()
    {
        _database.Do("INSERT INTO t VALUES (NULL)");

        _database.Fail("ALTER TABLE t ADD CHECK (a > 1)").Code.Should().Be(FailureCode.Constraint);
        _database.Do("ALTER TABLE t ADD CHECK (a > 0)");
    }

    [Fact]
    public void Constraints_of_new_columns_use_the_random_values_of_the_entry()
    {
        using var other = new TestDatabase();
        other.Do("CREATE TABLE t AS SELECT 1 AS a");
        for (var i = 0; i < 30; i++)
        {
            var command = _database.Command(TestDatabase.Sql($"ALTER TABLE t ADD COLUMN c{i} CHECK (random() % 4 <> 0)"));
            var entry = _database.NextEntry() with { Seed = (ulong)i };
            other.Execute(command, entry: entry).Should().BeOfType(_database.Execute(command, entry: entry).GetType());
        }
    }

    [Fact]
    public void Names_and_strings_are_not_mistaken_for_the_functions_in_defaults()
    {
        _database.Do(
            "CREATE TABLE r(random DEFAULT (random()), log, d DEFAULT (log(10)))",
            "ALTER TABLE r ALTER COLUMN random SET NOT NULL",
            "ALTER TABLE r ADD CHECK (random <> 0 AND d IN ('log', 1))",
            "ALTER TABLE r DROP COLUMN log"
        );

        _database.Fail("ALTER TABLE r ADD CHECK (\"random\" /* call */ () <> 0)").Code.Should().Be(FailureCode.Forbidden);
    }

    [Fact]
    public void Tables_with_random_defaults_and_triggers_can_be_altered()
    {
        _database.Do(
            "CREATE TABLE r(a DEFAULT (random()), b CHECK (random() IS NOT NULL), c)",
            "CREATE TRIGGER fill AFTER INSERT ON r BEGIN UPDATE r SET b = randomblob(4); END",
            "INSERT INTO r DEFAULT VALUES",
            "ALTER TABLE r ADD CONSTRAINT filled CHECK (a IS NOT NULL)",
            "ALTER TABLE r ALTER COLUMN a SET NOT NULL",
            "ALTER TABLE r ADD COLUMN d CHECK (d > 0)",
            "ALTER TABLE r DROP COLUMN c",
            "ALTER TABLE r RENAME COLUMN b TO e",
            "ALTER TABLE r RENAME TO s"
        );

        _database.Value("SELECT length(e) FROM s").Integer.Should().Be(4);
    }

    [Theory]
    [InlineData("PRAGMA integrity_check")]
    [InlineData("SELECT * FROM pragma_quick_check")]
    public void Full_text_indexes_are_intact_after_a_change_that_the_reader_has_not_seen(string check)
    {
        _database.Do("CREATE VIRTUAL TABLE f USING fts5(a)");
        for (var round = 1; round <= 2; round++)
        {
            _database.Do("INSERT INTO f VALUES ('a')", "INSERT INTO f VALUES ('b')");
            _database.Rows("SELECT * FROM f('a')").Rows.Should().HaveCount(round);
            _database.Do("INSERT INTO f(f) VALUES ('optimize')");

            _database.Value(check).Should().Be(SqlValue.From("ok"));
        }

        _database.Rows("SELECT name FROM sqlite_master WHERE name GLOB '_distdb*'").Rows.Should().BeEmpty();
    }
}
