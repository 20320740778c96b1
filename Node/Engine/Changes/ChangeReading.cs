namespace DistDb.Node.Engine.Changes;

/// <summary>The next changes of a database.</summary>
/// <param name="Pieces">The changes in order, up to the requested size.</param>
/// <param name="GoneUpTo">If some of the requested changes were deleted: the entry from which the rest is complete. Otherwise null.</param>
/// <param name="IsOff">Whether the database keeps no changes, as of the last write.</param>
internal sealed record ChangeReading(IReadOnlyList<ChangeBatch> Pieces, long? GoneUpTo, bool IsOff);
