namespace DistDb.Node.Backups.ObjectStorage;

/// <summary>An object store rejected a request, cannot be reached, or returned damaged data.</summary>
/// <param name="message">The location and the reason, for the operator.</param>
/// <param name="isTransient">Whether the same request may succeed later.</param>
internal sealed class ObjectStoreException(string message, bool isTransient = false, Exception? inner = null) : IOException(message, inner)
{
    /// <summary>Whether the same request may succeed later.</summary>
    public bool IsTransient { get; } = isTransient;

    /// <summary>Whether the store has refused the credentials, or their permissions do not include the request.</summary>
    public bool IsDenial { get; init; }

    /// <summary>Whether the store has sent a whole object, but its content does not match the store's own checksum.</summary>
    public bool IsDamage { get; init; }
}
