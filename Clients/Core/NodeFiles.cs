namespace DistDb.Data.Core;

/// <summary>How DistDb.Sqlite recognizes the files of a node in the same process. Replicating those would be a deadlock.</summary>
internal static class NodeFiles
{
    /// <summary>Begins the name of each VFS with which a node opens its files, unless it opens them as immutable.</summary>
    public const string VfsPrefix = "distdb-";
}
