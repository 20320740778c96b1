using System.Collections.Concurrent;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Tools.Backup;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>What <c>distdb migrate</c> does.</summary>
internal enum MigrationMode
{
    /// <summary>Applies the pending files.</summary>
    Apply,

    /// <summary>Rehearses the pending files.</summary>
    Check,

    /// <summary>Only reads the records and schemas.</summary>
    Status,

    /// <summary>Records files as applied, without executing them.</summary>
    Baseline,
}

/// <summary>
/// One run over all matching databases. It has no lock and no state of its own: the records in each database decide what is applied.
/// </summary>
internal sealed class MigrationRun(MatchingDatabases databases, MigrationFolder folder, MigrationMode mode, TextWriter progress)
{
    /// <summary>How often a file is tried if its transaction is lost, as in an election. More losses in a row are reported.</summary>
    private const int AttemptsMax = 3;

    /// <summary>As many as a run begins at once, at the highest parallelism.</summary>
    private const int ReadAheadCount = 256;

    /// <summary>The time limit for reading records, in seconds. Only a view in their place needs more.</summary>
    private const int ReadTimeoutS = 30;

    private readonly List<DatabaseState> _states = [];

    // One instance of each schema, so that thousands of equal ones need little memory.
    private readonly ConcurrentDictionary<string, DatabaseSchema> _schemas = [];
    private volatile bool _isStopped;

    /// <summary>The number of databases that are processed at the same time.</summary>
    public required int Parallelism { get; init; }

    /// <summary>Whether to migrate the other databases after one has failed.</summary>
    public bool KeepsGoing { get; init; }

    /// <summary>For <see cref="MigrationMode.Baseline"/>, the number of the last file that the databases have; otherwise null.</summary>
    public long? BaselineNumber { get; init; }

    /// <inheritdoc cref="MatchingDatabases.Moved"/>
    public IReadOnlyList<string> Moved => databases.Moved;

    public IReadOnlyList<DatabaseState> States => _states;

    /// <summary>Whether the databases show that an applied file has changed, which stops even a run that keeps going.</summary>
    public bool IsFolderChanged { get; private set; }

