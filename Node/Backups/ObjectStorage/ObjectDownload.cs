using System.Buffers;
using System.IO.Hashing;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Backups.ObjectStorage;

/// <summary>Reads a large object. If the connection fails, the download continues where it ended.</summary>
internal sealed class ObjectDownload(ObjectStore store, string name, ObjectDescription description)
{
    private const int BufferBytes = 128 << 10;

    /// <summary>Failures without any progress in between.</summary>
    private const int FailuresMax = 5;

    /// <summary>Ends the download of an object that keeps changing.</summary>
    private const int AttemptsMax = 4;

    private static readonly TimeSpan _retryInterval = TimeSpan.FromSeconds(1);

    /// <summary>Saves an object to a new file.</summary>
    /// <param name="path">The file, which is deleted after an error.</param>
    /// <param name="onProgress">Called with the bytes received and the total; may be null.</param>
    /// <exception cref="ObjectStoreException">The object does not exist or is damaged, or the store failed repeatedly.</exception>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public static async Task SaveAsync(
        ObjectStore store,
        string name,
        string path,
        Action<long, long?>? onProgress,
        CancellationToken cancellationToken
    )
    {
        if (!await TrySaveAsync(store, name, path, onProgress, cancellationToken))
        {
            throw new ObjectStoreException($"{store.Location.Describe(name)} does not exist");
        }
    }

    /// <summary>Saves an object to a new file. If it is replaced meanwhile, the file gets the new content.</summary>
    /// <returns>False if the object does not exist, or is deleted meanwhile.</returns>
    /// <inheritdoc cref="SaveAsync(ObjectStore, string, string, Action{long, long?}?, CancellationToken)" path="/param"/>
    /// <exception cref="ObjectStoreException">The object is damaged, or the store failed repeatedly.</exception>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public static async Task<bool> TrySaveAsync(
        ObjectStore store,
        string name,
        string path,
        Action<long, long?>? onProgress,
        CancellationToken cancellationToken
    )
    {
        string? suspectETag = null;
        var found = await store.FindAsync(name, cancellationToken);
        for (var attempt = 1; found is not null; attempt++)
        {
            try
            {
                await new ObjectDownload(store, name, found).SaveAsync(path, onProgress, cancellationToken);
                return true;
            }
            catch (ObjectStoreException e) when (e.IsDamage && found.ETag != suspectETag)
            {
                // A wrong checksum means either a bad transfer or a damaged object. Only the latter happens twice with the same content.
                suspectETag = found.ETag;
            }
            catch (ObjectStoreException e) when (!e.IsTransient && attempt < AttemptsMax)
            {
                // Nodes delete expired objects and replace damaged ones at any time. That is no failure of the store.
                var current = await store.FindAsync(name, cancellationToken);
                if (current?.ETag == found.ETag)
                {
                    throw;
                }

                found = current;
            }
        }

        return false;
    }

    /// <summary>Copies the object's content to a stream.</summary>
    /// <returns>The content's CRC32.</returns>
    /// <exception cref="ObjectStoreException">The store failed repeatedly.</exception>
    public async Task<uint> CopyToAsync(Stream target, Action<long, long?>? onProgress, CancellationToken cancellationToken)
    {
        var checksum = new Crc32();
        var buffer = ArrayPool<byte>.Shared.Rent(BufferBytes);
        try
        {
            var (position, failures) = (0L, 0);
            while (position < description.Bytes)
            {
                var before = position;
                try
                {
                    using var content = await store.OpenAsync(name, description.ETag, position, cancellationToken);
                    while (position < description.Bytes)
                    {
                        var count = await ReadAsync(content, buffer, cancellationToken);
                        if (count == 0)
                        {
                            throw new ObjectStoreException($"{store.Location}: the connection was closed", isTransient: true);
                        }

                        checksum.Append(buffer.AsSpan(0, count));
                        await target.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
                        position += count;
                        onProgress?.Invoke(position, description.Bytes);
                    }
                }
                catch (ObjectStoreException e) when (e.IsTransient)
                {
                    failures = position > before ? 1 : failures + 1;
                    if (failures == FailuresMax)
                    {
                        throw;
                    }

                    await Task.Delay(_retryInterval, store.Time, cancellationToken);
                }
            }

            return checksum.GetCurrentHashAsUInt32();
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    private async Task SaveAsync(string path, Action<long, long?>? onProgress, CancellationToken cancellationToken)
    {
        try
        {
            var file = new CountedFile(path, FileMode.CreateNew);
            await using (file)
            {
                var checksum = await CopyToAsync(file, onProgress, cancellationToken);
                if (description.Checksum is { } expected && checksum != expected)
                {
                    throw new ObjectStoreException(
                        $"{store.Location.Describe(name)} was damaged during its transfer or by the store: its checksum is wrong",
                        isTransient: true
                    )
                    {
                        IsDamage = true,
                    };
                }
            }
        }
        catch
        {
            File.Delete(path);
            throw;
        }
    }

    private async Task<int> ReadAsync(Stream content, byte[] buffer, CancellationToken cancellationToken)
    {
        // The client's timeout does not include the content.
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(store.Timeout);
        try
        {
            return await content.ReadAsync(buffer.AsMemory(0, BufferBytes), timeout.Token);
        }
        catch (Exception e) when (store.Translate(e) is { } translated)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw translated;
        }
    }
}
