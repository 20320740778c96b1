using System.Buffers.Binary;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Unit.Database;

/// <summary>The checksums of pages (docs/design/integrity.md), on a single file.</summary>
public sealed class ChecksumTests : IDisposable
{
    private const int PageBytes = PageChecksum.PageBytes;

    private static readonly string[] _content =
    [
        "CREATE TABLE small AS SELECT 'a small value' AS v",
        "CREATE TABLE other AS SELECT 'another table' AS v",
        "CREATE TABLE large AS SELECT printf('%.*c', 100000, 'x') || 'the middle' || printf('%.*c', 100000, 'x') AS v",
    ];

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-checksums-");

    private string FilePath => PathOf("main.db");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("a small value", "a wrong value", "SELECT v FROM small")]
    [InlineData("the middle", "the muddle", "SELECT v FROM large")]
    [InlineData("the middle", "the muddle", "SELECT CAST(v AS BLOB) FROM large")]
    public void A_changed_byte_fails_only_the_statements_that_need_its_page(string text, string changed, string query)
    {
        using var database = new TestDatabase(content: TestDatabase.FileWith(_content));
        database.Restart(() => FilePages.Replace(database.Path, text, changed));

        RequireWrongChecksum(() => database.Query(query));
        RequireWrongChecksum(() => database.Execute($"INSERT INTO other {query}"));
        database.Value("SELECT v FROM other").Text.Should().Be("another table");
    }

    /// <summary>
    /// SQLite ignores an error while it loads statistics, although that error has rolled its transaction back. The next statement would
    /// commit by itself, and later ones would have other plans than on the replicas.
    /// </summary>
    [Fact]
    public void A_write_that_meets_damaged_statistics_changes_nothing_and_no_write_continues_without_them()
    {
        using var database = new TestDatabase(
            content: TestDatabase.FileWith([.. _content, "CREATE INDEX statistic ON small(v)", "ANALYZE"])
        );

        // This removes the statistics from the writer's cache.
        database.Do($"CREATE TABLE wide AS {Rows(4000)} SELECT zeroblob(3000) FROM c", "CREATE VIRTUAL TABLE f USING fts5(v)");
        database.Writer.Checkpoint().Should().NotBeNull();
        database.Do("INSERT INTO other SELECT sum(length(w.rowid)) FROM wide AS w", "DELETE FROM other");
        FilePages.Replace(database.Path, "statistic1 1", "statistic9 9");

        // With a virtual table, the writer loads the schema again after each change.
        var write = database.Transaction(TestDatabase.Sql("CREATE TABLE new(v)"), TestDatabase.Sql("INSERT INTO other VALUES (1)"));
        RequireWrongChecksum(() => database.Execute(write));
        database.Writer.Rollback();
        RequireWrongChecksum(() => database.Execute("INSERT INTO other VALUES (2)"));
        database.Writer.Rollback();
        RequireWrongChecksum(() => database.Execute("INSERT INTO other VALUES (3)"));

        using var plain = PlainSqlite.Open(database.Path, SqliteOpenMode.ReadOnly, isForeign: true);
        PlainSqlite.Texts(plain, "SELECT v || '' FROM other").Should().BeEmpty();
    }

    [Fact]
    public void A_statement_does_not_commit_by_itself_after_damaged_statistics_have_ended_its_transaction()
    {
        File.WriteAllBytes(FilePath, TestDatabase.FileWith([.. _content, "CREATE INDEX statistic ON small(v)", "ANALYZE"]));
        using var connection = Connection.OpenWriter(FilePath);
        connection.RunInternal("BEGIN IMMEDIATE");
        connection.ForgetSchema();
        connection.RunInternal("PRAGMA shrink_memory");
        FilePages.Replace(FilePath, "statistic1 1", "statistic9 9");

        var error = Record.Exception(() => connection.RunInternal("DELETE FROM other"));

        using var plain = PlainSqlite.Open(FilePath, SqliteOpenMode.ReadOnly, isForeign: true);
        PlainSqlite.Texts(plain, "SELECT v FROM other").Should().Equal("another table");
        error.Should().BeOfType<StorageFailedException>().Which.IsOfChecksum.Should().BeTrue();
    }

    [Fact]
    public void No_byte_of_a_file_can_change_unnoticed()
    {
        var file = TestDatabase.FileWith(_content);

        // The header decides whether there are checksums, so each of its bytes is tried, with the values that are likely to end the check.
        var changes = Enumerable
            .Range(0, 100)
            .SelectMany(offset => new[] { 0, 0x20, file[offset] ^ 1 }.Select(value => (Offset: offset, Value: (byte)value)))
            .Concat(Enumerable.Range(PageBytes - 17, 17).Select(offset => (Offset: offset, Value: (byte)(file[offset] ^ 0x80))))
            .Concat(Enumerable.Range(1, (file.Length / 4001) - 1).Select(n => (Offset: n * 4001, Value: (byte)(file[n * 4001] ^ 4))));
        foreach (var (offset, value) in changes.Where(change => file[change.Offset] != change.Value))
        {
            byte[] changed = [.. file];
            changed[offset] = value;
            PageChecksum.IsValidFile(changed).Should().BeFalse($"byte {offset} is {value}");
            Invoking(() => Copy(changed)).Should().Throw<StorageFailedException>($"byte {offset} is {value}").Where(e => e.IsDamage);
        }
    }

    [Fact]
    public void Pages_that_are_zeroed_or_in_the_wrong_place_are_noticed()
    {
        var file = TestDatabase.FileWith(_content);
        byte[] zeroed = [.. file[..^PageBytes], .. new byte[PageBytes]];
        byte[] swapped = [.. file[..^(2 * PageBytes)], .. file[^PageBytes..], .. file[^(2 * PageBytes)..^PageBytes]];

        RequireWrongChecksum(() => Copy(zeroed));
        RequireWrongChecksum(() => Copy(swapped));
    }

    [Fact]
    public void A_changed_byte_in_the_write_ahead_log_is_noticed()
    {
        using var database = new TestDatabase();
        database.Do(_content);
        FilePages.Replace(database.Path + "-wal", "the middle", "the muddle");

        RequireWrongChecksum(() => database.Query("SELECT v FROM large"));
        RequireWrongChecksum(() => database.Writer.Checkpoint());
    }

    [Fact]
    public void Checksums_survive_when_plain_SQLite_recovers_the_files_of_a_crashed_node()
    {
        using var database = new TestDatabase();
        database.Do(_content);

        // This exceeds the cache, so the second pass overwrites frames that the first one has written.
        var fill = TestDatabase.Sql($"CREATE TABLE wide AS {Rows(4000)} SELECT n, zeroblob(3000) AS v FROM c");
        database.Execute(database.Transaction(fill, TestDatabase.Sql("UPDATE wide SET n = -n")));
        File.Copy(database.Path, FilePath);
        File.Copy(database.Path + "-wal", FilePath + "-wal");

        using (var plain = PlainSqlite.Open(FilePath, isForeign: true))
        {
            PlainSqlite.Texts(plain, "SELECT count(*) || '' FROM wide WHERE n < 0").Should().Equal("4000");
            PlainSqlite.Texts(plain, "PRAGMA integrity_check").Should().Equal("ok");
        }

        File.Exists(FilePath + "-wal").Should().BeFalse();
        RequireChecksums(FilePath);
    }

    [Fact]
    public void A_power_failure_that_tears_off_only_a_checksum_loses_that_commit_and_is_no_damage()
    {
        using var database = new TestDatabase();
        database.Do(_content);
        database.Do("UPDATE small SET v = 'the last commit'");
        var log = File.ReadAllBytes(database.Path + "-wal");
        log.AsSpan(^PageChecksum.Bytes).Clear();
        File.Copy(database.Path, FilePath);
        File.WriteAllBytes(FilePath + "-wal", log);

        using (var recovered = PlainSqlite.Open(FilePath))
        {
            PlainSqlite.Texts(recovered, "SELECT v FROM small").Should().Equal("a small value");
        }

        RequireChecksums(FilePath);
    }

    [Fact]
    public void Pieces_of_a_snapshot_form_a_file_with_valid_checksums()
    {
        using var database = new TestDatabase();
        database.Do(_content);
        using (var pinned = PinnedDatabase.Open("main", database.Path, index: null))
        using (var file = File.OpenHandle(FilePath, FileMode.CreateNew, FileAccess.Write))
        {
            pinned.BeginPages(pieceBytes: 5 * PageBytes);
            for (var isLast = false; !isLast; )
            {
                (var piece, isLast) = pinned.ReadPages();
                RandomAccess.Write(file, piece.Bytes.Span, piece.Offset);
            }
        }

        RequireChecksums(FilePath);
    }

    [Fact]
    public void A_backup_has_no_checksums_and_gets_them_again_in_a_restore()
    {
        BackupFile.Write(Copy(TestDatabase.FileWith(_content)), PathOf("backup.db"), new("main", 1, 0, null, ForeignKeys: true));
        FileHeader.Read(PathOf("backup.db"))!.ReservedBytes.Should().Be(0);

        Import(PathOf("backup.db")).Should().BeEmpty();
    }

    [Fact]
    public void A_damaged_file_of_a_node_can_be_imported_with_a_warning()
    {
        File.WriteAllBytes(FilePath, TestDatabase.FileWith(_content));
        FilePages.Replace(FilePath, "the middle", "the muddle");

        Import(FilePath).Should().ContainSingle().Which.Should().Contain("1 of its pages had a wrong checksum");
    }

    /// <param name="reservedBytes">Other programs reserve bytes too, and leave them zero. 16 looks like one of our files.</param>
    [Theory]
    [InlineData(0)]
    [InlineData(16)]
    public void An_import_adds_checksums_to_a_file_that_exceeds_the_cache(int reservedBytes)
    {
        WritePlain(PathOf("source.db"), $"CREATE TABLE t AS {Rows(2000)} SELECT n, randomblob(3000) FROM c");
        using (var source = PlainSqlite.Open(PathOf("source.db"), acceptsUris: true, isForeign: true))
        {
            PlainSqlite.Run(source, "VACUUM INTO $file", $"{PlainSqlite.UriOf(FilePath)}?reserve={reservedBytes}");
        }

        Import(FilePath).Should().BeEmpty();
    }

    [Fact]
    public void A_file_of_the_previous_version_gets_checksums_and_keeps_its_content()
    {
        WritePlain(
            FilePath,
            $"""
            PRAGMA auto_vacuum = INCREMENTAL; PRAGMA journal_mode = WAL; PRAGMA user_version = 7;
            CREATE TABLE t AS {Rows(2000)} SELECT n, randomblob(3000) AS v FROM c; DELETE FROM t WHERE n % 3 = 0
            """
        );
        var before = Describe();

        FileChecksums.Add(FilePath, SqliteExtensions.None).Should().BeNull();

        RequireChecksums(FilePath);
        Describe().Should().Equal(before);
        _folder.GetFiles().Should().ContainSingle();

        List<string> Describe()
        {
            using var connection = PlainSqlite.Open(FilePath);
            return PlainSqlite.Texts(
                connection,
                "SELECT rowid || hex(v) FROM t UNION ALL SELECT user_version || auto_vacuum FROM pragma_user_version, pragma_auto_vacuum"
            );
        }
    }

    /// <summary>SQLite moves a table's root page when it creates or drops another table, also before it has written that page.</summary>
    [Fact]
    public void Moving_pages_that_were_never_written_raises_no_false_alarm()
    {
        using var database = new TestDatabase();
        var statements = Enumerable
            .Range(0, 30)
            .SelectMany(n => (string[])[$"CREATE TABLE t{n} AS SELECT randomblob(9000) AS v", $"CREATE INDEX i{n} ON t{n}(v)"])
            .Concat(Enumerable.Range(0, 15).Select(n => $"DROP TABLE t{2 * n}"));
        database
            .Execute(database.Transaction([.. statements.Select(sql => TestDatabase.Sql(sql))]))
            .Should()
            .BeOfType<Node.Database.Writes.WriteOutcome.Succeeded>();

        database.Restart(() => RequireChecksums(database.Path));
    }

    /// <summary>The algorithm is that of https://sqlite.org/fileformat.html#checksum_algorithm.</summary>
    [Fact]
    public void A_checksum_does_not_change_that_of_its_frame()
    {
        var page = new byte[PageBytes];
        new Random(1).NextBytes(page.AsSpan(..^PageChecksum.Bytes));
        var before = FrameChecksum();

        PageChecksum.Store(page, number: 77);

        PageChecksum.IsValid(page, number: 77).Should().BeTrue();
        FrameChecksum().Should().Be(before);

        (uint, uint) FrameChecksum()
        {
            var (first, second) = (5u, 9u);
            for (var at = 0; at < page.Length; at += 8)
            {
                first += BinaryPrimitives.ReadUInt32LittleEndian(page.AsSpan(at)) + second;
                second += BinaryPrimitives.ReadUInt32LittleEndian(page.AsSpan(at + 4)) + first;
            }

            return (first, second);
        }
    }

    private static string Rows(int count) => $"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {count})";

    private static Action Invoking(Action action) => action;

    private static void RequireWrongChecksum(Action action) => action.Should().Throw<StorageFailedException>().Where(e => e.IsOfChecksum);

    private static void RequireChecksums(string path)
    {
        FileHeader.Read(path)!.HasChecksums.Should().BeTrue();
        PageChecksum.IsValidFile(File.ReadAllBytes(path)).Should().BeTrue();
    }

    private static void WritePlain(string path, string sql)
    {
        using SqliteConnection connection = PlainSqlite.Open(path, isForeign: true);
        PlainSqlite.Run(connection, sql);
    }

    /// <summary>Prepares a file for an import, and returns the warnings.</summary>
    private static List<string> Import(string path)
    {
        List<string> warnings = [];
        ImportedFile.Prepare(path, foreignKeys: true, SqliteExtensions.None, warnings, default).Should().BeNull();
        RequireChecksums(path);
        return warnings;
    }

    /// <summary>Copies a file as for a backup, which reads every page, and returns the copy's path.</summary>
    private string Copy(byte[] file)
    {
        DatabaseFile.Delete(FilePath);
        File.WriteAllBytes(FilePath, file);
        using var pinned = PinnedDatabase.Open("main", FilePath, index: null);
        pinned.CopyTo(PathOf("copy.db"));
        return PathOf("copy.db");
    }

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);
}
