using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using DistDb.Master;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Calls;
using DistDb.Node.Api.Changes;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Monitoring;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Api.Status;
using DistDb.Node.Api.WebConsole;
using DistDb.Node.Archive;
using DistDb.Node.Backups;
using DistDb.Node.Database;
using DistDb.Node.Database.Native;
using DistDb.Node.ObjectStorage;
using DistDb.Node.Platform;
using DistDb.Node.Recovery;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Status;
using DistDb.Node.Replication.Transfers;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Tls;
using DistDb.Node.Transport;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Net.Http.Headers;

namespace DistDb.Node;

/// <summary>What a node tells its operator at the start: where it is, how it is secured and backed up, and what is unusual.</summary>
internal static partial class StartupBanner
{
    /// <summary>Writes a start-up banner in text format, or a log message in other formats.</summary>
    public static void Show(NodeSettings settings, ClusterNode node, AccessMode mode, ILogger logger)
    {
        string[] banner = [.. Banner(settings, node, mode)];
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

    /// <summary>Logs the risks of a node's port, for a node in an application, which has no start-up banner.</summary>
    public static void WarnAboutAccess(NodeSettings settings, AccessMode mode, ILogger logger)
    {
        if (mode is AccessMode.Open or AccessMode.Unknown)
        {
            LogOpen(logger, settings.Location.Port);
        }

        if (!settings.Location.IsLoopback && !settings.HasTls)
        {
            LogUnencrypted(logger, settings.Location.Port);
        }
    }

    /// <summary>Logs if an application has used SQLite too early for the limits of statements (docs/adr/0036).</summary>
    public static void WarnAboutLimits(ILogger logger)
    {
        if (!SqliteAllocator.IsInstalled)
        {
            LogUnlimited(logger);
        }
    }

    private static IEnumerable<string> Banner(NodeSettings settings, ClusterNode node, AccessMode mode)
    {
        var (location, secrets) = (settings.Location, settings.Secrets);
        yield return $"DistDb {BuildVersion.Current}, node {location.Id} of {location.Nodes.Count}; SQLite {node.Databases.SqliteVersion}";
        foreach (var line in settings.Describe())
        {
            yield return line;
        }

        yield return mode switch
        {
            AccessMode.Open or AccessMode.Unknown =>
                "open        the cluster has no tokens, so all users of this machine can read and write",
            AccessMode.ByToken => $"clients     token required; the cluster has {node.Tokens.Current!.All.Count}",
            _ when secrets.IsTokenGenerated => "clients     token required; if the cluster has none, a new one is printed",
            _ when secrets.InitialToken is not null =>
                "clients     token required; if the cluster has none, the one in the settings is added as \"initial\"",
            _ => "clients     token required; the tokens are not yet known",
        };
        if (
            mode == AccessMode.ByToken
            && secrets is { InitialToken: { } given, IsTokenGenerated: false }
            && node.Tokens.Current!.Find(BearerToken.HashOf(given)) is null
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
        EventId = 111,
        Level = LogLevel.Warning,
        Message = "Port {Port} has no TLS, so tokens and data can be intercepted on the network. Set CertificateFile and KeyFile."
    )]
    private static partial void LogUnencrypted(ILogger logger, int port);

    [LoggerMessage(
        EventId = 115,
        Level = LogLevel.Warning,
        Message = "Call AddDistDb before any use of SQLite. Now statements have no limits of memory and stack, and file locks can be lost."
    )]
    private static partial void LogUnlimited(ILogger logger);

}
