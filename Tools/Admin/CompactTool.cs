using System.CommandLine;
using System.Text.Json.Nodes;
using DistDb.Data;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Settings;
using DistDb.Tools.Client;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb compact</c>: makes all nodes return the unused space in their database files to the operating system.</summary>
internal static class CompactTool
{
    /// <summary>The bytes of a file, and those of its pages that are in use.</summary>
    private const string SpaceSql =
        "SELECT page_count * page_size, (page_count - freelist_count) * page_size "
        + "FROM pragma_page_count, pragma_freelist_count, pragma_page_size";

    /// <summary>Enough for a database of many gigabytes.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromHours(1);

    public static Command Create()
    {
        var database = new Argument<string?>("database") { Description = "The database [default: all]", Arity = ArgumentArity.ZeroOrOne };
        var command = new Command(
            "compact",
            """
            Release unused disk space on all nodes

            This runs VACUUM, which rewrites all tables. Other writes wait until it finishes.

            Example:
              distdb compact main
            """
        )
        {
            database,
        };
        return AdminTool.Define(command, tool => RunAsync(tool, tool.Parsed.GetValue(database)));
    }

    private static async Task<int> RunAsync(AdminTool tool, string? database)
    {
        var (_, settings, cluster, cancellation) = tool;
        var provider = cluster.CreateProviderCluster(retryTime: TimeSpan.Zero);
        foreach (var name in database is null ? await ListAsync(cluster, cancellation) : [database])
        {
            await using var connection = ToolSql.Open(provider, name, settings.TimeoutOr(_timeout));
            var before = await connection.QueryAsync(SpaceSql, cancellation);
            await connection.ExecuteAsync("VACUUM", cancellation);
            var after = await connection.QueryAsync(SpaceSql, cancellation);
            var unused = Math.Max(0, before.Rows[0][0].Integer - after.Rows[0][1].Integer);
            var line =
                settings.Json ? new JsonObject { ["database"] = name, ["unused_bytes"] = unused }.ToJsonString()
                : unused == 0 ? $"{name}: no unused space."
                : $"{name}: each node releases {Units.Size(unused)} in the background.";
            tool.Output.WriteLine(line);
        }

        return ExitCode.Success;
    }

    /// <summary>The databases that accept writes.</summary>
    private static async Task<IEnumerable<string>> ListAsync(ClusterConnection cluster, CancellationToken cancellation)
    {
        var all = await cluster.ReadAsync(
            node => cluster.Client.GetDatabasesAsync(node, "*", hasDetails: true, DistDbConsistency.Leased, cancellation),
            cancellation
        );
        return all.Where(d => d.Problem is null && d.Name != DatabaseName.HistoryQuery.Value).Select(d => d.Name);
    }
}
