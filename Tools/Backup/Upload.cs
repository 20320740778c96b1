using System.CommandLine;
using System.Globalization;
using DistDb.Data;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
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
    public async Task SendAsync(string database, string path, CancellationToken cancellation)
    {
        using var cluster = await ClusterConnection.OpenAsync(settings, cancellation, BackupTool.TransferTimeout);
        var target = $"/restore/{Uri.EscapeDataString(database)}?forward=true&replace={(replaces ? "true" : "false")}";
        await using var file = File.OpenRead(path);
        try
        {
            var answer = await TransferProgress.ShowAsync(console.Error, $"Restoring {database}", progress =>
                cluster.SendToMasterAsync(node =>
                    cluster.Client.SendAsync<RestoreAnswer>(
                        node,
                        HttpMethod.Post,
                        target,
                        new UploadContent(file, sent => progress(sent, file.Length)),
                        cancellation
                    )
                )
            );
            await console.Output.WriteLineAsync(
                settings.Json
                    ? ToolJson.Write(answer, ApiJsonContext.Default.RestoreAnswer)
                    : string.Create(
                        CultureInfo.InvariantCulture,
                        $"Imported {answer.Database} ({ByteSize.Describe(answer.Bytes)}) to all nodes in "
                            + $"{answer.ElapsedMs / 1000:0.0} s."
                    )
            );
            foreach (var warning in answer.Warnings ?? [])
            {
                await console.Error.WriteLineAsync($"Warning: {warning}");
            }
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
