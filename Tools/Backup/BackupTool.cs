using System.CommandLine;
using System.Text.Json;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Backups.Encryption;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary><c>distdb backup</c>: saves a backup of one or all databases to a file, from any node.</summary>
internal static class BackupTool
{
    /// <summary>
    /// Request timeout. Long, because a node copies the databases before it sends the first byte, and loads an uploaded file before it
    /// responds.
    /// </summary>
    internal static readonly TimeSpan TransferTimeout = TimeSpan.FromMinutes(30);

    public static Command Create()
    {
        var database = new Argument<string?>("database")
        {
            Description = "The database [default: a tar archive of all databases, as of the same log entry]",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var to = new Option<string?>("--to")
        {
            Description = "The file to write, a directory to write it to, or - for standard output",
            HelpName = "file",
        };
        var force = new Option<bool>("--force") { Description = "Overwrite an existing file" };
        var consistency = new Option<string>("--consistency")
        {
            Description = "strong: include all acknowledged writes; local: use the node's own data, which works without a majority",
            DefaultValueFactory = _ => "strong",
        };
        consistency.AcceptOnlyFromAmong("local", "leased", "strong");
        var key = new BackupKeyOption("File with the key that encrypts the backup, or with the keys for --check");
        var check = new CheckOptions();
        var connection = new ConnectionOptions();
        var command = new Command(
            "backup",
            """
            Back up one database or all databases to a file while the cluster is running

            With --check, it verifies stored backups instead. This does not require a running cluster.

            Examples:
              distdb backup main --to main.db
              distdb backup --to all.tar
              distdb backup --check --from /var/backups/distdb --archive /var/backups/distdb/log
            """
        )
        {
            database,
            to,
            force,
            consistency,
            key.Option,
        };
        command.AddRange([.. check.All, key.AllowUnencrypted]);
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                var keys = key.Read(parsed);
                var name = parsed.GetValue(database);
                if (check.IsWanted(parsed))
                {
                    if (name is not null || parsed.GetValue(to) is not null)
                    {
                        throw new ToolException(
                            "--check cannot be combined with a database or --to. Specify the backups with --from.",
                            ExitCode.WrongUsage
                        );
                    }

                    await check.RunAsync(parsed, keys, settings.Json, cancellation);
                    return ExitCode.Success;
                }

                if (parsed.GetValue(to) is null)
                {
                    throw new ToolException("Option '--to' is required. To verify stored backups, use --check.", ExitCode.WrongUsage);
                }

                if (parsed.GetValue(to) is "-")
                {
                    using var cluster = await ClusterConnection.OpenAsync(settings, cancellation, TransferTimeout);
                    await RequireKeyAsync(cluster, keys, parsed.GetValue(key.AllowUnencrypted), cancellation);
                    await using var output = Console.OpenStandardOutput();

                    // Output already written to stdout cannot be taken back, so do not fail over to another node.
                    var gaps = await cluster.Client.GetBackupAsync(
                        cluster.Current,
                        name,
                        parsed.GetValue(consistency)!,
                        async (response, body, onProgress, limit) =>
                        {
                            await EncryptedFile.WriteAsync(
                                output,
                                keys,
                                stream => Download.CopyAsync(response, body, stream, (_, _) => onProgress(), limit),
                                limit
                            );
                            return Download.GapsOf(response);
                        },
                        cancellation
                    );
                    return gaps is null ? ExitCode.Success : throw Incomplete(gaps);
                }

                var download = new Download(parsed.GetValue(to)!, parsed.GetValue(force), isArchive: name is null, keys);
                var done = await TakeAsync(
                    settings,
                    name,
                    parsed.GetValue(consistency)!,
                    download,
                    parsed.InvocationConfiguration.Error,
                    parsed.GetValue(key.AllowUnencrypted),
                    cancellation
                );
                parsed.InvocationConfiguration.Output.WriteLine(
                    settings.Json ? JsonSerializer.Serialize(done, BackupJsonContext.Default.BackupResult) : done.Describe()
                );
                return done.Gaps is null ? ExitCode.Success : throw Incomplete(done.Gaps);
            }
        );
        return command;
    }

    /// <summary>Downloads a backup from the first node that can provide it.</summary>
    /// <param name="settings">How to reach the cluster.</param>
    /// <param name="database">The database; null for all.</param>
    /// <param name="consistency"><c>strong</c> for all acknowledged writes, or <c>local</c> for what the node has.</param>
    /// <exception cref="NodeFailure">No node could provide the backup.</exception>
    /// <exception cref="ToolException">The file cannot be written, or the backup is damaged.</exception>
    internal static async Task<BackupResult> TakeAsync(
        ConnectionSettings settings,
        string? database,
        string consistency,
        Download download,
        TextWriter error,
        bool allowsPlain,
        CancellationToken cancellation
    )
    {
        using var cluster = await ClusterConnection.OpenAsync(settings, cancellation, TransferTimeout);
        await RequireKeyAsync(cluster, download.Keys, allowsPlain, cancellation);
        try
        {
            return await TransferProgress.ShowAsync(error, $"Backing up {database ?? "all databases"}", progress => cluster.ReadAsync(
                    node =>
                        cluster.Client.GetBackupAsync(
                            node,
                            database,
                            consistency,
                            (response, body, onProgress, limit) =>
                                download.TakeAsync(
                                    response,
                                    body,
                                    (bytes, total) =>
                                    {
                                        onProgress();
                                        progress(bytes, total);
                                    },
                                    limit
                                ),
                            cancellation
                        ),
                    cancellation
                ));
        }
        catch (NodeFailure e) when (e.Code is ErrorCodes.NotReady or ErrorCodes.NoQuorum && consistency != "local")
        {
            throw new ToolException(
                $"{ApiAdvice.ForTools(e)} If you cannot start a majority of the nodes, 'distdb backup --consistency "
                    + "local' saves the data of one node."
            );
        }
    }

    private static ToolException Incomplete(string gaps) =>
        new(
            $"The backup does not contain {gaps}, because the node has no intact copy. It contains all other databases. Keep your older "
                + "backups, and try another node (--url) or run 'distdb doctor'."
        );

    /// <summary>An operator who has given the nodes a key may assume that it encrypts every backup, but downloads are plain.</summary>
    private static async Task RequireKeyAsync(ClusterConnection cluster, BackupKeys? keys, bool allowsPlain, CancellationToken cancellation)
    {
        if (
            keys is null
            && !allowsPlain
            && await cluster.ReadAsync(node => cluster.Client.GetStatusAsync(node, cancellation), cancellation)
                is { Machine.HasBackupKey: true }
        )
        {
            throw new ToolException(
                "The cluster encrypts its scheduled backups, but this backup would not be encrypted. Nothing was written; run "
                    + "'distdb backup' with --backup-key-file, or with --allow-unencrypted."
            );
        }
    }
}
