using System.CommandLine;
using System.Globalization;
using DistDb.Data;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Machine.Settings;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary>Uploads SQLite files to the master, which loads them as databases on every node.</summary>
/// <param name="settings">How to reach the cluster.</param>
/// <param name="console">Shows the progress and the result.</param>
/// <param name="replaces">Whether to overwrite an existing database.</param>
internal sealed class Upload(ConnectionSettings settings, InvocationConfiguration console, bool replaces)
{
    /// <summary>Uploads a file and reports the result.</summary>
    /// <exception cref="NodeFailure">The restore failed, or its outcome is unknown.</exception>
    /// <exception cref="ToolException">The restore failed, or its outcome is unknown.</exception>
    /// <param name="tokensOf">If the file is a tar archive with tokens, its database; otherwise null.</param>
    public async Task SendAsync(string database, string path, CancellationToken cancellation, string? tokensOf = null)
    {
        var target =
            $"/restore/{Uri.EscapeDataString(database)}?forward=true&replace={(replaces ? "true" : "false")}"
            + (tokensOf is null ? "" : $"&tokens=true&source={tokensOf}");
        await using var file = File.OpenRead(path);
        await SendAsync(database, target, progress => new UploadContent(file, sent => progress(sent, file.Length)), cancellation);
    }

    /// <summary>Lets the master restore a database from its own backups and archive, and reports the result.</summary>
    /// <exception cref="NodeFailure">The restore failed, or its outcome is unknown.</exception>
    /// <exception cref="ToolException">The restore failed, or its outcome is unknown.</exception>
    public Task SendAsync(RestoreRequest request, CancellationToken cancellation) =>
        SendAsync(request.Database, "/backups/restore?forward=true", _ => request with { Replace = replaces }, cancellation);

    private async Task SendAsync(
        string database,
        string target,
        Func<Action<long, long?>, object> createBody,
        CancellationToken cancellation
    )
    {
        using var cluster = await ClusterConnection.OpenAsync(settings, cancellation, BackupTool.TransferTimeout);
        try
        {
            var answer = await TransferProgress.ShowAsync(console.Error, $"Restoring {database}", progress =>
                cluster.SendToMasterAsync(
                    node => cluster.Client.SendAsync<RestoreAnswer>(node, HttpMethod.Post, target, createBody(progress), cancellation),
                    cancellation
                )
            );
            console.Output.WriteLine(
                settings.Json
                    ? ToolJson.Write(answer, ApiJsonContext.Default.RestoreAnswer)
                    : string.Create(
                        CultureInfo.InvariantCulture,
                        $"Imported {answer.Database} ({Units.Size(answer.Bytes)}) to all nodes in " + $"{answer.ElapsedMs / 1000:0.0} s."
                    )
            );
            if (answer.Tokens is [_, ..] tokens)
            {
                console.Error.WriteLine($"These tokens are valid again, even if they were revoked: {string.Join(", ", tokens)}.");
            }

            ToolConsole.Warn(console.Error, answer.Warnings ?? []);
        }
        catch (NodeFailure e) when (e is { Code: DistDbException.Unreachable, MayHaveBeenExecuted: true })
        {
            throw new ToolException(
                $"{e.Message} It is unknown whether \"{database}\" was replaced: it contains either the old data "
                    + "or the complete file. Check it, and restore again if necessary.",
                ExitCode.Unreachable
            );
        }
    }
}
