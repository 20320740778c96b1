namespace DistDb.Node.Database;

/// <summary>An entry in the list of databases.</summary>
/// <param name="Touched">The last log entry that changed it.</param>
/// <param name="IsDropped">Whether it was dropped. After a crash, its file may still exist.</param>
/// <param name="ForeignKeys">Whether it enforces foreign keys.</param>
internal readonly record struct RegisteredDatabase(string Name, long Touched, bool IsDropped, bool ForeignKeys);
