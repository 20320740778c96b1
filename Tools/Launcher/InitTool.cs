using System.CommandLine;
using System.Security.Cryptography;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Host;

namespace DistDb.Tools.Launcher;

/// <summary><c>distdb init</c>: writes the certificates, secrets and settings of a cluster on several machines.</summary>
internal static class InitTool
{
    private const int DefaultPort = 8080;
    private const int UnprivilegedPortMin = 1024;
    private const string ReplaceAuthorityAdvice = "To replace it, see docs/security.md#replace-the-ca";

    public static Command Create()
    {
        var hosts = new Argument<string[]>("host")
        {
            Description =
                $"DNS name or IP address of each node, optionally with a port [default port: {DefaultPort}]. The first is the master",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var to = new Option<string>("--to")
        {
            Description =
                "The directory to create. With --add or --renew, the existing one; "
                + "the current directory is used if it contains ca.key",
            HelpName = "directory",
            DefaultValueFactory = _ => "cluster",
        };
        var backupTo = new Option<string>("--backup-to")
        {
            Description = "Directory on the nodes, or s3://bucket/prefix, for backups and the archived log",
            HelpName = "location",
            DefaultValueFactory = _ => ProductionFiles.BackupFolder,
        };
        var add = new Option<bool>("--add") { Description = "Write the files for one more machine, which joins the running cluster" };
        var renew = new Option<bool>("--renew") { Description = "Renew the certificates of all nodes; no restart is needed" };
        var command = new Command(
            "init",
            """
            Write the certificates, secrets and settings for a new cluster on several machines

            The command does not contact the machines. It prints the commands that copy the files to them.

            Examples:
              distdb init db0.example.org db1.example.org db2.example.org
              distdb init --add db3.example.org
              distdb init --renew
            """
        )
        {
            hosts,
            to,
            backupTo,
            add,
            renew,
        };
        command.SetTool(
            async (parsed, _) =>
            {
                var nodes = Check([.. parsed.GetValue(hosts)!.Select(ReadNode)]);
                var folder = Path.TrimEndingDirectorySeparator(parsed.GetValue(to)!);

                // The other tools run inside the directory, because they read its settings there.
                var existing = parsed.GetResult(to) is not { Implicit: false } && File.Exists("ca.key") ? "." : folder;
                var hasBackupTo = parsed.GetResult(backupTo) is { Implicit: false };
                var nextSteps = (parsed.GetValue(add), parsed.GetValue(renew), nodes.Count, hasBackupTo) switch
                {
                    (false, true, 0, false) => WithAuthority(existing, authority => Renew(authority, existing)),
                    (_, true, _, _) => throw WrongUsage(
                        "--renew renews the certificates of all nodes, and takes no host, --add or --backup-to"
                    ),
                    (true, _, 1, false) => WithAuthority(existing, authority => Add(authority, nodes[0], existing)),
                    (true, _, _, _) => throw WrongUsage(
                        "--add takes one host, and no --backup-to: the new node gets the settings of node 0"
                    ),
                    (_, _, 0, _) => throw WrongUsage("Name the host of each node, as in \"distdb init db0 db1 db2\""),
                    _ => Write(new ProductionFiles(nodes, ReadBackupTarget(parsed.GetValue(backupTo)!)), folder),
                };
                parsed.InvocationConfiguration.Output.WriteLine(nextSteps);
                return ExitCode.Success;
            }
        );
        return command;
    }

    /// <summary>Loads the CA from a cluster's directory, and runs a change that needs it.</summary>
    /// <returns>The next steps, as the change returns them.</returns>
    /// <exception cref="ToolException">The directory or its CA cannot be used.</exception>
    private static string WithAuthority(string folder, Func<CertificateAuthority, string> change)
    {
        var keyPath = Path.Combine(folder, "ca.key");
        if (!File.Exists(keyPath))
        {
            throw WrongUsage($"{keyPath} does not exist. Use --to with the directory that \"distdb init\" created for this cluster");
        }

        try
        {
            var (certificate, now) = (File.ReadAllText(Path.Combine(folder, "ca.pem")), DateTimeOffset.UtcNow);
            using var authority = new CertificateAuthority(certificate, File.ReadAllText(keyPath), now);
            return authority.ExpiresAt > now
                ? change(authority)
                : throw WrongUsage($"The CA expired on {authority.ExpiresAt:yyyy-MM-dd}. {ReplaceAuthorityAdvice}");
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw WrongUsage($"The first certificate in ca.pem and {keyPath} must be a CA from \"distdb init\": {e.Message.TrimEnd('.')}");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new ToolException($"{e.Message} Correct that, and try again.");
        }
    }

    /// <summary>Writes a new certificate and key for every node, and returns the next steps.</summary>
    private static string Renew(CertificateAuthority authority, string folder)
    {
        var nodes = ProductionFiles.ReadNodes(folder);
        foreach (var (id, node) in nodes)
        {
            ProductionFiles.RenewCertificate(folder, authority, id, node);
        }

        // Only these two files, because the settings and secrets on the machines may be newer than those in this directory.
        var copies = nodes.Select(node =>
            $"rsync -pog --chown=root:distdb --chmod=F640 {PathOf(folder, node.Key)}/node.* {DestinationOf(node.Value)}"
        );
        var end = authority.EndOf(ProductionFiles.CertificateLifetime);
        var warning = end == authority.ExpiresAt ? $" The CA expires on that day too. {ReplaceAuthorityAdvice}." : "";
        return $"""
            Wrote new certificates, which are valid until {end:yyyy-MM-dd}.{warning}

            1. Copy them to the machines. The nodes use them within a few seconds, without a restart:
                 {string.Join("\n     ", copies)}
            2. Check that all nodes have the new date. In {Path.GetFullPath(folder)}:
                 distdb doctor
            """;
    }

    /// <summary>Writes the files of another node, and returns the next steps.</summary>
    /// <exception cref="ToolException">The cluster cannot have this node.</exception>
    private static string Add(CertificateAuthority authority, Uri node, string folder)
    {
        var existing = ProductionFiles.ReadNodes(folder);
        var id = existing.Keys.Max() + 1;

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
        ProductionFiles.AddNode(folder, authority, id, node, existing.Values);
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
    private static List<Uri> Check(List<Uri> nodes) =>
        nodes.CountBy(node => node).FirstOrDefault(same => same.Value > 1).Key is { } repeated
            ? throw WrongUsage($"{repeated.Authority} would be the address of two nodes; each node needs its own host or port")
        : nodes.DistinctBy(node => node.IsLoopback).Count() > 1
            ? throw WrongUsage("Other machines cannot reach a node at a loopback address; use a host name or address that they can reach")
        : nodes.Find(node => node.Port < UnprivilegedPortMin) is { } low
            ? throw WrongUsage($"The service cannot use the port {low.Port}; choose {UnprivilegedPortMin} or higher")
        : nodes.Count > NodeLocation.NodeCountMax + 1 ? throw WrongUsage($"A cluster has at most {NodeLocation.NodeCountMax + 1} nodes")
        : nodes;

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

    /// <summary>Writes the files of a new cluster, and returns the next steps.</summary>
    /// <exception cref="ToolException">The directory is in use, or cannot be written.</exception>
    private static string Write(ProductionFiles files, string folder)
    {
        // An earlier backup key may be the only one for existing backups.
        if (Path.Exists(folder))
        {
            throw WrongUsage(
                $"{folder} already exists, and may contain a cluster's keys. Choose another directory with --to, or use --add"
            );
        }

        try
        {
            files.WriteTo(folder, DateTimeOffset.UtcNow);
            return DescribeNextSteps(files, folder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ToolException($"{e.Message} The files are incomplete; delete {folder} if it exists, and try again.");
        }
    }

    private static string DescribeNextSteps(ProductionFiles files, string folder)
    {
        var copies = files.Nodes.Select((node, id) => DescribeCopy(folder, id, node));
        var access =
            ObjectLocation.IsLocation(files.BackupTarget)
                ? $"\n   First add the store's AWS_* variables to distdb.env and .env in each {folder}/node-* directory."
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
               The certificates expire in {ProductionFiles.CertificateLifetime.Days} days.
               To renew them, run "distdb init --renew" in that directory.{warning}
            """;
    }

    private static string DescribeCopy(string folder, int id, Uri node) =>
        $"rsync -rpog --chown=root:distdb --chmod=D750,F640 {PathOf(folder, id)}/ {DestinationOf(node)}";

    /// <summary>The directory of a node, as a shell word. Without the "./", rsync would take the part before a colon for a host.</summary>
    private static string PathOf(string folder, int id) =>
        folder == "." ? ProductionFiles.FolderOf(id)
        : folder.All(c => char.IsAsciiLetterOrDigit(c) || c is '/' or '.' or '_' or '-') ? $"{folder}/{ProductionFiles.FolderOf(id)}"
        : $"'{Path.Combine(".", folder).Replace("'", @"'\''", StringComparison.Ordinal)}'/{ProductionFiles.FolderOf(id)}";

    private static string DestinationOf(Uri node) => $"root@{node.Host}:{ProductionFiles.SettingsFolder}/";

    private static ToolException WrongUsage(string problem) => new($"{problem}. Nothing was written.", ExitCode.WrongUsage);
}
