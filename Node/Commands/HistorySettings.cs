namespace DistDb.Node.Commands;

/// <summary>
/// The query history's settings for a batch. The leader's settings are recorded in the log, so that the history is the same on every node.
/// </summary>
/// <param name="RowsMax">Maximum number of rows; the oldest are deleted first.</param>
/// <param name="AgeMaxMs">Maximum age of a row, in milliseconds of the log's time; older rows are deleted.</param>
/// <param name="Addresses">The base URLs, if the leader knew them, of the nodes that received the batch's writes from clients.</param>
internal sealed record HistorySettings(long RowsMax, long AgeMaxMs, IReadOnlyDictionary<int, string> Addresses);
