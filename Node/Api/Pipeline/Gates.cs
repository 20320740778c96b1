using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>A node's limits of concurrent requests. ASP.NET Core's limiters do not fit, because a share depends on all others.</summary>
/// <param name="requestsMax">The maximum of <see cref="Requests"/>, at least 1.</param>
internal sealed class Gates(int requestsMax)
{
    /// <summary>A few hundred MiB if all clients are slow.</summary>
    private const int SubscribersMax = 500;

    /// <summary>Requests that run SQL or list databases.</summary>
    public Gate Requests { get; } =
        new(
            requestsMax,
            $"This node has reached its limit of {requestsMax} concurrent requests (--max-requests), {SharedLimit.OrShare}. "
                + "Nothing was done; try again in a moment."
        );

    /// <summary>Changes of saved queries. Each is a log entry in the cluster's lane, where a revocation waits behind all of them.</summary>
    public Gate SavedQueries { get; } =
        new(
            32,
            $"This node has reached its limit of 32 concurrent changes of saved queries, {SharedLimit.OrShare}. "
                + "Nothing was done; try again in a moment."
        );

    /// <summary>Backups and restores. Each needs disk space and time.</summary>
    public Gate Transfers { get; } =
        new(2, "This node is already running two backups or restores. Nothing was done; try again later, or back up from another node.");

    /// <summary>Imports of CSV files. Each keeps its file on the disk, and a processor busy.</summary>
    public Gate Imports { get; } =
        new(8, $"This node has reached its limit of 8 imports, {SharedLimit.OrShare}. Nothing was done; try again later.");

    /// <summary>
    /// Backups for tokens without the role admin, while their files are written. <see cref="Downloads"/> limits how many wait.
    /// </summary>
    public TurnQueue BackupTurns { get; } = new();

    /// <summary>Backups for tokens without the role admin, until their last byte. Each keeps its file on the disk.</summary>
    public Gate Downloads { get; } =
        new(5, $"This node has reached its limit of 5 downloads, {SharedLimit.OrShare}. Nothing was done; try again later.");

    /// <summary>Clients that follow changes. Each has a connection, and needs memory while it receives changes.</summary>
    public Gate Subscribers { get; } =
        new(
            SubscribersMax,
            $"This node has reached its limit of {SubscribersMax} clients that follow changes, {SharedLimit.OrShare}. "
                + "Nothing was done; use another node, or try again later."
        );
}