    /// <summary>Does the work. Failures of databases are in their <see cref="States"/>.</summary>
    /// <exception cref="ToolException">No database matches.</exception>
    /// <exception cref="NodeFailure">The databases cannot be listed.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        await ProcessAsync([.. (await databases.RequireAsync(cancellation)).Select(database => new DatabaseState(database))], cancellation);
        if (mode == MigrationMode.Apply && !_isStopped)
        {
            // A database that was created meanwhile may be a copy of a template that was not migrated yet.
            var added = (await databases.ListAsync(cancellation)).ExceptBy(_states.Select(state => state.Name), database => database.Name);
            await ProcessAsync([.. added.Select(database => new DatabaseState(database))], cancellation);
        }
    }

    /// <summary>Whether a database was read, has no problem, and lacks a file.</summary>
    public bool IsPending(DatabaseState state) => state is { Error: null, IsDropped: false } && state.AppliedCount < folder.Files.Count;

    private async Task ProcessAsync(List<DatabaseState> states, CancellationToken cancellation)
    {
        // The first databases are read before any write: an earlier run has begun with them, so they show if a file has changed since.
        // Otherwise some would get the changed file, and then no version of it would suit all. The others are read and migrated in one
        // visit, because the nodes cannot keep thousands open in between.
        // A run that keeps going reads all first, because a later mismatch would not stop it.
        _states.AddRange(states);
        var executes = mode is MigrationMode.Apply or MigrationMode.Check;
        var readsAll = !executes || (mode == MigrationMode.Apply && KeepsGoing);
        await ForEachAsync("Reading", readsAll ? states : [.. states.Take(ReadAheadCount)], ReadAsync, cancellation);

        // A tenant may have changed its records. But if several databases contradict a file, and fewer confirm it, the directory has
        // changed. Databases that have not applied the file say nothing about it.
        IsFolderChanged = _states
            .Where(state => state.MismatchPosition is not null)
            .CountBy(state => state.MismatchPosition!.Value)
            .Any(file => file.Value > Math.Max(1, _states.Count(state => (state.MismatchPosition ?? state.AppliedCount) > file.Key)));
        _isStopped |= mode == MigrationMode.Apply && IsFolderChanged;
        if (executes)
        {
            await ForEachAsync(mode == MigrationMode.Check ? "Checking" : "Migrating", states, MigrateAsync, cancellation);
        }
    }

    /// <summary>Works on databases in the order of their names. After a stop, those that have begun are completed.</summary>
    private async Task ForEachAsync(
        string title,
        List<DatabaseState> states,
        Func<DatabaseState, CancellationToken, Task> work,
        CancellationToken cancellation
    )
    {
        var options = new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = cancellation };
        var doneCount = 0;
        await TransferProgress.ShowAsync(
            progress,
            title,
            async report =>
            {
                await Parallel.ForEachAsync(states.TakeWhile(_ => !_isStopped), options, async (state, token) =>
                {
                    await work(state, token);
                    report(Interlocked.Increment(ref doneCount), states.Count);
                });
                return doneCount;
            },
            isBytes: false
        );
    }

    private async Task ReadAsync(DatabaseState state, CancellationToken cancellation)
    {
        try
        {
            await using var connection = databases.Open(state.Name);
            connection.DefaultTimeout = Math.Min(connection.DefaultTimeout, ReadTimeoutS);
            if (BaselineNumber is { } number)
            {
                state.HasSucceeded = await Baseline.RecordAsync(connection, folder, number, cancellation);
            }

            var (applied, schema) = await MigrationTable.ReadAsync(connection, withSchema: mode == MigrationMode.Status, cancellation);
            (state.AppliedCount, state.Version) = (applied.Count, applied.LastOrDefault()?.Name);
            state.Schema = _schemas.GetOrAdd(schema.Digest, schema);
            var history = applied.Count == 0 ? await ForeignHistory.ReadAsync(connection, folder, cancellation) : null;
            if ((history?.Refusal ?? folder.FindMismatch(applied)) is { } mismatch)
            {
                (state.IsMismatch, state.MismatchPosition) = (true, applied.Count > 0 ? folder.CountMatching(applied) : null);
                Fail(state, mismatch);
            }
        }
        catch (InvalidDataException e)
        {
            Fail(state, e.Message);
        }
        catch (DistDbException e)
        {
            state.IsDropped = await databases.IsDroppedAsync(state.Name, e, cancellation);
            if (!state.IsDropped)
            {
                Fail(state, $"Its migrations cannot be {(BaselineNumber is null ? "read" : "recorded")}: {ApiAdvice.ForTools(e)}", e);
            }
        }
    }

    private async Task MigrateAsync(DatabaseState state, CancellationToken cancellation)
    {
        if (state is { AppliedCount: null, Error: null, IsDropped: false })
        {
            await ReadAsync(state, cancellation);
        }

        for (var (failureCount, restartCount) = (0, 0); IsPending(state); )
        {
            var position = state.AppliedCount!.Value;
            try
            {
                var transaction = new MigrationTransaction(databases, state.Database, isRehearsal: mode == MigrationMode.Check);
                var losses = await transaction.RunAsync(folder, position, cancellation);
                if (mode == MigrationMode.Check)
                {
                    (state.Losses, state.HasSucceeded) = (losses, true);
                    return;
                }
                (state.AppliedCount, state.Version, state.HasSucceeded) = (position + 1, folder.Files[position].Record.Name, true);
                failureCount = 0;
            }
            catch (MigrationException e) when (e.Cause is { } cause && MatchingDatabases.AffectsAll(cause))
            {
                Fail(state, e.Message, cause);
            }
            catch (MigrationException e)
            {
                // Another run may have applied the file, or the database was dropped or restored. Then its new state decides.
                await ReadAsync(state, cancellation);
                var mayRepeat = e.Cause?.Code == ErrorCodes.TransactionLost && ++failureCount < AttemptsMax;
                if (state is { IsDropped: false, IsMismatch: false } && state.AppliedCount == position && !mayRepeat)
                {
                    Fail(state, e.Message);
                }
                else if (IsPending(state) && state.AppliedCount < position && ++restartCount > 1)
                {
                    // Otherwise a tenant that keeps deleting its records would keep the run going for ever.
                    Fail(state, "The database lost migration records twice during this run. If it was restored, repeat the command.");
                }
            }
        }
    }

    private void Fail(DatabaseState state, string error, DistDbException? cause = null)
    {
        state.Error = error;
        if ((mode == MigrationMode.Apply && !KeepsGoing) || (cause is not null && MatchingDatabases.AffectsAll(cause)))
        {
            _isStopped = true;
        }
    }
}
