using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Database;

/// <summary>Imports files that the operating system's SQLite 3.40 has written. It rounds 1.005 up, and prints 0.1 + 0.2 as 0.3.</summary>
public sealed class ComputedContentTests : IDisposable
{
    private const string Text = "0.30000000000000004";
    private const string Fill = "INSERT INTO f(f) VALUES ('rebuild')";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-computed-");
    private readonly List<string> _warnings = [];

    private string File => Path.Combine(_folder.FullName, "file.db");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("CREATE TABLE t(other, v, s AS (v || '') STORED UNIQUE)")]
    [InlineData("CREATE TABLE t(other, v, s AS ((0.1 + 0.2) || '') STORED UNIQUE)")]
    [InlineData("CREATE TABLE t(other, v PRIMARY KEY, s AS (v || '') STORED UNIQUE) WITHOUT ROWID")]
    [InlineData("CREATE TABLE t(other, v, s AS (v || '') STORED UNIQUE CHECK (s = v || ''))")]
    public void Indexes_of_stored_columns_get_the_new_values(string table)
    {
        Import(table, "INSERT INTO t(v) VALUES (0.1 + 0.2)").Should().BeNull();

        Query($"SELECT s FROM t WHERE s = '{Text}'").Should().Equal(Text);
    }

    [Theory]
    [InlineData("CREATE VIRTUAL TABLE f USING fts3", "INSERT INTO f VALUES (0.1 + 0.2)")]
    [InlineData("CREATE VIRTUAL TABLE f USING fts4(a, content)", "INSERT INTO f VALUES ('x', 0.1 + 0.2)")]
    [InlineData("CREATE VIRTUAL TABLE f USING \"FTS5\"(a, b, columnsize=0)", "INSERT INTO f VALUES ('x', 0.1 + 0.2)")]
    [InlineData("CREATE VIRTUAL TABLE f USING fts4(content=t)", Fill)]
    [InlineData("CREATE VIRTUAL TABLE f USING fts4(v, content=t)", Fill)]
    [InlineData("CREATE VIRTUAL TABLE f USING fts5(v, content = 'T', content_rowid=id)", Fill)]
    [InlineData("CREATE VIRTUAL TABLE f USING fts5(s, content=[t])", Fill)]
    public void Full_text_indexes_get_the_new_words(string table, string fill)
    {
        Import("CREATE TABLE t(id INTEGER PRIMARY KEY, v, s AS (v || '') STORED)", "INSERT INTO t VALUES (1, 0.1 + 0.2)", table, fill)
            .Should()
            .BeNull();

        Query("SELECT rowid FROM f WHERE f MATCH '30000000000000004'").Should().Equal("1");
        Query("SELECT rowid FROM f WHERE f MATCH '3'").Should().BeEmpty();
        _warnings[0].Should().StartWith("The stored generated column \"s\"");
        _warnings.Skip(1).Should().HaveCount(fill == Fill ? 1 : 0, "the rebuild of an external index is reported");

        _warnings.Clear();
        Import().Should().BeNull();
        _warnings.Should().BeEmpty("the index is up to date");
    }

    [Theory]
    [InlineData("v, content=t", "*does not have the same rows*")]
    [InlineData("v, content=t, columnsize=0", "*does not record which rows*")]
    [InlineData("v, content=w", "*not an ordinary table*")]
    [InlineData("v, content=missing", "*not an ordinary table*")]
    [InlineData("v, content=''", "")]
    [InlineData("words, content=t", "")]
    [InlineData("words, v UNINDEXED, content=t", "")]
    public void Full_text_indexes_that_the_application_fills_are_unchanged(string arguments, string warning)
    {
        Import(
                "CREATE TABLE t(v, words)",
                "CREATE VIEW w AS SELECT rowid, v FROM t",
                "INSERT INTO t VALUES (0.1 + 0.2, 'a'), (1.5, 9.5)",
                $"CREATE VIRTUAL TABLE f USING fts5({arguments})",
                $"INSERT INTO f(rowid, {arguments.Split(',')[0]}) VALUES (1, 'own')"
            )
            .Should()
            .BeNull();

        Query("SELECT rowid FROM f('own')").Should().Equal("1");
        _warnings.Should().HaveCount(warning == "" ? 0 : 1);
        _warnings.ForEach(w => w.Should().Match(warning));
    }

    [Fact]
    public void Full_text_indexes_in_a_newer_format_are_listed()
    {
        using (var connection = PlainSqlite.Open(File))
        {
            PlainSqlite.Run(connection, "CREATE VIRTUAL TABLE f USING fts5(a); UPDATE f_config SET v = 6 WHERE k = 'version'");
        }

        Import().Should().BeNull();

        _warnings.Should().ContainSingle().Which.Should().Match("*\"f\"*invalid fts5 file format*");
    }

    [Fact]
    public void Views_and_triggers_that_no_longer_compile_are_listed()
    {
        Import(
                "CREATE TABLE t(a)",
                "CREATE VIEW good AS SELECT a FROM t",
                "CREATE VIEW bad AS SELECT rowid FROM (SELECT 1)",
                "CREATE TRIGGER inserted AFTER INSERT ON t BEGIN SELECT a FROM good; END",
                "CREATE TRIGGER updated AFTER UPDATE OF a ON t BEGIN SELECT rowid FROM good; END"
            )
            .Should()
            .BeNull();

        _warnings
            .Should()
            .SatisfyRespectively(
                w => w.Should().StartWith("The view \"bad\" does not compile (no such column: rowid)"),
                w => w.Should().StartWith("The trigger \"updated\" does not compile (no such column: rowid)")
            );
    }

    [Theory]
    [InlineData("(rowid = 2): CHECK", "CREATE TABLE t(k, v CHECK (v = 1 OR round(v, 2) > 1 -- check (\n))")]
    [InlineData("(\"k\" = 'b' AND \"v\" = 1.005): CHECK", "CREATE TABLE t(k, v, PRIMARY KEY (k, v), CHECK (round(t.v, 2) >= v))")]
    [InlineData("(rowid = 2): CHECK", "CREATE TABLE t(k, v, r AS (round(v, 2)) STORED CHECK (r >= v))")]
    [InlineData("CHECK*malformed JSON", "CREATE TABLE t(k, v CHECK (json(iif(round(v, 2) < v, '{', '1'))))")]
    [InlineData("(rowid = 1; rowid = 2): UNIQUE", "CREATE TABLE t(k, v, r AS (round(v, 2)) UNIQUE, s AS (v) STORED)")]
    [InlineData("(rowid = 2): UNIQUE", "CREATE TABLE t(k, v, r AS (round(v, 2)) STORED UNIQUE ON CONFLICT REPLACE)")]
    [InlineData("(rowid = 2): UNIQUE", "CREATE TABLE t(k, v, r AS (round(v, 2)) STORED UNIQUE ON CONFLICT ROLLBACK)")]
    [InlineData("(rowid = 3; rowid = 4): NOT NULL", "CREATE TABLE t(k, v, j AS (json_valid(v)) STORED NOT NULL ON CONFLICT IGNORE)")]
    [InlineData("NOT NULL*t.j", "CREATE TABLE t(k, v, j AS (json_valid(v)) NOT NULL)")]
    [InlineData(
        "(\"k\" = 'a'; \"k\" = 'b'): UNIQUE",
        "CREATE TABLE t(k PRIMARY KEY, v) WITHOUT ROWID",
        "CREATE UNIQUE INDEX i ON t(round(v, 2) DESC, length(k)) WHERE k <> ')' -- partial"
    )]
    [InlineData("rows: malformed JSON", "CREATE TABLE t(k, v)", "CREATE INDEX i ON t(json(iif(round(v, 2) < v, '{', '1')))")]
    public void Rows_that_violate_a_constraint_are_named(string expected, params string[] schema)
    {
        var failure = Import([.. schema, "INSERT INTO t VALUES ('a', 1.0), ('b', 1.005), ('c', NULL), ('d', NULL)"]);

        failure.Should().NotBeNull();
        failure!.Detail.Should().Match($"*{expected}*");
        failure.Code.Should().Be(FailureCode.Constraint);
    }

    [Theory]
    [InlineData("at <= CURRENT_TIMESTAMP")]
    [InlineData("at > CURRENT_DATE")]
    [InlineData("random() = 1")]
    public void Constraints_that_are_not_deterministic_are_not_checked_again(string check) =>
        Import("PRAGMA ignore_check_constraints = ON", $"CREATE TABLE t(at CHECK ({check}))", "INSERT INTO t VALUES ('1960'), ('9000')")
            .Should()
            .BeNull();

    [Fact]
    public void Rows_that_lose_their_parent_are_named() =>
        Import(
            "CREATE TABLE p(v, s AS (v || '') STORED UNIQUE)",
            "CREATE TABLE c(s REFERENCES p(s))",
            "INSERT INTO p VALUES (0.1), (0.1 + 0.2)",
            "INSERT INTO c SELECT s FROM p"
        )!
            .Detail.Should()
            .StartWith("The table \"c\" has invalid rows (rowid = 2 refers to \"p\"): FOREIGN KEY");

    [Theory]
    [InlineData("id", "", "rowid = 2")]
    [InlineData("id TEXT PRIMARY KEY DESC", "", "\"id\" = '7'")]
    [InlineData("id PRIMARY KEY", "WITHOUT ROWID", "\"id\" = 7")]
    public void Stored_values_that_would_become_null_are_refused(string key, string suffix, string row)
    {
        WriteWithNewerSqlite($"CREATE TABLE t({key}, issued, same AS (id) STORED, due AS (date(issued, '+18 days')) STORED) {suffix}");

        Prepare()
            .Should()
            .BeOfType<Failure>()
            .Which.Detail.Should()
            .Contain($"({row}): the stored generated column \"due\" would become NULL");
    }

    [Fact]
    public void Backups_keep_stored_values_that_would_become_null()
    {
        WriteWithNewerSqlite("CREATE TABLE t(id, issued, due AS (date(issued, '+18 days')) STORED)");
        global::System.IO.File.Move(File, File + ".copy");
        BackupFile.Write(File + ".copy", File, new("main", 1, 1, Guid.NewGuid(), ForeignKeys: true));

        Prepare().Should().BeNull();

        _warnings.Should().ContainSingle().Which.Should().Match("*\"due\" would become NULL*restored as they are*");
        Query("SELECT due FROM t WHERE id = 7").Should().Equal("2026-02-28");
    }

    [Fact]
    public void Other_changes_of_stored_values_are_reported()
    {
        WriteWithNewerSqlite("CREATE TABLE t(id, issued, same REAL AS (id) STORED, due AS (ifnull(date(issued, '+18 days'), 0)) STORED)");

        Prepare().Should().BeNull();

        _warnings.Should().ContainSingle().Which.Should().Match("*column \"due\" of the table \"t\"*(rowid = 2)*");
    }

    /// <summary>Fills the table t, and replaces '+18 days' by a modifier of a later SQLite that has the same results.</summary>
    private void WriteWithNewerSqlite(string table)
    {
        using var connection = Connection.OpenWriter(File);
        connection.RunInternal(table);
        connection.RunInternal("INSERT INTO t VALUES (8, NULL), (7, '2026-02-10'), (9, NULL)");
        connection.EditSchema("UPDATE sqlite_master SET sql = replace(sql, '+18 days', 'end of term')");
    }

    private Failure? Import(params string[] statements)
    {
        using (var connection = Connection.OpenWriter(File, Prerequisites.InstalledSqlite))
        {
            Array.ForEach(statements, connection.RunInternal);
        }

        return Prepare();
    }

    private Failure? Prepare() => ImportedFile.Prepare(File, foreignKeys: true, SqliteExtensions.None, _warnings, default);

    private List<string> Query(string sql)
    {
        using var connection = PlainSqlite.Open(File);
        return PlainSqlite.Texts(connection, sql);
    }
}
