using System.Net;
using System.Net.Sockets;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Machine.Tls;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using Microsoft.Extensions.Logging;

namespace DistDb.Hosting;

/// <summary>Validates an application's options and converts them to a node's settings.</summary>
internal static class SettingsFactory
{
    /// <summary>Every member has an address. A node without a port has this one, until it is started with its own.</summary>
    private const string DefaultAddress = "http://localhost:7070";

    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public static NodeSettings Create(DistDbOptions options)
    {
        try
        {
            return Convert(options);
        }
        catch (Exception e) when (e is InvalidDataException or SettingsException)
        {
            // A secret, a token, a certificate, a key or a location is invalid.
            throw new ArgumentException(e.Message, e);
        }
    }

    /// <summary>Whether the node listens for other nodes and clients.</summary>
    private static bool OpensPort(DistDbOptions options) => options.Nodes.Count > 0;

    private static NodeSettings Convert(DistDbOptions options)
    {
        if (!OpensPort(options) && (options.Listen is not null || options.Join.Count > 0 || options.CertificateFile is not null))
        {
            throw new ArgumentException(
                "Nodes is empty, so the node opens no port, but Listen, Join and CertificateFile require one. Add this node's address to "
                    + "Nodes."
            );
        }

        var (http, replication, database) = ReadTuning(options);
        IList<string> nodes = OpensPort(options) ? options.Nodes : [DefaultAddress];
        if (nodes.Count > NodeLocation.NodeCountMax + 1)
        {
            throw new ArgumentException($"Nodes contains {nodes.Count} addresses; the maximum is {NodeLocation.NodeCountMax + 1}.");
        }

        if (options.NodeId < 0 || options.NodeId >= nodes.Count)
        {
            throw new ArgumentException(
                $"NodeId is {options.NodeId}, but Nodes contains {nodes.Count} addresses. The id is the position of this node's address, "
                    + "beginning with 0."
            );
        }

        var addresses = nodes
            .Select((node, i) => (Id: new NodeId(i), Address: ParseAddress(node, "Nodes")))
            .ToDictionary(n => n.Id, n => n.Address);
        if (addresses.Values.GroupBy(address => address).FirstOrDefault(same => same.Count() > 1) is { Key: var twice })
        {
            throw new ArgumentException(
                $"Nodes contains {twice.GetLeftPart(UriPartial.Authority)} twice; each node needs its own address."
            );
        }

        var self = addresses[new(options.NodeId)];
        var host = options.Listen ?? HostOf(self);
        if (host != "localhost" && !IPAddress.TryParse(host, out _))
        {
            throw new ArgumentException($"Listen is \"{host}\"; it must be localhost or an IP address of this machine.");
        }

        var location = new NodeLocation(
            new(options.NodeId),
            nodes.Count - 1,
            host,
            self.Port,
            options.DataFolder,
            addresses,
            addresses.Where(a => a.Value != self).ToDictionary()
        )
        {
            // The options decide, not the address that the cluster recorded earlier.
            IsAdvertised = true,
        };
        if (!location.IsLoopback && options.ClusterSecret is null)
        {
            throw new ArgumentException(
                "ClusterSecret is missing. Other machines can access this node, so all nodes must have the same secret. To generate one: "
                    + "openssl rand -hex 32"
            );
        }

        if (!location.IsLoopback && self.Scheme == Uri.UriSchemeHttp && !options.AllowHttp)
        {
            throw new ArgumentException(
                "Other machines can access this node, and http would send tokens and data unencrypted. Use https addresses with "
                    + "CertificateFile and KeyFile; or, if you trust the network, set AllowHttp."
            );
        }

        Uri[] join = [.. options.Join.Select(address => ParseAddress(address, nameof(options.Join)))];
        location.CheckJoin(options.ReadReplica, join, nameof(options.Join));
        var backups = new BackupSettings(
            options.BackupTo ?? "",
            options.BackupEvery,
            options.BackupKeep,
            options.BackupKeepAge,
            options.Archive ?? "",
            options.ArchiveEvery,
            options.ArchivePrune,
            options.RestoreFrom ?? "",
            options.RestoreAt is { } time ? PointInTimeTarget.At(time) : null,
            options.RestoreTimeline ?? "",
            options.BackupKeyFile is { Length: > 0 } keyFile ? BackupKeys.Read(keyFile, options.AllowUnencrypted) : null,
            PropertyOf
        );
        var restore = backups.CheckRestore();
        var isSecretNew = options.ClusterSecret is null && !File.Exists(ClusterSecret.PathIn(options.DataFolder));
        return new()
        {
            Backups = backups.CheckBackups(),
            Restore = restore,
            Location = location,
            OpensPort = OpensPort(options),
            Join = join,
            IsReadReplica = options.ReadReplica,
            IsRebuilding = false,
            Tls = LoadTls(options, self),
            Archive = backups.CheckArchive(location),
            Replication = replication with { StartsFromBackup = restore is not null },
            Http = http,
            Database = database,
            Secrets = new(
                options.ClusterSecret is { } secret
                    ? ClusterSecret.Parse(secret, "ClusterSecret")
                    : ClusterSecret.ReadOrCreate(options.DataFolder),
                "",
                options.InitialToken is { } token ? BearerToken.Parse(token, nameof(options.InitialToken)) : null,
                InitialTokenSource: null
            )
            {
                ClusterSecretFile = options.ClusterSecret is null ? ClusterSecret.PathIn(options.DataFolder) : null,
                IsClusterSecretNew = isSecretNew,
            },
            LogFormat = LogFormat.Text,
            LogLevel = LogLevel.Trace,
        };
    }

