using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Status;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary>
/// Moves a database to another cluster: freeze its writes, copy and compare, commit, activate, delete (docs/design/feed-outbox-moves.md).
/// It keeps no state of its own. Whatever an earlier run has left is undone if the source has not committed it, and completed otherwise.
/// The methods return the source's state, and throw a <see cref="NodeFailure"/> or <see cref="ToolException"/> if they fail.
/// </summary>
/// <param name="to">How to reach the target.</param>
/// <param name="allowsDowngrade">Whether the target may have plain http although the source has https.</param>
/// <param name="notes">Shows the progress and warnings.</param>
internal sealed class Move(MoveSide source, ConnectionSettings to, bool allowsDowngrade, TextWriter notes)
{
    private string Name => source.Database;

    /// <summary>Moves the database, unless it has moved to the target already.</summary>
    /// <param name="address">The target's nodes for clients, separated by commas.</param>
    public async Task<MoveAnswer> RunAsync(string address, CancellationToken cancellation)
    {
        // Before the target is contacted: writes must not go on waiting for one that is down.
        await LiftFreezeAsync(cancellation);
        using var target = await OpenTargetAsync(to, cancellation);
        var (here, there) = await SettleAsync(target, cancellation);
        if (here.State == MoveAnswer.Moved && here.Cluster != there.Cluster)
        {
            return here.OtherCluster == there.Cluster ? here : throw NotTheTarget(here, there);
        }

        var obstacle =
            here.Cluster == there.Cluster ? "The source and the target are the same cluster"
            : here.State == MoveAnswer.Arriving ? $"The database \"{Name}\" is still being moved to the source"
            : !here.Exists ? $"The database \"{Name}\" does not exist"
            : there.Exists ? $"The target already has a database \"{Name}\""
            : null;
        return obstacle is null
            ? await MoveAsync(target, new(MoveRequest.Freeze, OtherCluster: there.Cluster, Address: address), cancellation)
            : throw new ToolException($"{obstacle}. Nothing was moved.");
    }

    /// <summary>Undoes an interrupted move, or completes it if it is committed.</summary>
    public async Task<MoveAnswer> CancelAsync(CancellationToken cancellation)
    {
        await LiftFreezeAsync(cancellation);
        using var target = await OpenTargetAsync(to, cancellation);
        var (here, there) = await SettleAsync(target, cancellation);
        return here.State == MoveAnswer.Moved && here.OtherCluster != there.Cluster ? throw NotTheTarget(here, there) : here;
    }

    /// <summary>Lets the source serve a database again whose move is committed, but whose target has lost it.</summary>
    /// <param name="isConfirmed">Whether the operator has confirmed that. No cluster can: the target may only be unreachable.</param>
    public async Task<MoveAnswer> TakeBackAsync(bool isConfirmed, CancellationToken cancellation)
    {
        var here = await source.ReadAsync(cancellation);
        var obstacle =
            here.State != MoveAnswer.Moved ? $"The database \"{Name}\" has not moved away; to undo an unfinished move, use --cancel"
            : !here.Exists
                ? $"The move of \"{Name}\" is complete, and this cluster no longer has its file; use --forget, and restore a backup"
            : await IsAtTargetAsync(here, cancellation)
                ? $"The target still has \"{Name}\", or has moved it to another cluster; finish the move as docs/tenants.md describes"
            : !isConfirmed
                ? $"If the cluster at {here.Address} ever serves \"{Name}\" again, both clusters will accept writes. Writes that it has "
                    + "already accepted are missing here. If its copy is permanently lost, add --force"
            : null;
        if (obstacle is not null)
        {
            throw new ToolException($"{obstacle}. Nothing was changed.");
        }

        await source.TryStepAsync(MoveRequest.TakeBack, here.Id, cancellation);
        return await source.ReadAsync(cancellation) is { State: null, Exists: true } taken
            ? taken
            : throw new ToolException(
                $"The database \"{Name}\" was not taken back: another run has changed its move, or the upgrade of this cluster is not "
                    + "complete. See distdb doctor."
            );
    }

    /// <summary>Removes the forwarding address of a completed move, so that the name is free again.</summary>
    public async Task<MoveAnswer> ForgetAsync(CancellationToken cancellation)
    {
        if (await source.ReadAsync(cancellation) is { Id: { } id })
        {
            await source.StepAsync(new(MoveRequest.Forget, id), cancellation);
        }

        return await source.ReadAsync(cancellation);
    }

