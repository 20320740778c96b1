using System.CommandLine;
using System.Globalization;
using DistDb.Node.Api;
using DistDb.Node.Api.Query;
using DistDb.Tools.Client;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb outbox</c>: lists the offline writes of one node, or resolves a conflict. It never tries another node.</summary>
internal static class OutboxTool
{
    public static Command Create()
    {
        var retry = new Option<string>("--retry") { Description = "Submit this conflict again", HelpName = "id" };
        var retryAll = new Option<bool>("--retry-all")
        {
            Description = "Retry all conflicts of a database, and the writes that they block",
        };
        var acceptsKeys = new Option<bool>("--accept-keys")
        {
            Description =
                "Allow retried writes to produce different keys or values, or change fewer rows, than was reported to their clients. "
                + "Later writes still use the old keys",
        };
        var acceptsSchema = new Option<bool>("--accept-schema")
        {
            Description = "Retry writes even if the schema of their tables has changed. Check first that the statements are still correct",
        };
        var takesOver = new Option<bool>("--take-over")
        {
            Description =
                "Use your token to commit writes whose token was revoked or has expired, and writes to an earlier "
                + "database with the same name",
        };
        var discard = new Option<string>("--discard")
        {
            Description = "Discard this conflict, or this write that a conflict blocks",
            HelpName = "id",
        };
        var discardAll = new Option<bool>("--discard-all")
        {
            Description = "Discard all conflicts of a database, and the writes that they block",
        };
        var database = new Option<string>("--database")
        {
            Description = "The database [default: all for the list, otherwise main]",
            HelpName = "name",
        };
        var limit = IntegerOption.Create("--limit", "Maximum number of writes to list", "count", 100, 0, 10_000);
        var connection = new ConnectionOptions();
        var command = new Command(
            "outbox",
            """
            Show the offline writes of one node, or resolve a conflict

            Each node has its own outbox. This uses the first address in --url, or else the base port.

            Examples:
              distdb outbox --url http://127.0.0.1:8081
              distdb outbox --url http://127.0.0.1:8081 --retry sale-17
            """
        )
        {
            retry,
            retryAll,
            acceptsKeys,
            acceptsSchema,
            takesOver,
            discard,
            discardAll,
            database,
            limit,
        };
        command.Validators.Add(result =>
        {
            if (
                CountOf(retry, retryAll, discard, discardAll) > 1
                || (CountOf(acceptsKeys, acceptsSchema, takesOver) > 0 && CountOf(retry, retryAll) == 0)
            )
            {
                result.AddError(
                    "Use only one of --retry, --retry-all, --discard and --discard-all; --accept-* and --take-over "
                        + "require --retry or --retry-all."
                );
            }

            int CountOf(params Option[] options) => options.Count(option => result.GetResult(option) is { Implicit: false });
        });
        connection.AddTo(command, hasTable: true);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var (settings, output) = (connection.Read(parsed), parsed.InvocationConfiguration.Output);
                using var client = settings.Connect();
                var node = settings.Urls is [var first, ..] ? first : settings.NodeAt(0);
                var scope = parsed.GetValue(database) is { } name ? $"&database={Uri.EscapeDataString(name)}" : "";
                var id = parsed.GetValue(retry) ?? parsed.GetValue(discard);
                if (id is null && !parsed.GetValue(retryAll) && !parsed.GetValue(discardAll))
                {
                    Show(
                        await client.GetAsync<OutboxAnswer>(node, $"/outbox?limit={parsed.GetValue(limit)}{scope}", cancellation),
                        settings,
                        output
                    );
                    return ExitCode.Success;
                }

                var isRetry = parsed.GetValue(retry) is not null || parsed.GetValue(retryAll);
                var parameters = (id is null ? "all=true" : $"id={Uri.EscapeDataString(id)}") + scope;
                parameters += parsed.GetValue(acceptsKeys) ? "&accept_keys=true" : "";
                parameters += parsed.GetValue(acceptsSchema) ? "&accept_schema=true" : "";
                parameters += parsed.GetValue(takesOver) ? "&take_over=true" : "";
                await client.SendAsync(node, HttpMethod.Post, $"/outbox/{(isRetry ? "retry" : "discard")}?{parameters}", cancellation);
                (settings.Json || settings.Csv ? TextWriter.Null : output).WriteLine(
                    !isRetry ? "Discarded."
                    : parsed.GetValue(acceptsKeys) ? "Retrying, and accepting different keys. Check the rows that refer to the old keys."
                    : "Retrying. A write that fails is listed as a conflict again."
                );
                return ExitCode.Success;
            }
        );
        return command;
    }

    private static void Show(OutboxAnswer answer, ConnectionSettings settings, TextWriter output)
    {
        if (settings.Json || (answer.Waiting + answer.Conflicts == 0 && !settings.Csv))
        {
            output.WriteLine(
                settings.Json ? ToolJson.Write(answer, ApiJsonContext.Default.OutboxAnswer) : $"The outbox of node {answer.Node} is empty."
            );
            return;
        }

        var table = new ToolTable("id", "database", "state", "time", "sql");
        foreach (var write in answer.Writes)
        {
            var sql = string.Join("; ", write.Statements.EnumerateArray().Select(statement => statement.GetProperty("query").GetString()));
            var time = write.Time.UtcDateTime.ToString("u", CultureInfo.InvariantCulture);
            table.Add(ForeignText.Clean(write.Id), write.Database, write.State, time, ForeignText.Fit(sql, isWhole: settings.Csv));
        }

        table.Write(output, settings.Csv);
        if (settings.Csv)
        {
            return;
        }

        output.WriteLine();
        foreach (var write in answer.Writes.Where(write => write.Conflict is not null))
        {
            output.WriteLine(ForeignText.Clean($"{write.Id}: {write.Conflict!.Detail}"));
        }

        foreach (var write in answer.Writes.Where(write => write.Obstacle is not null).DistinctBy(write => write.Database))
        {
            output.WriteLine(ForeignText.Clean($"The last attempt for \"{write.Database}\" has failed: {write.Obstacle}"));
        }

        output.WriteLine(
            $"Node {answer.Node}: {answer.Waiting} waiting, {answer.Conflicts} in conflict. --json shows parameters and tentative results."
        );
    }
}
