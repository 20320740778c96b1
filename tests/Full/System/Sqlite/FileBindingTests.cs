using System.Diagnostics;
using Dapper;
using DistDb.Data;
using DistDb.Hosting;
using DistDb.Sqlite;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;
using static DistDb.Tests.System.Sqlite.ReplicatedFile;

namespace DistDb.Tests.System.Sqlite;

/// <summary>The local file and its database never differ silently: the import at the first open, and the marker.</summary>
public sealed class FileBindingTests(SharedCluster shared) : IClassFixture<SharedCluster>, IDisposable
{
    private const string Seed = "CREATE TABLE t (a); INSERT INTO t VALUES ('old')";
    private const string Insert = "INSERT INTO t VALUES ('new')";
    private const string Rows = "SELECT group_concat(a) FROM t";

    // Through a follower, which forwards the import.
    private readonly ReplicatedFile _file = new([shared.Cluster[1]]);

    private string Kept => $"{_file.Path}.before-distdb";

    public void Dispose() => _file.Dispose();

    /// <summary>SQLCipher and SQLite3MC take these. e_sqlite3 ignores them, which would leave the data as plain text.</summary>
    [Theory]
    [InlineData("", "PRAGMA key = 'secret'")]
    [InlineData("", "PRAGMA main.HexKey('00ff')")]
    [InlineData("", "PRAGMA rekey = secret")]
    [InlineData("?key=secret", Seed)]
    public void Encryption_key_is_refused(string query, string sql)
    {
        _file.Run("PRAGMA key = ''");

        FluentActions
            .Invoking(() => Run($"file:{_file.Path}{query}", sql))
            .Should()
            .Throw<SqliteException>()
            .WithMessage("*do not encrypt*");
    }

    [Fact]
    public async Task Connection_that_expects_foreign_keys_cannot_write_to_a_database_without_them()
    {
        (await shared.Cluster.Master.ExecAsync($"CREATE DATABASE {_file.Database} WITH foreign_keys = off")).IsOk.Should().BeTrue();
        await shared.Cluster.ConvergeAsync();
        using (var without = Open(_file.Path, "Foreign Keys=False"))
        {
            without.Execute("CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)");
            without.Execute("INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)");
        }

        _file.Invoking(file => file.Run("DELETE FROM p")).Should().Throw<SqliteException>().WithMessage("*WITH foreign_keys = off*");
        _file.Run("SELECT count(*) FROM p").Should().Be(1);
        await using var demanding = new DistDbConnection($"{_file.ConnectionString}Foreign Keys=true");
        demanding.Invoking(connection => connection.Open()).Should().Throw<DistDbException>().WithMessage("*WITH foreign_keys = off*");

        // The error's advice for an application that does not need them.
        DistDbSqlite.Replicate(_file.Path, $"{_file.ConnectionString}Foreign Keys=false");
        _file.Run("DELETE FROM p; SELECT count(*) FROM c").Should().Be(1);
    }

    [Theory]
    [InlineData(Seed, "")]
    [InlineData($"PRAGMA journal_mode = WAL; {Seed}", "-wal")]
    [InlineData($"{Seed}; PRAGMA cache_size = 1; BEGIN; DELETE FROM t; INSERT INTO t VALUES (zeroblob(1000000))", "-journal")]
    public void Committed_rows_of_a_killed_program_are_imported_once_and_kept(string sql, string suffix)
    {
        using var killed = Open(_file.PlainPath);
        killed.Execute($"PRAGMA user_version = 7; {sql}");
        BringFile();

        _file.Run($"{Insert}; PRAGMA user_version").Should().Be(7);
        _file.Run("SELECT group_concat(name) FROM sqlite_master").Should().Be("t", "NeoSmart.Caching.Sqlite 9.0.3 counts the objects");
        Directory.GetFiles(_file.Folder, "replicated*").Should().BeEquivalentTo(_file.Path, Kept);

        // As a new container does.
        BringFile();
        _file.Restart();

        _file.Run(Rows).Should().Be("old,new");
        (Run(Kept, Rows), Run($"{Kept}-2", Rows)).Should().Be(("old", "old"));

        void BringFile() => Array.ForEach(["", suffix], each => CopyIgnoringLocks(_file.PlainPath + each, _file.Path + each));
    }

