namespace DistDb.Node.Backups.ObjectStorage;

/// <summary>
/// Objects in one directory of an S3 bucket. <see cref="ObjectUpload"/> and <see cref="ObjectDownload"/> transfer large ones. All errors
/// are <see cref="ObjectStoreException"/>s. Thread safe.
/// </summary>
internal abstract class ObjectStore(ObjectLocation location, TimeProvider time) : IDisposable
{
    /// <summary>Null if the program lacks the package. The name must be a constant, so that native builds keep the class.</summary>
    public static IObjectStoreProvider? Provider =>
        Type.GetType("DistDb.S3.S3Provider, DistDb.S3") is { } type ? (IObjectStoreProvider?)Activator.CreateInstance(type) : null;

    /// <summary>The directory.</summary>
    public ObjectLocation Location { get; } = location;

    public TimeProvider Time { get; } = time;

    /// <summary>The longest time for a request, and between two reads of an object's content.</summary>
    public abstract TimeSpan Timeout { get; }

    /// <summary>
    /// Opens a directory with the standard configuration of AWS tools: <c>AWS_ENDPOINT_URL_S3</c>, <c>AWS_REGION</c>, credentials from the
    /// environment, a profile, or the machine's role. Sends no requests.
    /// </summary>
    /// <exception cref="ObjectStoreException">The configuration is incomplete or invalid.</exception>
    public static ObjectStore Open(ObjectLocation location, TimeProvider time) =>
        Provider?.Open(location, time) ?? throw new ObjectStoreException($"{location} cannot be used without the package DistDb.S3");

    public abstract void Dispose();

    /// <summary>Creates the stream for a large object. Sends no requests.</summary>
    /// <param name="bytesExpected">The approximate size of the object, which determines the size of the parts.</param>
    /// <param name="outageMax">How long the store may fail before the upload is given up.</param>
    public abstract ObjectUpload BeginUpload(string name, long bytesExpected, TimeSpan outageMax);

    /// <summary>
    /// Uploads a small object with the requests of a large one. Call it before the first large upload, because it also finds out whether
    /// the store accepts checksums in those requests.
    /// </summary>
    public abstract Task CheckUploadInPartsAsync(string name, byte[] content, CancellationToken cancellationToken);

    /// <summary>The names of all objects in the directory, without those in subdirectories.</summary>
    /// <param name="start">The start of the names to return.</param>
    public async Task<List<string>> ListAsync(string start, CancellationToken cancellationToken) =>
        (await ListWithSizesAsync(start, cancellationToken)).ConvertAll(found => found.Name);

    /// <summary>Like <see cref="ListAsync"/>, with the size of each object; null if the store does not report it.</summary>
    public abstract Task<List<(string Name, long? Bytes)>> ListWithSizesAsync(string start, CancellationToken cancellationToken);

    /// <summary>Describes an object; null if it does not exist.</summary>
    public abstract Task<ObjectDescription?> FindAsync(string name, CancellationToken cancellationToken);

    /// <summary>Reads a small object; null if it does not exist.</summary>
    public abstract Task<(byte[] Content, string ETag)?> ReadAsync(string name, CancellationToken cancellationToken);

    /// <summary>Opens the content of an object from an offset.</summary>
    /// <param name="eTag">Its expected content; an error if it was overwritten.</param>
    /// <param name="offset">The first byte, less than the object's size.</param>
    public abstract Task<Stream> OpenAsync(string name, string eTag, long offset, CancellationToken cancellationToken);

    /// <summary>Writes a small object, and overwrites an existing one.</summary>
    public abstract Task WriteAsync(string name, byte[] content, CancellationToken cancellationToken);

    /// <summary>Writes a small object if it was not changed in the meantime.</summary>
    /// <param name="content">The new content. Must be unique, because the ETag of equal content is the same.</param>
    /// <param name="expected">The ETag of the existing object; null if it must not exist.</param>
    /// <returns>The new ETag; null if the object was changed.</returns>
    public abstract Task<string?> TryWriteAsync(string name, byte[] content, string? expected, CancellationToken cancellationToken);

    /// <summary>Deletes an object, if it exists.</summary>
    public abstract Task DeleteAsync(string name, CancellationToken cancellationToken);

    /// <summary>
    /// Deletes the parts of old unfinished uploads. They are invisible, but the store keeps and charges for them. Does nothing if the store
    /// cannot list them.
    /// </summary>
    /// <param name="start">The start of the objects' names.</param>
    public abstract Task AbortUploadsAsync(string start, TimeSpan age, CancellationToken cancellationToken);

    /// <summary>Translates any exception of the client or its streams. Null if it is already translated.</summary>
    public abstract ObjectStoreException? Translate(Exception error);
}