    private Task<MoveSide> OpenTargetAsync(ConnectionSettings settings, CancellationToken cancellation) =>
        allowsDowngrade || !settings.Urls.Any(node => NodeAddress.IsDowngrade(source.Address, node))
            ? MoveSide.OpenAsync(Name, settings, cancellation)
            : throw new ToolException(
                "The source uses https, but the target uses http, so the target's token and the database would not be encrypted. "
                    + "Nothing was sent to the target; use https, or add --allow-downgrade.",
                ExitCode.WrongUsage
            );

    /// <summary>The node's own advice for a missing token would name the options of the source.</summary>
    private async Task<MoveAnswer> ReadTargetAsync(MoveSide target, CancellationToken cancellation)
    {
        try
        {
            return await target.ReadAsync(cancellation);
        }
        catch (NodeFailure e) when (e.Code == ErrorCodes.Unauthorized && to.Token is null)
        {
            throw new NodeFailure(e.Server, e.Code, "The target requires its own admin token; use --to-token-file or DISTDB_TO_TOKEN.", e);
        }
    }

    private async Task<MoveAnswer> MoveAsync(MoveSide target, MoveRequest freeze, CancellationToken cancellation)
    {
        await using var file = CreateTemporaryFile();
        Guid? id = null;
        Exception? failure = null;
        var freezeAttempts = 0;
        try
        {
            id = (await source.StepAsync(freeze, cancellation, () => freezeAttempts++)).Id;
            var arrival = await TransferProgress.ShowAsync(notes, $"Moving {Name}", async progress =>
            {
                await source.DownloadAsync(id.Value, file, (received, total) => progress(received / 2, total), cancellation);
                return await target.UploadAsync(file, sent => progress((file.Length + sent) / 2, file.Length), cancellation);
            });
            await source.StepAsync(new(MoveRequest.Commit, id, Tokens: arrival.Tokens), cancellation);
            ToolConsole.Warn(notes, arrival.Warnings);
        }
        catch (Exception e) when (e is NodeFailure or ToolException or OperationCanceledException)
        {
            // A write freeze that was refused at once belongs to another run. After any other failure, the source decides what has
            // happened.
            if (id is null && freezeAttempts == 1 && e is NodeFailure { IsRetryable: false })
            {
                throw;
            }

            failure = e;
        }

        // Not even Ctrl-C cancels the rest, because the database accepts no writes until it is done.
        var reason =
            failure is null ? ""
            : failure is OperationCanceledException ? "Interrupted. "
            : $"{ApiAdvice.ForTools(failure).TrimEnd('.')}. ";
        var isUndone = false;
        try
        {
            if (failure is not null)
            {
                // A write freeze without a response may not be committed yet. The first cancel waits behind it, so the second one finds it.
                for (var attempts = id is null ? 2 : 1; attempts > 0; attempts--)
                {
                    await source.TryStepAsync(MoveRequest.Cancel, id ?? await FindFreezeAsync(freeze), CancellationToken.None);
                }

                isUndone = (await source.ReadAsync(CancellationToken.None)).State is null;
            }

            var (here, _) = await SettleAsync(target, CancellationToken.None);
            return here.State == MoveAnswer.Moved && here.OtherCluster == freeze.OtherCluster
                ? here
                : throw new ToolException(reason + Describe(here));
        }
        catch (NodeFailure e)
        {
            throw new ToolException(
                isUndone
                    ? $"{reason}The move of \"{Name}\" was undone. The target may still have a copy, which the next run removes."
                    : $"{reason}{ApiAdvice.ForTools(e).TrimEnd('.')}. The move of \"{Name}\" is unfinished, and its clients may have "
                        + "to wait; run the command again."
            );
        }
    }

    /// <summary>
    /// Whether the target of a move has a database of this name, or its address. Ids prove nothing: a recovered cluster has a new one.
    /// </summary>
    private async Task<bool> IsAtTargetAsync(MoveAnswer here, CancellationToken cancellation)
    {
        var settings = to.Urls.Count > 0 ? to : to with { Urls = [.. here.Address!.Split(',').Select(address => new Uri(address))] };
        try
        {
            using var target = await OpenTargetAsync(settings, cancellation);
            return await ReadTargetAsync(target, cancellation) is { Exists: true } or { State: MoveAnswer.Moved };
        }
        catch (NodeFailure e) when (e.Code == DistDbException.Unreachable)
        {
            notes.WriteLine(e.Message);
            return false;
        }
    }