    [Fact]
    public void Copy_of_the_file_fails_instead_of_containing_no_data()
    {
        var copy = (string path) => File.Copy(path, $"{path}.bak", overwrite: true);
        CreateFile();
        copy(_file.PlainPath);
        Run($"{_file.PlainPath}.bak", Rows).Should().Be("old");

        _file.Run(Insert);

        _file.Path.Invoking(copy).Should().Throw<IOException>();
        _file.Path.Invoking(File.ReadAllBytes).Should().Throw<IOException>();
        File.Exists($"{_file.Path}.bak").Should().BeFalse();
    }

    [Fact]
    public async Task Instance_locks_a_shared_marker_before_its_first_connection_and_after_the_other_instance_has_ended()
    {
        using var other = new ReplicatedFile(shared.Cluster.Nodes, database: _file.Database);
        other.Run(Seed);
        var (copy, path) = ($"{_file.Path}.bak", $"{_file.Folder}/shared.db");
        Array.ForEach([_file.Path, path], each => CopyIgnoringLocks(other.Path, each));

        _file.Restart();
        FluentActions.Invoking(() => File.Copy(_file.Path, copy)).Should().Throw<IOException>();

        using (File.Open(path, FileMode.Open, FileAccess.Read, FileShare.None))
        {
            DistDbSqlite.Replicate(path, _file.ConnectionString);
            Run(path, $"{Insert}; {Rows}").Should().Be("old,new");
        }

        await Wait.ForAsync(() => FluentActions.Invoking(() => File.Copy(path, copy, overwrite: true)).Should().Throw<IOException>());
    }

    [Theory]
    [InlineData(Rows)]
    [InlineData(Insert)]
    public void Idle_connection_of_another_program_fails_after_the_import(string sql)
    {
        CreateFile();
        using var other = Node.Database.Files.PlainSqlite.Open(_file.Path);
        other.ExecuteScalar(Rows).Should().Be("old");

        _file.Run(Insert);

        other.Invoking(idle => idle.ExecuteScalar(sql)).Should().Throw<SqliteException>().WithMessage("*file is not a database*");
        (_file.Run(Rows), Run(Kept, Rows)).Should().Be(("old,new", "old"));
    }

    [Fact]
    public void File_with_orphans_is_imported_and_still_cascades()
    {
        CreateFile(
            "PRAGMA foreign_keys = OFF; CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE t(a REFERENCES p ON DELETE CASCADE); "
                + "INSERT INTO p VALUES (1); INSERT INTO t VALUES (1), (9)"
        );

        _file.Run($"PRAGMA foreign_keys = ON; DELETE FROM p; {Rows}").Should().Be("9");
    }

    [Theory]
    [InlineData("before the upload")]
    [InlineData("after the upload")]
    [InlineData("after the checkpoint")]
    [InlineData("after the rename")]
    public void Import_is_completed_after_a_kill(string step)
    {
        CreateFile($"PRAGMA journal_mode = WAL; {Seed}");
        if (step != "before the upload")
        {
            _file.Open().Dispose();
            File.Delete(_file.Path);
        }

        if (step is "after the upload" or "after the checkpoint")
        {
            File.Move(step == "after the upload" ? _file.PlainPath : Kept, _file.Path);
        }

        Array.ForEach(["lock", "copy", "copy-journal", "draft"], suffix => File.WriteAllText($"{_file.Path}.distdb-{suffix}", "half"));
        _file.Restart();

        (_file.Run(Rows), Run(Kept, Rows)).Should().Be(("old", "old"));
    }

    [Fact]
    public void Import_whose_response_is_lost_does_not_overwrite_later_writes()
    {
        CreateFile();
        using var other = new ReplicatedFile(shared.Cluster.Nodes, database: _file.Database);
        using var handler = new UploadHandler(async send =>
        {
            var response = await send();
            return response.IsSuccessStatusCode && other.Run(Insert) is null ? throw new HttpRequestException("lost") : response;
        });
        DistDbSqlite.Replicate(_file.Path, new DistDbDataSource(_file.ConnectionString, handler));

        _file.Run(Rows).Should().Be("old,new");
    }

    [Fact]
    public void Database_that_gets_content_just_before_the_upload_keeps_it()
    {
        CreateFile();
        using var other = new ReplicatedFile(shared.Cluster.Nodes, database: _file.Database);
        using var handler = new UploadHandler(send =>
        {
            other.Run($"CREATE TABLE t (a); {Insert}");
            return send();
        });
        DistDbSqlite.Replicate(_file.Path, new DistDbDataSource(_file.ConnectionString, handler));

        RequireRefusal("*already contains different data*move the file away*");

        other.Run(Rows).Should().Be("new");
        File.ReadAllBytes(_file.Path).Should().Equal(File.ReadAllBytes(_file.PlainPath));
    }

