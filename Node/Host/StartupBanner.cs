using System.Text.RegularExpressions;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;

namespace DistDb.Node.Host;

/// <summary>
/// The summary that a node prints when it starts. It tells the operator where the node is, how it is secured and backed up, and which of
/// its settings are unusual.
/// </summary>
internal static partial class StartupBanner
{
    /// <summary>Writes a start-up banner in text format, or a log message in other formats.</summary>
    public static void Show(NodeSettings settings, ClusterNode node, AccessMode mode, ILogger logger)
    {
        var location = settings.Location;
        var memberCount = node.Topology.Membership.Members.Count is > 0 and var count ? count : location.Nodes.Count;
        string[] banner =
        [
            $"DistDb {BuildVersion.Current}, node {location.Id} of {memberCount}; SQLite {node.Databases.SqliteVersion}",
            .. DescribeLocation(settings, node.Topology),
            .. DescribeSecurity(settings, node.Tokens.Current, mode),
            .. DescribeBackups(settings),
            .. DescribeChanges(settings),
        ];
        if (settings.LogFormat == LogFormat.Text)
        {
            Console.WriteLine(banner[0]);
            foreach (var line in banner[1..])
            {
                Console.WriteLine("  " + line);
            }
        }
        else
        {
            var details = string.Join("; ", banner[1..].Select(line => Spaces().Replace(line, " ")));
            LogStarted(logger, banner[0], details);
        }
    }

    /// <summary>Logs if all users can use the port of a node in an application, which has no start-up banner.</summary>
    public static void WarnAboutAccess(NodeSettings settings, AccessMode mode, ILogger logger)
    {
        if (mode is AccessMode.Open or AccessMode.Unknown && !HostSystem.Current.IdentifiesClients)
        {
            LogOpen(logger, settings.Location.Port);
        }
    }

    /// <summary>Logs if an application has used SQLite too early for the limits of statements (docs/design/resources.md).</summary>
    public static void WarnAboutLimits(ILogger logger)
    {
        if (!SqliteLibrary.Bundled.LimitsStatements)
        {
            LogUnlimited(logger);
        }
    }

    /// <summary>The lines about scheduled backups, the archive and the start from a backup.</summary>
    public static IEnumerable<string> DescribeBackups(NodeSettings settings)
    {
        var (backups, archive, restore) = (settings.Backups, settings.Archive, settings.Restore);
        yield return backups is null
            ? "backups     none are scheduled on this node (--backup-to)"
            : $"backups     every {Units.Duration(backups.Interval)} to {backups.Target}; the last {backups.KeptCount} are kept"
                + (backups.KeptAge is { } age ? $", for {Units.Duration(age)}" : "");
        if (archive is not null)
        {
            yield return $"archive     of the log, every {Units.Duration(archive.Interval)} to {archive.Target}"
                + (backups is { PrunesArchive: true } ? "; pruned with the backups" : "");
        }

        if ((backups?.Keys ?? archive?.Keys ?? restore?.Keys) is { } keys)
        {
            yield return $"backup key  {keys.Path}{(keys.AllowsUnencrypted ? "; unencrypted files are restored too" : "")}";
        }

        if (restore is not null)
        {
            yield return $"restore     from {restore.Source}{(restore.Timeline is { } id ? $" on timeline {id}" : "")}"
                + $"{(restore.Target is { } at ? $" to {at}" : "")}, if the cluster is new";
        }
    }

    /// <summary>A line for each setting that differs from its default. The defaults would hide these among thirty others.</summary>
    public static IEnumerable<string> DescribeChanges(NodeSettings settings)
    {
        var tuning = settings.Tuning;
        foreach (var setting in NodeTuning.Definitions.All.Where(setting => setting.Format(tuning) != setting.Format(NodeTuning.Default)))
        {
            yield return $"setting     {setting.Option} {setting.Describe(tuning)} (default {setting.Describe(NodeTuning.Default)})";
        }

        if (settings.Database.Extensions != SqliteExtensions.None)
        {
            yield return $"extensions  {settings.Database.Extensions.Fingerprint}";
        }

        if (settings is not { LogLevel: LogLevel.Information, LogFormat: LogFormat.Text })
        {
            yield return $"log         {LogLevels.NameOf(settings.LogLevel)}, as {settings.LogFormat.ToString().ToLowerInvariant()}";
        }

        if (TraceExport.Collector is { } traces)
        {
            yield return $"traces      to {traces}";
        }

        if (settings.Replication.Runtime.Time is OffsetTimeProvider clock)
        {
            yield return $"clock       offset from {Path.GetFullPath(clock.OffsetFile)}, for tests";
        }
    }

