using System.Data.Common;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Cluster;

/// <summary>
/// Limits the damage from a bug in DistDb, so that only one statement fails or one database stops instead of the whole node
/// (docs/design/integrity.md). Thread safe.
/// </summary>
internal sealed partial class InternalErrors(DatabaseSet databases, ILogger logger)
{
    /// <summary>The error for the client whose statement has hit a bug before its proposal.</summary>
    public static Failure Failure { get; } =
        new(
            FailureCode.Internal,
            "A bug in DistDb caused this statement to fail. The statement and its transaction were rolled back. Do not send it again "
                + "unchanged; please report it with event 444 from the leader's log."
        );

    /// <summary>
    /// Whether an exception is a bug that a node can survive. After an error of the disk or the log, or a broken invariant, the node
    /// cannot know what it has stored, and must stop. Damaged files have their own repair.
    /// </summary>
    public static bool IsBug(Exception error) =>
        error switch
        {
            StorageFailedException storage => storage.IsInternalError,
            IOException or UnauthorizedAccessException or DbException or DatabaseTamperedException => false,
            RaftStorageException or InvalidDataException or InvariantViolationException => false,
            _ => error.InnerException is not { } cause || IsBug(cause),
        };

    /// <summary>Discards a connection that a bug or damaged page left in an unknown state, and logs a bug. Needs the lane.</summary>
    public void Contain(string database, Exception error)
    {
        if (IsBug(error))
        {
            Log(database, error);
        }

        databases.Abandon(database);
    }

    /// <inheritdoc cref="DatabaseSet.SurvivesInMain"/>
    public bool SurvivesInMain(Exception error)
    {
        if (!IsBug(error))
        {
            return false;
        }

        Log(DatabaseName.Main.Value, error);
        return true;
    }

    /// <summary>Logs a bug after which the database is already closed.</summary>
    [LoggerMessage(
        EventId = 444,
        Level = LogLevel.Error,
        Message = "Internal error in the database \"{Database}\". Its uncommitted changes were rolled back; the node continues. "
            + "This is a bug in DistDb; please report it."
    )]
    public partial void Log(string database, Exception error);
}
