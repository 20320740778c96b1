using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

/// <summary>Only an extension changes its inner tables, even if it does not declare them.</summary>
public sealed class InnerTableTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-inner-tables-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task Clients_cannot_index_or_refer_to_declared_inner_tables()
    {
        using var database = await CreateWithModuleAsync();
        database.Do("CREATE VIRTUAL TABLE v USING shadow_tally", "CREATE TABLE v_notes(a)", "CREATE INDEX i ON v_notes(a)");
        database.Fail("CREATE INDEX j ON V_ROWS(a)").Code.Should().Be(FailureCode.Forbidden);
        database.Fail("CREATE TABLE child(a REFERENCES v_rows(a))").Code.Should().Be(FailureCode.Forbidden);
    }

    [Theory]
    [InlineData("-3")]
    [InlineData("-4")]
    public async Task Row_that_an_extension_changes_in_place_is_hashed_with_its_new_value(string target)
    {
        using var database = await CreateWithModuleAsync();
        database.Do("CREATE VIRTUAL TABLE v USING tally", "CREATE TABLE t AS SELECT 'text' AS a");
        database.Do("CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f VALUES ('text')");

        HashOf("a").Should().Be(HashOf("a")).And.NotBe(HashOf("b"));

        ulong HashOf(string value) =>
            database.Log(database.Command(TestDatabase.Sql($"INSERT INTO v VALUES ('{target}{value}')"))).Single().Effect.Hash;
    }

    [Fact]
    public async Task Handle_that_an_extension_leaves_open_fails_only_its_write()
    {
        using var database = await CreateWithModuleAsync();
        database.Do("CREATE VIRTUAL TABLE v USING tally", "CREATE TABLE t(a)", "INSERT INTO t VALUES ('text')");

        database.Fail("INSERT INTO v VALUES (-2)").Code.Should().Be(FailureCode.SqlError);
        database.Do("INSERT INTO v VALUES (1)");
        TransactionJournal transaction = new(new(Guid.Empty));
        database
            .Writer.Steps.Step(transaction, TestDatabase.Sql("INSERT INTO v VALUES (-2)"), new(true), Timeout.InfiniteTimeSpan)
            .IsOver.Should()
            .BeTrue();
        database.Do("INSERT INTO v VALUES (2)");

        database.Value("SELECT group_concat(a) FROM v_rows").Text.Should().Be("1,2");
    }

    [Fact]
    public async Task Clients_cannot_change_the_vector_tables_of_sqlite_vec()
    {
        var extensions = Path.Combine(_folder.FullName, "extensions");
        await TestModule.CompileAsVectorsAsync(extensions);
        using var writer = DatabaseWriter.Open(
            Path.Combine(_folder.FullName, "main.db"),
            new() { Extensions = SqliteExtensions.Read(extensions) }
        );
        LeaderEntry entry = new(writer, new(1, 0, 0));
        Run(null, "CREATE VIRTUAL TABLE v USING vec0", "INSERT INTO v VALUES (1)", "CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");
        Run(null, "CREATE TRIGGER g AFTER INSERT ON t BEGIN DELETE FROM v_vector_chunks00; END");
        Run(
            FailureCode.Forbidden,
            "INSERT INTO t VALUES (1)",
            "INSERT INTO v_vector_chunks00 VALUES (1)",
            "UPDATE main.V_VECTOR_CHUNKS00 SET a = 2",
            "DELETE FROM v_vector_chunks00",
            "DROP TABLE v_vector_chunks00",
            "ALTER TABLE v_vector_chunks00 RENAME TO other",
            "CREATE INDEX i ON v_vector_chunks00(a)",
            "CREATE TRIGGER h AFTER INSERT ON v_vector_chunks00 BEGIN SELECT 1; END",
            "CREATE TABLE v_vector_chunks01(a)",
            "ALTER TABLE t RENAME TO v_vector_chunks01",
            "CREATE TABLE child(a REFERENCES V(a))",
            "CREATE TABLE child(a REFERENCES v_vector_chunks00(a))"
        );
        Run(
            null,
            "INSERT INTO v VALUES (2)",
            "CREATE TABLE v_notes AS SELECT * FROM v_vector_chunks00",
            "CREATE TABLE child(a REFERENCES v_notes(a))",
            "DROP TABLE v"
        );

        void Run(FailureCode? expected, params string[] statements)
        {
            foreach (var sql in statements)
            {
                var failure = (entry.Execute(sql) as WriteOutcome.Failed)?.Failure;
                (failure?.Code).Should().Be(expected, $"{sql}: {failure?.Detail}");
            }
        }
    }

    private async Task<TestDatabase> CreateWithModuleAsync()
    {
        await TestModule.CompileAsync(_folder.FullName);
        return new(new() { Extensions = SqliteExtensions.Read(_folder.FullName) });
    }
}
