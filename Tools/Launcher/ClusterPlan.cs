using System.Globalization;

namespace DistDb.Tools.Launcher;

/// <summary>The settings of <c>distdb cluster</c>, and the commands and addresses of its nodes.</summary>
/// <param name="NodeCount">The number of nodes, excluding node 0.</param>
/// <param name="IsFresh">Whether to delete the data of earlier runs.</param>
/// <param name="Command">The program to run while the cluster is ready, and its arguments; empty to run until a signal.</param>
internal sealed record ClusterPlan(int NodeCount, int BasePort, ClusterFolder Folder, bool IsFresh, bool HasTls, string[] Command)
{
    /// <summary>The port at which the tools expect node 0.</summary>
    public const int DefaultPort = 8080;

    /// <summary>The words that start this program: its executable, or <c>dotnet</c> and its assembly.</summary>
    public static string[] Program { get; } =
        Path.GetFileNameWithoutExtension(Environment.ProcessPath!).Equals("dotnet", StringComparison.OrdinalIgnoreCase)
            ? [Environment.ProcessPath!, Path.Combine(AppContext.BaseDirectory, "distdb.dll")]
            : [Environment.ProcessPath!];

    public IEnumerable<int> Ids => Enumerable.Range(0, NodeCount + 1);

    /// <param name="host">By default a numeric address, because <c>localhost</c> could mean two.</param>
    public string UrlOf(int id, string host = "127.0.0.1") => $"{(HasTls ? "https" : "http")}://{host}:{BasePort + id}";

    /// <summary>The program and the arguments that start a node.</summary>
    public string[] CommandOf(int id)
    {
        string[] role = id == 0 ? ["master"] : ["node", Format(id)];
        var tls = Folder.Certificates;
        string[] certificate = HasTls ? ["--cert", tls.CertificatePath, "--key", tls.KeyPath, "--ca", tls.CaPath] : [];

        // An earlier run may have recorded other ports. The nodes meet with --peers, and tell clients the new ones with --advertise.
        var peers = string.Join(',', Ids.Select(node => $"{node}={UrlOf(node)}"));
        string[] addresses = ["--base-port", Format(BasePort), "--peers", peers, "--advertise", UrlOf(id)];
        return [.. Program, .. role, Format(NodeCount), .. addresses, "--data", Folder.Root, .. certificate];
    }

    private static string Format(int number) => number.ToString(CultureInfo.InvariantCulture);
}
