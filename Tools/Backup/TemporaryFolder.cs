namespace DistDb.Tools.Backup;

/// <summary>A temporary directory, deleted on dispose.</summary>
internal sealed class TemporaryFolder : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-");

    public string FullName => _folder.FullName;

    public string NewPath() => Path.Combine(_folder.FullName, Guid.NewGuid().ToString("n"));

    /// <summary>Saves a stream to a new file.</summary>
    public async Task<string> TakeAsync(Stream stream, CancellationToken cancellation)
    {
        var path = NewPath();
        using var file = File.Create(path);
        await stream.CopyToAsync(file, cancellation);
        return path;
    }

    /// <summary>Returns the path of a file that can be read several times: the given one, or a copy of what a pipe delivers.</summary>
    public async Task<string> KeepAsync(string path, CancellationToken cancellation)
    {
        await using var content = File.OpenRead(path);
        return content.CanSeek ? path : await TakeAsync(content, cancellation);
    }

    public void Dispose() => _folder.Delete(recursive: true);
}
