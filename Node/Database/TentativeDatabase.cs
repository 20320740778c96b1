using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Database;

/// <summary>
/// A private copy of a database, on which the writes of this node's outbox are executed (docs/design/feed-outbox-moves.md). It is never
/// synced with the cluster, only deleted. One thread at a time may write; reads and leases are thread safe.
/// </summary>
internal sealed class TentativeDatabase : IDisposable
{
    /// <summary>A commit for each write would take several times as long.</summary>
    private const int WritesPerCommit = 256;

    private readonly ReplicaDatabase _database;
    private int _userCount = 1;

    /// <summary>Opens a copy, and deletes its directory when it is no longer used.</summary>
    /// <param name="path">A page-by-page copy of it, alone in its directory.</param>
    /// <exception cref="StorageFailedException">It cannot be opened.</exception>
    public TentativeDatabase(string name, string path, DatabaseOptions options, bool foreignKeys)
    {
        _database = ReplicaDatabase.Open(name, path, options, foreignKeys);
        CopiedIndex = Writer.AppliedIndex;
    }

    /// <summary>The last log entry that changed the database before it was copied.</summary>
    public long CopiedIndex { get; }

    public string Path => Writer.Path;

    private DatabaseWriter Writer => _database.Writer;

    /// <summary>Executes the waiting writes of the outbox. Omits those that the copy already has, and those that fail.</summary>
    /// <exception cref="StorageFailedException">The storage failed; the copy cannot be used.</exception>
    public void Replay(IEnumerable<(WriteCommand Write, TimeSpan Limit)> writes, CancellationToken cancellationToken)
    {
        foreach (var group in writes.Chunk(WritesPerCommit))
        {
            if (!TryReplay(group, cancellationToken))
            {
                Array.ForEach(group, write => TryReplay([write], cancellationToken));
            }
        }
    }

    /// <summary>Executes a new write. It is committed only if the caller keeps it.</summary>
    /// <param name="write">The write, with the time in its <see cref="WriteCommand.Offline"/>.</param>
    /// <param name="keep">
    /// Called if the write has succeeded. Rowids that are not keys are left out of the results, because they may change.
    /// </param>
    /// <exception cref="StorageFailedException">The storage failed; the copy cannot be used.</exception>
    public WriteOutcome Execute(WriteCommand write, TimeSpan limit, Func<WriteOutcome.Succeeded, bool> keep, CancellationToken interruption)
    {
        Begin(write);
        var outcome = Run(write, ordinal: 0, limit, findsKeys: true, interruption);
        if (outcome is WriteOutcome.Succeeded succeeded && keep(succeeded with { Results = HideRowids(succeeded.Results) }))
        {
            Commit();
        }

        Writer.Rollback();
        return outcome;
    }

    /// <summary>Keeps the copy for a read, even if it is disposed.</summary>
    public DatabaseLease Lease()
    {
        Interlocked.Increment(ref _userCount);
        return new(_database, Dispose);
    }

    /// <summary>Deletes the copy as soon as its leases have ended. Call it only once.</summary>
    public void Dispose()
    {
        if (Interlocked.Decrement(ref _userCount) == 0)
        {
            _database.Dispose();
            DeleteFolderOf(Path);
        }
    }

    /// <summary>Deletes the directory of a closed copy, if it exists.</summary>
    /// <exception cref="IOException">It cannot be deleted.</exception>
    public static void DeleteFolderOf(string path) => FileRemoval.DeleteFolderIfExists(System.IO.Path.GetDirectoryName(path)!);

    private static StatementResult[] HideRowids(IReadOnlyList<StatementResult> results)
    {
        var isHidden = false;
        return [.. results.Select(Hide)];

        StatementResult Hide(StatementResult result)
        {
            isHidden = result.Keys is { } keys ? keys.HasHiddenRowid || (isHidden && keys.Rowid is null) : isHidden;
            return isHidden
                ? result with
                {
                    LastInsertId = 0,
                    Counters = result.Counters is { } counters ? counters with { LastInsertRowid = null } : null,
                }
                : result;
        }
    }

    /// <summary>Returns false if a write has rolled back the others.</summary>
    private bool TryReplay((WriteCommand Write, TimeSpan Limit)[] writes, CancellationToken cancellationToken)
    {
        Begin(writes[0].Write);
        foreach (var (ordinal, (write, limit)) in writes.Index())
        {
            if (
                Run(write, ordinal, limit, findsKeys: false, cancellationToken) is WriteOutcome.Failed
                {
                    Failure: { Code: FailureCode.DiskFull } failure
                }
            )
            {
                // Without this write, the copy would silently lack rows that were confirmed to a client.
                throw new IOException(failure.Detail);
            }

            cancellationToken.ThrowIfCancellationRequested();
            if (Writer.TransactionLost)
            {
                Writer.Rollback();
                return false;
            }
        }

        Commit();
        return true;
    }

    /// <summary>Commits without a check for disk space, because the writes were counted when they were executed.</summary>
    private void Commit()
    {
        using var scope = new DiskScope(DiskUse.Essential);
        Writer.Commit();
    }

    private void Begin(WriteCommand first) => Writer.Begin(new(Writer.AppliedIndex + 1, first.Offline!.TimeMs!.Value, 0));

    private WriteOutcome Run(WriteCommand write, int ordinal, TimeSpan limit, bool findsKeys, CancellationToken interruption)
    {
        var rights = new WriteRights(MayChangeSchema: false, write.Role, DatabaseOptions.RememberedBytesMax)
        {
            IsTentative = true,
            RefusesLocalTime = write.RefusesLocalTime,
            FindsKeys = findsKeys,
            Interruption = interruption,
        };
        return Writer.Execute(write, ordinal, rights, limit);
    }
}
