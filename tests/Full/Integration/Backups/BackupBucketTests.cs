using System.Formats.Tar;
using System.Text;
using DistDb.Node.Backups;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Database.Files;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Backups;

/// <summary>Backups in an object store.</summary>
public sealed class BackupBucketTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-backup-bucket-");
    private FakeObjectStore _server = null!;

    public async ValueTask InitializeAsync() => _server = await FakeObjectStore.StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Backups_are_written_listed_and_deleted()
    {
        using var target = Open("node-1");
        await target.PrepareAsync(CancellationToken.None);
        BackupName[] names = [NameAt(1), NameAt(2), NameAt(3)];
        foreach (var name in names)
        {
            await WriteAsync(target, name);
        }

        (await target.ListAsync(CancellationToken.None)).Should().Equal(names);
        await target.DeleteAsync([$"{names[0]}", $"{names[2]}"], CancellationToken.None);

        _server.Keys.Should().Equal("folder/" + names[1]);
        using var tar = new TarReader(new MemoryStream(_server.Read(_server.Keys[0])));
        tar.GetNextEntry()!.Name.Should().Be("SHA256SUMS");
        tar.GetNextEntry()!.Name.Should().Be("main.db");
        tar.GetNextEntry().Should().BeNull();
    }

    [Theory]
    [InlineData(ObjectStoreFault.ForeignObject)]
    [InlineData(ObjectStoreFault.RepeatedPage)]
    public async Task Invalid_list_is_a_failure_of_the_store(ObjectStoreFault fault)
    {
        using var target = Open("node-1");
        _server.Fault = _ => fault;
        await target
            .Awaiting(t => t.ListAsync(CancellationToken.None))
            .Should()
            .ThrowAsync<ObjectStoreException>()
            .WithMessage("*invalid list*");
    }

    [Fact]
    public void Name_with_other_digits_is_not_a_backup() => BackupName.TryParse("distdb-20261128T155914Z-1\u0667.tar").Should().BeNull();

    [Fact]
    public async Task Nodes_share_a_store_with_conditional_writes()
    {
        using BackupBucket first = Open("node-1"),
            second = Open("node-2");

        var targetLock = await first.TryEnterAsync(CancellationToken.None);
        targetLock.Should().NotBeNull();
        (await second.TryEnterAsync(CancellationToken.None)).Should().BeNull();
        await targetLock!.DisposeAsync();

        await using var next = await second.TryEnterAsync(CancellationToken.None);
        next.Should().NotBeNull();
    }

    [Fact]
    public async Task Store_without_conditional_writes_is_used_by_one_node_only()
    {
        _server.IsComplete = false;
        using BackupBucket first = Open("node-1"),
            second = Open("node-2");
        await first.PrepareAsync(CancellationToken.None);

        var share = () => second.PrepareAsync(CancellationToken.None);

        (await share.Should().ThrowAsync<ObjectStoreException>()).WithMessage(
            "*does not support conditional writes*and node-1 already uses it*"
        );
        await using var targetLock = await first.TryEnterAsync(CancellationToken.None);
        targetLock.Should().NotBeNull();
    }

    [Fact]
    public async Task Store_that_changes_objects_is_rejected()
    {
        using var target = Open("node-1");
        _server.Fault = r => r.StartsWith("PUT", StringComparison.Ordinal) ? ObjectStoreFault.FlippedBit : ObjectStoreFault.None;

        var prepare = () => target.PrepareAsync(CancellationToken.None);

        (await prepare.Should().ThrowAsync<ObjectStoreException>()).WithMessage("*does not return objects as they were written*");
    }

    [Theory]
    [InlineData(null, 0)]
    [InlineData("the new content", 0)]
    [InlineData("the new content", 1)]
    public async Task Object_that_is_deleted_or_replaced_as_its_download_begins_is_fetched_as_it_is_now(
        string? replacement,
        int damagedCount
    )
    {
        using var target = Open("node-1");
        _server.Write("folder/object", "old"u8.ToArray());
        _server.Fault = request =>
        {
            if (request.StartsWith("GET", StringComparison.Ordinal))
            {
                if (damagedCount-- > 0)
                {
                    return ObjectStoreFault.FlippedBit;
                }

                _server.Write("folder/object", replacement is null ? null : Encoding.UTF8.GetBytes(replacement));
            }

            return ObjectStoreFault.None;
        };

        var path = await target.FetchAsync("object", Path.Combine(_folder.FullName, "download"), CancellationToken.None);

        (path is null ? null : await File.ReadAllTextAsync(path)).Should().Be(replacement);
    }

    private static BackupName NameAt(int hour) => new(new(2026, 1, 1, hour, 0, 0, TimeSpan.Zero), hour);

    private BackupBucket Open(string node) => new(new("bucket", "folder"), node, () => _server.Open(new FastTime()));

    private async Task WriteAsync(BackupBucket target, BackupName name)
    {
        await File.WriteAllTextAsync(DatabaseFile.PathIn(_folder.FullName, "main"), "content");
        var archive = await BackupWriter.OfAsync([new("main", name.Index, 0, null, true)], _folder.FullName, CancellationToken.None);
        var bytes = await target.WriteAsync(
            $"{name}",
            "content".Length,
            stream => archive.WriteToAsync(stream, default),
            CancellationToken.None
        );
        BackupSource.LocationIn(target.Name, name).Should().Be("s3://bucket/folder/" + name);
        bytes.Should().Be(_server.Read("folder/" + name).Length);
    }
}
