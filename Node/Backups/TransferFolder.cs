using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Storage;

namespace DistDb.Node.Backups;

/// <summary>The directory for files in transfer, and the errors of its disk. Thread safe.</summary>
internal sealed partial class TransferFolder(NodeFolder folder, ILogger logger)
{
    /// <summary>The directory. It is emptied when the node starts.</summary>
    public string Path => folder.TransferPath;

    /// <summary>
    /// Logs that a file in transfer could not be read or written, and returns the error for its client. That error omits the exception's
    /// message, which contains paths of this node.
    /// </summary>
    public Failure ReportFailure(Exception exception)
    {
        LogCopyFailed(exception.Message);
        if (exception is StorageFailedException { IsOfChecksum: true } damage)
        {
            return damage.ToDamageFailure() with { Code = FailureCode.Repairing };
        }

        return DiskFullException.Find(exception) is { } full
            ? SqliteErrors.DiskFull(full)
            : new(
                FailureCode.Overloaded,
                exception is StorageFailedException { SqliteCode: SqliteErrors.Interrupt }
                    ? "A database was dropped, replaced or closed while this node copied it, or the disk has filled up. Nothing was "
                        + "changed; try again."
                    : "This node could not write a copy to its disk; see the node's log. Nothing was changed; use another node."
            );
    }

    [LoggerMessage(EventId = 804, Level = LogLevel.Warning, Message = "A backup or restore was cancelled: {Problem}")]
    private partial void LogCopyFailed(string problem);
}
