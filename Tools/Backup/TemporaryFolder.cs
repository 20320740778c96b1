using DistDb.Node.Backups;

namespace DistDb.Tools.Backup;

/// <summary>A temporary folder, deleted on dispose.</summary>
internal sealed class TemporaryFolder : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-");

    /// <summary>Returns an unused path in the folder.</summary>
    public string NewPath() => Path.Combine(_folder.FullName, Guid.NewGuid().ToString("n"));

    /// <summary>Saves a stream to a new file.</summary>
    public async Task<string> TakeAsync(Stream stream, CancellationToken cancellation)
    {
        var path = NewPath();
        using var file = File.Create(path);
        await stream.CopyToAsync(file, cancellation).ConfigureAwait(false);
        return path;
    }

    /// <summary>Extracts a database from an archive.</summary>
    /// <exception cref="ToolException">The file does not match the checksum in the archive's list.</exception>
    public async Task<string> TakeAsync(string name, ArchiveReader archive, Stream content, CancellationToken cancellation)
    {
        var path = NewPath();
        return await archive.TryExtractAsync(name, content, path, cancellation).ConfigureAwait(false)
            ? path
            : throw new ToolException(
                $"The database \"{name}\" in the archive is damaged: its checksum is wrong. It was not restored.",
                ExitCode.Failure
            );
    }

    public void Dispose() => _folder.Delete(recursive: true);
}
