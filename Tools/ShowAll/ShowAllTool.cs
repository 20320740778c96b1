using System.CommandLine;
using DistDb.Data;
using DistDb.Node.Api.Status;
using DistDb.Tools.Client;

namespace DistDb.Tools.ShowAll;

/// <summary><c>distdb show-all</c>: prints the tables of all replicas and reports whether the replicas are identical.</summary>
internal static class ShowAllTool
{
    /// <summary>Rejects larger numbers as typing errors.</summary>
    private const int DatabaseCountMax = 100;

    /// <summary>The rows of one replica fit on a screen.</summary>
    private const int RowsDefault = 20;

    public static Command Create()
    {
        var count = new Argument<int?>("count")
        {
            Description = "Expected number of nodes, including the master [default: from the cluster]",
            Arity = ArgumentArity.ZeroOrOne,
            CustomParser = result => IntegerOption.Parse(result, result.Tokens[0].Value, "<count>", 1, DatabaseCountMax),
        };
        var rows = new Option<int>("--rows")
        {
            Description = "Rows to print for each table and replica: a number, \"all\", or 0 for only the counts. All rows are compared",
            HelpName = "count",
            DefaultValueFactory = _ => RowsDefault,
            CustomParser = result =>
                result.Tokens[0].Value is not "all" and var text
                    ? IntegerOption.Parse(result, text, "--rows", 0, int.MaxValue)
                    : int.MaxValue,
        };
        var database = new Option<string?>("--database", "-d")
        {
            Description = "Show only this database [default: all]",
            HelpName = "name",
        };
        var table = new Option<string?>("--table", "-t") { Description = "Show only this table [default: all]", HelpName = "name" };
        var connection = new ConnectionOptions();
        var command = new Command(
            "show-all",
            """
            Print the tables of all replicas, and check whether the replicas are identical

            Different rows are red on a terminal. Exits with 1 if the replicas differ.

            Examples:
              distdb show-all
              distdb show-all 3 --rows all
              distdb show-all --url http://10.0.0.1:8080 --database shop --table orders --rows 100
            """
        )
        {
            count,
            rows,
            database,
            table,
        };
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                var output = parsed.InvocationConfiguration.Output;
                using var json = settings.Json ? new JsonComparisonReport(output) : null;
                IComparisonReport report = json is not null ? json : new TextComparisonReport(output, parsed.GetValue(rows));

                // A count without an address means the first default ports, whatever their nodes report.
                var expected = parsed.GetValue(count);
                using var cluster =
                    expected is null || settings.Urls.Count > 0 ? await ClusterConnection.OpenAsync(settings, cancellation) : null;
                using var client = cluster?.Client ?? settings.Connect();
                var replicas = cluster is null
                    ? [.. Enumerable.Range(0, expected!.Value).Select(id => new Replica(id, settings.NodeAt(id)))]
                    : await FindReplicasAsync(cluster, expected, cancellation);
                var part = (parsed.GetValue(database)?.ToLowerInvariant(), parsed.GetValue(table));
                using var reader = new ReplicaReader(client, replicas, settings.Timeout);
                return await RunAsync(client, reader, replicas, part, parsed.GetValue(rows), report, cancellation);
            }
        );
        return command;
    }

    private static async Task<int> RunAsync(
        ClusterClient client,
        ReplicaReader reader,
        IReadOnlyList<Replica> replicas,
        (string? Database, string? Table) part,
        int rowsMax,
        IComparisonReport report,
        CancellationToken cancellation
    )
    {
        var statuses = await GetStatusesAsync(client, replicas, cancellation);
        if (statuses.Count == 0)
        {
            throw new ToolException(
                $"No node of the cluster can be reached; {replicas[0].Name} "
                    + $"({replicas[0].Address.GetLeftPart(UriPartial.Authority)}) {replicas[0].Failure}.",
                ExitCode.Unreachable
            );
        }

        var databases = statuses
            .SelectMany(status => status.Databases?.Select(database => database.Name) ?? [])
            .Append("main")
            .Where(name => part.Database is null || name == part.Database)
            .ToHashSet(StringComparer.Ordinal);
        if (databases.Count == 0)
        {
            throw new ToolException($"There is no database {part.Database}; 'distdb shell -c .databases' lists them.", ExitCode.WrongUsage);
        }

        var result = await new ReplicaComparison(reader, replicas, rowsMax, part.Table).RunAsync(
            databases,
            statuses.Max(status => status.AppliedIndex),
            report.Add,
            cancellation
        );
        if (part.Table is not null && result is { TableCount: 0, Identical: true, IsSuccess: true })
        {
            throw new ToolException(
                $"There is no table {part.Table} in {(part.Database is null ? "any database" : $"the database {part.Database}")}.",
                ExitCode.WrongUsage
            );
        }

        report.Finish(result);
        return result.IsSuccess ? ExitCode.Success : ExitCode.Failure;
    }

    /// <summary>
    /// Finds the replicas: by port if the user gives a number and no address, otherwise from the cluster's status.
    /// </summary>
    private static async Task<IReadOnlyList<Replica>> FindReplicasAsync(
        ClusterConnection connection,
        int? count,
        CancellationToken cancellation
    )
    {
        var cluster = await connection.ReadAsync(node => connection.Client.GetClusterAsync(node, cancellation), cancellation);
        if (count is { } expected && cluster.Nodes.Count != expected)
        {
            throw new ToolException(
                $"The cluster has {cluster.Nodes.Count} databases, including the master's, not {expected}; omit the count to compare all."
            );
        }

        return [.. cluster.Nodes.OrderBy(node => node.Id).Select(node => new Replica(node.Id, connection.AddressOf(node.Address)))];
    }

    /// <summary>Gets the status of all replicas and marks those that cannot be compared.</summary>
    private static async Task<IReadOnlyList<NodeStatus>> GetStatusesAsync(
        ClusterClient client,
        IReadOnlyList<Replica> replicas,
        CancellationToken cancellation
    )
    {
        var statuses = await Task.WhenAll(
            replicas.Select(async replica =>
            {
                try
                {
                    return await client.GetStatusAsync(replica.Address, cancellation);
                }
                catch (NodeFailure e)
                {
                    replica.Failure = e.UnreachableReason is { } reason
                        ? $"cannot be reached: {reason}"
                        : $"cannot be read: {e.Message.TrimEnd('.')}";
                }

                return null;
            })
        );

        var clusterId = statuses.FirstOrDefault(status => status is not null)?.ClusterId;
        foreach (var (replica, status) in replicas.Zip(statuses).Where(pair => pair.Second is not null))
        {
            if (status!.Id != replica.Id)
            {
                replica.Failure = $"is actually node {status.Id}; check the ports";
            }
            else if (status.ClusterId != clusterId)
            {
                replica.Failure = "belongs to another cluster";
            }
        }

        return [.. replicas.Zip(statuses).Where(pair => pair.First.Failure is null).Select(pair => pair.Second!)];
    }
}
