using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Storage;

/// <summary>
/// The paths of a node's files: <c>&lt;data&gt;/node-&lt;id&gt;/</c> with <c>raft.db</c>, <c>databases/&lt;name&gt;.db</c>,
/// <c>snapshots/</c>, <c>node.lock</c>, and, while the node is stopped, <c>files-at-rest</c>.
/// </summary>
internal sealed class NodeFolder
{
    private const string RaftLogName = "raft.db";

    /// <summary>Creates the directory if it does not exist.</summary>
    /// <exception cref="IOException">The directory cannot be created.</exception>
    /// <exception cref="UnauthorizedAccessException">The directory cannot be created.</exception>
    public NodeFolder(string dataFolder, NodeId node)
    {
        Node = node;
        Path = PathOf(dataFolder, node);
        Create();
    }

    /// <summary>Creates missing directories, including those that were deleted while the node was running.</summary>
    /// <exception cref="IOException">A directory cannot be created.</exception>
    /// <exception cref="UnauthorizedAccessException">A directory cannot be created.</exception>
    public void Create()
    {
        // Other users cannot open any of the files, whatever permissions these have.
        PrivateFiles.CreateFolder(Path);
        Directory.CreateDirectory(DatabasesPath);
        Directory.CreateDirectory(SnapshotPath);
    }

    /// <summary>The path of a node's directory, which may not exist.</summary>
    public static string PathOf(string dataFolder, NodeId node) =>
        System.IO.Path.Combine(System.IO.Path.GetFullPath(dataFolder), $"node-{node}");

    /// <summary>Whether a node has a log. Does not create its directory.</summary>
    public static bool HasLog(string dataFolder, NodeId node) => File.Exists(System.IO.Path.Combine(PathOf(dataFolder, node), RaftLogName));

    public NodeId Node { get; }

    public string Path { get; }

    public string RaftLogPath => System.IO.Path.Combine(Path, RaftLogName);

    /// <summary>The offline writes that are not committed yet. Repairs and <c>--rebuild</c> leave it in place.</summary>
    public string OutboxPath => System.IO.Path.Combine(Path, "outbox.db");

    /// <summary>Names the location of the scheduled backups, once it has had one.</summary>
    public string UsedBackupsPath => System.IO.Path.Combine(Path, "used-backups");

    /// <summary>Names the directory of the log archive, once it has had a file.</summary>
    public string UsedArchivePath => System.IO.Path.Combine(Path, "used-archive");

    /// <summary>Snapshots that are being sent or received.</summary>
    public string SnapshotPath => System.IO.Path.Combine(Path, "snapshots");

    /// <summary>
    /// Backups that are being sent, received files that will become databases, and tentative copies. Files of an earlier process are
    /// useless. Created on demand.
    /// </summary>
    public string TransferPath => System.IO.Path.Combine(Path, "transfers");

    /// <summary>Files that must no longer be used, kept for analysis. Created on demand.</summary>
    public string QuarantinePath => System.IO.Path.Combine(Path, "quarantine");

    /// <summary>The databases, each in a file with its name.</summary>
    public string DatabasesPath => System.IO.Path.Combine(Path, "databases");

    /// <summary>The file of a database. The name must be valid.</summary>
    public string DatabasePath(string database) => System.IO.Path.Combine(DatabasesPath, database + ".db");
}
