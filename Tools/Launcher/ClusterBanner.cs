using DistDb.Node.Api.WebConsole;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools.Launcher;

/// <summary>What <c>distdb cluster</c> prints when its nodes are ready.</summary>
internal static class ClusterBanner
{
    private const string Sql = "SELECT sqlite_version()";

    /// <summary>Lists the nodes, with the ids of their processes for users who want to try a failure.</summary>
    public static void WriteNodes(TextWriter output, ClusterPlan plan, IEnumerable<LaunchedNode> nodes)
    {
        output.WriteLine("The cluster is ready:");
        foreach (var node in nodes)
        {
            var name = node.Id == 0 ? "master" : $"node {node.Id}";
            output.WriteLine($"  {name}  {plan.UrlOf(node.Id, "localhost")}  process {node.Process.Id}");
        }
    }

    /// <summary>Shows how to use the cluster, with commands that can be copied.</summary>
    public static void WriteAdvice(TextWriter output, ClusterPlan plan, ShellSyntax shell)
    {
        var hasOtherPort = plan.BasePort != ClusterPlan.DefaultPort;
        if (hasOtherPort || plan.HasTls)
        {
            output.WriteLine("To use the tools (distdb shell, status, ...):");
        }

        if (hasOtherPort)
        {
            // With all addresses, the tools also work while a node is down.
            output.WriteLine($"  {shell.Export("DISTDB_URL", string.Join(',', plan.Ids.Select(id => plan.UrlOf(id))))}");
        }

        if (plan.HasTls)
        {
            output.WriteLine($"  {shell.Export("DISTDB_CA", plan.Folder.Certificates.CaPath)}");
        }

        if (ConsoleFiles.Index is not null)
        {
            output.WriteLine($"Web console: {plan.UrlOf(0, "localhost")}");
        }
        else
        {
            output.WriteLine("There is no web console, because building it requires Node.js 26 or newer, with npm.");
            output.WriteLine("To get it, install Node.js (https://nodejs.org/en/download), and build DistDb again.");
        }

        // The versions of PowerShell differ in how they pass the quotes of JSON to curl.
        output.WriteLine("Try it:");
        output.WriteLine($"  {(shell.IsPowerShell ? shell.Run([.. ClusterPlan.Program, "shell", "-c", Sql]) : Curl(plan, shell))}");
        output.WriteLine($"Ctrl-C stops all nodes. Logs are in {plan.Folder.Logs}.");
    }

    private static string Curl(ClusterPlan plan, ShellSyntax shell)
    {
        string[] ca = plan.HasTls ? ["--cacert", plan.Folder.Certificates.CaPath] : [];
        var hasToken = Environment.GetEnvironmentVariable("DISTDB_TOKEN") is { Length: > 0 };
        return shell.Run(["curl", .. ca, $"{plan.UrlOf(plan.NodeCount, "localhost")}/query"])
            + (hasToken ? " -H \"Authorization: Bearer $DISTDB_TOKEN\"" : "")
            + $$""" -d '{"command":"query","query":"{{Sql}}"}'""";
    }
}