    /// <summary>The error for a committed move whose target is not the cluster that this run has reached.</summary>
    private ToolException NotTheTarget(MoveAnswer here, MoveAnswer there) =>
        new(
            $"The database \"{Name}\" has already moved to {here.Address}, but the cluster in --to is not the target of that move. "
                + "Nothing was changed."
                + (here.Exists, there.Exists) switch
                {
                    (true, false) => " If the target was lost or started empty, no cluster serves the database; use --take-back.",
                    (true, true) => " That cluster has a database of this name; if it is the recovered target, see docs/tenants.md.",
                    _ => "",
                }
        );

    /// <summary>Says what has become of a database that this run has not moved.</summary>
    private string Describe(MoveAnswer here) =>
        here.State switch
        {
            null => $"The move of \"{Name}\" was undone.",
            MoveAnswer.Moved => $"Another run has moved \"{Name}\" to {here.Address}.",
            _ => $"A move of \"{Name}\" is unfinished, and its clients may have to wait; if no other run is active, run the command again.",
        };

    /// <summary>The id of a write freeze whose response was lost; an unused id if there is none.</summary>
    private async Task<Guid> FindFreezeAsync(MoveRequest freeze) =>
        await source.ReadAsync(CancellationToken.None) is { State: MoveAnswer.Leaving, Id: { } id } state
        && state.OtherCluster == freeze.OtherCluster
            ? id
            : Guid.Empty;

    /// <summary>Cancels a move that is not committed. If its run is still alive, that fails at its next step.</summary>
    private async Task LiftFreezeAsync(CancellationToken cancellation)
    {
        if (await source.ReadAsync(cancellation) is { State: MoveAnswer.Leaving } state)
        {
            await source.TryStepAsync(MoveRequest.Cancel, state.Id, cancellation);
            notes.WriteLine($"distdb: cancelled an unfinished move of {Name} to {state.Address}.");
        }
    }

    /// <summary>Completes a committed move to the target, or deletes a copy there that can never be committed.</summary>
    /// <returns>The states after that.</returns>
    private async Task<(MoveAnswer Source, MoveAnswer Target)> SettleAsync(MoveSide target, CancellationToken cancellation)
    {
        while (true)
        {
            // The target is read first. A copy that it has was frozen before, so a source without that move has given it up for ever.
            var there = await ReadTargetAsync(target, cancellation);
            var here = await source.ReadAsync(cancellation);
            if (there.State == MoveAnswer.Arriving && there.Id == here.Id && here.State == MoveAnswer.Moved)
            {
                await target.TryStepAsync(MoveRequest.Activate, there.Id, cancellation);
            }
            else if (there.State == MoveAnswer.Arriving && there.Id != here.Id && there.OtherCluster == here.Cluster)
            {
                await target.TryStepAsync(MoveRequest.Delete, there.Id, cancellation);
            }
            else if (here is { State: MoveAnswer.Moved, Exists: true } && here.OtherCluster == there.Cluster)
            {
                await DeleteAtSourceAsync(target, here.Id, cancellation);
            }
            else
            {
                return (here, there);
            }
        }
    }

    /// <summary>Deletes the source's file of a committed move, if the target has taken over.</summary>
    private async Task DeleteAtSourceAsync(MoveSide target, Guid? id, CancellationToken cancellation)
    {
        // Read again, because the copy of a concurrent run may have arrived just before the source was read.
        var there = await target.ReadAsync(cancellation);
        if (there is { Exists: false, State: null })
        {
            throw new ToolException(
                $"The move of \"{Name}\" is committed, but the target no longer has the database. The source keeps its file, which "
                    + $"'distdb backup' of all databases contains. To serve it here again, use --take-back. To delete it, send the "
                    + $"step \"delete\" with the id {id} to POST /moves/{Name}."
            );
        }

        if (there.State != MoveAnswer.Arriving || there.Id != id)
        {
            await source.TryStepAsync(MoveRequest.Delete, id, cancellation);
        }
    }

    /// <summary>Creates a file without a name, so that not even a killed process leaves the data behind.</summary>
    private static FileStream CreateTemporaryFile()
    {
        try
        {
            var path = Path.GetTempFileName();
            var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Delete, bufferSize: 0);
            File.Delete(path);
            return file;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ToolException($"A temporary file cannot be created: {e.Message} Nothing was moved.");
        }
    }
}
