using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support;

namespace DistDb.Tests.Database;

/// <summary>Only an extension changes its inner tables, even if it does not declare them.</summary>
public sealed class InnerTableTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-inner-tables-");

    public void Dispose() => _folder.Delete(recursive: true);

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
}
