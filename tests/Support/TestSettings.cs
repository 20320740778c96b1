using System.Net;
using DistDb.Node.Host;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Support;

/// <summary>Settings for a node that is built but not started.</summary>
internal static class TestSettings
{
    public static NodeSettings In(string folder) =>
        new()
        {
            Location = new(
                new(0),
                NodeCount: 0,
                IPAddress.Loopback.ToString(),
                Port: 8080,
                folder,
                new Dictionary<NodeId, Uri> { [new(0)] = new("http://127.0.0.1:8080") },
                new Dictionary<NodeId, Uri>()
            ),
            Join = [],
            IsRebuilding = false,
            Secrets = new([new byte[32]], "", null, null),
            LogFormat = LogFormat.Text,
            LogLevel = LogLevel.Information,
        };
}