    private static IEnumerable<string> DescribeLocation(NodeSettings settings, ClusterTopology topology)
    {
        var location = settings.Location;

        // Without data, a node that joins cannot know the master yet.
        var knowsMaster = topology.ClusterId != Guid.Empty || (settings.Join.Count == 0 && !settings.IsRebuilding);
        yield return settings.IsReadReplica ? "role        read replica, never votes"
        : !knowsMaster ? "role        node; it votes when it has caught up"
        : topology.Master == location.Id ? "role        master"
        : $"role        node; the master is node {topology.Master}";
        yield return $"listening   {location.Host}:{location.Port}{(settings.HasTls ? ", with TLS" : "")}";
        foreach (var line in DescribeMembers(location, topology))
        {
            yield return line;
        }

        if (location.Seeds.Count > 0)
        {
            yield return $"discovery   {string.Join(", ", location.Seeds.Select(s => s.Authority))}";
        }

        if (settings.StatefulSet is { } set)
        {
            yield return $"kubernetes  StatefulSet {set.Name}";
        }

        if (settings.Join.Count > 0)
        {
            yield return $"joining     {string.Join(", ", settings.Join)}";
        }

        yield return $"data        {Path.GetFullPath(location.DataFolder)}";
    }

    /// <summary>The members in the log, which count instead of <c>n</c> once the cluster exists, and how the two differ.</summary>
    private static IEnumerable<string> DescribeMembers(NodeLocation location, ClusterTopology topology)
    {
        List<NodeId> members = [.. topology.Membership.Members.Select(member => member.Id)];
        members = members is [] ? [.. location.Nodes] : members;
        foreach (var node in members)
        {
            var given = node == location.Id ? location.Addresses[node] : location.GivenAddresses.GetValueOrDefault(node);
            var address = given?.GetLeftPart(UriPartial.Authority) ?? topology.AddressOf(node);
            if (address.Length > 0)
            {
                yield return $"node {node, -6} {address}{(node == location.Id ? " (this one)" : "")}";
            }
        }

        if (topology.AwaitedNodes is [_, ..] awaited)
        {
            yield return $"not members {string.Join(", ", awaited)}, although <n> is {location.NodeCount}; they join when you start them, "
                + "and have no copy of the data until then";
        }

        if (location.Seeds.Count == 0 && members.Except(location.Nodes).ToList() is [_, ..] others)
        {
            yield return $"beyond <n>  {string.Join(", ", others)} remain members; to shrink the cluster, run "
                + $"distdb members remove {others[^1]}";
        }
    }

    /// <summary>Secrets are not shown, only their source.</summary>
    private static IEnumerable<string> DescribeSecurity(NodeSettings settings, TokenSet? tokens, AccessMode mode)
    {
        var (location, secrets) = (settings.Location, settings.Secrets);
        yield return $"secret      {secrets.ClusterSecretSource}";
        if (secrets.InitialTokenSource is { } source)
        {
            yield return $"token       {source}";
        }

        foreach (var line in settings.Tls.Describe())
        {
            yield return line;
        }

        yield return mode switch
        {
            AccessMode.Open or AccessMode.Unknown => "open        the cluster has no tokens, so "
                + $"{(HostSystem.Current.IdentifiesClients ? "only this user and root" : "all users of this machine")} can read and write",
            AccessMode.ByToken => $"clients     token required; the cluster has {tokens!.All.Count}",
            _ when secrets.IsTokenGenerated => "clients     token required; if the cluster has none, a new one is printed",
            _ when secrets.InitialToken is not null =>
                "clients     token required; if the cluster has none, the one in the settings is added as \"initial\"",
            _ => "clients     token required; the tokens are not yet known",
        };
        if (
            mode == AccessMode.ByToken
            && secrets is { InitialToken: { } given, IsTokenGenerated: false }
            && tokens!.Find(BearerToken.HashOf(given)) is null
        )
        {
            yield return $"ignored     the token in {secrets.InitialTokenSource}: the cluster has other tokens";
        }

        if (!location.IsLoopback && !settings.HasTls)
        {
            yield return "unencrypted tokens and data can be intercepted on the network";
        }
    }

    [GeneratedRegex("  +")]
    private static partial Regex Spaces();

    [LoggerMessage(EventId = 101, Level = LogLevel.Information, Message = "{What} started: {Settings}")]
    private static partial void LogStarted(ILogger logger, string what, string settings);

    [LoggerMessage(
        EventId = 110,
        Level = LogLevel.Warning,
        Message = "Until the cluster has a token, all programs on this machine can read and write on port {Port}. Set InitialToken."
    )]
    private static partial void LogOpen(ILogger logger, int port);

    [LoggerMessage(
        EventId = 115,
        Level = LogLevel.Warning,
        Message = "Call AddDistDb before any use of SQLite. Because SQLite was used first, the statements of this temporary node "
            + "have no memory or stack limits."
    )]
    private static partial void LogUnlimited(ILogger logger);
}
