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

    /// <summary>
    /// A directory in which the hook reports to <c>distdb run</c>. It has a file with the name of each <see cref="Replicate"/> variable,
    /// which the hook deletes when the program opens that variable's SQLite file.
    /// </summary>
    public const string Reports = "DISTDB_HOOK_REPORTS";

    /// <summary>A file in <see cref="Reports"/> that the hook deletes once it is in effect.</summary>
    public const string PendingFile = "pending";

    /// <summary>A file in <see cref="Reports"/> that the hook creates when the program opens a file that is not replicated.</summary>
    public const string LocalFile = "local";
}
