using DistDb.Node.Backups.ObjectStorage;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// A database cannot be restored to a point in time. The message for the operator contains the reason and what to do. Nothing was written.
/// </summary>
internal sealed class PointInTimeException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>Whether the log's times are wrong, so that the files of another node would not help.</summary>
    public bool IsOfClocks { get; init; }

    /// <summary>Whether the content of a file is the cause, and not a store or disk that may work again later.</summary>
    public bool IsOfFile => InnerException is not (IOException or UnauthorizedAccessException) or ObjectStoreException { IsDamage: true };
}
