namespace DistDb.Node.Api.Status;

/// <summary>The size of a node's files in bytes.</summary>
/// <param name="LogEntryBytes">Data of all entries in the log.</param>
internal readonly record struct StorageView(long LogEntryBytes, long LogFileBytes, long WalBytes, long LargestWalBytes, int OpenDatabases);
