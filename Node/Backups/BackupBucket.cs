using System.Text;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Backups.ObjectStorage;

namespace DistDb.Node.Backups;

/// <summary>A directory in an object store for scheduled backups. Other objects in it are ignored.</summary>
/// <param name="node">The name of this node, without a space.</param>
/// <param name="open">Opens the directory; called when it is first used.</param>
/// <param name="keys">The keys that encrypt the backups; null for none.</param>
internal sealed class BackupBucket(ObjectLocation location, string node, Func<ObjectStore> open, BackupKeys? keys = null)
    : IBackupTarget,
        IDisposable
{
    private const string LockName = ".distdb-backup.lock";
    private const string OwnerName = ".distdb-backup.owner";

    /// <summary>Unfinished uploads are deleted after this time. Others may still be in progress on another node.</summary>
    private static readonly TimeSpan _uploadAgeMax = TimeSpan.FromDays(1);

    /// <summary>How long an upload waits for the store. Later, a new backup is better than an old one.</summary>
    private static readonly TimeSpan _outageMax = TimeSpan.FromMinutes(10);

    private ObjectStore? _store;
    private object? _opening;
    private StoreFeatures? _features;
    private ObjectLock? _lock;

    public string Name => location.ToString();

    private ObjectStore Store => LazyInitializer.EnsureInitialized(ref _store, ref _opening, open);

    /// <summary>Checks once that the store can be used.</summary>
    public async Task PrepareAsync(CancellationToken cancellationToken)
    {
        _features ??= await StoreFeatures.CheckAsync(Store, cancellationToken);
        if (!_features.HasConditionalWrites)
        {
            await RequireOwnerAsync(cancellationToken);
        }
    }

    public async Task<IReadOnlyList<BackupName>> ListAsync(CancellationToken cancellationToken) =>
        BackupName.Find(await Store.ListAsync(BackupName.Start, cancellationToken));

    public async Task<IAsyncDisposable?> TryEnterAsync(CancellationToken cancellationToken)
    {
        await PrepareAsync(cancellationToken);
        if (!_features!.HasConditionalWrites)
        {
            return new SoleOwner();
        }

        _lock ??= new(Store, LockName, node);
        return await _lock.TryEnterAsync(cancellationToken);
    }

    public async Task<Dictionary<string, long?>> ListObjectsAsync(CancellationToken cancellationToken) =>
        (await Store.ListWithSizesAsync(BackupObject.Folder, cancellationToken)).DistinctBy(found => found.Name).ToDictionary();

    public async Task<long> WriteAsync(string name, long bytes, Func<Stream, Task> write, CancellationToken cancellationToken)
    {
        await using var upload = Store.BeginUpload(name, bytes, _outageMax);
        await EncryptedFile.WriteAsync(upload, keys, write, cancellationToken);
        return await upload.CompleteAsync(cancellationToken);
    }

    public async Task<string?> FetchAsync(string name, string download, CancellationToken cancellationToken)
    {
        try
        {
            return await ObjectDownload.TrySaveAsync(Store, name, download, onProgress: null, cancellationToken) ? download : null;
        }
        catch (ObjectStoreException e) when (e.IsDamage)
        {
            throw new InvalidDataException("Its checksum is wrong in the store.", e);
        }
    }

    public async Task DeleteAsync(IEnumerable<string> names, CancellationToken cancellationToken)
    {
        await Parallel.ForEachAsync(names, BackupObject.Transfers(cancellationToken), (name, token) => new(Store.DeleteAsync(name, token)));
        await Store.AbortUploadsAsync(BackupName.Start, _uploadAgeMax, cancellationToken);
        await Store.AbortUploadsAsync(BackupObject.Folder + BackupName.Start, _uploadAgeMax, cancellationToken);
    }

    public void Dispose() => _store?.Dispose();

    /// <summary>Without conditional writes, there is no lock, so the first node that uses the directory remains the only one.</summary>
    private async Task RequireOwnerAsync(CancellationToken cancellationToken)
    {
        var owner = await Store.ReadAsync(OwnerName, cancellationToken);
        if (owner is null)
        {
            await Store.WriteAsync(OwnerName, Encoding.UTF8.GetBytes(node), cancellationToken);
            owner = await Store.ReadAsync(OwnerName, cancellationToken);
        }

        var name = Encoding.UTF8.GetString(owner?.Content ?? []);
        if (name != node)
        {
            throw new ObjectStoreException(
                $"{location}: the store does not support conditional writes (If-Match, If-None-Match), so nodes cannot share this "
                    + $"location, and {name} already uses it. Use --backup-to on one node only, or give each node its own prefix. "
                    + $"If {name} no longer "
                    + $"makes backups, delete {location.Describe(OwnerName)}"
            );
        }
    }

    /// <summary>The lock of the only node that uses the directory.</summary>
    private sealed class SoleOwner : IAsyncDisposable
    {
        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
