using System.Globalization;
using System.Security.Cryptography;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools.Launcher;

/// <summary>The files that <c>distdb init</c> writes for a cluster (docs/production.md). Only their owner can read them.</summary>
/// <param name="Nodes">The https addresses of the nodes, in the order of their ids.</param>
/// <param name="BackupTarget">The directory or bucket for backups, without a final slash. The log is archived in its directory
/// "log".</param>
internal sealed record ProductionFiles(IReadOnlyList<Uri> Nodes, string BackupTarget)
{
    /// <summary>Where the service of the Debian package reads its settings.</summary>
    public const string SettingsFolder = "/etc/distdb";

    /// <summary>The directory for backups that the Debian package creates.</summary>
    public const string BackupFolder = "/var/backups/distdb";

    /// <summary>The file with a line <c>id=address</c> for each node that <see cref="AddNode"/> has added.</summary>
    private const string AddedNodesFile = "added-nodes";

    private static readonly TimeSpan _caLifetime = TimeSpan.FromDays(3650);

    /// <summary>Apple's systems reject a server's certificate that is valid for more than 825 days.</summary>
    public static TimeSpan CertificateLifetime { get; } = TimeSpan.FromDays(820);

    /// <summary>The name of the directory with a node's files.</summary>
    public static string FolderOf(int id) => $"node-{id}";

    /// <summary>
    /// Creates new secrets, and writes the operator's files to a new directory, and those of each node to a directory in it.
    /// </summary>
    /// <param name="now">The start of the certificates' lifetimes.</param>
    /// <exception cref="IOException">A file exists or cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">The directory cannot be created.</exception>
    public void WriteTo(string folder, DateTimeOffset now)
    {
        using var authority = new CertificateAuthority("DistDb cluster CA", now, _caLifetime);
        (string Name, string Text)[] common =
        [
            ("ca.pem", authority.Certificate),
            ("cluster.secret", RandomNumberGenerator.GetHexString(64, lowercase: true)),
            ("backup.key", RandomNumberGenerator.GetHexString(64, lowercase: true)),
            ("admin.token", BearerToken.Create()),
            (".env", ToolSettings()),
        ];

        // No node gets the CA's key. An attacker on one machine could otherwise impersonate the others to clients.
        Write(folder, [.. common, ("ca.key", authority.Key)]);
        foreach (var (id, node) in Nodes.Index())
        {
            var (certificate, key) = authority.Issue(node.IdnHost, CertificateLifetime);
            Write(
                Path.Combine(folder, FolderOf(id)),
                [.. common, ("node.pem", certificate), ("node.key", key), ("distdb.env", NodeSettings(id))]
            );
        }
    }

    /// <summary>
    /// Reads the addresses of the initial and the added nodes, by their ids. The nodes' directories do not show which ids are in use,
    /// because operators move those directories to the machines.
    /// </summary>
    /// <param name="folder">A directory that <see cref="WriteTo"/> has written.</param>
    /// <exception cref="IOException">A file cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">A file cannot be read.</exception>
    /// <exception cref="InvalidDataException">The settings of node 0 are missing, or a list of nodes is invalid.</exception>
    public static SortedDictionary<int, Uri> ReadNodes(string folder)
    {
        var (settings, added) = (Path.Combine(folder, FolderOf(0), "distdb.env"), Path.Combine(folder, AddedNodesFile));
        if (!File.Exists(settings))
        {
            throw new InvalidDataException($"{settings} is missing; {FolderOf(0)} must be a copy of {SettingsFolder} on node 0.");
        }

        var peers = ValueOf("DISTDB_PEERS", File.ReadAllLines(settings)) ?? "";
        var nodes = new SortedDictionary<int, Uri>();
        foreach (var entry in peers.Split(',').Concat(File.Exists(added) ? File.ReadAllLines(added).Where(line => line.Length > 0) : []))
        {
            if (
                entry.Split('=') is not [var number, var address]
                || !int.TryParse(number, CultureInfo.InvariantCulture, out var id)
                || !Uri.TryCreate(address, UriKind.Absolute, out var url)
            )
            {
                throw new InvalidDataException($"DISTDB_PEERS in {settings} and {added} must list nodes as id=address, not \"{entry}\".");
            }

            nodes[id] = url;
        }

        return nodes;
    }

