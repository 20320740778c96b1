using System.Text.Json;
using DistDb.Tools;
using DistDb.Tools.Migrate;

namespace DistDb.Tests.Unit.Tools;

public sealed class MigrationFolderTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-migrations-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void Files_are_ordered_by_their_numbers_and_others_are_ignored()
    {
        Write("10_c.sql", "9_b.SQL", "0000_a.sql", "20261201000000_d/migration.sql", "meta/0_snapshot.json", "README.md", "._9_b.sql");

        Read().Files.Select(file => file.Record.Name).Should().Equal("0000_a.sql", "9_b.SQL", "10_c.sql", "20261201000000_d/migration.sql");
    }

    [Theory]
    [InlineData("1_a.sql 01_b.sql", "01_b.sql and 1_a.sql have the same number.*")]
    [InlineData("1_a.sql seed.sql", "seed.sql does not begin with a number*")]
    [InlineData("99999999999999999999_a.sql", "9*_a.sql does not begin with a number of up to 18 digits*")]
    [InlineData("1_a.sql 2_b.go", "2_b.go has a number, but is neither*")]
    [InlineData("1_a.sql 2_b/up.sql", "2_b has a number, but is neither*")]
    [InlineData("10_a.up.sql 1_b.down.sql", "1_b.down.sql has no matching .up.sql file*")]
    [InlineData("1_a.sql meta/_journal.json", "meta/_journal.json is not a journal of Drizzle*")]
    [InlineData("notes.txt", "The directory * has no SQL files.*")]
    public void Invalid_names_are_refused(string names, string message)
    {
        Write(names.Split(' '));

        FluentActions.Invoking(Read).Should().Throw<ToolException>().WithMessage(message);
    }

    [Fact]
    public void Of_a_pair_for_golang_migrate_4_only_the_up_file_counts()
    {
        Write("1_a.up.sql", "1_a.down.sql", "2_b.up.sql", "2_b.up.sql.bak");

        Read().Files.Select(file => file.Record.Name).Should().Equal("1_a.up.sql", "2_b.up.sql");
    }

    [Theory]
    [InlineData("0000_a 0001_old", null)]
    [InlineData("0000_a", "*does not list 0001_old.sql*")]
    [InlineData("0000_a 0001_old 0002_c", "*lists 0002_c.sql, which is not in the directory*")]
    [InlineData("0001_old 0000_a", "*lists the files in a different order*")]
    public void The_files_must_be_those_in_the_journal_of_drizzle_kit_0_31(string tags, string? message)
    {
        Write("0000_a.sql", "0001_old.sql", "meta/_journal.json");
        var journal = JsonSerializer.Serialize(new { entries = tags.Split(' ').Select(tag => new { tag, when = 1 }) });
        File.WriteAllText(Path.Combine(_folder.FullName, "meta/_journal.json"), journal);

        (Record.Exception(Read)?.Message ?? "none").Should().Match(message ?? "none");
    }

    [Theory]
    [InlineData("-- migrate:up transaction:false\r\nSELECT 1\r\n-- migrate:down\r\nSELECT 'open", "2: SELECT 1")]
    [InlineData("--migrate:up\nSELECT 1;\n--migrate:down\nSELECT 2;\n--migrate:up\nSELECT 3;\n--migrate:down", "2: SELECT 1, 6: SELECT 3")]
    [InlineData("-- +goose NO TRANSACTION\n-- +goose up\nSELECT 1;\n-- +goose Down\nSELECT 2;", "3: SELECT 1")]
    [InlineData("-- +goose Up\n-- +goose StatementBegin\nSELECT 1\n-- +goose StatementEnd\nSELECT 2;", "3: SELECT 1, 5: SELECT 2")]
    [InlineData("SELECT 1;\n-- Rollback:\n-- SELECT 2;", "1: SELECT 1")]
    [InlineData("-- Rollback:\n-- SELECT 2;\nSELECT 1;", "3: SELECT 1")]
    public void Only_the_up_sections_of_dbmate_2_and_goose_3_count(string text, string statements) =>
        string.Join(", ", new MigrationFile(1, "a.sql", text).Statements.Select(s => $"{s.Line}: {s.Statement.Sql}"))
            .Should()
            .Be(statements);

    [Theory]
    [InlineData("SELECT 1;\n-- migrate:up", "a.sql:1: This statement is before the \"up\" section*")]
    [InlineData("SELECT 1;\n-- +goose Down", "a.sql:2: This \"down\" section does not follow*")]
    [InlineData("-- +goose Up\n-- +goose ENVSUB ON", "a.sql:2: This annotation is not supported*")]
    [InlineData("-- +migrate Up\n-- +migrate Down\nDROP TABLE t", "a.sql:2: *another tool's \"down\" section*")]
    [InlineData("-- Up\n-- Down Migration (rollback)\nDROP TABLE t", "a.sql:2: *another tool's \"down\" section*")]
    [InlineData("SELECT 1;\n-- //@UNDO\nDROP TABLE t", "a.sql:2: *another tool's \"down\" section*")]
    [InlineData("SELECT 1;\n---- create above / drop below ----\nDROP TABLE t", "a.sql:2: *another tool's \"down\" section*")]
    public void Sections_that_are_not_understood_are_refused(string text, string message) =>
        FluentActions.Invoking(() => new MigrationFile(1, "a.sql", text)).Should().Throw<ToolException>().WithMessage(message);

    [Theory]
    [InlineData("""INSERT INTO n(a) VALUES ("a")""", "INSERT INTO n(a) VALUES (`a`)")]
    [InlineData("""UPDATE t SET a = "b" || '"c"'""", """UPDATE t SET a = `b` || '"c"'""")]
    public void Double_quotes_always_mean_a_name(string text, string sent) =>
        new MigrationFile(1, "a.sql", text).Statements.Single().Statement.Sql.Should().Be(sent);

    [Fact]
    public void A_missing_folder_and_invalid_text_are_refused()
    {
        File.WriteAllBytes(Path.Combine(_folder.FullName, "1_a.sql"), [(byte)'-', (byte)'-', 0xe4]);

        FluentActions.Invoking(Read).Should().Throw<ToolException>().WithMessage("1_a.sql is not valid UTF-8*");
        FluentActions
            .Invoking(() => MigrationFolder.Read(Path.Combine(_folder.FullName, "none")))
            .Should()
            .Throw<ToolException>()
            .WithMessage("The migrations cannot be read*");
    }

    [Theory]
    [InlineData("BEGIN;\nCOMMIT;\nBEGIN;\nDELETE FROM t;", "a.sql:3: This transaction has no COMMIT*")]
    [InlineData("BEGIN;\nROLLBACK;", "a.sql:2: *cannot use ROLLBACK or savepoints*")]
    [InlineData("SAVEPOINT s;", "a.sql:1: *cannot use ROLLBACK or savepoints*")]
    [InlineData("\nDELETE FROM t WHERE a = :a", "a.sql:2: The statement has a parameter*")]
    public void Files_that_cannot_be_one_transaction_are_refused(string text, string message) =>
        FluentActions.Invoking(() => new MigrationFile(1, "a.sql", text)).Should().Throw<ToolException>().WithMessage(message);

    [Fact]
    public void A_breakpoint_ends_a_statement_and_a_trigger_stays_whole()
    {
        const string Trigger = "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END";

        var file = new MigrationFile(1, "a.sql", $"DELETE FROM t\n--> statement-breakpoint\n{Trigger};--> statement-breakpoint\nSELECT 2");

        file.Statements.Select(s => (s.Statement.Sql, s.Line)).Should().Equal(("DELETE FROM t", 1), (Trigger, 3), ("SELECT 2", 4));
    }

    [Theory]
    [InlineData("CREATE TEMP TABLE t (a)", "DROP TABLE IF EXISTS temp.\"t\"")]
    [InlineData("CREATE VIEW IF NOT EXISTS temp.[a b] AS SELECT 1", "DROP VIEW IF EXISTS temp.\"a b\"")]
    [InlineData("PRAGMA legacy_alter_table = 1", "PRAGMA legacy_alter_table = OFF")]
    public void What_ends_with_a_commit_has_a_reset(string sql, string reset) =>
        new MigrationFile(1, "a.sql", sql).Resets.Select(s => s.Statement.Sql).Should().Equal(reset);

    [Fact]
    public void Line_endings_a_byte_order_mark_and_the_name_are_no_changes()
    {
        File.WriteAllText(Path.Combine(_folder.FullName, "1_renamed.sql"), "\ufeffSELECT 1;\r\n");

        Read().FindMismatch([new MigrationFile(1, "1_a.sql", "SELECT 1;\n").Record]).Should().BeNull();
    }

    [Theory]
    [InlineData("1 2 3", "", null)]
    [InlineData("1 2 3", "1 2", null)]
    [InlineData("1 2 3", "1 3", "2.sql was added before 3.sql, which was already applied.*")]
    [InlineData("1 3", "1 2 3", "2.sql was applied, but is not in the directory.*")]
    [InlineData("1", "1 2", "2.sql was applied, but is not in the directory.*")]
    [InlineData("1 2", "1 02", "2.sql has changed since it was applied.*")]
    public void A_database_must_have_applied_the_first_files(string files, string applied, string? mismatch)
    {
        var found = new MigrationFolder(Create(files)).FindMismatch([.. Create(applied).Select(file => file.Record)]);

        (found ?? "none").Should().Match(mismatch ?? "none");

        static IEnumerable<MigrationFile> Create(string numbers) =>
            numbers
                .Split(' ', StringSplitOptions.RemoveEmptyEntries)
                .Select(n => new MigrationFile(n[^1] - '0', $"{n}.sql", $"SELECT {n}"));
    }

    [Fact]
    public void Schemas_differ_only_in_what_they_mean()
    {
        var usual = new DatabaseSchema([("table t", "CREATE TABLE t (a DEFAULT 'x')"), ("index i", "CREATE INDEX i ON t (a)")]);
        var same = new DatabaseSchema([
            ("index i", "create index i on T(a)"),
            ("table T", "CREATE TABLE \"T\" (\r\n a /* b */ DEFAULT 'x')"),
        ]);
        var other = new DatabaseSchema([("table t", "CREATE TABLE t (a DEFAULT 'X')"), ("view v", "CREATE VIEW v AS SELECT 1")]);

        same.Digest.Should().Be(usual.Digest).And.NotBe(other.Digest);
        other.CompareWith(usual).Should().Equal("index i is missing", "table t differs", "view v is additional");
    }

    private MigrationFolder Read() => MigrationFolder.Read(_folder.FullName);

    private void Write(params string[] names)
    {
        foreach (var path in names.Select(name => Path.Combine(_folder.FullName, name)))
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, "SELECT 1;");
        }
    }
}
