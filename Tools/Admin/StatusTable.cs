using System.Globalization;
using DistDb.Node.Api.Status;
using Spectre.Console;

namespace DistDb.Tools.Admin;

/// <summary>The table of <c>distdb status</c>, with a row for each node.</summary>
internal static class StatusTable
{
    public static ToolTable Of(ClusterSummary summary)
    {
        var table = new ToolTable(
            "id",
            "address",
            "role",
            "raft",
            "health",
            "applied",
            "lag",
            "last contact ms",
            "writes",
            "reads",
            "version"
        );
        foreach (var (node, health) in summary.Nodes)
        {
            var told = node.Status;
            table.Add(
                Number(node.Id),
                node.Address,
                node.Suffrage == "voter" ? node.Role : $"{node.Role} ({node.Suffrage.Replace('_', ' ')})",
                node.Id == summary.Status.Leader ? "leader"
                    : told is { RaftRole: not "leader" } && node.Reachable ? told.RaftRole
                    : "",
                new(health, health == ClusterSummary.Up ? Color.Green : Color.Red),
                Number(told?.AppliedIndex),
                Number(told is null ? null : summary.Status.LagOf(told)),
                node.LastContactMs is { } ms ? Number(ms) : "never",
                Number(told?.Counters.Writes),
                Number(told?.Counters.Reads),
                told?.Versions.Distdb ?? ""
            );
        }

        return table;
    }

    private static string Number(long? value) => value?.ToString(CultureInfo.InvariantCulture) ?? "";
}