    [Theory]
    [InlineData("INSERT INTO t VALUES ('local')")]
    [InlineData("PRAGMA user_version = 1")]
    public void File_that_has_changed_since_its_import_is_refused(string change)
    {
        CreateFile();
        _file.Open().Dispose();
        CreateFile(change);
        _file.Restart();

        RequireRefusal("*already contains different data*");
    }

    [Theory]
    [InlineData("PRAGMA journal_mode = WAL; SELECT * FROM t")]
    [InlineData("BEGIN IMMEDIATE", Traits = ["Suite", "large"])]
    public void File_that_another_program_uses_is_not_imported(string sql)
    {
        CreateFile();
        using (var other = Node.Database.Files.PlainSqlite.Open(_file.Path))
        {
            other.Execute(sql);
            RequireRefusal("*database is locked. Stop the other program*");
        }

        _file.Run(Rows).Should().Be("old");
    }

    [Fact]
    public void File_without_content_counts_as_none_and_any_other_is_left_alone()
    {
        _file.Run(Seed);
        foreach (var sql in (string[])["SELECT 'nothing is written'", "PRAGMA journal_mode = WAL"])
        {
            CreateFile(sql);
            _file.Restart();
            _file.Run(Rows).Should().Be("old");
        }

        File.Delete(_file.Path);
        File.WriteAllText(_file.Path, "encrypted, for example");
        _file.Restart();

        RequireRefusal("*Error 1:*file is not a database*");
        File.ReadAllText(_file.Path).Should().Be("encrypted, for example");
    }

    [Fact]
    public void Name_means_one_path_and_a_copy_of_the_marker_never_reaches_the_database()
    {
        var name = $"{_file.Database}.db";
        var (live, copy) = ($"{_file.Folder}/{name}", $"{Directory.CreateDirectory($"{_file.Folder}/export").FullName}/{name}");
        DistDbSqlite.Replicate(name, _file.ConnectionString);
        Run(live, Seed);

        copy.Invoking(path => Run(path, Seed)).Should().Throw<InvalidOperationException>().WithMessage($"*already refers to {live}*");
        CopyIgnoringLocks(live, copy);
        DistDbSqlite.Replicate(name, _file.ConnectionString);
        copy.Invoking(path => Run(path, "DELETE FROM t"))
            .Should()
            .Throw<SqliteException>()
            .WithMessage($"*is a copy of the marker at {live}*");

        Run(live, Rows).Should().Be("old");
    }

    [Fact]
    public void Link_stays_and_its_target_becomes_the_marker()
    {
        Run(_file.PlainPath, Seed);
        File.CreateSymbolicLink(_file.Path, Path.GetFileName(_file.PlainPath));
        _file.Restart();

        _file.Run(Insert);

        Run(_file.PlainPath, Rows).Should().Be("old,new");
        new FileInfo(_file.Path).LinkTarget.Should().NotBeNull();
        File.Move($"{_file.PlainPath}.before-distdb", _file.Path, overwrite: true);
        RequireRefusal("*was deleted or replaced*");
    }

