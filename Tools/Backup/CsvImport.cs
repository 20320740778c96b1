using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Csv;
using DistDb.Node.Api.Pipeline;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary>Sends a CSV file to a node, which imports it. It has an idempotency key, and is repeated if the node fails.</summary>
internal sealed partial class CsvImport(ConnectionSettings settings, string database, string table, CsvImportOptions options)
{
    private static readonly TimeSpan _retryTimeMax = TimeSpan.FromSeconds(30);

    private readonly string _key = Guid.NewGuid().ToString("n");

    /// <summary>Turns the parameters that a node's advice names into options that can be pasted into a shell.</summary>
    public static string ForTools(string text) =>
        Parameter()
            .Replace(text, match =>
            {
                var (name, value) = (match.Groups[1].Value, match.Groups[2].Value);
                return PlainWord().IsMatch(value)
                    ? $"--{name} {value}"
                    : $"--{name}='{value.Replace("'", @"'\''", StringComparison.Ordinal)}'";
            });

    /// <summary>Describes the result of an import or a preview.</summary>
    public static string Describe(ImportAnswer answer)
    {
        var columns = string.Join(", ", answer.Columns.Select(column => $"{SqlName.Quote(column.Name)} {column.Type}".TrimEnd()));
        var (table, count) = ($"{SqlName.Quote(answer.Table)} ({columns})", FormattableString.Invariant($"{answer.Rows} rows"));
        IEnumerable<string> lines = answer switch
        {
            { Preview: { } rows } =>
            [
                $"Would import {count} into the {(answer.Created ? "new " : "")}table {table}:",
                .. rows.Select(row => string.Join(" | ", row.Select(field => field ?? "NULL"))),
            ],
            { Created: true } => [$"Created the table {table}.", $"{count}."],
            _ => [$"{count}."],
        };
        return string.Join(Environment.NewLine, lines.Select(ToolConsole.Printable));
    }

    /// <param name="path">A file or a pipe.</param>
    /// <param name="error">Gets the progress and the warnings.</param>
    /// <exception cref="ToolException">The file was refused.</exception>
    /// <exception cref="NodeFailure">The import failed, or its outcome is unknown.</exception>
    public async Task<ImportAnswer> RunAsync(string path, TextWriter error, CancellationToken cancellation)
    {
        var timeout = settings.TimeoutOr(BackupTool.TransferTimeout);
        using var cluster = await ClusterConnection.OpenAsync(settings, cancellation, BackupTool.TransferTimeout + timeout);
        using var folder = new TemporaryFolder();
        await using var file = File.OpenRead(await folder.KeepAsync(path, cancellation));
        var milliseconds = ((int)Math.Min(timeout.TotalMilliseconds, int.MaxValue)).ToString(CultureInfo.InvariantCulture);
        var parameters = options.Parameters.Concat([
            ("table", table),
            ("preview", options.IsPreview ? "true" : "false"),
            ("forward", "true"),
            ("timeout_ms", milliseconds),
        ]);
        var query = QueryString.Create(parameters.Select(pair => KeyValuePair.Create(pair.Item1, (string?)pair.Item2)));
        var target = $"/import/{Uri.EscapeDataString(database)}{query}";
        var retryTime = timeout < _retryTimeMax ? timeout : _retryTimeMax;
        try
        {
            var answer = await TransferProgress.ShowAsync(error, $"Importing {Path.GetFileName(path)}", progress =>
                cluster.SendAsync(
                    node => SendAsync(cluster.Client, node, target, file, progress, cancellation),
                    mayWrite: !options.IsPreview,
                    cancellation,
                    retryTime
                )
            );
            foreach (var warning in answer.Warnings)
            {
                error.WriteLine($"Warning: {ToolConsole.Printable(ForTools(warning))}");
            }

            return answer;
        }
        catch (NodeFailure e) when (e.Code is ErrorCodes.BadRequest or ErrorCodes.Constraint or ErrorCodes.SqlError)
        {
            throw new ToolException($"{path}: {ForTools(e.Message)}");
        }
        catch (NodeFailure e) when (e is { Status: 0, MayHaveBeenExecuted: false })
        {
            // No node has answered, so the message does not name the state.
            throw new ToolException(
                $"Nothing was imported. {e.Message}",
                e.UnreachableReason is null ? ExitCode.Failure : ExitCode.Unreachable
            );
        }
    }

    [GeneratedRegex("`(separator|encoding|skip|header|decimal|dates|empty-rows|null|type)=([^`]*)`")]
    private static partial Regex Parameter();

    [GeneratedRegex(@"^[\w.,/=][\w.,/=-]*\z")]
    private static partial Regex PlainWord();

    private async Task<ImportAnswer> SendAsync(
        ClusterClient client,
        Uri node,
        string target,
        FileStream file,
        Action<long, long?> progress,
        CancellationToken cancellation
    )
    {
        // The bar has three equal parts: the upload, the node's check, and the replication.
        var body = new UploadContent(file, sent => progress(sent / 3, file.Length)) { Headers = { { RequestNames.KeyHeader, _key } } };
        var import = client.SendAsync<ImportAnswer>(node, HttpMethod.Post, target, body, cancellation);
        while (!Console.IsErrorRedirected && await Task.WhenAny(import, Task.Delay(500, cancellation)) is var first && first != import)
        {
            await first;
            var asking = client.GetAsync<ImportProgress>(node, $"/imports/{_key}", cancellation);

            // The node knows no progress during the upload. The import itself reports every real failure.
            await Task.WhenAny(asking, import);
            if (asking is { IsCompletedSuccessfully: true, Result: var (stage, bytes, _) })
            {
                progress(bytes is null ? file.Length : (bytes.Value + ((stage == "checking" ? 1 : 2) * file.Length)) / 3, file.Length);
            }
        }

        return await import;
    }
}
