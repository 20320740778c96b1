using System.Buffers;
using System.CommandLine;
using System.Text;
using System.Text.Json;
using DistDb.Node.Api.Pipeline;
using DistDb.Tools.Client;

namespace DistDb.Tools.Admin;

/// <summary>
/// <c>distdb changes</c>: prints committed changes of a database until interrupted. If a node fails, it continues at another one without
/// missing or duplicate changes.
/// </summary>
internal static class ChangesTool
{
    /// <summary>How long to search for another node after the connection is lost.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(1);

    /// <summary>Delay before reconnecting after the node ended the stream: it is shutting down or has too many subscribers.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(200);

    public static Command Create()
    {
        var database = new Option<string>("--database", "-d")
        {
            Description = "The database",
            HelpName = "name",
            DefaultValueFactory = _ => "main",
        };
        var table = new Option<string[]>("--table")
        {
            Description = "Show only changes to this table; may be repeated",
            HelpName = "name",
            DefaultValueFactory = _ => [],
        };
        var from = new Option<string?>("--from")
        {
            Description = "Resume from the event_id of the last line that you processed, or from the log index of a query [default: now]",
            HelpName = "position",
        };
        var purge = new Option<bool>("--purge")
        {
            Description = "Delete all stored changes of the database instead; requires the admin role",
        };
        var connection = new ConnectionOptions();
        var command = new Command(
            "changes",
            """
            Print committed changes of a database as JSON lines, until Ctrl-C

            After --from, the first lines can repeat changes of the same transaction, but no change is skipped.
            Exits with 1 if the next changes are no longer available, or if the database was dropped or replaced.

            Examples:
              distdb changes
              distdb changes --table orders --from 1234 | jq -c .values
              distdb changes --database shop --purge
            """
        )
        {
            database,
            table,
            from,
            purge,
        };
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                if (parsed.GetValue(purge) && (parsed.GetValue(table)!.Length > 0 || parsed.GetValue(from) is not null))
                {
                    throw new ToolException("--purge deletes all changes, so it takes neither --table nor --from.", ExitCode.WrongUsage);
                }

                using var cluster = await ClusterConnection.OpenAsync(connection.Read(parsed), cancellation);
                var path =
                    "/changes?database="
                    + Uri.EscapeDataString(parsed.GetValue(database)!)
                    + string.Concat(parsed.GetValue(table)!.Select(t => "&table=" + Uri.EscapeDataString(t)))
                    + (parsed.GetValue(from) is { } begin ? "&from=" + Uri.EscapeDataString(begin) : "");
                if (!parsed.GetValue(purge))
                {
                    return await new Follower(cluster, path, parsed.InvocationConfiguration).RunAsync(cancellation);
                }

                await cluster.SendAsync(
                    node => cluster.Client.SendAsync(node, HttpMethod.Delete, path, cancellation),
                    mayWrite: true,
                    cancellation
                );
                parsed.InvocationConfiguration.Error.WriteLine($"distdb: purged the change feed of \"{parsed.GetValue(database)}\".");
                return ExitCode.Success;
            }
        );
        return command;
    }

    private sealed class Follower(ClusterConnection cluster, string path, InvocationConfiguration streams)
    {
        private string? _lastId;
        private bool _hasFollowed;
        private bool _isOver;

        public async Task<int> RunAsync(CancellationToken cancellation)
        {
            while (true)
            {
                await cluster.ReadAsync(
                    node => cluster.Client.FollowAsync(node, path, _lastId, TakeAsync, cancellation),
                    cancellation,
                    _hasFollowed ? _timeout : default
                );
                if (_isOver)
                {
                    return ExitCode.Failure;
                }

                await Task.Delay(_pause, cancellation);
                await cluster.LearnAsync(cancellation);
            }
        }

        /// <summary>Reads events until the node ends the stream.</summary>
        private async Task<bool> TakeAsync(Stream stream, Action lives, CancellationToken cancellation)
        {
            _hasFollowed = true;
            using var reader = new StreamReader(stream);
            var (name, data, id) = ("", "", _lastId);
            while (!_isOver && await reader.ReadLineAsync(cancellation) is { } line)
            {
                lives();
                if (line.Length == 0)
                {
                    if (data.Length > 0)
                    {
                        await TakeAsync(name, data, id);
                    }

                    _lastId = id;
                    (name, data) = ("", "");
                }
                else if (line.Split(": ", 2) is [var field, var value])
                {
                    (name, data, id) = field switch
                    {
                        "event" => (value, data, id),
                        "data" => (name, data + value, id),
                        "id" => (name, data, value),
                        _ => (name, data, id),
                    };
                }
            }

            return true;
        }

        private async Task TakeAsync(string name, string data, string? id)
        {
            using var json = JsonDocument.Parse(data);
            var root = json.RootElement;
            switch (name)
            {
                case "start":
                    await streams.Error.WriteLineAsync($"distdb: showing changes after entry {root.GetProperty("index")}.");
                    break;
                case "change":
                    await streams.Output.WriteAsync(LinesOf(root, _lastId, id));
                    await streams.Output.FlushAsync();
                    break;
                case "disconnected":
                    await streams.Error.WriteLineAsync(
                        $"distdb: node {root.GetProperty("node")} cannot reach a majority; changes are delayed until it can."
                    );
                    break;
                case "connected":
                    await streams.Error.WriteLineAsync($"distdb: node {root.GetProperty("node")} reaches a majority again.");
                    break;
                case "gone":
                    await streams.Error.WriteLineAsync($"distdb: {root.GetProperty("detail").GetString()}");
                    _isOver = true;
                    break;
                case "moved":
                    await streams.Error.WriteLineAsync(
                        $"distdb: the database has moved to {root.GetProperty("address").GetString()}. Read its tables there, and follow "
                            + "its changes from the index of that response."
                    );
                    _isOver = true;
                    break;
                case "dropped":
                    await streams.Error.WriteLineAsync($"distdb: the database \"{root.GetProperty("database").GetString()}\" was dropped.");
                    _isOver = true;
                    break;
            }
        }

        /// <summary>
        /// Returns a line for each change of an event. Only the last one has the event's id: a program that stops after an earlier line,
        /// and continues from there, must get the remaining changes too.
        /// </summary>
        private static string LinesOf(JsonElement entry, string? previousId, string? id)
        {
            var (lines, changes) = (new ArrayBufferWriter<byte>(), entry.GetProperty("changes"));
            foreach (var (position, change) in changes.EnumerateArray().Index())
            {
                using (var json = new Utf8JsonWriter(lines, JsonOutput.Options(isPretty: false)))
                {
                    json.WriteStartObject();
                    foreach (var field in (ReadOnlySpan<string>)["index", "time"])
                    {
                        json.WritePropertyName(field);
                        entry.GetProperty(field).WriteTo(json);
                    }

                    json.WriteString("event_id", position == changes.GetArrayLength() - 1 ? id : previousId);
                    foreach (var property in change.EnumerateObject())
                    {
                        property.WriteTo(json);
                    }

                    json.WriteEndObject();
                }

                lines.Write("\n"u8);
            }

            return Encoding.UTF8.GetString(lines.WrittenSpan);
        }
    }
}
