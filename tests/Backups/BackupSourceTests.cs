using DistDb.Node.Archive;
using DistDb.Node.Backups;

namespace DistDb.Tests.Backups;

public sealed class BackupSourceTests : IDisposable
{
    private readonly DirectoryInfo _backups = Directory.CreateTempSubdirectory("distdb-backup-source-");

    public void Dispose() => _backups.Delete(recursive: true);

    [Theory]
    [InlineData("last", 12)]
    [InlineData("11", 11)]
    [InlineData("1", 10)]
    [InlineData("2026-01-31T11:30:00Z", 11)]
    [InlineData("2026-01-31T12:00:00.500Z", 11)]
    public async Task Newest_backup_before_the_point_is_selected(string at, int index)
    {
        for (var hour = 10; hour <= 12; hour++)
        {
            File.WriteAllText(Path.Combine(_backups.FullName, $"distdb-20260131T{hour}0000Z-{hour}.tar"), "");
        }

        (await BackupSource.FindAsync(_backups.FullName, PointInTimeTarget.Parse(at), default)).Should().EndWith($"-{index}.tar");
    }
}
