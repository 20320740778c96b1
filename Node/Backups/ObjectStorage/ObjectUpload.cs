namespace DistDb.Node.Backups.ObjectStorage;

/// <summary>Uploads the data written to this stream as one object, which becomes visible with <see cref="CompleteAsync"/>.</summary>
internal abstract class ObjectUpload : WriteOnlyStream
{
    /// <summary>Makes the object visible, and checks that the store has it unchanged. A damaged object is deleted.</summary>
    /// <returns>The object's size.</returns>
    /// <exception cref="ObjectStoreException">The store failed for too long, rejected the object, or damaged it.</exception>
    public abstract Task<long> CompleteAsync(CancellationToken cancellationToken);
}
