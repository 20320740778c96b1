using DistDb.Node.Database.Files;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Unit.Database;

public sealed class CleanShutdownMarkerTests : IDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("distdb-rest-");
    private readonly NodeFolder _folder;

    public CleanShutdownMarkerTests()
    {
        _folder = new(_data.FullName, new NodeId(1));
        File.WriteAllText(_folder.DatabasePath("main"), "content of main");
        File.WriteAllText(_folder.DatabasePath("other"), new string('x', 5000));
        File.WriteAllText(_folder.DatabasePath("empty"), "");
    }

    public void Dispose() => _data.Delete(recursive: true);

    [Fact]
    public void Marker_is_valid_for_one_start_if_the_files_are_unchanged()
    {
        CleanShutdownMarker.Note(_folder.DatabasesPath, _folder.CleanShutdownMarkerPath).Should().BeTrue();

        CleanShutdownMarker.TakeNote(_folder.DatabasesPath, _folder.CleanShutdownMarkerPath).Should().BeTrue();

        CleanShutdownMarker
            .TakeNote(_folder.DatabasesPath, _folder.CleanShutdownMarkerPath)
            .Should()
            .BeFalse("the process may change them and die");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Log_of_a_database_that_was_only_read_does_not_prevent_the_marker(bool isOpenElsewhere)
    {
        var path = _folder.DatabasePath("read");
        using (var writer = PlainSqlite.Open(path))
        {
            PlainSqlite.Run(writer, "PRAGMA journal_mode = WAL");
            PlainSqlite.Run(writer, "CREATE TABLE t(a)");
        }

        using (var reader = PlainSqlite.Open(path, SqliteOpenMode.ReadOnly))
        {
            PlainSqlite.Run(reader, "SELECT count(*) FROM t");
        }

        File.Exists(path + "-wal").Should().BeTrue("a connection that only reads cannot delete it");
        using var other = isOpenElsewhere ? PlainSqlite.Open(path) : null;
        if (other is not null)
        {
            PlainSqlite.Run(other, "SELECT count(*) FROM t");
        }

        CleanShutdownMarker.Note(_folder.DatabasesPath, _folder.CleanShutdownMarkerPath).Should().Be(!isOpenElsewhere);
    }

    [Fact]
    public void Missing_marker_means_that_files_may_have_changed() =>
        CleanShutdownMarker.TakeNote(_folder.DatabasesPath, _folder.CleanShutdownMarkerPath).Should().BeFalse();

    [Theory]
    [InlineData("written")]
    [InlineData("longer")]
    [InlineData("header")]
    [InlineData("replaced")]
    [InlineData("deleted")]
    [InlineData("added")]
    [InlineData("write-ahead log")]
    public void Any_file_change_invalidates_the_marker(string change)
    {
        CleanShutdownMarker.Note(_folder.DatabasesPath, _folder.CleanShutdownMarkerPath);
        var path = _folder.DatabasePath("other");
        var time = File.GetLastWriteTimeUtc(path);
        switch (change)
        {
            case "written":
                Overwrite(path, 4500);
                File.SetLastWriteTimeUtc(path, time.AddMilliseconds(1));
                break;
            case "longer":
                File.AppendAllText(path, "y");
                File.SetLastWriteTimeUtc(path, time);
                break;
            case "header":
                Overwrite(path, 24);
                File.SetLastWriteTimeUtc(path, time);
                break;
            case "replaced":
                File.Move(_folder.DatabasePath("main"), path, overwrite: true);
                break;
            case "deleted":
                File.Delete(path);
                break;
            case "added":
                File.WriteAllText(_folder.DatabasePath("third"), "");
                break;
            case "write-ahead log":
                File.WriteAllText(path + "-wal", "");
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(change));
        }

        CleanShutdownMarker.TakeNote(_folder.DatabasesPath, _folder.CleanShutdownMarkerPath).Should().BeFalse();

        File.Exists(_folder.CleanShutdownMarkerPath).Should().BeFalse();
    }

    [Fact]
    public void Marker_is_not_written_while_another_program_uses_a_database()
    {
        File.WriteAllText(_folder.DatabasePath("main") + "-wal", "");

        CleanShutdownMarker.Note(_folder.DatabasesPath, _folder.CleanShutdownMarkerPath).Should().BeFalse();

        File.Exists(_folder.CleanShutdownMarkerPath).Should().BeFalse();
    }

    private static void Overwrite(string path, int offset)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Write);
        file.Position = offset;
        file.WriteByte((byte)'z');
    }
}
