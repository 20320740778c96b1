using DistDb.Node.Api.Status;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Database;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Offline;
using DistDb.Node.Storage;

namespace DistDb.Node.Host;

/// <summary>Locks this node's directory, opens the account of its disk, and repairs the directory if files are deleted.</summary>
internal sealed partial class NodeFiles : IDisposable
{
    private readonly NodeFolder _folder;
    private readonly ILogger _logger;
    private NodeLock _lock;
    private Task _restoring = Task.CompletedTask;

    /// <summary>Locks the directory, and deletes leftover snapshots and transfers.</summary>
    /// <exception cref="NodeLockedException">Another process uses the directory.</exception>
    public NodeFiles(NodeFolder folder, NodeRuntime runtime, ILogger logger)
    {
        _folder = folder;
        _logger = logger;
        _lock = NodeLock.Acquire(folder.Path);
        FileRemoval.DeleteFolderIfExists(folder.TransferPath);
        Disk = DiskAccount.Open(folder.Path, $"node {folder.Node}", runtime);
        Disk.KeepBallast();
    }

    /// <summary>The account of the directory's disk.</summary>
    public DiskAccount Disk { get; }

    public StorageView Measure(RaftStorage log, DatabaseSet databases)
    {
        var wals = databases.WalByteCounts;
        return new(log.EntryBytes, SizeOf(_folder.RaftLogPath), wals.Sum(), wals.DefaultIfEmpty().Max(), databases.OpenCount);
    }

    /// <summary>
    /// Repairs the directory if files were deleted. They may disappear one by one and in any order, so each is checked every time. The log
    /// is written again from the open file, and the outbox from memory. Missing databases are noticed by the next write, and copied from
    /// another node.
    /// </summary>
    /// <exception cref="NodeLockedException">Another process has locked the directory since.</exception>
    public void Sweep(RaftStorage log, RaftLoop raft, Outbox outbox)
    {
        try
        {
            _folder.Create();
            if (!_lock.IsInPlace)
            {
                var deleted = _lock;
                _lock = NodeLock.Acquire(_folder.Path);
                deleted.Dispose();
            }
        }
        catch (DirectoryNotFoundException)
        {
            // The directory is being deleted at this moment. The next sweep creates it again.
            return;
        }

        if (_restoring.IsCompleted && log.IsFileDeleted)
        {
            LogFolderDeleted(_folder.RaftLogPath);
            _restoring = raft.RestoreFileAsync();
        }
        else if (_restoring.IsCompleted && outbox.IsFileDeleted)
        {
            // The outbox remembers a failure, and stops the node.
            LogFolderDeleted(_folder.OutboxPath);
            _restoring = Disk.Runtime.Run(outbox.RestoreFile).LogFailureAsync(_logger, "Writing the outbox again");
        }
    }

    public void Dispose()
    {
        Disk.Dispose();
        _lock.Dispose();
    }

    private static long SizeOf(string path) => new FileInfo(path) is { Exists: true } file ? file.Length : 0;

    [LoggerMessage(
        EventId = 417,
        Level = LogLevel.Error,
        Message = "{Path} was deleted while this node was running. It will be recreated."
    )]
    private partial void LogFolderDeleted(string path);
}
