using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Maintenance;
using DistDb.Node.Requests.Writes;

namespace DistDb.Master;

/// <summary>Turns files into databases on all nodes, by way of staging databases (docs/design/backups.md). Thread safe.</summary>
/// <param name="mayBeAtPeer">Whether another node may have a good file of a database.</param>
internal sealed class DatabaseLoader(
    TimeSpan resendInterval,
    DatabaseSet databases,
    PendingWrites pending,
    AppliedState applied,
    WriteService writer,
    SqliteUpgrade sqlite,
    NodeAvailability availability,
    Func<string, bool> mayBeAtPeer,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>Nodes that have just started connect and report a lost database within this time.</summary>
    private static readonly TimeSpan _reportWaitMax = TimeSpan.FromSeconds(2);

    /// <summary>Pieces of a file that are replicated concurrently.</summary>
    private const int PiecesUnderWay = 4;

    private const long StagingSweepMs = 10_000;

    /// <summary>A transfer is cancelled if no piece succeeds for this long.</summary>
    private static readonly TimeSpan _pieceLimit = TimeSpan.FromMinutes(1);

    /// <summary>A node that was restarted during the transfer may have to assemble gigabytes first.</summary>
    private static readonly TimeSpan _loadLimit = TimeSpan.FromMinutes(30);

    /// <summary>The staging databases that are not abandoned.</summary>
    private readonly HashSet<string> _staging = [DatabaseName.RestoreMarker];

    // The last piece of each staged copy that this node is not making, and when it was first seen. Only the sweep uses this.
    private Dictionary<string, (long Index, long SinceMs)> _otherCopies = [];
    private long _stagingSweptAtMs;
    private Task _stagingSweep = Task.CompletedTask;

    /// <inheritdoc cref="SqliteUpgrade.RefusalToRestore"/>
    public Failure? RefusalToRestore() => sqlite.RefusalToRestore();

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
    /// <param name="origin">See <see cref="LoadDatabaseOperation.Origin"/>.</param>
    /// <param name="arrival">For a new database that moves here from another cluster; otherwise null.</param>
    public async Task<WriteResult> LoadAsync(
        string path,
        string name,
        bool replaces,
        bool foreignKeys,
        Caller caller,
        long? asOf,
        CancellationToken cancellationToken,
        DatabaseOrigin? origin = null,
        Arrival? arrival = null
    )
    {
        var load = LoadOf(name, replaces, foreignKeys) with { Origin = origin, Arrival = arrival };
        return availability.Refusal(DatabaseName.Cluster) is { } refusal
            ? new WriteResult.NotDone(refusal)
            : await LoadAsync(path, load, new() { Caller = caller, AsOf = asOf }, cancellationToken, cancellationToken);
    }

    /// <summary>
    /// Makes files the only databases of a cluster that starts from a backup, and opens the cluster to clients. The files are consumed;
    /// after a failure, repeat it with new ones. The leader rejects every step once the cluster is open. Only the master can do this.
    /// </summary>
    /// <param name="backups">The databases, including <c>main</c>.</param>
    /// <param name="folder">The directory with their files, which <see cref="ImportedFile.Prepare"/> has accepted.</param>
    /// <param name="tokens">The tokens to add to those that the cluster has.</param>
    /// <param name="timeline">Records where the data comes from.</param>
    /// <returns>The reason for the failure, or null.</returns>
    public async Task<Failure?> LoadClusterAsync(
        IReadOnlyList<BackupDescription> backups,
        string folder,
        TokenSet tokens,
        SetTimelineOperation timeline,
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
            var load = LoadOf(backup.Database, replaces: true, backup.ForeignKeys) with { Origin = backup.Origin };
            var result = await LoadAsync(path, load, step, cancellationToken, cancellationToken);
            if (result is WriteResult.NotDone { Failure: var failure })
            {
                return failure;
            }
        }

        if (await PersistAsync(step with { Operation = timeline }, cancellationToken) is { } unrecorded)
        {
            return unrecorded;
        }

        return await DropAsync(
            new(DatabaseName.RestoreMarker, IfExists: true) { RestoredTokens = [.. tokens.All.Select(t => t.ToArriving())] }
        );

        Task<Failure?> DropAsync(DropDatabaseOperation drop) => PersistAsync(step with { Operation = drop }, cancellationToken);
    }

    /// <summary>The operation for a file that is not staged yet.</summary>
    public LoadDatabaseOperation LoadOf(string name, bool replaces, bool foreignKeys, string? template = null) =>
        new(name, DatabaseName.StagingOf(runtime.NewGuid(), isCopy: template is not null), ByteCount: 0, replaces, foreignKeys)
        {
            Template = template,
        };

    /// <summary>Replicates a file, and loads it with a write that has the other properties of <paramref name="command"/>.</summary>
    /// <param name="beforeLoad">Cancels only the replication, so that nothing is changed.</param>
    /// <param name="cancellationToken">Cancels the wait for the load.</param>
    public async Task<WriteResult> LoadAsync(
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
            // A copy of a template is a new database, whose clients may choose the same keys for their own writes.
            if (load.Template is not null || (load.Arrival is null && applied.Rules.Protocol < ProtocolVersion.RestoredKeys))
            {
                await runtime.Run(() => KeyTable.Drop(path), beforeLoad);
            }

            var length = new FileInfo(path).Length;
            // The cluster cannot change its SQLite version while a file is staged, but may have done so since the file was prepared.
            if ((await StageAsync(path, staging, command.Caller, beforeLoad) ?? sqlite.RefusalToRestore()) is { } failure)
            {
                return new WriteResult.NotDone(failure);
            }

            var reportsDue = runtime.Time.DeadlineAfter(_reportWaitMax);
            while (load.Replaces && IsUnusable(load.Name) && mayBeAtPeer(load.Name) && !reportsDue.HasPassed)
            {
                await Task.Delay(resendInterval, runtime.Time, beforeLoad);
            }

            // A master that is only catching up must not discard the idempotency keys, or repeated writes would be executed again. During
            // an alarm, the keys may differ between the replicas.
            var isLost = (IsUnusable(load.Name) && !mayBeAtPeer(load.Name)) || availability.HasAlarm(load.Name);
            if (load.Replaces && !isLost && availability.IsStopped(load.Name))
            {
                // If the leader has stopped the database too, the load would wait for its lane until the time limit.
                var detail =
                    $"A bug has stopped the database \"{load.Name}\" on the master, but another node may have a good copy. Nothing was "
                    + "changed. Start or remove the voters that are down, or choose that copy with distdb verify --keep; then try again.";
                return new WriteResult.NotDone(new(FailureCode.Repairing, detail));
            }

            load = load with { ByteCount = length, IsOfLost = load.Replaces && isLost };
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

    /// <summary>Whether this node has no file of a database from which a restore could take the idempotency keys.</summary>
    private bool IsUnusable(string name) =>
        databases.Missing.Contains(name) || availability.IsStopped(name) || availability.HasDamagedPage(name);

    /// <summary>
    /// Moves a file into a staging database, last piece first, so that it shrinks while the copies grow. Returns null on success.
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
        var mayCompress = applied.Rules.Protocol >= ProtocolVersion.CompressedPieces;
        try
        {
            while (file.Length > 0 || underWay.Count > 0)
            {
                if (file.Length > 0 && underWay.Count < PiecesUnderWay)
                {
                    var position = file.Position = (file.Length - 1) / StagedFile.PieceBytes * StagedFile.PieceBytes;
                    underWay.Enqueue(ExecuteAsync(await runtime.Run(() => ReadPiece(position), cancellationToken)));
                    file.SetLength(position);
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

        Statement ReadPiece(long position)
        {
            var piece = new byte[file.Length - position];
            file.ReadExactly(piece);
            return StagedFile.Insert(position, piece, mayCompress);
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
                case WriteResult.NotDone { Failure.Code: var code } when ErrorKind.Of(code).MayResend && !deadline.HasPassed:
                    await Task.Delay(resendInterval, runtime.Time, cancellationToken);
                    break;
                case WriteResult.NotDone { Failure: { Code: FailureCode.NoSuchDatabase or FailureCode.NotMaster } }:
                    return new(
                        FailureCode.Conflict,
                        $"Node {applied.Rules.Master} became the master during the upload. Nothing was changed; "
                            + "send the file to that node."
                    );
                case WriteResult.NotDone { Failure: { Code: FailureCode.OutcomeUnknown } failure }:
                    // The unknown outcome concerns only the upload. The database itself is certainly unchanged.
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
}
