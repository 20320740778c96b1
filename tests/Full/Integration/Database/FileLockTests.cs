using Dapper;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Integration.Database;

/// <summary>A node changes the locks of the SQLite library that it shares with its application. They must work for all its files.</summary>
public sealed class FileLockTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-locks-");

    private string FilePath => Path.Combine(_folder.FullName, "own.db");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task A_lock_can_be_changed_by_another_connection_than_the_one_that_took_it()
    {
        using var first = Open();
        using var second = Open();
        first.Execute("CREATE TABLE t AS SELECT 1 AS a");
        first.Execute("BEGIN; SELECT * FROM t");
        second.Execute("BEGIN; SELECT * FROM t");
        first.Execute("COMMIT");
        _ = await File.ReadAllBytesAsync(FilePath);

        await this.Awaiting(_ => SqliteProgram.RunAsync(FilePath, "DELETE FROM t"))
            .Should()
            .ThrowAsync<Exception>()
            .WithMessage("*database is locked*");
        second.Execute("INSERT INTO t VALUES (2); COMMIT");

        (await SqliteProgram.RunAsync(FilePath, "INSERT INTO t VALUES (3); SELECT sum(a) FROM t")).Should().Be("6\n");
    }

    [Fact]
    public async Task A_connection_can_write_while_a_read_only_one_has_taken_the_lock()
    {
        using var writer = Open();
        writer.Execute("CREATE TABLE t AS SELECT 1 AS a");
        using (var reader = Open(";Mode=ReadOnly"))
        {
            reader.Execute("BEGIN; SELECT * FROM t");
            writer.Execute("BEGIN; INSERT INTO t VALUES (2)");
            reader.Execute("COMMIT");
        }

        await this.Awaiting(_ => SqliteProgram.RunAsync(FilePath, "DELETE FROM t")).Should().ThrowAsync<Exception>();
        writer.Execute("COMMIT");

        (await SqliteProgram.RunAsync(FilePath, "INSERT INTO t VALUES (3); SELECT sum(a) FROM t")).Should().Be("6\n");
    }

    [Fact]
    public void The_last_connection_removes_the_write_ahead_log()
    {
        using (var second = Open())
        {
            using (var first = Open())
            {
                first.Execute("PRAGMA journal_mode = WAL; CREATE TABLE t(a)");
                second.Execute("INSERT INTO t VALUES (1)");
            }

            File.Exists(FilePath + "-wal").Should().BeTrue();
        }

        Directory.GetFiles(_folder.FullName).Should().Equal(FilePath);
    }

    private SqliteConnection Open(string more = "")
    {
        var connection = new SqliteConnection($"Data Source={FilePath};Pooling=False{more}");
        connection.Open();
        return connection;
    }
}
