using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Maintenance;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Transfers;

/// <summary>Copies whole databases: backups of this node's copy, and files that become databases on all nodes. Thread safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle.")]
internal sealed partial class DatabaseTransfers(
    NodeFolder folder,
    TimeSpan requestTimeout,
    TimeSpan resendInterval,
    DatabaseSet databases,
    ContentPinner pinner,
    PendingWrites pending,
    WriteWorkers writes,
    ReadBarrier barrier,
    WriteService writer,
    SqliteUpgrade sqlite,
    NodeAvailability availability,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>Pieces of a file that are replicated concurrently.</summary>
    private const int PiecesUnderWay = 4;

    /// <summary>Templates that are copied at the same time; others wait. Each copy needs a core, and room on the disk.</summary>
    private const int CopiesMax = 4;

    private const long StagingSweepMs = 10_000;

    /// <summary>A transfer is cancelled if no piece succeeds for this long.</summary>
    private static readonly TimeSpan _pieceLimit = TimeSpan.FromMinutes(1);

    /// <summary>A node that was restarted during the transfer may have to assemble gigabytes first.</summary>
    private static readonly TimeSpan _loadLimit = TimeSpan.FromMinutes(30);

    /// <summary>The staging databases that are not abandoned.</summary>
    private readonly HashSet<string> _staging = [DatabaseName.RestoreMarker];
    private readonly SemaphoreSlim _copies = new(CopiesMax);

    // The last piece of each staged copy that this node is not making, and when it was first seen. Only the sweep uses this.
    private Dictionary<string, (long Index, long SinceMs)> _otherCopies = [];
    private long _stagingSweptAtMs;
    private Task _stagingSweep = Task.CompletedTask;

    /// <inheritdoc cref="SqliteUpgrade.RefusalToRestore"/>
    public Failure? RefusalToRestore() => sqlite.RefusalToRestore();

    /// <summary>Folder for files in transfer. It is emptied when the node starts.</summary>
    public string Folder => folder.TransferPath;

    /// <summary>Copies databases as of one log entry into separate files. Other requests are not blocked.</summary>
    /// <param name="name">A database, which need not exist; null for all except the query history, which belongs to its cluster.
    /// The folder then also gets the <see cref="TokenFile"/>.</param>
    /// <param name="isStrong">Whether they must have all acknowledged writes, which needs a majority; otherwise this node's.</param>
    /// <param name="cancellationToken">Cancels the operation between two databases.</param>
    /// <returns>The backups, sorted by name; or the reason for the failure.</returns>
    /// <exception cref="StorageFailedException">The disk failed, or is full.</exception>
    /// <exception cref="IOException">The disk failed, or is full.</exception>
    public async Task<(IReadOnlyList<BackupDescription> Databases, Failure? Failure)> BackUpAsync(
        string? name,
        bool isStrong,
        string folder,
        CancellationToken cancellationToken
    )
    {
        if (availability.Refusal(name) is { } refusal)
        {
            return ([], refusal);
        }

        if (await barrier.WaitAsync(name, new(isStrong), runtime.Time.DeadlineAfter(requestTimeout), cancellationToken) is { } behind)
        {
            return ([], behind with { Detail = $"No backup was made, because it could lack acknowledged writes. {behind.Detail}" });
        }

        if (writes.Authority.CheckMove(name) is { } moved)
        {
            return ([], moved);
        }

        return await runtime.Run(
            async () =>
            {
                try
                {
                    return await BackUpAsync(name, folder, cancellationToken);
                }
                catch (DatabaseTamperedException)
                {
                    // The next write finds the damage too, and starts the repair.
                    return ([], availability.Unavailable(name));
                }
            },
            cancellationToken
        );
    }

    /// <summary>
    /// Makes a SQLite file the content of a database on every node. The file is replicated in pieces first, while other requests continue;
    /// then all readers see the new content at once. Only the master can do this.
    /// </summary>
    /// <param name="path">A file that <see cref="ImportedFile.Prepare"/> has accepted. It is consumed as it is sent.</param>
    /// <param name="name">The database; created if it does not exist.</param>
    /// <param name="replaces">Whether existing content is replaced.</param>
    /// <param name="foreignKeys">Whether a new database enforces foreign keys.</param>
    /// <param name="caller">The client that sent the file. The leader checks it for each piece.</param>
    /// <param name="asOf">See <see cref="WriteCommand.AsOf"/>.</param>
    /// <param name="cancellationToken">Cancels the transfer. Once all pieces are replicated, the file may be loaded anyway.</param>
    public async Task<WriteResult> LoadAsync(
        string path,
        string name,
        bool replaces,
        bool foreignKeys,
        Caller caller,
        long? asOf,
        CancellationToken cancellationToken
    )
    {
        if (availability.Refusal(DatabaseName.Cluster) is { } refusal)
        {
            return new WriteResult.NotDone(refusal);
        }

        var command = new WriteCommand { Caller = caller, AsOf = asOf };
        return await LoadAsync(path, LoadOf(name, replaces, foreignKeys), command, cancellationToken, cancellationToken);
    }

    /// <summary>
    /// Creates a database with the content that its template has now, by a backup and a restore. The template stays in use meanwhile. The
    /// new database appears with all its content, or not at all.
    /// </summary>
    /// <param name="copy">The two databases.</param>
    /// <param name="command">Has the caller and its idempotency key.</param>
    /// <param name="timeout">The time in which the copy must be replicated. Loading it then takes only a moment.</param>
    /// <param name="cancellationToken">Cancels the copy. Once it is replicated, it may be loaded anyway.</param>
    public async Task<WriteResult> CopyAsync(
        CopyDatabaseOperation copy,
        WriteCommand command,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        var deadline = runtime.Time.DeadlineAfter(timeout);
        if ((availability.Refusal(DatabaseName.Cluster) ?? await CatchUpAsync()) is { } refusal)
        {
            return new WriteResult.NotDone(refusal);
        }

        // If the database exists, no file is needed. But only the leader knows whether an earlier attempt with this id has created it.
        var load = LoadOf(copy.Name, replaces: false, foreignKeys: true, copy.Template);
        var result = databases.Names.Contains(copy.Name) ? null : await CopyAsync(load, command, deadline, cancellationToken);
        if (result is WriteResult.NotDone { Failure.Code: FailureCode.Conflict })
        {
            // The copy may have been interrupted before the leader saw its id, while another attempt with this id has succeeded.
            _ = await CatchUpAsync();
            result = databases.Names.Contains(copy.Name) ? null : result;
        }

        result ??= await writer.WriteAsync(command with { Operation = load }, deadline.Remaining, memory: null, cancellationToken);
        if (result is WriteResult.Done { IsDuplicate: true })
        {
            // Another request was faster. Its client must find the database on this node too.
            _ = await CatchUpAsync();
        }

        var exists = databases.Names.Contains(copy.Name);
        return result is not WriteResult.NotDone { Failure.Code: FailureCode.Conflict } ? result
            : exists && copy.IfNotExists ? new WriteResult.Done(new(databases.PositionOf(DatabaseName.Cluster)), [])
            : exists || writes.Applied.Rules.Moves.ContainsKey(copy.Name) ? result
            // Clients take a conflict to mean that the name is taken.
            : new WriteResult.NotDone(
                new(
                    FailureCode.Overloaded,
                    $"The copy of \"{copy.Template}\" was interrupted, for example by a change of the master. "
                        + "Nothing was changed; try again."
                )
            );

        Task<Failure?> CatchUpAsync() => barrier.CatchUpAsync(DatabaseName.Cluster, deadline, cancellationToken);
    }

    /// <summary>Like a restore, but for a new database that moves here from another cluster.</summary>
    public async Task<WriteResult> LoadArrivalAsync(
        string path,
        string name,
        bool foreignKeys,
        Arrival arrival,
        Caller caller,
        CancellationToken cancellationToken
    ) =>
        availability.Refusal(DatabaseName.Cluster) is { } refusal
            ? new WriteResult.NotDone(refusal)
            : await LoadAsync(
                path,
                LoadOf(name, replaces: false, foreignKeys) with
                {
                    Arrival = arrival,
                },
                new() { Caller = caller },
                cancellationToken,
                cancellationToken
            );

    /// <summary>
    /// Makes files the only databases of a cluster that starts from a backup, and opens the cluster to clients. The files are consumed;
    /// after a failure, repeat it with new ones. The leader rejects every step once the cluster is open. Only the master can do this.
    /// </summary>
    /// <param name="backups">The databases, including <c>main</c>.</param>
    /// <param name="folder">The folder with their files, which <see cref="ImportedFile.Prepare"/> has accepted.</param>
    /// <param name="tokens">The tokens to add to those that the cluster has.</param>
    /// <returns>The reason for the failure, or null.</returns>
    public async Task<Failure?> LoadClusterAsync(
        IReadOnlyList<BackupDescription> backups,
        string folder,
        TokenSet tokens,
        CancellationToken cancellationToken
    )
    {
        var step = new WriteCommand { Database = DatabaseName.RestoreMarker };

        // An earlier attempt may have used another backup.
        foreach (var name in databases.Names.Where(n => DatabaseName.TryParse(n, out var parsed) && parsed.RefusalToDrop() is null))
        {
            if (await DropAsync(new(name, IfExists: true)) is { } failure)
            {
                return failure;
            }
        }

        foreach (var backup in backups)
        {
            var path = DatabaseFile.PathIn(folder, backup.Database);
            var load = LoadOf(backup.Database, replaces: true, backup.ForeignKeys);
            var result = await LoadAsync(path, load, step, cancellationToken, cancellationToken);
            if (result is WriteResult.NotDone { Failure: var failure })
            {
                return failure;
            }
        }

        return await DropAsync(
            new(DatabaseName.RestoreMarker, IfExists: true) { RestoredTokens = [.. tokens.All.Select(t => t.ToArriving())] }
        );

        Task<Failure?> DropAsync(DropDatabaseOperation drop) => PersistAsync(step with { Operation = drop }, cancellationToken);
    }

    /// <summary>The operation for a file that is not staged yet.</summary>
    private LoadDatabaseOperation LoadOf(string name, bool replaces, bool foreignKeys, string? template = null) =>
        new(name, DatabaseName.StagingOf(runtime.NewGuid(), isCopy: template is not null), ByteCount: 0, replaces, foreignKeys)
        {
            Template = template,
        };

    private async Task<WriteResult> CopyAsync(
        LoadDatabaseOperation load,
        WriteCommand command,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        var (template, own) = (load.Template!, Path.Combine(Folder, load.Staging));
        if (!await runtime.EnterAsync(_copies, deadline.Remaining, cancellationToken))
        {
            return new WriteResult.NotDone(
                new(
                    FailureCode.Overloaded,
                    $"This node was copying {CopiesMax} other templates until the time limit. Nothing was done; try again in a moment."
                )
            );
        }

        using var inTime = deadline.CancelAfter(cancellationToken);
        try
        {
            Directory.CreateDirectory(own);
            var (made, failure) = await BackUpAsync(template, isStrong: true, own, inTime.Token);
            if (writes.Applied.Rules.Moves.GetValueOrDefault(template) is { State: MoveState.Moved or MoveState.Arriving })
            {
                // Its file here may be outdated. Not FailureCode.Moved: a client would take that for the database of its connection.
                const string Advice = "Nothing was done; copy it in the cluster that serves it.";
                failure = new(FailureCode.NoSuchDatabase, $"The template \"{template}\" has moved away, or has not arrived yet. {Advice}");
            }

            if (failure is not null || made is not [{ ForeignKeys: var foreignKeys }])
            {
                return new WriteResult.NotDone(
                    failure ?? new(FailureCode.NoSuchDatabase, $"The template \"{template}\" does not exist. Nothing was done.")
                );
            }

            // Its warnings are about the template's own content, which the copy keeps.
            var path = DatabaseFile.PathIn(own, template);
            return
                await runtime.Run(() => ImportedFile.Prepare(path, foreignKeys, databases.Extensions, [], inTime.Token), inTime.Token)
                    is { } refusal
                ? new WriteResult.NotDone(refusal)
                : await LoadAsync(path, load with { ForeignKeys = foreignKeys }, command, inTime.Token, cancellationToken);
        }
        catch (OperationCanceledException) when (inTime.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            return new WriteResult.NotDone(
                new(
                    FailureCode.Timeout,
                    $"The template \"{template}\" was not copied within the time limit. Nothing was changed; ask for more time with "
                        + "\"timeout_ms\", or with \"Command Timeout\" in .NET."
                )
            );
        }
        catch (Exception e) when (e is StorageFailedException or IOException)
        {
            return new WriteResult.NotDone(ReportFailure(e));
        }
        finally
        {
            _copies.Release();
            if (Directory.Exists(own))
            {
                FileRemoval.DeleteFolder(own);
            }
        }
    }

    /// <summary>Replicates a file, and loads it with a write that has the other properties of <paramref name="command"/>.</summary>
    /// <param name="beforeLoad">Cancels only the replication, so that nothing is changed.</param>
    /// <param name="cancellationToken">Cancels the wait for the load.</param>
    private async Task<WriteResult> LoadAsync(
        string path,
        LoadDatabaseOperation load,
        WriteCommand command,
        CancellationToken beforeLoad,
        CancellationToken cancellationToken
    )
    {
        var staging = load.Staging;
        lock (_staging)
        {
            _staging.Add(staging);
        }

        var isLoaded = false;
        try
        {
            var length = new FileInfo(path).Length;
            // The cluster cannot change its SQLite version while a file is staged, but may have done so since the file was prepared.
            if ((await StageAsync(path, staging, command.Caller, beforeLoad) ?? sqlite.RefusalToRestore()) is { } failure)
            {
                return new WriteResult.NotDone(failure);
            }

            load = load with { ByteCount = length, IsOfLost = load.Replaces && databases.Missing.Contains(load.Name) };
            var result = await pending
                .SubmitAsync(command with { Operation = load }, runtime.Time.DeadlineAfter(_loadLimit), abandoned: CancellationToken.None)
                .WaitAsync(cancellationToken);
            isLoaded = result is WriteResult.Done { IsDuplicate: false };
            return result;
        }
        finally
        {
            lock (_staging)
            {
                // If the file was not loaded, the next sweep drops it.
                _staging.Remove(staging);
            }

            if (!isLoaded)
            {
                Interlocked.Exchange(ref _stagingSweptAtMs, 0);
            }
        }
    }

    /// <summary>On the master, drops staging databases of cancelled transfers and of earlier masters.</summary>
    public void Sweep(bool isMaster)
    {
        var now = runtime.Time.GetTickMs();
        if (!isMaster || !_stagingSweep.IsCompleted || now - Interlocked.Read(ref _stagingSweptAtMs) < StagingSweepMs)
        {
            return;
        }

        Interlocked.Exchange(ref _stagingSweptAtMs, now);
        List<string> abandoned;
        lock (_staging)
        {
            // Staging databases in use are registered before their name is in the log.
            abandoned = [.. databases.Names.Where(n => DatabaseName.IsStaging(n) && !_staging.Contains(n))];
        }

        // Any node that accepts schema changes may be copying a template. It has given up if no piece has arrived for the time limit.
        _otherCopies = abandoned
            .Where(DatabaseName.IsStagingOfCopy)
            .ToDictionary(
                name => name,
                name =>
                    _otherCopies.TryGetValue(name, out var seen) && seen.Index == databases.PositionOf(name)
                        ? seen
                        : (databases.PositionOf(name), now)
            );
        abandoned.RemoveAll(name => _otherCopies.TryGetValue(name, out var seen) && now - seen.SinceMs <= _pieceLimit.TotalMilliseconds);
        if (abandoned.Count > 0)
        {
            var drops = abandoned.Select(n =>
                writer.SubmitAsync(new DropDatabaseOperation(n, IfExists: true), Caller.Node, CancellationToken.None)
            );
            _stagingSweep = Task.WhenAll(drops).LogFailureAsync(logger, "Dropping abandoned staging databases");
        }
    }

    /// <summary>
    /// Logs that a file in transfer could not be read or written, and returns the error for its client. That lacks the exception's message,
    /// which contains paths of this node.
    /// </summary>
    public Failure ReportFailure(Exception exception)
    {
        LogCopyFailed(exception.Message);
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

    private async Task<(IReadOnlyList<BackupDescription> Databases, Failure? Failure)> BackUpAsync(
        string? name,
        string folder,
        CancellationToken cancellationToken
    )
    {
        List<BackupDescription> made = [];
        databases.RequireRoomToCopy(name, isRewritten: true);

        // The snapshot selects the databases, because an earlier list could lack one that exists at its entry. The tokens must be of the
        // same entry: if a database is dropped and its name reused meanwhile, one tenant's token would open the data of the other.
        WriteRules? rules = null;
        using (var content = await pinner.PinAsync(name, LogIndex.Zero, cancellationToken, atEntry: () => rules = writes.Applied.Rules))
        {
            if (content is null)
            {
                return (
                    [],
                    new(
                        FailureCode.NotReady,
                        "This node is still replaying its log. Nothing was done; try again in a moment, or use another node."
                    )
                );
            }

            content.CopyTo(database => DatabaseFile.PathIn(folder, database) + ".copy", cancellationToken);
            made.AddRange(
                content.Names.Select(database => new BackupDescription(
                    database,
                    content.Index,
                    content.TimeMs,
                    writes.Applied.ClusterId,
                    !content.WithoutForeignKeys.Contains(database),
                    databases.Library.Version
                ))
            );
        }

        foreach (var backup in made)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var path = DatabaseFile.PathIn(folder, backup.Database);
            BackupFile.Write(path + ".copy", path, backup, databases.Extensions);
        }

        if (name is null)
        {
            // A forwarding address is not restored, so the name of a database that has moved away will be free for another tenant.
            var movedAway = rules!.Moves.Keys.Except(made.Select(backup => backup.Database));
            TokenFile.Write(folder, (rules.Tokens ?? TokenSet.Empty).Without([.. movedAway]));
        }

        return (made, null);
    }

    /// <summary>
    /// Moves a file into a staging database, from its end, so that it shrinks while the copies grow. Returns null when it is complete.
    /// </summary>
    private async Task<Failure?> StageAsync(string path, string staging, Caller caller, CancellationToken cancellationToken)
    {
        var command = new WriteCommand { Caller = caller };
        var refusal = await PersistAsync(
            command with
            {
                Operation = new CreateDatabaseOperation(staging, IfNotExists: true),
            },
            cancellationToken
        ) ?? await ExecuteAsync(StagedFile.Create);
        if (refusal is not null)
        {
            return refusal;
        }

        // The file is deleted on every path, so that its remainder cannot be sent as a whole file.
        using var file = new FileStream(
            path,
            FileMode.Open,
            FileAccess.ReadWrite,
            FileShare.None,
            bufferSize: 0,
            FileOptions.DeleteOnClose
        );
        Queue<Task<Failure?>> underWay = [];
        try
        {
            while (file.Length > 0 || underWay.Count > 0)
            {
                if (file.Length > 0 && underWay.Count < PiecesUnderWay)
                {
                    var position = file.Position = (file.Length - 1) / StagedFile.PieceBytes * StagedFile.PieceBytes;
                    var piece = new byte[file.Length - position];
                    await runtime.Run(() => file.ReadExactly(piece), cancellationToken);
                    file.SetLength(position);
                    underWay.Enqueue(ExecuteAsync(StagedFile.Insert(position, piece)));
                }
                else if (await underWay.Dequeue() is { } failure)
                {
                    return failure;
                }
            }

            return null;
        }
        finally
        {
            await Task.WhenAll(underWay).SuppressThrowing();
        }

        Task<Failure?> ExecuteAsync(Statement statement) =>
            PersistAsync(command with { Database = staging, Statements = [statement] }, cancellationToken);
    }

    /// <summary>Retries an idempotent write until it succeeds. Returns null when it has.</summary>
    private async Task<Failure?> PersistAsync(WriteCommand command, CancellationToken cancellationToken)
    {
        var deadline = runtime.Time.DeadlineAfter(_pieceLimit);
        while (true)
        {
            var result = await pending.SubmitAsync(command, deadline, abandoned: CancellationToken.None).WaitAsync(cancellationToken);
            switch (result)
            {
                case WriteResult.Done:
                    return null;
                case WriteResult.NotDone
                {
                    Failure.Code: FailureCode.Overloaded or FailureCode.NoQuorum or FailureCode.OutcomeUnknown or FailureCode.Timeout
                } when !deadline.HasPassed:
                    await Task.Delay(resendInterval, runtime.Time, cancellationToken);
                    break;
                case WriteResult.NotDone { Failure: { Code: FailureCode.NoSuchDatabase or FailureCode.NotMaster } }:
                    return new(
                        FailureCode.Conflict,
                        $"Node {writes.Applied.Rules.Master} became the master during the upload. Nothing was changed; "
                            + "send the file to that node."
                    );
                case WriteResult.NotDone { Failure: { Code: FailureCode.OutcomeUnknown } failure }:
                    // The message is about the file, not the database.
                    return failure with
                    {
                        Code = FailureCode.NoQuorum,
                        Detail =
                            $"The upload failed: {availability.DescribeQuorum()} Nothing was changed; send the file "
                            + "again when a majority of nodes is available.",
                    };
                case WriteResult.NotDone { Failure: var failure }:
                    return failure;
                case var other:
                    throw new System.Diagnostics.UnreachableException(other.GetType().Name);
            }
        }
    }

    [LoggerMessage(EventId = 804, Level = LogLevel.Warning, Message = "A backup or restore was cancelled: {Problem}")]
    private partial void LogCopyFailed(string problem);
}
