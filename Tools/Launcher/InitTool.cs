using System.CommandLine;
using DistDb.Node;
using DistDb.Node.ObjectStorage;

namespace DistDb.Tools.Launcher;

/// <summary><c>distdb init</c>: writes the certificates, secrets and settings of a new cluster on several machines.</summary>
internal static class InitTool
{
    private const int DefaultPort = 8080;
    private const int UnprivilegedPortMin = 1024;

    public static Command Create()
    {
        var hosts = new Argument<string[]>("host")
        {
            Description =
                $"DNS name or IP address of each node, optionally with a port [default port: {DefaultPort}]. The first is the master",
            Arity = ArgumentArity.OneOrMore,
        };
        var to = new Option<string>("--to")
        {
            Description = "The folder to create",
            HelpName = "folder",
            DefaultValueFactory = _ => "cluster",
        };
        var backupTo = new Option<string>("--backup-to")
        {
            Description = "Folder on the nodes, or s3://bucket/prefix, for backups and the archived log",
            HelpName = "location",
            DefaultValueFactory = _ => ProductionFiles.BackupFolder,
        };
        var command = new Command(
            "init",
            """
            Write the certificates, secrets and settings for a new cluster on several machines

            It contacts no machine, and prints the next steps.

            Example:
              distdb init db0.example.org db1.example.org db2.example.org
            """
        )
        {
            hosts,
            to,
            backupTo,
        };
        command.SetTool(
            async (parsed, _) =>
            {
                var files = new ProductionFiles(ReadNodes(parsed.GetValue(hosts)!), ReadBackupTarget(parsed.GetValue(backupTo)!));
                var folder = Path.TrimEndingDirectorySeparator(parsed.GetValue(to)!);
                Write(files, folder);
                await parsed.InvocationConfiguration.Output.WriteLineAsync(DescribeNextSteps(files, folder));
                return ExitCode.Success;
            }
        );
        return command;
    }

    /// <exception cref="ToolException">A host is invalid or repeated.</exception>
    private static List<Uri> ReadNodes(string[] hosts)
    {
        var nodes = hosts.Select(ReadNode).ToList();
        return nodes.CountBy(node => node).FirstOrDefault(same => same.Value > 1).Key is { } repeated
                ? throw WrongUsage($"{repeated.Authority} is given twice; each node needs its own host or port")
            : nodes.DistinctBy(node => node.IsLoopback).Count() > 1
                ? throw WrongUsage("Other machines cannot reach a node at a loopback address; give its name in the network")
            : nodes.Find(node => node.Port < UnprivilegedPortMin) is { } low
                ? throw WrongUsage($"The service cannot use the port {low.Port}; choose one from {UnprivilegedPortMin} on")
            : nodes.Count > NodeLocation.NodeCountMax + 1 ? throw WrongUsage($"A cluster has at most {NodeLocation.NodeCountMax + 1} nodes")
            : nodes;
    }

    private static Uri ReadNode(string host)
    {
        // The number 1234 would be read as the address 0.0.4.210.
        var isValid =
            Uri.TryCreate($"https://{host}", UriKind.Absolute, out var url)
            && url is { HostNameType: UriHostNameType.Dns or UriHostNameType.IPv4 or UriHostNameType.IPv6, Port: not 0 }
            && host.IndexOfAny(['/', '\\', '@', '?', '#', '%', ' ']) < 0
            && (url.HostNameType != UriHostNameType.IPv4 || host.Split(':')[0] == url.Host)
            && url.IdnHost is not ("0.0.0.0" or "::");
        var hasPort = host.LastIndexOf(':') > host.LastIndexOf(']');
        return isValid
            ? new UriBuilder(Uri.UriSchemeHttps, url!.IdnHost, hasPort ? url.Port : DefaultPort).Uri
            : throw WrongUsage($"\"{host}\" is not a valid host. Examples: db0.example.org, 10.0.0.1:9000, [fd00::1]");
    }

    private static string ReadBackupTarget(string target) =>
        (target.StartsWith('/') || ObjectLocation.TryParse(target) is not null)
        // Other characters would need quotes, which systemd and shells read differently.
        && target.All(c => char.IsAsciiLetterOrDigit(c) || c is '/' or ':' or '.' or '_' or '-')
            ? target.TrimEnd('/')
            : throw WrongUsage(
                $"--backup-to is \"{target}\"; it must be an absolute path or s3://bucket/prefix, with letters, digits and \"._-/\""
            );

    /// <exception cref="ToolException">The folder is in use, or cannot be written.</exception>
    private static void Write(ProductionFiles files, string folder)
    {
        // An earlier backup key may be the only one for existing backups.
        if (Path.Exists(folder))
        {
            throw WrongUsage($"{folder} already exists, and may have the keys of a cluster. Choose another folder with --to");
        }

        try
        {
            files.WriteTo(folder, DateTimeOffset.UtcNow);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ToolException(
                $"{e.Message} The files are incomplete; delete {folder} if it exists, and try again.",
                ExitCode.Failure
            );
        }
    }

    private static string DescribeNextSteps(ProductionFiles files, string folder)
    {
        var copies = files.Nodes.Select(
            (node, id) =>
                $"rsync -rpog --chown=root:distdb --chmod=D750,F640 {folder}/{ProductionFiles.FolderOf(id)}/ "
                + $"root@{node.Host}:{ProductionFiles.SettingsFolder}/"
        );
        var access =
            ObjectLocation.IsLocation(files.BackupTarget)
                ? $"\n   First add the store's AWS_* variables to distdb.env and .env in each {folder}/node-* folder."
            : files.BackupTarget == ProductionFiles.BackupFolder ? ""
            : $"\n   Create {files.BackupTarget} with the owner distdb, and add it to ReadWritePaths (systemctl edit distdb).";
        var warning = files.Nodes.Count < 3 ? "\n\nWith fewer than three nodes, writes stop if one node fails." : "";
        return $"""
            Wrote the files for {files.Nodes.Count} node{(files.Nodes.Count == 1 ? "" : "s")} to {Path.GetFullPath(folder)}.

            1. Install the package on each machine, and copy its files there:{access}
                 {string.Join("\n     ", copies)}
            2. Start the nodes. On each machine:
                 systemctl enable --now distdb
            3. Test a restore, and check the cluster. On one machine, in {ProductionFiles.SettingsFolder}:
                 distdb restore rehearsal --source main --from {files.BackupTarget}
                 distdb doctor
            4. Keep {folder} in a safe place, away from the nodes and their backups. Backups cannot be read without its backup.key.
               Its ca.key renews the certificates, which expire in {ProductionFiles.CertificateLifetime.Days} days.{warning}
            """;
    }

    private static ToolException WrongUsage(string problem) => new($"{problem}. Nothing was written.", ExitCode.WrongUsage);
}
