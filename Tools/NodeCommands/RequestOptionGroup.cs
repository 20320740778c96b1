using System.CommandLine;
using DistDb.Node;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Replication;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for the limits of requests and pending writes.</summary>
internal sealed class RequestOptionGroup
{
    private static readonly HttpLimits _http = new();
    private static readonly ReplicationOptions _replication = new();

    private readonly Option<string> _timeout = SettingOption.Create(
        "--timeout",
        Duration.Format(_replication.RequestTimeout),
        "Time limit for a request, such as 10s or 500ms."
    );

    private readonly Option<string> _timeoutMax = SettingOption.Create(
        "--max-timeout",
        Duration.Format(_replication.RequestTimeoutMax),
        "Longest time limit that a request with the role schema or admin may ask for."
    );

    private readonly Option<long> _bodyBytesMax = SettingOption.Create(
        "--max-body",
        _http.BodyBytesMax,
        "Maximum size of a request body in bytes."
    );

    private readonly Option<int> _requestsMax = SettingOption.Create(
        "--max-requests",
        _http.RequestsMax,
        "Maximum number of concurrent requests; others are rejected as \"overloaded\"."
    );

    private readonly Option<int> _connectionsMax = SettingOption.Create(
        "--max-connections",
        _http.ConnectionsMax,
        "Maximum number of client connections; requests on others are rejected as \"overloaded\"."
    );

    private readonly Option<int> _connectionsPerAddressMax = SettingOption.Create(
        "--max-connections-per-address",
        0,
        "Maximum number of client connections from one address, except loopback. 0 for half of --max-connections."
    );

    private readonly Option<long> _requestMemory = SettingOption.Create(
        "--request-memory",
        _http.RequestMemoryBytes,
        "Memory limit in bytes for requests, their results and open transactions; those beyond it are rejected as \"overloaded\"."
    );

    private readonly Option<int> _pendingWritesMax = SettingOption.Create(
        "--max-pending",
        _replication.Writes.PendingWritesMax,
        "Maximum number of pending writes; others are rejected as \"overloaded\"."
    );

    private readonly Option<long> _pendingBytesMax = SettingOption.Create(
        "--max-pending-bytes",
        _replication.Writes.PendingBytesMax,
        "Maximum size of all pending writes in bytes."
    );

    private readonly Option<long> _outboxBytesMax = SettingOption.Create(
        "--max-outbox",
        _replication.Offline.OutboxBytesMax,
        "Maximum size in bytes of the offline writes that wait on this node."
    );

    private readonly Option<bool> _continuesAfterConflict = SettingOption.Create(
        "--continue-after-conflict",
        false,
        "Submit later offline writes to a database although an earlier one is a conflict."
    );

    public IEnumerable<Option> All =>
        [
            _timeout,
            _timeoutMax,
            _bodyBytesMax,
            _requestsMax,
            _connectionsMax,
            _connectionsPerAddressMax,
            _requestMemory,
            _pendingWritesMax,
            _pendingBytesMax,
            _outboxBytesMax,
            _continuesAfterConflict,
        ];

    /// <summary>Reads the limits of the HTTP API, and those of replication that apply to requests.</summary>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public (HttpLimits Http, ReplicationOptions Replication) Read(ParseResult parsed)
    {
        var http = new HttpLimits
        {
            BodyBytesMax = parsed.GetValue(_bodyBytesMax),
            RequestsMax = parsed.GetValue(_requestsMax),
            ConnectionsMax = parsed.GetValue(_connectionsMax),
            ConnectionsPerAddressMax = parsed.GetValue(_connectionsPerAddressMax),
            RequestMemoryBytes = parsed.GetValue(_requestMemory),
        };
        if (http.BodyBytesMax is < 1024 or > 64 << 20)
        {
            throw new SettingsException($"--max-body is {http.BodyBytesMax}; it must be from 1024 bytes to 64 MiB.");
        }

        var (pendingWritesMax, pendingBytesMax) = (parsed.GetValue(_pendingWritesMax), parsed.GetValue(_pendingBytesMax));
        if (http.RequestsMax < 1 || http.ConnectionsMax < 1 || pendingWritesMax < 1 || pendingBytesMax < 1)
        {
            throw new SettingsException(
                $"--max-requests is {http.RequestsMax}, --max-connections {http.ConnectionsMax}, --max-pending "
                    + $"{pendingWritesMax} and --max-pending-bytes {pendingBytesMax}; all must be at least 1."
            );
        }

        // The node adds to these limits and multiplies them.
        if (Math.Max(http.ConnectionsMax, pendingWritesMax) > 100_000_000 || Math.Max(pendingBytesMax, http.RequestMemoryBytes) > 1L << 40)
        {
            throw new SettingsException(
                "--max-connections and --max-pending must be at most 100,000,000, "
                    + "and --max-pending-bytes and --request-memory at most 1 TiB."
            );
        }

        if (parsed.GetValue(_connectionsPerAddressMax) is < 0 and var perAddressMax)
        {
            throw new SettingsException(
                $"--max-connections-per-address is {perAddressMax}; it must be at least 1, or 0 for half of --max-connections."
            );
        }

        if (http.RequestMemoryBytes / 2 < http.BodyBytesMax)
        {
            throw new SettingsException(
                $"--request-memory is {http.RequestMemoryBytes}; it must be at least twice --max-body, which is {http.BodyBytesMax}, "
                    + "or one large request would displace those of all other clients."
            );
        }

        if (parsed.GetValue(_outboxBytesMax) is var outboxBytesMax && outboxBytesMax is < 1 or > 1L << 40)
        {
            throw new SettingsException($"--max-outbox is {outboxBytesMax}; it must be from 1 byte to 1 TiB.");
        }

        var replication = new ReplicationOptions
        {
            RequestTimeout = Duration.Parse(_timeout.Name, parsed.GetValue(_timeout)!, TimeSpan.FromMilliseconds(1), TimeSpan.FromHours(1)),
            RequestTimeoutMax = Duration.Parse(
                _timeoutMax.Name,
                parsed.GetValue(_timeoutMax)!,
                TimeSpan.FromMilliseconds(1),
                TimeSpan.FromDays(1)
            ),
            Writes = new() { PendingWritesMax = pendingWritesMax, PendingBytesMax = pendingBytesMax },
            Offline = new() { OutboxBytesMax = outboxBytesMax, ContinuesAfterConflict = parsed.GetValue(_continuesAfterConflict) },
        };
        return (http, replication);
    }
}
