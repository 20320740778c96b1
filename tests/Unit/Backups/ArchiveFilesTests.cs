using DistDb.Node.Backups.Archive;

namespace DistDb.Tests.Unit.Backups;

public sealed class ArchiveFilesTests : IDisposable
{
    private readonly DirectoryInfo _archive = Directory.CreateTempSubdirectory("distdb-archive-files-");

    public void Dispose() => _archive.Delete(recursive: true);

    [Fact]
    public async Task Pruning_keeps_later_entries_other_clusters_and_the_newest_segment_of_each_node()
    {
        var (own, other) = (Guid.NewGuid(), Guid.NewGuid());
        Create(own, 0, 1, 9);
        Create(own, 1, 1, 4);
        string[] kept =
        [
            Create(own, 0, 10, 19),
            Create(own, 0, 20, 29),
            Create(own, 1, 5, 9),
            Create(other, 0, 1, 2),
            Create(other, 0, 3, 4),
        ];
        using var files = new ArchiveFiles(new(_archive.FullName, TimeSpan.FromMinutes(1)));

        await files.DeleteBeforeAsync(own, 15, default);

        Directory.GetFiles(_archive.FullName).Should().BeEquivalentTo(kept);
    }

    private string Create(Guid cluster, int node, long first, long last)
    {
        var path = Path.Combine(_archive.FullName, ArchiveSegment.NameOf(cluster, new(node), new(first), new(last)));
        File.WriteAllText(path, "");
        return path;
    }
}
