using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Backups;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Writes;

namespace DistDb.Master;

/// <summary>Executes <c>CREATE DATABASE ... TEMPLATE</c>. Thread safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle.")]
internal sealed class TemplateCopies(
    TransferFolder folder,
    DatabaseSet databases,
    AppliedState applied,
    ReadBarrier barrier,
    WriteService writer,
    DatabaseBackups backups,
    DatabaseLoader loader,
    NodeAvailability availability,
    NodeRuntime runtime
)
{
    /// <summary>Templates that are copied at the same time; others wait. Each copy needs a core, and room on the disk.</summary>
    private const int CopiesMax = 4;

    private readonly SemaphoreSlim _copies = new(CopiesMax);

    /// <summary>
    /// Creates a database with the content that its template has now, by a backup and a restore. The template stays in use meanwhile. The
    /// new database appears with all its content, or not at all.
    /// </summary>
    /// <param name="copy">The two databases.</param>
    /// <param name="command">Contains the caller and its idempotency key.</param>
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
        var load = loader.LoadOf(copy.Name, replaces: false, foreignKeys: true, copy.Template);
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
            // Another request with this id was faster. The client must still find the database on this node.
            _ = await CatchUpAsync();
        }

        var exists = databases.Names.Contains(copy.Name);
        return result is not WriteResult.NotDone { Failure.Code: FailureCode.Conflict } ? result
            : exists && copy.IfNotExists ? new WriteResult.Done(new(databases.PositionOf(DatabaseName.Cluster)), [])
            : exists || applied.Rules.Moves.ContainsKey(copy.Name) ? result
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

    private async Task<WriteResult> CopyAsync(
        LoadDatabaseOperation load,
        WriteCommand command,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        var (template, own) = (load.Template!, Path.Combine(folder.Path, load.Staging));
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
            var (made, failure) = await backups.BackUpTemplateAsync(template, own, inTime.Token);
            if (applied.Rules.Moves.GetValueOrDefault(template) is { State: MoveState.Moved or MoveState.Arriving })
            {
                // Its file here may be outdated. Do not use FailureCode.Moved, because a client would assume that it refers to the database
                // of its own connection.
                const string Advice = "Nothing was done; copy it in the cluster that serves it.";
                failure = new(FailureCode.NoSuchDatabase, $"The template \"{template}\" has moved away, or has not arrived yet. {Advice}");
            }

            if (failure is not null || made is not [{ ForeignKeys: var foreignKeys }])
            {
                return new WriteResult.NotDone(
                    failure ?? new(FailureCode.NoSuchDatabase, $"The template \"{template}\" does not exist. Nothing was done.")
                );
            }

            var path = DatabaseFile.PathIn(own, template);
            return
                await runtime.Run(() => ImportedFile.PrepareTemplate(path, databases.Extensions, inTime.Token), inTime.Token) is { } refusal
                ? new WriteResult.NotDone(refusal)
                : await loader.LoadAsync(path, load with { ForeignKeys = foreignKeys }, command, inTime.Token, cancellationToken);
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
            return new WriteResult.NotDone(folder.ReportFailure(e));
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
}
