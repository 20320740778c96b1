using DistDb.Node.Backups.Archive;
using DistDb.Node.Raft;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Backups;

/// <summary>The upload of archived segments to an object store.</summary>
public sealed class ArchiveUploaderTests : IAsyncLifetime
{
    private static readonly Guid _cluster = Guid.NewGuid();

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-uploader-");
    private readonly List<string> _failures = [];
    private FakeObjectStore _server = null!;
    private int _recoveries;

    private string[] Local => [.. _folder.GetFiles().Select(f => f.Name).Order(StringComparer.Ordinal)];

    public async ValueTask InitializeAsync() => _server = await FakeObjectStore.StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Segments_are_uploaded_and_all_but_the_newest_deleted()
    {
        string[] names = [Add(1, 5), Add(6, 9), Add(10, 10)];
        using var uploader = Open();

        await uploader.FinishAsync();

        _server.Keys.Should().BeEquivalentTo(names.Select(n => "folder/" + n));
        _server.Read("folder/" + names[1]).Should().Equal(6);
        Local.Should().Equal(names[2]);
        uploader.UploadedIndex.Value.Should().Be(10);
    }

    [Fact]
    public async Task End_of_the_log_replaces_the_earlier_one()
    {
        foreach (var timeMs in (int[])[1000, 2000])
        {
            using var uploader = Open();
            new LogEnd(_cluster, 5, timeMs).WriteTo(_folder.FullName, new(0));
            await uploader.FinishAsync();
        }

        _server.Keys.Select(LogEnd.TryParse).Should().Equal(new LogEnd(_cluster, 5, 2000));
    }

    [Fact]
    public async Task Outage_delays_the_upload_and_loses_nothing()
    {
        using var uploader = Open();
        Add(1, 5);
        await uploader.FinishAsync();
        _server.Fault = _ => ObjectStoreFault.Unavailable;
        Add(6, 9);
        Add(10, 12);
        await uploader.FinishAsync();
        await uploader.FinishAsync();

        _failures.Should().ContainSingle().Which.Should().StartWith("2 segments, 2 bytes: s3://bucket/folder: ");
        uploader.UploadedIndex.Value.Should().Be(5);
        Local.Should().HaveCount(3);

        _server.Fault = _ => ObjectStoreFault.None;
        await uploader.FinishAsync();
        _recoveries.Should().Be(1);
        _server.Keys.Should().HaveCount(3);
        uploader.UploadedIndex.Value.Should().Be(12);
    }

    [Fact]
    public async Task Outage_that_begins_after_the_segments_were_uploaded_is_only_reported()
    {
        using var uploader = Open();
        Add(1, 5);
        Add(6, 9);
        new LogEnd(_cluster, 9, 1000).WriteTo(_folder.FullName, new(1));
        _server.Fault = request => request.Contains("-end-") ? ObjectStoreFault.Unavailable : ObjectStoreFault.None;

        await uploader.FinishAsync();

        _failures.Should().ContainSingle().Which.Should().StartWith("0 segments, 0 bytes: ");
        uploader.UploadedIndex.Value.Should().Be(9);
    }

    [Fact]
    public async Task Segment_that_is_deleted_during_an_outage_is_no_internal_error()
    {
        using var uploader = Open();
        var path = Path.Combine(_folder.FullName, Add(1, 5));
        _server.Fault = _ =>
        {
            File.Delete(path);
            return ObjectStoreFault.Unavailable;
        };

        await uploader.FinishAsync();

        _failures.Should().ContainSingle().Which.Should().StartWith("1 segments, 0 bytes: ");
    }

    [Fact]
    public async Task Damaged_upload_is_repeated()
    {
        using var uploader = Open();
        var name = Add(1, 5);
        _server.Fault = r =>
            r.StartsWith("PUT /bucket/folder/distdb-log", StringComparison.Ordinal) ? ObjectStoreFault.FlippedBit : ObjectStoreFault.None;
        await uploader.FinishAsync();
        _failures.Should().ContainSingle().Which.Should().Contain("was damaged");

        _server.Fault = _ => ObjectStoreFault.None;
        await uploader.FinishAsync();

        _server.Read("folder/" + name).Should().Equal(1);
    }

    private ArchiveUploader Open() =>
        new(_folder.FullName, () => _server.Open(new FastTime()), new FastTime())
        {
            Failed = (reason, count, bytes) => _failures.Add($"{count} segments, {bytes} bytes: {reason}"),
            Recovered = () => _recoveries++,
        };

    private string Add(byte first, long last)
    {
        var name = ArchiveSegment.NameOf(_cluster, new(1), new LogIndex(first), new LogIndex(last));
        File.WriteAllBytes(Path.Combine(_folder.FullName, name), [first]);
        return name;
    }
}
