namespace DistDb.Node.Backups;

/// <summary>A scheduled backup must start again, because the node's disk had no room for the copy of a database.</summary>
/// <param name="database">That database.</param>
/// <param name="message">The disk's refusal, as sentences.</param>
internal sealed class BackupPostponedException(string database, string message) : IOException(message)
{
    /// <summary>The database that could not be copied.</summary>
    public string Database { get; } = database;
}
