namespace DistDb.Data.Core;

/// <summary>The environment through which <c>distdb run</c>, or an operator, configures the startup hook.</summary>
internal static class HookVariables
{
    /// <summary>Begins the name of each variable for a file. Its value is a connection string with the keywords below.</summary>
    public const string Replicate = "DISTDB_REPLICATE";

    /// <summary>The keyword for the file's path or name.</summary>
    public const string FileKeyword = "File";

    /// <summary>The optional keyword for the id of the only cluster that may answer at the addresses.</summary>
    public const string ClusterKeyword = "Cluster";

    /// <summary>A file that the hook deletes once it is in effect.</summary>
    public const string Pending = "DISTDB_HOOK_PENDING";
}
