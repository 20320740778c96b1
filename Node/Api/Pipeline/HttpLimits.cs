using DistDb.Node.Database;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Limits of a node's HTTP API. Requests and connections beyond them are rejected.</summary>
internal sealed record HttpLimits
{
    /// <summary>Maximum bytes of a request body. Default 16 MiB.</summary>
    public long BodyBytesMax { get; init; } = 16 << 20;

    /// <summary>Maximum number of concurrent requests to <c>/query</c> and <c>/databases</c>. Default 4096.</summary>
    public int RequestsMax { get; init; } = 4096;

    /// <summary>Maximum number of client connections. Default 10,000.</summary>
    public int ConnectionsMax { get; init; } = 10_000;

    /// <summary>
    /// Maximum number of connections from one address, except from this machine. Default, and if set to 0: half of
    /// <see cref="ConnectionsMax"/>.
    /// </summary>
    public int ConnectionsPerAddressMax
    {
        get => field > 0 ? field : Math.Max(1, ConnectionsMax / 2);
        init;
    }

    /// <summary>
    /// Maximum bytes of memory for requests, their results and open transactions. Default 128 MiB, eight of the largest requests.
    /// </summary>
    public long RequestMemoryBytes { get; init; } = MemoryBudget.DefaultBytesMax;
}