    private static NodeTuning ReadTuning(DistDbOptions options)
    {
        var replication = new ReplicationOptions
        {
            Runtime = new EmbeddedRuntime(),
            SchemaPolicy = SchemaPolicy.Forward,
            RequestTimeout = options.RequestTimeout,
            Maintenance = new() { PostponesUpgrade = options.PostponeUpgrade },
            Transactions = new()
            {
                Lifetime = options.TransactionLifetime,
                Timeout = options.TransactionTimeout,
                Idle = options.TransactionIdle,
            },
            Offline = new()
            {
                // Applications use long.MaxValue for "no limit".
                OutboxBytesMax = Math.Min(options.MaxOutboxBytes, OfflineOptions.OutboxBytesLimit),
                ContinuesAfterConflict = options.ContinueAfterConflict,
            },
        };
        foreach (var setting in ReplicationOptions.Definitions.All)
        {
            setting.Check(replication, PropertyOf(setting.Option));
        }

        var tuning = NodeTuning.Default with { Replication = replication };
        foreach (var (name, text) in options.Settings)
        {
            var setting = NodeTuning.Definitions.All.FirstOrDefault(setting => setting.Option == name)
                ?? throw new ArgumentException($"Settings contains \"{name}\", which is not a limit or an interval, such as --max-body.");
            tuning = setting.Apply(tuning, text);
        }

        return tuning.Complete(options.Extensions);
    }

    /// <summary>The property of <see cref="DistDbOptions"/> that an option of the command line has, for error messages.</summary>
    private static string PropertyOf(string option) =>
        option switch
        {
            "--timeout" => nameof(DistDbOptions.RequestTimeout),
            "--max-outbox" => nameof(DistDbOptions.MaxOutboxBytes),
            "--at" => nameof(DistDbOptions.RestoreAt),
            "--timeline" => nameof(DistDbOptions.RestoreTimeline),
            _ => string.Concat(option.Split('-', StringSplitOptions.RemoveEmptyEntries).Select(w => char.ToUpperInvariant(w[0]) + w[1..])),
        };

    private static TlsMaterial LoadTls(DistDbOptions options, Uri self)
    {
        var isHttps = self.Scheme == Uri.UriSchemeHttps;
        if (isHttps != (options.CertificateFile is not null) || isHttps != (options.KeyFile is not null))
        {
            throw new ArgumentException(
                $"This node's address is {self.GetLeftPart(UriPartial.Authority)}. "
                    + (isHttps ? "For https, set CertificateFile and KeyFile." : "With CertificateFile and KeyFile, it must use https.")
            );
        }

        return TlsMaterial.Load(new(FullPath(options.CertificateFile), FullPath(options.KeyFile), FullPath(options.CaFile)), self.Host);

        static string? FullPath(string? path) => path is null ? null : Path.GetFullPath(path);
    }

    private static Uri ParseAddress(string text, string option) =>
        Uri.TryCreate(text, UriKind.Absolute, out var address)
        && address is { Scheme: "http" or "https", AbsolutePath: "/", Query: "", Fragment: "" }
            ? ToNumeric(address)
            : throw new ArgumentException($"{option} contains \"{text}\"; a node's address looks like {DefaultAddress}.");

    /// <summary>Replaces localhost, which can mean two addresses.</summary>
    private static Uri ToNumeric(Uri address) => address.Host == "localhost" ? new UriBuilder(address) { Host = "127.0.0.1" }.Uri : address;

    private static string HostOf(Uri address) =>
        !IPAddress.TryParse(address.DnsSafeHost, out var ip) ? "0.0.0.0"
        : IPAddress.IsLoopback(ip) ? ip.ToString()
        : ip.AddressFamily == AddressFamily.InterNetworkV6 ? "::"
        : "0.0.0.0";
}
