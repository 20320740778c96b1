using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Runs work that may still be refused, within the free disk space of this node and of a majority (docs/design/resources.md). A commit
/// cannot be refused, because its entry is already in the log, so all the space that the commit needs must be counted here.
/// </summary>
internal sealed class WriteRoom(Connection connection, WriterTransaction transaction, SizeLimit size)
{
    /// <summary>
    /// SQLite keeps up to 8 MiB of changed pages in memory, and each may need twice its size on disk. With four times that much free, the
    /// commit is sure to fit together with the commits of other lanes. With less free space, the pages are written early, which is slower,
    /// but ensures that they are counted.
    /// </summary>
    private const long AmpleBytes = 64 << 20;

    /// <summary>
    /// A <c>DELETE</c> that is longer than this adds significant data to the log itself, and could use up the reserve without deleting a
    /// row.
    /// </summary>
    private const long CleanupBytesMax = 32 << 10;

    /// <summary>
    /// An offline write is stored in the outbox and its write-ahead log, and later needs room in the log in addition to both.
    /// </summary>
    private const int OfflineFactor = 3;

    /// <summary>Executes a new write, or statements of an interactive transaction.</summary>
    /// <param name="rights">Provides the free disk space of the majority.</param>
    /// <param name="run">Executes the write. Returns the bytes that it adds to the log; null if it will not be committed now.</param>
    /// <returns>Why it does not fit, or null. If it does not fit, the whole SQLite transaction was rolled back.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Run(WriteRights rights, Func<long?> run)
    {
        var meter = connection.Meter;

        // Offline writes must leave enough space for the outbox to be submitted, or the node would wait forever.
        using var scope = new DiskScope(rights.IsTentative ? DiskUse.Temporary : DiskUse.Write)
        {
            // The follower needs room for the open transactions of other databases too.
            Limit = () =>
                rights.FollowerRoom?.Invoke() is { } room
                    ? room with
                    {
                        FreeBytes = room.FreeBytes - (connection.Disk.SpentBytes - meter.TransactionBytes),
                    }
                    : null,
            SpentBytes = meter.TransactionBytes,
        };
        try
        {
            if (run() is { } logBytes && !connection.WasRefused)
            {
                scope.Use = scope.Use == DiskUse.Cleanup && logBytes > CleanupBytesMax ? DiskUse.Write : scope.Use;
                logBytes *= rights.IsTentative ? OfflineFactor : 1;
                if (scope.TrySpend(connection.Disk, logBytes, logBytes))
                {
                    Flush();
                    if (!connection.WasRefused && rights.TakeArchiveRoom?.Invoke(logBytes, scope.Use) is { } refusal)
                    {
                        scope.Refuse(refusal);
                    }
                }
            }
        }
        catch (StorageFailedException e) when (connection.WasRefused && (e.IsDiskFull || e.SqliteCode == SqliteErrors.Full))
        {
            // An internal statement was refused, for example the one that stores the write's changes.
        }
        finally
        {
            size.Lift();
        }

        if (!connection.WasRefused)
        {
            return null;
        }

        // SQLite may have rolled back the statement, the transaction or nothing, and an extension may have ignored the error.
        transaction.Rollback();
        var failure = meter.IsTooLarge ? size.Exceeded : SqliteErrors.DiskFull(scope.Refusal!);
        meter.IsTooLarge = false;
        return failure;
    }

    /// <summary>Writes the open transaction's changed pages now, if they may not fit at its commit.</summary>
    /// <exception cref="StorageFailedException">They do not fit, or the storage failed.</exception>
    public void Flush()
    {
        if (DiskScope.Current is var scope && scope.BytesLeft(connection.Disk, scope.Use) < AmpleBytes)
        {
            connection.WriteChangedPages();
        }
    }
}
