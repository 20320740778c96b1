using System.Security.Cryptography;

namespace DistDb.Node.Backups.ObjectStorage;

/// <summary>Checks what an object store supports, because many are only partly compatible with Amazon S3.</summary>
/// <param name="HasConditionalWrites">Whether a write can be limited to objects that have not changed (<c>If-Match</c> and
/// <c>If-None-Match</c>), which is required for locks.</param>
internal sealed record StoreFeatures(bool HasConditionalWrites)
{
    /// <summary>
    /// Sends each kind of request that backups and restores need, with a small object. Otherwise a missing feature or permission would show
    /// only when a database has grown, or on the day of a disaster.
    /// </summary>
    /// <exception cref="ObjectStoreException">The store failed, denied access, or does not return objects unchanged.</exception>
    public static async Task<StoreFeatures> CheckAsync(ObjectStore store, CancellationToken cancellationToken)
    {
        var name = $".distdb-check-{Guid.NewGuid():n}";
        var content = RandomNumberGenerator.GetBytes(4096);
        await store.WriteAsync(name, content, cancellationToken);
        try
        {
            return await TryRequestsAsync(store, name, content, cancellationToken);
        }
        finally
        {
            // Also after a failure, because the node then repeats the check for as long as it runs.
            await ExplainAsync(
                store.DeleteAsync(name, cancellationToken),
                "The credentials can write objects, but cannot delete them, so old backups could never expire. Add the permission "
                    + "s3:DeleteObject"
            );
        }
    }

    /// <param name="name">An object that exists with this content.</param>
    private static async Task<StoreFeatures> TryRequestsAsync(
        ObjectStore store,
        string name,
        byte[] content,
        CancellationToken cancellationToken
    )
    {
        RequireUnchanged((await store.ReadAsync(name, cancellationToken))?.Content);
        var hasConditions = !await OverwritesAsync(null) && !await OverwritesAsync("\"0\"");
        await ExplainAsync(
            store.ListAsync(name, cancellationToken),
            "The credentials cannot list the objects, so a restore could not find the backups. Add the permission s3:ListBucket"
        );
        await ExplainAsync(
            store.CheckUploadInPartsAsync(name, content, cancellationToken),
            "The node cannot upload an object in parts, as it must for a large database. Use a store and credentials that allow "
                + "multipart uploads"
        );

        // A restore downloads in another way than small objects are read, so that it can continue after an interruption.
        using var downloaded = new MemoryStream();
        if (await store.FindAsync(name, cancellationToken) is { } found && found.Bytes == content.Length)
        {
            await ExplainAsync(
                new ObjectDownload(store, name, found).CopyToAsync(downloaded, onProgress: null, cancellationToken),
                "The node cannot download a range of an object, as a restore must. Use another store, or a newer version"
            );
        }

        RequireUnchanged(downloaded.ToArray());
        return new(hasConditions);

        void RequireUnchanged(byte[]? read)
        {
            if (!read.AsSpan().SequenceEqual(content))
            {
                throw new ObjectStoreException(
                    $"{store.Location}: the store does not return objects as they were written, so it cannot be used. Use another store, "
                        + "or a newer version"
                );
            }
        }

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

    /// <summary>Adds the consequence and the remedy to a permanent failure of a request.</summary>
    private static async Task ExplainAsync(Task request, string explanation)
    {
        try
        {
            await request;
        }
        catch (ObjectStoreException e) when (!e.IsTransient)
        {
            throw new ObjectStoreException($"{e.Message.TrimEnd('.')}. {explanation}", inner: e);
        }
    }
}
