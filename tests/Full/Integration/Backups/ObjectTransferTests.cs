using System.Text.RegularExpressions;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Backups;

/// <summary>Uploads to and downloads from an object store that fails.</summary>
public sealed class ObjectTransferTests : IAsyncLifetime
{
    private const int PartBytes = 8 << 20;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-objects-");
    private readonly byte[] _content = new byte[(2 * PartBytes) + 12345];
    private FakeObjectStore _server = null!;
    private ObjectStore _store = null!;

    private string FilePath => Path.Combine(_folder.FullName, "file");

    public async ValueTask InitializeAsync()
    {
        new Random(1).NextBytes(_content);
        _server = await FakeObjectStore.StartAsync();
        _store = _server.Open(new FastTime());
    }

    public async ValueTask DisposeAsync()
    {
        _store.Dispose();
        await _server.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1000, true, Traits = ["Suite", "large"])]
    [InlineData(1000, false)]
    [InlineData(PartBytes, true)]
    [InlineData((2 * PartBytes) + 12345, true)]
    [InlineData((2 * PartBytes) + 12345, false, Traits = ["Suite", "large"])]
    public async Task Objects_are_stored_and_returned_unchanged(int size, bool isComplete)
    {
        _server.IsComplete = isComplete;
        var content = _content[..size];

        await UploadAsync(content);
        _server.Read("folder/object").Should().Equal(content);
        await ObjectDownload.SaveAsync(_store, "object", FilePath, null, CancellationToken.None);

        (await File.ReadAllBytesAsync(FilePath)).Should().Equal(content);
        _server.UploadCount.Should().Be(0);
    }

    [Theory]
    [InlineData(PartChecksums.RefusedAtStart)]
    [InlineData(PartChecksums.RefusedAtEnd)]
    [InlineData(PartChecksums.OfParts)]
    public async Task Store_without_a_checksum_of_the_whole_object_keeps_large_objects_and_damage_is_still_found(PartChecksums kind)
    {
        _server.PartChecksums = kind;
        await StoreFeatures.CheckAsync(_store, CancellationToken.None);

        await UploadAsync(_content);
        await ObjectDownload.SaveAsync(_store, "object", FilePath, null, CancellationToken.None);

        (await File.ReadAllBytesAsync(FilePath)).SequenceEqual(_content).Should().BeTrue();
        _server.Fault = r => r.Contains("partNumber=2", StringComparison.Ordinal) ? ObjectStoreFault.FlippedBit : ObjectStoreFault.None;
        await FluentActions.Awaiting(() => UploadAsync(_content)).Should().ThrowAsync<ObjectStoreException>().WithMessage("*was damaged*");
        _server.Keys.Should().BeEmpty();
        _server.UploadCount.Should().Be(0);
    }

    [Theory]
    [InlineData(ObjectStoreFault.ErrorInSuccess, "POST")]
    [InlineData(ObjectStoreFault.RequestTimeout, "PUT")]
    public async Task Upload_continues_after_a_temporary_error_with_a_misleading_status(ObjectStoreFault fault, string method)
    {
        // More failures than the client's own three attempts.
        var count = 0;
        _server.Fault = r =>
            r.StartsWith(method, StringComparison.Ordinal) && r.Contains("uploadId", StringComparison.Ordinal) && ++count <= 5
                ? fault
                : ObjectStoreFault.None;

        await UploadAsync(_content);

        _server.Read("folder/object").SequenceEqual(_content).Should().BeTrue();
        count.Should().BeGreaterThan(5);
    }

    [Theory]
    [InlineData("POST .*uploads", ObjectStoreFault.NotImplemented, "*cannot upload an object in parts*")]
    [InlineData("POST .*uploadId", ObjectStoreFault.Denied, "*cannot upload an object in parts*")]
    [InlineData("GET .*list-type", ObjectStoreFault.Denied, "*s3:ListBucket*")]
    [InlineData("HEAD ", ObjectStoreFault.Denied, "*access denied*")]
    public async Task Check_of_a_store_finds_what_large_backups_and_restores_would_lack(
        string request,
        ObjectStoreFault fault,
        string error
    )
    {
        _server.Fault = r => Regex.IsMatch(r, request) ? fault : ObjectStoreFault.None;

        var check = () => StoreFeatures.CheckAsync(_store, CancellationToken.None);

        await check.Should().ThrowAsync<ObjectStoreException>().WithMessage(error);
        _server.Keys.Should().BeEmpty("a check that is repeated for days must not fill the bucket");
        _server.UploadCount.Should().Be(0);
    }

    [Fact]
    public async Task An_invalid_response_is_a_transient_error_of_the_store()
    {
        await _store.WriteAsync("object", [1], CancellationToken.None);
        _server.Fault = _ => ObjectStoreFault.EmptyETag;

        var reading = () => _store.ReadAsync("object", CancellationToken.None);

        (await reading.Should().ThrowAsync<ObjectStoreException>()).Which.IsTransient.Should().BeTrue();
    }

    [Theory]
    [InlineData(ObjectStoreFault.Unavailable, Traits = ["Suite", "large"])]
    [InlineData(ObjectStoreFault.LostResponse)]
    public async Task Upload_continues_after_each_request_failed(ObjectStoreFault fault)
    {
        // The client itself tries three times, so each request fails five times.
        Dictionary<string, int> failures = [];
        _server.Fault = request =>
        {
            lock (failures)
            {
                return (failures[request] = failures.GetValueOrDefault(request) + 1) <= 5 ? fault : ObjectStoreFault.None;
            }
        };

        await UploadAsync(_content);

        _server.Read("folder/object").Should().Equal(_content);
    }

    [Theory]
    [InlineData(1000, true)]
    [InlineData(1000, false)]
    [InlineData(PartBytes + 1000, true)]
    public async Task Object_that_was_damaged_during_its_upload_is_deleted(int size, bool isComplete)
    {
        _server.IsComplete = isComplete;
        _server.Fault = r =>
            r.StartsWith("PUT", StringComparison.Ordinal) && !r.Contains("partNumber=2", StringComparison.Ordinal)
                ? ObjectStoreFault.FlippedBit
                : ObjectStoreFault.None;

        var upload = () => UploadAsync(_content[..size]);

        (await upload.Should().ThrowAsync<ObjectStoreException>()).WithMessage("s3://bucket/folder/object was damaged*deleted");
        _server.Keys.Should().BeEmpty();
    }

    [Fact]
    public async Task Upload_to_a_silent_store_times_out_and_its_parts_are_deleted_if_it_is_cancelled()
    {
        using var store = _server.Open(new FastTime(), timeout: TimeSpan.FromSeconds(1));
        using var stop = new CancellationTokenSource();
        var silent = 0;
        _server.Fault = r =>
        {
            if (!r.Contains("partNumber=2", StringComparison.Ordinal))
            {
                return ObjectStoreFault.None;
            }

            if (Interlocked.Increment(ref silent) == 5)
            {
                stop.Cancel();
            }

            return ObjectStoreFault.Silence;
        };

        var upload = () => UploadAsync(_content, store, stop.Token);

        await upload.Should().ThrowAsync<OperationCanceledException>();
        _server.UploadCount.Should().Be(0);
        _server.Keys.Should().BeEmpty();
    }

    [Fact]
    public async Task Download_continues_where_the_connection_ended()
    {
        await UploadAsync(_content);
        List<string> gets = [];
        _server.Fault = r =>
        {
            if (!r.StartsWith("GET", StringComparison.Ordinal))
            {
                return ObjectStoreFault.None;
            }

            lock (gets)
            {
                gets.Add(r);
                return gets.Count <= 8 ? ObjectStoreFault.HalfResponse : ObjectStoreFault.None;
            }
        };

        await ObjectDownload.SaveAsync(_store, "object", FilePath, null, CancellationToken.None);

        (await File.ReadAllBytesAsync(FilePath)).Should().Equal(_content);
        gets.Count.Should().Be(9);
    }

    [Fact]
    public async Task Damage_during_a_download_is_detected()
    {
        await UploadAsync(_content);
        _server.Fault = r => r.StartsWith("GET", StringComparison.Ordinal) ? ObjectStoreFault.FlippedBit : ObjectStoreFault.None;

        var download = () => ObjectDownload.SaveAsync(_store, "object", FilePath, null, CancellationToken.None);

        (await download.Should().ThrowAsync<ObjectStoreException>()).WithMessage("s3://bucket/folder/object was damaged*");
        File.Exists(FilePath).Should().BeFalse();
    }

    [Fact]
    public async Task Object_that_is_replaced_as_its_download_begins_is_saved_with_its_new_content()
    {
        _server.Write("folder/object", [1]);
        _server.Fault = r =>
        {
            if (r.StartsWith("GET", StringComparison.Ordinal))
            {
                _server.Write("folder/object", [2, 3]);
            }

            return ObjectStoreFault.None;
        };

        await ObjectDownload.SaveAsync(_store, "object", FilePath, null, CancellationToken.None);

        (await File.ReadAllBytesAsync(FilePath)).Should().Equal(2, 3);
    }

    [Fact]
    public async Task Missing_object_is_reported()
    {
        var download = () => ObjectDownload.SaveAsync(_store, "object", FilePath, null, CancellationToken.None);

        (await download.Should().ThrowAsync<ObjectStoreException>()).WithMessage("s3://bucket/folder/object does not exist");
    }

    private async Task UploadAsync(byte[] content, ObjectStore? store = null, CancellationToken cancellationToken = default)
    {
        await using var upload = (store ?? _store).BeginUpload("object", content.Length, TimeSpan.FromMinutes(10));
        for (var start = 0; start < content.Length; start += 100_000)
        {
            await upload.WriteAsync(content.AsMemory(start, Math.Min(100_000, content.Length - start)), cancellationToken);
        }

        (await upload.CompleteAsync(cancellationToken)).Should().Be(content.Length);
    }
}
