using System.CommandLine;
using System.Security.Cryptography;
using DistDb.Node;
using DistDb.Node.ObjectStorage;

namespace DistDb.Tools.Launcher;

/// <summary><c>distdb init</c>: writes the certificates, secrets and settings of a cluster on several machines.</summary>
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
            Description = "The folder to create. With --add, the existing folder, which may also be the current one",
            HelpName = "folder",
            DefaultValueFactory = _ => "cluster",
        };
        var backupTo = new Option<string>("--backup-to")
        {
            Description = "Folder on the nodes, or s3://bucket/prefix, for backups and the archived log",
            HelpName = "location",
            DefaultValueFactory = _ => ProductionFiles.BackupFolder,
        };
        var add = new Option<bool>("--add") { Description = "Write the files for one more machine, which joins the running cluster" };
        var command = new Command(
            "init",
            """
            Write the certificates, secrets and settings for a new cluster on several machines

            It contacts no machine, and prints the next steps.

            Examples:
              distdb init db0.example.org db1.example.org db2.example.org
              distdb init --add db3.example.org
            """
        )
        {
            hosts,
            to,
            backupTo,
            add,
        };
        command.SetTool(
            async (parsed, _) =>
            {
                var nodes = Check([.. parsed.GetValue(hosts)!.Select(ReadNode)]);
                var folder = Path.TrimEndingDirectorySeparator(parsed.GetValue(to)!);
                if (parsed.GetValue(add))
                {
                    if (nodes.Count > 1 || parsed.GetResult(backupTo) is { Implicit: false })
                    {
                        throw WrongUsage("--add takes one host, and no --backup-to: the new node gets the settings of node 0");
                    }

                    // The other tools run inside the folder, because they read its settings there.
                    var isInside = parsed.GetResult(to) is not { Implicit: false } && File.Exists("ca.key");
                    await parsed.InvocationConfiguration.Output.WriteLineAsync(Add(nodes[0], isInside ? "." : folder));
                    return ExitCode.Success;
                }

                var files = new ProductionFiles(nodes, ReadBackupTarget(parsed.GetValue(backupTo)!));
                Write(files, folder);
                await parsed.InvocationConfiguration.Output.WriteLineAsync(DescribeNextSteps(files, folder));
                return ExitCode.Success;
            }
        );
        return command;
    }

    /// <summary>Writes the files of another node, and returns the next steps.</summary>
    /// <exception cref="ToolException">The cluster cannot have this node, or the folder cannot be used.</exception>
    private static string Add(Uri node, string folder)
    {
        var keyPath = Path.Combine(folder, "ca.key");
        if (!File.Exists(keyPath))
        {
            throw WrongUsage($"{keyPath} does not exist. Use --to with the folder that \"distdb init\" created for this cluster");
        }

        int id;
        try
        {
            var existing = ProductionFiles.ReadNodes(folder);
            id = existing.Keys.Max() + 1;

            // A node whose files were written by hand may be running, although no list contains it.
            while (Directory.Exists(Path.Combine(folder, ProductionFiles.FolderOf(id))))
            {
                id++;
            }

            if (id > NodeLocation.NodeCountMax)
            {
                throw WrongUsage(
                    $"The new node would get the id {id}, but ids end at {NodeLocation.NodeCountMax}. For more nodes, start another cluster"
                );
            }

            _ = Check([.. existing.Values, node]);
            var certificate = File.ReadAllText(Path.Combine(folder, "ca.pem"));
            using var authority = new CertificateAuthority(certificate, File.ReadAllText(keyPath), DateTimeOffset.UtcNow);
            ProductionFiles.AddNode(folder, authority, id, node, existing.Values);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw WrongUsage($"The first certificate in ca.pem and {keyPath} must be a CA from \"distdb init\": {e.Message.TrimEnd('.')}");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new ToolException(
                $"{e.Message} Correct that, delete the new node's folder if it exists, and try again.",
                ExitCode.Failure
            );
        }

        return $"""
            Wrote the files for node {id} to {Path.GetFullPath(Path.Combine(folder, ProductionFiles.FolderOf(id)))}.

            1. Install the package on the new machine, and copy its files there:
                 {DescribeCopy(folder, id, node)}
            2. Start the node on that machine. It joins the cluster, copies the data, and then becomes a voter:
                 systemctl enable --now distdb
            3. Check that the cluster lists it:
                 distdb members
            """;
    }

    /// <exception cref="ToolException">The nodes cannot form a cluster, for example because a host is repeated.</exception>
    private static List<Uri> Check(List<Uri> nodes)
    {
        return nodes.CountBy(node => node).FirstOrDefault(same => same.Value > 1).Key is { } repeated
                ? throw WrongUsage($"{repeated.Authority} would be the address of two nodes; each node needs its own host or port")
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
            throw WrongUsage($"{folder} already exists, and may have the keys of a cluster. Choose another folder with --to, or use --add");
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
        var copies = files.Nodes.Select((node, id) => DescribeCopy(folder, id, node));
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
                 distdb backup --check --replay --from {files.BackupTarget} --archive {files.BackupTarget}/log
                 distdb doctor
            4. Keep {folder} in a safe place, away from the nodes and their backups. Backups cannot be read without its backup.key.
               Its ca.key renews the certificates, which expire in {ProductionFiles.CertificateLifetime.Days} days.{warning}
            """;
    }

    private static string DescribeCopy(string folder, int id, Uri node) =>
        $"rsync -rpog --chown=root:distdb --chmod=D750,F640 {(folder == "." ? "" : $"{folder}/")}{ProductionFiles.FolderOf(id)}/ "
        + $"root@{node.Host}:{ProductionFiles.SettingsFolder}/";

    private static ToolException WrongUsage(string problem) => new($"{problem}. Nothing was written.", ExitCode.WrongUsage);
}
