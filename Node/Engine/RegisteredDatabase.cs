namespace DistDb.Node.Engine;

/// <summary>An entry in the list of databases.</summary>
/// <param name="IsDropped">Whether it was dropped. After a crash, its file may still exist.</param>
/// <param name="Created">The entry that has created it; 0 if every cluster has it.</param>
internal readonly record struct RegisteredDatabase(string Name, bool IsDropped, bool ForeignKeys, long Created);
