using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Requests.Writes;

namespace DistDb.Master;

/// <summary>
/// This cluster's steps in the move of a database to or from another one. It never contacts the other cluster: <c>distdb move</c> calls
/// both in turn (docs/design/feed-outbox-moves.md). Thread safe.
/// </summary>
internal sealed class DatabaseMoves(
    TimeSpan requestTimeout,
    DatabaseSet databases,
    AppliedState applied,
    Authority authority,
    ContentPinner pinner,
    ReadBarrier barrier,
    WriteService writer,
    TransactionRegistry transactions,
    DatabaseLoader loader,
    SourceConfirmation sources,
    NodeRuntime runtime
)
{
    /// <summary>
    /// Enough for a connected node. A node that is cut off should soon give its clients the address that it knows.
    /// </summary>
    private static readonly TimeSpan _catchUpMax = TimeSpan.FromSeconds(1);

    /// <summary>Reads the move of a database, with all steps that any node has acknowledged.</summary>
    /// <returns>The move or null, and whether the cluster has the database's file; or why that is unknown.</returns>
    public async Task<(DatabaseMove? Move, bool Exists, Failure? Failure)> ReadAsync(string name, CancellationToken cancellationToken)
    {
        var deadline = runtime.Time.DeadlineAfter(requestTimeout);
        var failure = await barrier.WaitAsync(DatabaseName.Cluster, new(IsStrong: true), deadline, cancellationToken);
        return (applied.Rules.Moves.GetValueOrDefault(name), databases.Names.Contains(name), failure);
    }

    /// <summary>
    /// Like <see cref="Authority.CheckMove"/>, for a request that does not wait for other nodes. Before it refuses, it catches up if it
    /// can: a node that lags may know only a move that was cancelled since, or that of an earlier database with this name.
    /// </summary>
    public async ValueTask<Failure?> FindRefusalAsync(string name, bool passesFreeze, CancellationToken cancellationToken)
    {
        if (authority.CheckMove(name, passesFreeze) is null)
        {
            return null;
        }

        // Without a majority, the last known state is the best answer.
        _ = await barrier.WaitAsync(DatabaseName.Cluster, new(IsStrong: true), runtime.Time.DeadlineAfter(_catchUpMax), cancellationToken);
        return authority.CheckMove(name, passesFreeze);
    }

    /// <summary>Stops the writes of clients to a database.</summary>
    /// <param name="name">The database.</param>
    /// <param name="target">The id of the cluster that it moves to.</param>
    /// <param name="address">The <see cref="DatabaseMove.Address"/>.</param>
    /// <param name="caller">The client.</param>
    /// <param name="cancellationToken">Cancels the wait, not the write freeze.</param>
    /// <returns>The id of the new move, and the result. No client chooses the id, so that a delayed request cannot revive a move.</returns>
    public async Task<(Guid Id, WriteResult Result)> FreezeAsync(
        string name,
        Guid target,
        string address,
        Caller caller,
        CancellationToken cancellationToken
    )
    {
        // While this transaction holds the write lock, no client's transaction does. The transactions that are waiting have done nothing,
        // and can begin at the target. If the lock is not available in time, the write freeze rolls back its owner, which is just as safe.
        using var lockHolder = transactions.Open(new() { Database = name, Mode = Data.Core.TransactionMode.Immediate }, out _);
        if (lockHolder is not null)
        {
            _ = await lockHolder.BeginAsync(requestTimeout, cancellationToken);
        }

        var freeze = new MoveOperation(name, runtime.NewGuid(), MoveStep.Freeze) { OtherCluster = target, Address = address };
        return (freeze.Id, await writer.SubmitAsync(freeze, caller, cancellationToken));
    }

    /// <summary>
    /// Copies a frozen database with all writes that it will ever have under this write freeze, as a <see cref="MoveFile"/>.
    /// </summary>
    /// <param name="name">The database.</param>
    /// <param name="id">The id of its move.</param>
    /// <param name="path">The file to create. Temporary files are left in its directory.</param>
    /// <param name="cancellationToken">Cancels between two steps.</param>
    /// <returns>The reason for the failure, or null.</returns>
    /// <exception cref="StorageFailedException">The disk failed, or is full.</exception>
    /// <exception cref="IOException">The disk failed, or is full.</exception>
    public async Task<Failure?> ExportAsync(string name, Guid id, string path, CancellationToken cancellationToken)
    {
        var (move, _, unknown) = await ReadAsync(name, cancellationToken);
        if (unknown is not null || move is not { State: MoveState.Leaving } || move.Id != id)
        {
            return unknown ?? new(FailureCode.Conflict, $"The database \"{name}\" has no write freeze with this id. Nothing was done.");
        }

        // The write freeze is an entry of another lane, so a batch that began before the freeze can be committed after it. This internal
        // write runs after any such batch, and all later batches see the freeze.
        var last = new WriteCommand
        {
            Database = name,
            IsTransaction = true,
            Statements = [new("SELECT 1", StatementParameters.None)],
        };
        var result = await writer.WriteAsync(last, requestTimeout, memory: null, cancellationToken);
        if (result is not WriteResult.Done { Index: var index })
        {
            return ((WriteResult.NotDone)result).Failure;
        }

        databases.RequireRoomToCopy(name, isRewritten: true);
        var tokens = (applied.Rules.Tokens ?? TokenSet.Empty).OnlyFor(name).Select(token => token.ToArriving());
        var arrival = new Arrival(id, applied.ClusterId, [.. tokens], [.. applied.SavedQueries.Where(query => query.Database == name)]);

        // The source deletes all its replicas afterwards. The content is frozen, so it can be compared while it is copied.
        var confirming = sources.ConfirmAsync(name, index.Value, sources.CopyIndexOf(name), hash: null, cancellationToken);
        var writing = ReadContentAsync(name, index, Write, cancellationToken);
        await Task.WhenAll(confirming, writing);
        return await confirming ?? await writing;

        Failure? Write(PinnedDatabases content, IReadOnlyList<string> digests)
        {
            content.CopyTo(_ => path + ".copy", cancellationToken);
            var foreignKeys = !content.WithoutForeignKeys.Contains(name);
            var backup = new BackupDescription(
                name,
                content.Index,
                content.TimeMs,
                TimelineId: null,
                foreignKeys,
                databases.Library.Version
            )
            {
                Origin = authority.OriginOf(name),
            }.On(applied.Timeline);
            new MoveFile(backup, arrival, digests).Write(path + ".copy", path, databases.Extensions);
            return null;
        }
    }

    /// <summary>
    /// Creates a database from another cluster's copy, as <see cref="MoveState.Arriving"/>, and compares it with the source's digests. The
    /// move may be committed only if this has succeeded. Only the master can do this.
    /// </summary>
    /// <param name="name">The database.</param>
    /// <param name="path">The result of <see cref="ExportAsync"/>, which is consumed. Temporary files are left in its directory.</param>
    /// <param name="caller">The client that sent the file.</param>
    /// <param name="warnings">Receives the problems that do not prevent the move.</param>
    /// <param name="cancellationToken">Cancels the transfer. The file may be loaded anyway.</param>
    /// <returns>The ids of the tokens that came with it, or the reason for the failure.</returns>
    /// <inheritdoc cref="ExportAsync" path="/exception"/>
    public async Task<(IReadOnlyList<string> TokenIds, Failure? Failure)> ImportAsync(
        string name,
        string path,
        Caller caller,
        List<string> warnings,
        CancellationToken cancellationToken
    )
    {
        var (file, refusal) = await runtime.Run(
            () => MoveFile.Prepare(path, name, databases.Extensions, warnings, cancellationToken),
            cancellationToken
        );
        if (file is null)
        {
            return ([], refusal);
        }

        var result = await loader.LoadAsync(
            path,
            file.Backup.Database,
            replaces: false,
            file.Backup.ForeignKeys,
            caller,
            asOf: null,
            cancellationToken,
            file.Backup.Origin,
            file.Arrival
        );
        return result is WriteResult.Done { Index: var index }
            ? (
                [.. file.Arrival.Tokens.Select(token => StoredToken.IdOf(token.Creation.Hash.Span))],
                await ReadContentAsync(name, index, Compare, cancellationToken)
            )
            : ([], ((WriteResult.NotDone)result).Failure);

        Failure? Compare(PinnedDatabases _, IReadOnlyList<string> digests)
        {
            var differing = digests.Except(file.Digests).Concat(file.Digests.Except(digests)).Select(digest => digest.Split(' ', 2)[^1]);
            return differing.Distinct().ToList() is [_, ..] tables
                ? new(
                    FailureCode.Conflict,
                    $"The copy of \"{name}\" differs from the source in {string.Join(", ", tables)}, so it must not be used. Check the "
                        + "source with 'distdb verify', and that both clusters have the same version of SQLite and the same extensions."
                )
                : null;
        }
    }

    /// <summary>Calls a function with a database snapshot that includes an entry, and with the digests of its content.</summary>
    private async Task<Failure?> ReadContentAsync(
        string name,
        LogIndex index,
        Func<PinnedDatabases, IReadOnlyList<string>, Failure?> read,
        CancellationToken cancellationToken
    )
    {
        var unavailable = new Failure(FailureCode.NotReady, $"This node cannot read the database \"{name}\" now; try again in a moment.");
        if (await barrier.WaitAsync(name, new(IsStrong: true), runtime.Time.DeadlineAfter(requestTimeout), cancellationToken) is { } behind)
        {
            return behind;
        }

        try
        {
            using var content = await pinner.PinAsync(name, index, cancellationToken);
            return content is not { Names: [_] }
                ? unavailable
                : await runtime.Run(() => read(content, content.Open(name).DigestForMove(cancellationToken)), cancellationToken);
        }
        catch (DatabaseTamperedException)
        {
            // The next write finds the damage too, and starts the repair.
            return unavailable;
        }
    }
}