    /// <summary>
    /// Writes the directory of a node that joins the running cluster. Its settings are based on those of node 0, so that it gets what the
    /// operator has added there, such as the credentials of an object store.
    /// </summary>
    /// <param name="folder">A directory that <see cref="WriteTo"/> has written.</param>
    /// <param name="authority">The CA of that directory.</param>
    /// <param name="node">Its https address.</param>
    /// <param name="others">The addresses of the nodes that it may join.</param>
    /// <inheritdoc cref="ReadNodes" path="/exception"/>
    public static void AddNode(string folder, CertificateAuthority authority, int id, Uri node, IReadOnlyCollection<Uri> others)
    {
        string Read(params string[] path) => File.ReadAllText(Path.Combine([folder, .. path])).TrimEnd();
        var template = Read(FolderOf(0), "distdb.env").ReplaceLineEndings("\n").Split('\n');
        if (ValueOf("DISTDB_START", template)?.Split(' ') is not ["master", var initialCount])
        {
            throw new InvalidDataException($"DISTDB_START in {FolderOf(0)}/distdb.env does not have the form \"master <n>\".");
        }

        string[] own =
        [
            $"DISTDB_START=\"node {id} {initialCount}\"",
            $"DISTDB_HOST={WildcardFor([node, .. others])}",
            $"DISTDB_PORT={node.Port}",
            $"DISTDB_ADVERTISE={AddressOf(node)}",
            $"DISTDB_JOIN={string.Join(',', others.Select(AddressOf))}",
        ];
        var inherited = template.Where(line => !line.StartsWith('#') && ValueOf(line.Split('=')[0], own) is null);
        var (certificate, key) = authority.Issue(node.IdnHost, CertificateLifetime);
        Write(
            Path.Combine(folder, FolderOf(id)),
            [
                .. ((string[])["ca.pem", "cluster.secret", "backup.key", "admin.token"]).Select(name => (name, Read(name))),
                (".env", Read(FolderOf(0), ".env")),
                ("node.pem", certificate),
                ("node.key", key),
                ("distdb.env", string.Join('\n', [HeaderOf(node), .. own, .. inherited])),
            ]
        );
        using var added = new StreamWriter(PrivateFiles.OpenWrite(Path.Combine(folder, AddedNodesFile), FileMode.Append));
        added.Write($"{id}={AddressOf(node)}\n");
    }

    /// <summary>Replaces the certificate and the key in a node's directory, which is created if the operator has moved it away.</summary>
    /// <param name="folder">A directory that <see cref="WriteTo"/> has written.</param>
    /// <param name="authority">The CA of that directory.</param>
    /// <param name="node">Its https address.</param>
    /// <exception cref="IOException">A file cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">A file cannot be written.</exception>
    public static void RenewCertificate(string folder, CertificateAuthority authority, int id, Uri node)
    {
        var (certificate, key) = authority.Issue(node.IdnHost, CertificateLifetime);
        Write(Path.Combine(folder, FolderOf(id)), [("node.pem", certificate), ("node.key", key)], FileMode.Create);
    }

    /// <summary>The value of the last <c>name=value</c> with this name, without quotes; null if there is none.</summary>
    private static string? ValueOf(string name, string[] pairs) =>
        pairs.LastOrDefault(pair => pair.StartsWith($"{name}=", StringComparison.Ordinal))?[(name.Length + 1)..].Trim('"');

    private static string HeaderOf(Uri node) =>
        $"# Settings of the DistDb node on {node.Host}. \"distdb master --help\" lists all variables.";

    private static string WildcardFor(IEnumerable<Uri> nodes) =>
        nodes.Any(node => node.HostNameType == UriHostNameType.IPv6) ? "::" : "0.0.0.0";

    private static void Write(string folder, IEnumerable<(string Name, string Text)> files, FileMode mode = FileMode.CreateNew)
    {
        PrivateFiles.CreateFolder(folder);
        foreach (var (name, text) in files)
        {
            using var writer = new StreamWriter(PrivateFiles.OpenWrite(Path.Combine(folder, name), mode));
            writer.Write(text + "\n");
        }
    }

    private static string AddressOf(Uri node) => $"{node.Scheme}://{node.Host}:{node.Port}";

    private string ToolSettings() =>
        $"""
            # Settings of the distdb tools. They read this file if they run in its directory.
            DISTDB_URL={string.Join(',', Nodes.Select(AddressOf))}
            DISTDB_CA=ca.pem
            DISTDB_TOKEN_FILE=admin.token
            DISTDB_BACKUP_KEY_FILE=backup.key
            """;

    private string NodeSettings(int id) =>
        $"""
            {HeaderOf(Nodes[id])}
            DISTDB_START="{(id == 0 ? "master" : $"node {id}")} {Nodes.Count - 1}"
            DISTDB_DATA=/var/lib/distdb
            DISTDB_LOG_FORMAT=systemd
            DISTDB_SCHEMA_CHANGES=forward

            DISTDB_HOST={WildcardFor(Nodes)}
            DISTDB_PORT={Nodes[id].Port}
            DISTDB_PEERS={string.Join(',', Nodes.Select((node, i) => $"{i}={AddressOf(node)}"))}

            DISTDB_CLUSTER_SECRET_FILE={SettingsFolder}/cluster.secret
            DISTDB_TOKEN_FILE={SettingsFolder}/admin.token
            DISTDB_CERT={SettingsFolder}/node.pem
            DISTDB_KEY={SettingsFolder}/node.key
            DISTDB_CA={SettingsFolder}/ca.pem

            DISTDB_BACKUP_TO={BackupTarget}
            DISTDB_BACKUP_KEY_FILE={SettingsFolder}/backup.key
            DISTDB_ARCHIVE={BackupTarget}/log
            DISTDB_ARCHIVE_PRUNE=true
            """;
}
