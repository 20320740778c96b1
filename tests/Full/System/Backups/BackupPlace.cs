using DistDb.Node.Backups.ObjectStorage;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Backups;

/// <summary>Where several clusters store their backups and their archive: a temporary folder, or a bucket.</summary>
internal sealed class BackupPlace : IAsyncDisposable
{
    /// <summary>A location in a real object store, such as <c>s3://bucket</c>, which the AWS variables describe.</summary>
    private static readonly string? _realBucket = Environment.GetEnvironmentVariable("DISTDB_TEST_BUCKET");

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-backup-place-");
    private FakeObjectStore? _server;
    private ObjectStore? _store;

    /// <summary>A temporary folder for the test.</summary>
    public string Folder => _folder.FullName;

    /// <summary>The value of <c>--backup-to</c>.</summary>
    public string Backups => $"{Root}/backups";

    /// <summary>The value of <c>--archive</c>.</summary>
    public string Archive => $"{Root}/log";

    /// <summary>The value of <c>--backup-every</c>.</summary>
    public string Interval { get; init; } = "1s";

    /// <summary>Further options of the nodes.</summary>
    public string[] Options { get; init; } = ["--backup-keep", "1000"];

    /// <summary>The options that make a node use this place.</summary>
    public string[] NodeOptions =>
        ["--backup-to", Backups, "--backup-every", Interval, "--archive", Archive, "--archive-every", "1s", .. Options];

    /// <summary>The environment of nodes and tools.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    private string Root => _store?.Location.ToString() ?? Folder;

    /// <summary>Uses a bucket instead of the folder.</summary>
    public async Task UseBucketAsync()
    {
        if (_realBucket is not null)
        {
            _store = ObjectStore.Open(ObjectLocation.TryParse($"{_realBucket}/{Guid.NewGuid():n}")!, TimeProvider.System);
            return;
        }

        _server = await FakeObjectStore.StartAsync();
        _store = _server.Open(TimeProvider.System);
        Variables["AWS_ENDPOINT_URL_S3"] = _server.Address;
        Variables["AWS_ACCESS_KEY_ID"] = Variables["AWS_SECRET_ACCESS_KEY"] = "key";
    }

    /// <summary>Makes nodes and tools encrypt and decrypt all files.</summary>
    public void UseKey()
    {
        var path = Variables["DISTDB_BACKUP_KEY_FILE"] = Path.Combine(Folder, "backup.key");
        File.WriteAllText(path, new string('7', 64));
    }

    /// <summary>The files whose names begin with a text, such as <c>backups/objects/distdb-</c>, sorted.</summary>
    public async Task<List<string>> ListAsync(string start)
    {
        var folder = Path.GetDirectoryName(start)!;
        var names = _store is null
            ? Directory.GetFiles(Path.Combine(Folder, folder), Path.GetFileName(start) + "*").Select(f => $"{folder}/{Path.GetFileName(f)}")
            : await _store.ListAsync(start, default);
        return [.. names.Where(name => !name.EndsWith(".part", StringComparison.Ordinal)).Order(StringComparer.Ordinal)];
    }

    /// <summary>Changes a file, unless it has been deleted.</summary>
    /// <param name="name">The name of the file, relative to the place.</param>
    /// <param name="change">Returns the new content, or null to delete the file.</param>
    public async Task DamageAsync(string name, Func<byte[], byte[]?> change)
    {
        if (_store is not null)
        {
            var download = Path.Combine(Folder, $"{Guid.NewGuid():n}.download");
            if (await ObjectDownload.TrySaveAsync(_store, name, download, onProgress: null, default))
            {
                var stored = await File.ReadAllBytesAsync(download);
                await (change(stored) is { } changed ? _store.WriteAsync(name, changed, default) : _store.DeleteAsync(name, default));
            }

            return;
        }

        try
        {
            // In place, so that a file which has just expired is not created again.
            using var file = new FileStream(Path.Combine(Folder, name), FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
            var content = new byte[file.Length];
            file.ReadExactly(content);
            if (change(content) is not { } changed)
            {
                File.Delete(file.Name);
                return;
            }

            RandomAccess.Write(file.SafeFileHandle, changed, 0);
            file.SetLength(changed.Length);
        }
        catch (FileNotFoundException)
        {
            // It has expired.
        }
    }

    /// <summary>Flips one bit in the middle of a file.</summary>
    public Task FlipAsync(string name) => DamageAsync(name, content =>
        {
            content[content.Length / 2] ^= 1;
            return content;
        });

    /// <summary>Runs <c>distdb</c> with the place's credentials and key.</summary>
    public async Task<ToolResult> ToolAsync(params string[] arguments)
    {
        using var tool = DistDbProcess.Start(Folder, Variables, arguments);
        return new(await tool.WaitForExitAsync(TimeSpan.FromMinutes(3)), tool.Output, tool.Errors);
    }

    /// <summary>Runs <c>distdb backup --check</c> on the backups and the archive.</summary>
    public Task<ToolResult> CheckAsync(params string[] arguments) =>
        ToolAsync(["backup", "--check", "--from", Backups, "--archive", Archive, .. arguments]);

    public async ValueTask DisposeAsync()
    {
        _store?.Dispose();
        await (_server?.DisposeAsync() ?? ValueTask.CompletedTask);
        _folder.Delete(recursive: true);
    }
}
