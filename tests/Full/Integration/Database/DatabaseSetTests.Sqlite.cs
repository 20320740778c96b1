using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

/// <summary>Switching to another SQLite version.</summary>
public sealed partial class DatabaseSetTests
{
    private static readonly UseSqliteOperation _useBundled = new(SqliteLibrary.Bundled.Fingerprint, SqliteLibrary.Bundled.Version);

    [Theory]
    [InlineData(Cluster)]
    [InlineData(Cluster, "main")]
    [InlineData(Cluster, "books")]
    [InlineData(Cluster, "main", "books")]
    public async Task SQLite_version_change_interrupted_by_a_crash_is_completed(params string[] lost)
    {
        BeginWithInstalledSqlite();
        Create("books");
        foreach (var name in (string[])["main", "books"])
        {
            Log(name, "CREATE TABLE t(v REAL, s TEXT AS (CAST(v AS TEXT)) STORED UNIQUE)");
            Log(name, "CREATE INDEX i ON t(CAST(v AS TEXT))");
            Log(name, "INSERT INTO t(v) VALUES (1.0 / 3)");
        }

        var before = Save();
        LogOperation(_useBundled);
        _set.Library.Should().Be(SqliteLibrary.Bundled);
        var expected = Digests();
        _set.Dispose();
        Restore(before, lost);
        _set = Open(before.Index);
        _set.Library.Should().Be(Prerequisites.InstalledSqlite);

        Replay();
        _set.Library.Should().Be(SqliteLibrary.Bundled);
        Digests().Should().Equal(expected);
        foreach (var name in (string[])["main", "books"])
        {
            (await ReadAsync(name, "SELECT count(*) FROM t INDEXED BY i WHERE CAST(v AS TEXT) = '0.33333333333333332'")).Should().Be(1);
            (await ReadAsync(name, "SELECT count(*) FROM t WHERE s = '0.33333333333333332'")).Should().Be(1);
        }
    }

    [Fact]
    public void Next_checkpoint_knows_the_files_that_a_SQLite_version_change_wrote()
    {
        BeginWithInstalledSqlite();
        Create("books");
        _set.Checkpoint();
        LogOperation(_useBundled);

        // The scheduler syncs only the entry's own file.
        _set.Sync(Cluster, hasLane: true);
        _set.WriteCheckpoint(3);

        _set.Dispose();
        _set = Open(3);
        _set.PositionOf("books").Should().Be(3);
    }

    [Fact]
    public async Task SQLite_version_change_rebuilds_full_text_indexes()
    {
        BeginWithInstalledSqlite();
        Log("main", "CREATE VIRTUAL TABLE f USING fts5(a)");
        Log("main", "INSERT INTO f VALUES (0.1 + 0.2)");

        LogOperation(_useBundled);

        (await ReadAsync("main", "SELECT count(*) FROM f('30000000000000004')")).Should().Be(1);
    }

    [Fact]
    public async Task SQLite_version_change_reports_violations_and_keeps_the_rows()
    {
        BeginWithInstalledSqlite();
        Log("main", "CREATE TABLE t(v, r AS (round(v, 2)) STORED UNIQUE ON CONFLICT REPLACE)");
        Log("main", "INSERT INTO t VALUES (1.0), (1.005)");
        List<string> violations = [];
        _set.LibraryChanged += (_, report) => violations = report.Violations;

        LogOperation(_useBundled);

        violations.Should().Equal("Database \"main\": The table \"t\" has invalid rows (rowid = 2): UNIQUE constraint failed: t.r.");
        (await ReadAsync("main", "SELECT count(*) FROM t")).Should().Be(2);
    }

    [Fact]
    public void SQLite_version_change_is_rejected_during_a_restore()
    {
        BeginWithInstalledSqlite();
        var staging = DatabaseName.StagingOf(Guid.NewGuid());
        Create(staging);
        FailOperation(_useBundled).Detail.Should().Contain("restore is in progress");
        Drop(staging);
        LogOperation(_useBundled);
    }

    [Fact]
    public void SQLite_version_change_ends_reads_of_pinned_content()
    {
        BeginWithInstalledSqlite();
        Log("main", "CREATE TABLE t(a)");
        using var pin = _set.PinNow();
        LogOperation(_useBundled);
        pin.Invoking(p => p.Digest())
            .Should()
            .Throw<StorageFailedException>()
            .WithMessage("*switching to another version of SQLite*try again*");
        using var next = _set.PinNow();
        next.Digest().Should().OnlyContain(d => d.Damage == null);
    }

    private void BeginWithInstalledSqlite()
    {
        _set.Dispose();
        Directory.Delete(_folder.FullName, recursive: true);
        _set = new(_folder.FullName, new() { Library = Prerequisites.InstalledSqlite });
        _set.Open(0);
        _set.Bootstrap(1, new(Guid.NewGuid(), Prerequisites.InstalledSqlite.Fingerprint));
    }
}