    [Theory]
    [InlineData("deleted")]
    [InlineData("emptied")]
    [InlineData("copied back", Traits = ["Suite", "large"])]
    [InlineData("replaced with the original", Traits = ["Suite", "large"])]
    public void Statements_fail_after_the_marker_was(string change)
    {
        CreateFile();
        using var connection = _file.Open();
        CopyIgnoringLocks(_file.Path, $"{_file.Path}.bak");
        connection.Execute($"{Insert}; BEGIN; DELETE FROM t");

        Action apply = change switch
        {
            "deleted" => () => File.Delete(_file.Path),
            "emptied" => () => CopyIgnoringLocks("/dev/null", _file.Path),
            _ => () => CopyIgnoringLocks(change == "copied back" ? $"{_file.Path}.bak" : Kept, _file.Path),
        };
        apply();

        connection.Invoking(c => c.Execute("COMMIT;")).Should().Throw<SqliteException>().WithMessage("*was deleted or replaced*");
        connection.Execute("ROLLBACK;");
        RequireRefusal("*was deleted or replaced*");
        _file.Restart();
        _file.Run(Rows).Should().Be("old,new");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_write_notices_a_deleted_marker_at_once_and_a_read_soon(bool writes)
    {
        CreateFile();
        using var connection = _file.Open();
        var read = () => connection.Execute(Rows);
        read();

        File.Delete(_file.Path);

        if (writes)
        {
            connection.Invoking(c => c.Execute(Insert)).Should().Throw<SqliteException>().WithMessage("*was deleted or replaced*");
            read.Should().Throw<SqliteException>("the write has noticed it for all statements");
        }

        await Wait.ForAsync(() => read.Should().Throw<SqliteException>().WithMessage("*was deleted or replaced*"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Copy_of_an_earlier_start_is_noticed_also_before_the_first_connection(bool opensFirst)
    {
        _file.Run(Seed);
        CopyIgnoringLocks(_file.Path, _file.PlainPath);
        _ = opensFirst ? null : _file.Run(Insert);
        _file.Restart();
        _ = opensFirst ? _file.Run(Insert) : null;

        CopyIgnoringLocks(_file.PlainPath, _file.Path);

        RequireRefusal("*was deleted or replaced*");
    }

    [Fact]
    public void Application_may_drop_its_last_table()
    {
        _file.Run(Seed);
        _file.Run("DROP TABLE t");
        _file.Restart();

        _file.Run($"{Seed}; {Rows}").Should().Be("old");
    }

    [Fact]
    public async Task Instances_share_a_marker_and_other_programs_may_touch_it()
    {
        using var first = _file.Open();
        first.Execute(Seed);
        _file.Restart();
        using var second = _file.Open();

        await Task.WhenAll(new[] { first, second }.Select(each => Task.Run(() => each.Execute(Insert, Enumerable.Repeat(new { }, 50)))));
        File.SetLastWriteTimeUtc(_file.Path, DateTime.UnixEpoch);

        first.ExecuteScalar("SELECT count(*) FROM t").Should().Be(101);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Marker_whose_database_is_gone_is_refused_until_it_is_deleted(bool isCreatedAgain)
    {
        _file.Run($"{Seed}; DROP TABLE IF EXISTS other");
        (await shared.Cluster.Master.ExecAsync($"DROP DATABASE {_file.Database}")).IsOk.Should().BeTrue();
        (!isCreatedAgain || (await shared.Cluster.Master.ExecAsync($"CREATE DATABASE {_file.Database}")).IsOk).Should().BeTrue();
        _file.Restart();

        RequireRefusal("*is missing or empty*delete the marker*");

        File.Delete(_file.Path);
        _file.Run($"{Seed}; {Rows}").Should().Be("old");
    }

    [Fact]
    public void Marker_of_another_database_is_refused()
    {
        _file.Run(Seed);
        DistDbSqlite.Replicate(_file.Path, $"{_file.ConnectionString};Database=main");

        RequireRefusal($"*refers to the database \"{_file.Database}\", not to \"main\"*");
    }

    [Fact]
    public async Task Node_in_the_process_imports_and_copies()
    {
        await using var node = await DistDbNode.StartTemporaryAsync();
        await using var source = node.CreateDataSource("main");
        CreateFile();
        DistDbSqlite.Replicate(_file.Path, source);

        _file.Run($"{Insert}; VACUUM INTO '{_file.Folder}/copy.db'");

        Run($"{_file.Folder}/copy.db", $"SELECT ({Rows}) || ' in ' || group_concat(name) FROM sqlite_master").Should().Be("old,new in t");
    }

    /// <summary>Copies like a program that is not written in .NET, or like any program while the application is stopped.</summary>
    private static void CopyIgnoringLocks(string source, string target)
    {
        using var copy = Process.Start("cp", ["--preserve=timestamps", source, target]);
        copy.WaitForExit();
        copy.ExitCode.Should().Be(0);
    }

    private void CreateFile(string sql = Seed)
    {
        Run(_file.PlainPath, sql);
        CopyIgnoringLocks(_file.PlainPath, _file.Path);
    }

    private void RequireRefusal(string message) =>
        _file.Invoking(file => file.Open()).Should().Throw<SqliteException>().WithMessage(message);

    private sealed class UploadHandler(Func<Func<Task<HttpResponseMessage>>, Task<HttpResponseMessage>> onUpload)
        : DelegatingHandler(new SocketsHttpHandler())
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
            request.Content is null
                ? base.SendAsync(request, cancellationToken)
                : onUpload(() => base.SendAsync(request, cancellationToken));
    }
}
