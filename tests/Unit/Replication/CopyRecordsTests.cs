using DistDb.Node.Platform;
using DistDb.Node.Replication.Integrity;

namespace DistDb.Tests.Unit.Replication;

/// <summary>What a node remembers about the files that it has copied.</summary>
public sealed class CopyRecordsTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-copies-");

    public void Dispose() => _folder.Delete(recursive: true);

    /// <summary>Otherwise a node reports a second independent replica that it no longer has after a kill.</summary>
    [Fact]
    public void A_confirmation_is_reported_only_when_a_restart_would_know_it()
    {
        var copies = Open();
        copies.Add("a", new(5), origin: 7, isComplete: true);

        copies.Confirm("a", new(6)).Should().BeTrue();
        (copies.HasUnconfirmed, Open().HasUnconfirmed).Should().Be((true, true));

        copies.Sweep();
        (copies.HasUnconfirmed, Open().HasUnconfirmed).Should().Be((false, false));
    }

    private CopyRecords Open() => new(new(_folder.FullName, new(0)), logId: 100, NodeRuntime.Machine);
}
