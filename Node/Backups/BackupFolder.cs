using DistDb.Node.Disk;
using DistDb.Node.Encryption;
using DistDb.Node.Platform;

namespace DistDb.Node.Backups;

/// <summary>A folder for scheduled backups. Other files in it are ignored.</summary>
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

    /// <summary>Creates the folder, accessible to its user only, if it does not exist.</summary>
    public Task PrepareAsync(CancellationToken cancellationToken)
    {
        PrivateFiles.CreateFolder(Name);
        return Task.CompletedTask;
    }

    public Task<IReadOnlyList<BackupName>> ListAsync(CancellationToken cancellationToken) => Task.FromResult(BackupName.Find(Files()));

    public Task<IAsyncDisposable?> TryEnterAsync(CancellationToken cancellationToken)
    {
        try
        {
            return Task.FromResult<IAsyncDisposable?>(
                new FileStream(PathOf(LockName), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None)
            );
        }
        catch (IOException e) when (e.HResult is WouldBlockOnLinux or WouldBlockOnMacOS or SharingViolationOnWindows)
        {
            return Task.FromResult<IAsyncDisposable?>(null);
        }
    }

    public async Task<(string Path, long Bytes)> WriteAsync(BackupWriter archive, BackupName name, CancellationToken cancellationToken)
    {
        var target = PathOf(name.ToString());
        var draft = target + DraftSuffix;
        long bytes;

        // The folder may be on the node's disk.
        using var disk = DiskAccount.Open(Name, "the backups", NodeRuntime.Machine);
        try
        {
            disk.Require(archive.Bytes);
            var file = new CountedFile(draft);
            await using (file)
            {
                await EncryptedFile.WriteAsync(file, keys, stream => archive.WriteToAsync(stream, cancellationToken), cancellationToken);
                FileSync.Sync(file);
                bytes = file.Length;
            }

            FileRemoval.Replace(draft, target);
            FolderSync.Flush(Name);
        }
        catch
        {
            File.Delete(draft);
            throw;
        }

        return (target, bytes);
    }

    public Task DeleteAsync(IEnumerable<BackupName> backups, CancellationToken cancellationToken)
    {
        var drafts = Files()
            .Where(f => f.EndsWith(DraftSuffix, StringComparison.Ordinal) && BackupName.TryParse(f[..^DraftSuffix.Length]) is not null);
        foreach (var name in drafts.Concat(backups.Select(b => b.ToString())).ToList())
        {
            File.Delete(PathOf(name));
        }

        return Task.CompletedTask;
    }

    private IEnumerable<string> Files() => Directory.GetFiles(Name).Select(f => Path.GetFileName(f));

    private string PathOf(string name) => Path.Combine(Name, name);
}
