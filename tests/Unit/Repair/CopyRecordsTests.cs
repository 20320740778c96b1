using DistDb.Node.Machine.Platform;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Storage;

namespace DistDb.Tests.Unit.Repair;

/// <summary>What a node remembers about the files that it has copied.</summary>
public sealed class CopyRecordsTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-copies-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void The_records_of_version_0_6_are_continued()
    {
        File.WriteAllText(Path.Combine(new NodeFolder(_folder.FullName, new(0)).Path, CopyRecords.FileName), "5 77 True a\n");

        Open().Add("b", new(6), isComplete: true);

        (Open().IndexOf("a").Value, Open().IndexOf("b").Value).Should().Be((5, 6));
    }

    private CopyRecords Open() => new(new(_folder.FullName, new(0)), new(NodeRuntime.Machine), NodeRuntime.Machine);
}
