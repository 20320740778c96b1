using System.Security.Cryptography;

namespace DistDb.Node.ObjectStorage;

/// <summary>Checks what an object store supports, because many are only partly compatible with Amazon S3.</summary>
/// <param name="HasConditionalWrites">Whether a write can be limited to objects that have not changed (<c>If-Match</c> and
/// <c>If-None-Match</c>), which is required for locks.</param>
internal sealed record StoreFeatures(bool HasConditionalWrites)
{
    /// <summary>Writes an object, reads it, and deletes it.</summary>
    /// <exception cref="ObjectStoreException">The store failed, denied access, or does not return objects unchanged.</exception>
    public static async Task<StoreFeatures> CheckAsync(ObjectStore store, CancellationToken cancellationToken)
    {
        var name = $".distdb-check-{Guid.NewGuid():n}";
        var content = RandomNumberGenerator.GetBytes(4096);
        await store.WriteAsync(name, content, cancellationToken);
        var stored = await store.ReadAsync(name, cancellationToken);
        if (stored is not { } read || !read.Content.AsSpan().SequenceEqual(content))
        {
            throw new ObjectStoreException(
                $"{store.Location}: the store does not return objects as they were written, so it cannot be used. Use another store, or a "
                    + "newer version"
            );
        }

        var hasConditions = !await OverwritesAsync(null) && !await OverwritesAsync("\"0\"");
        try
        {
            await store.DeleteAsync(name, cancellationToken);
        }
        catch (ObjectStoreException e) when (!e.IsTransient)
        {
            throw new ObjectStoreException(
                $"{e.Message.TrimEnd('.')}. The credentials can write objects, but cannot delete them, so old backups could never expire. "
                    + "Add the permission s3:DeleteObject",
                inner: e
            );
        }

        return new(hasConditions);

        // Both conditions are false.
        async Task<bool> OverwritesAsync(string? eTag)
        {
            try
            {
                var other = RandomNumberGenerator.GetBytes(16);
                return await store.TryWriteAsync(name, other, eTag, cancellationToken) is not null;
            }
            catch (ObjectStoreException e) when (!e.IsTransient)
            {
                // The store rejects the header.
                return true;
            }
        }
    }
}
