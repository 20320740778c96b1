using DistDb.Node.Backups.Encryption;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Backups;

/// <summary>A directory for scheduled backups. Other files in it are ignored.</summary>
/// <param name="keys">The keys that encrypt the backups; null for none.</param>
internal sealed class BackupFolder(string path, BackupKeys? keys = null) : IBackupTarget
{
    private const string LockName = ".distdb-backup.lock";
    private const string DraftSuffix = ".part";

    // The error codes if another process has locked the file.
    private const int WouldBlockOnLinux = 11;
    private const int WouldBlockOnMacOS = 35;
    private const int SharingViolationOnWindows = unchecked((int)0x80070020);

    public string Name { get; } = Path.GetFullPath(path);

    /// <summary>Creates the directory, accessible to its user only, if it does not exist.</summary>
    public Task PrepareAsync(CancellationToken cancellationToken)
    {
        PrivateFiles.CreateFolder(Name);
        PrivateFiles.CreateFolder(PathOf(BackupObject.Folder));
        return Task.CompletedTask;
    }

    public Task<IReadOnlyList<BackupName>> ListAsync(CancellationToken cancellationToken) => Task.FromResult(BackupName.Find(Files()));

    public Task<IAsyncDisposable?> TryEnterAsync(CancellationToken cancellationToken)
    {
        try
        {
            var locked = new FileStream(PathOf(LockName), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);

            // The directory may be on the node's disk.
            return Task.FromResult<IAsyncDisposable?>(new FolderLock(locked, DiskAccount.Open(Name, "the backups", NodeRuntime.Machine)));
        }
        catch (IOException e) when (e.HResult is WouldBlockOnLinux or WouldBlockOnMacOS or SharingViolationOnWindows)
        {
            return Task.FromResult<IAsyncDisposable?>(null);
        }
    }

    public Task<Dictionary<string, long?>> ListObjectsAsync(CancellationToken cancellationToken) =>
        Task.FromResult(
            new DirectoryInfo(PathOf(BackupObject.Folder))
                .EnumerateFiles()
                .Where(file => file.Exists)
                .ToDictionary(file => BackupObject.Folder + file.Name, file => (long?)file.Length)
        );

    public Task<string?> FetchAsync(string name, string download, CancellationToken cancellationToken)
    {
        try
        {
            // File.Exists would also take a failure of the disk for a missing file.
            File.OpenHandle(PathOf(name)).Dispose();
            return Task.FromResult<string?>(PathOf(name));
        }
        catch (Exception e) when (e is FileNotFoundException || (e is DirectoryNotFoundException && Directory.Exists(Name)))
        {
            return Task.FromResult<string?>(null);
        }
    }

    /// <summary>
    /// Whether a file is there, but cannot be read to its end. False if the whole directory fails, which may be temporary.
    /// </summary>
    public bool IsUnreadable(string name)
    {
        try
        {
            using var file = File.OpenRead(PathOf(name));
            file.CopyTo(Stream.Null);
            return false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return Path.Exists(PathOf(name));
        }
    }

    public async Task<long> WriteAsync(string name, long bytes, Func<Stream, Task> write, CancellationToken cancellationToken)
    {
        var target = PathOf(name);
        var draft = target + DraftSuffix;
        try
        {
            DiskAccount.Of(draft).Require(bytes);
            var file = new CountedFile(draft);
            await using (file)
            {
                await EncryptedFile.WriteAsync(file, keys, write, cancellationToken);
                FileSync.Sync(file);
                bytes = file.Length;
            }

            FileRemoval.Replace(draft, target);
            FolderSync.Flush(Path.GetDirectoryName(target)!);
        }
        catch
        {
            File.Delete(draft);
            throw;
        }

        return bytes;
    }

    public Task DeleteAsync(IEnumerable<string> names, CancellationToken cancellationToken)
    {
        foreach (var name in Files().Concat(Files(BackupObject.Folder)).Where(IsDraft).Concat(names).ToList())
        {
            File.Delete(PathOf(name));
        }

        // After a power failure, no deleted list may return without the objects that are deleted next.
        FolderSync.Flush(Name);
        return Task.CompletedTask;

        static bool IsDraft(string file) =>
            file.EndsWith(DraftSuffix, StringComparison.Ordinal)
            && file[..^DraftSuffix.Length] is var name
            && (BackupName.TryParse(name) ?? BackupObject.OriginOf(name)) is not null;
    }

    private IEnumerable<string> Files(string folder = "") => Directory.GetFiles(PathOf(folder)).Select(f => folder + Path.GetFileName(f));

    private string PathOf(string name) => Path.Combine(Name, name);

    private sealed class FolderLock(FileStream locked, IDisposable disk) : IAsyncDisposable
    {
        public ValueTask DisposeAsync()
        {
            disk.Dispose();
            return locked.DisposeAsync();
        }
    }
}
