using System.CommandLine;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Admin;
using DistDb.Node.Commands;

namespace DistDb.Tools.Client;

/// <summary>
/// The databases whose names match the option <c>--databases</c>. Their connections share one WebSocket to each node. All members but
/// <see cref="ListAsync"/> and <see cref="RequireAsync"/> are thread-safe.
/// </summary>
/// <param name="pattern">A name, in which <c>*</c> stands for any characters, and <c>?</c> for one.</param>
/// <param name="retryTime">How long a request is repeated while no node accepts it.</param>
internal sealed class MatchingDatabases(ClusterConnection cluster, string pattern, TimeSpan timeout, TimeSpan retryTime)
{
    private readonly Data.Cluster _provider = cluster.CreateProviderCluster(retryTime);
    private readonly string _pattern = pattern;

    /// <summary>The consistency of the listing, and of the reads of all connections.</summary>
    public required DistDbConsistency Consistency { get; init; }

    /// <summary>The matching databases that had moved to another cluster at the last listing.</summary>
    public IReadOnlyList<string> Moved { get; private set; } = [];

    /// <summary>Creates the option for the pattern.</summary>
    /// <param name="purpose">What the command does, such as "Migrate".</param>
    public static Option<string> CreateOption(string purpose) =>
        new("--databases")
        {
            Description = $"{purpose} all databases whose names match; * stands for any characters, and ? for one",
            HelpName = "pattern",
        };

    /// <summary>Whether a failure is not about one database, so that all others would fail too, each after a long wait.</summary>
    public static bool AffectsAll(DistDbException failure) =>
        failure.Code is DistDbException.Unreachable or ErrorCodes.NoQuorum or ErrorCodes.NotMaster or ErrorCodes.Unauthorized;

    /// <summary>Lists the matching databases that the token may use, by name, without their tables.</summary>
    /// <exception cref="NodeFailure">The request failed.</exception>
    public async Task<List<DatabaseAnswer>> ListAsync(CancellationToken cancellation)
    {
        var catalog = await cluster.ReadAsync(
            node => cluster.Client.GetCatalogAsync(node, _pattern, hasDetails: false, Consistency, cancellation),
            cancellation,
            _provider.RetryTimeMax
        );
        Moved = catalog.Moved ?? [];
        return [.. catalog.Databases.Where(database => database.Name != DatabaseName.HistoryQuery.Value)];
    }

    /// <inheritdoc cref="ListAsync"/>
    /// <exception cref="ToolException">There is none, which is more likely a mistake than an empty job.</exception>
    public async Task<List<DatabaseAnswer>> RequireAsync(CancellationToken cancellation) =>
        await ListAsync(cancellation) is { Count: > 0 } databases
            ? databases
            : throw new ToolException(
                $"No database matches \"{_pattern}\". Nothing was done; check the pattern and the token's databases, and put the pattern "
                    + "in quotes, so that your shell does not expand it."
            );

    /// <summary>Opens a connection. That sends nothing.</summary>
    public DistDbConnection Open(string database)
    {
        var connection = ToolSql.Open(_provider, database, timeout);
        connection.Consistency = Consistency;
        return connection;
    }

    /// <summary>Whether a read has failed because its database was dropped after it was listed.</summary>
    /// <exception cref="NodeFailure">The node did not respond.</exception>
    public async Task<bool> IsDroppedAsync(string database, DistDbException failure, CancellationToken cancellation) =>
        failure.Code == ErrorCodes.NoSuchDatabase
        // A token for some databases loses the dropped one, and the node then does not reveal whether it exists.
        || (
            failure is { Code: ErrorCodes.Forbidden, Server: { } node }
            && await cluster.Client.GetDatabasesAsync(node, database, hasDetails: false, Consistency, cancellation) is []
        );
}
