using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Limits of a node's HTTP API. Requests and connections beyond them are rejected.</summary>
/// <remarks>The defaults that take memory are smaller if there is little <see cref="AvailableMemory"/>.</remarks>
internal sealed record HttpLimits
{
    /// <summary>The highest <see cref="BodyBytesMax"/>, because a write must fit into one message between nodes.</summary>
    public const long BodyBytesLimit = 64 << 20;

    /// <summary>Maximum number of statements in a transaction: enough for imports, without blocking other writes for long.</summary>
    public const int StatementsMax = 10_000;

    /// <summary>Maximum bytes of a request body. Default 16 MiB.</summary>
    public long BodyBytesMax { get; init; } = MemoryBudget.DefaultRequestBytesMax;

    /// <summary>Maximum number of concurrent requests to <c>/query</c> and <c>/databases</c>. Default 4096.</summary>
    public int RequestsMax { get; init; } = AvailableMemory.Count(bytesEach: 256 << 10, 64, 4096);

    /// <summary>Maximum number of client connections. Default 10,000.</summary>
    public int ConnectionsMax { get; init; } = AvailableMemory.Count(bytesEach: 96 << 10, 256, 10_000);

    /// <summary>Maximum number of connections from one address, except from this machine. Default 0, for half of all.</summary>
    public int ConnectionsPerAddressMax { get; init; }

    /// <summary>The number that <see cref="ConnectionsPerAddressMax"/> stands for.</summary>
    public int EffectiveConnectionsPerAddressMax =>
        ConnectionsPerAddressMax > 0 ? ConnectionsPerAddressMax : Math.Max(1, ConnectionsMax / 2);

    /// <summary>
    /// Maximum bytes of memory for requests, their results and open transactions. Default 128 MiB, eight of the largest requests.
    /// </summary>
    public long RequestMemoryBytes { get; init; } = MemoryBudget.DefaultBytesMax;

    /// <summary>
    /// How long a node that stops is not ready but still serves, if a load balancer checks it. Default 3 s, for two checks in a row.
    /// </summary>
    public TimeSpan ShutdownDelay { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>The properties that operators can set.</summary>
    public static SettingList<HttpLimits> Definitions { get; } =
        new SettingList<HttpLimits>()
            .Add(
                "--max-body",
                SettingGroup.Limits,
                "Maximum size of a request body in bytes.",
                SettingValues.Bytes(1 << 10, BodyBytesLimit),
                options => options.BodyBytesMax,
                (options, value) => options with { BodyBytesMax = value }
            )
            .Add(
                "--max-requests",
                SettingGroup.Limits,
                "Maximum number of concurrent requests; further requests are rejected as \"overloaded\".",
                SettingValues.Count(1),
                options => options.RequestsMax,
                (options, value) => options with { RequestsMax = value }
            )
            .Add(
                "--max-connections",
                SettingGroup.Limits,
                "Maximum number of client connections; requests on further connections are rejected as \"overloaded\".",
                SettingValues.Count(1, 100_000_000),
                options => options.ConnectionsMax,
                (options, value) => options with { ConnectionsMax = value }
            )
            .Add(
                "--max-connections-per-address",
                SettingGroup.Limits,
                "Maximum number of client connections from one address, except loopback. 0 for half of --max-connections.",
                SettingValues.Count(0),
                options => options.ConnectionsPerAddressMax,
                (options, value) => options with { ConnectionsPerAddressMax = value }
            )
            .Add(
                "--request-memory",
                SettingGroup.Limits,
                "Memory limit in bytes for requests, their results and open transactions; requests that exceed it "
                    + "are rejected as \"overloaded\".",
                SettingValues.Bytes(2 << 10, 1L << 40),
                options => options.RequestMemoryBytes,
                (options, value) => options with { RequestMemoryBytes = value }
            )
            .Add(
                "--shutdown-delay",
                SettingGroup.Limits,
                "When the node stops, report \"not ready\" but keep serving requests for this long, if a load "
                    + "balancer checks the node's readiness.",
                SettingValues.Duration(TimeSpan.Zero, TimeSpan.FromHours(1)),
                options => options.ShutdownDelay,
                (options, value) => options with { ShutdownDelay = value }
            );

    /// <summary>
    /// Checks what the range of a single setting cannot. A default memory limit that was reduced grows to fit the largest request, so that
    /// the same options work on every machine.
    /// </summary>
    /// <exception cref="SettingsException">The limits do not fit together.</exception>
    public HttpLimits Complete() =>
        RequestMemoryBytes / 2 >= BodyBytesMax ? this
        : RequestMemoryBytes == MemoryBudget.DefaultBytesMax ? this with { RequestMemoryBytes = 2 * BodyBytesMax }
        : throw new SettingsException(
            $"--request-memory is {RequestMemoryBytes}; it must be at least twice --max-body, which is {BodyBytesMax}, "
                + "or one large request would displace those of all other clients."
        );
}
