namespace DistDb.Node.Archive;

/// <summary>
/// A database cannot be restored to a point in time. The message for the operator contains the reason and what to do. Nothing was written.
/// </summary>
internal sealed class PointInTimeException(string message, Exception? inner = null) : Exception(message, inner);
