using System.Data.Common;

namespace DistDb.Data;

/// <summary>Creates connections to a cluster. Thread-safe.</summary>
public sealed class DistDbDataSource : DbDataSource
{
    private readonly Cluster? _cluster;
    private readonly DistDbOutbox _outbox;
    private readonly bool _isOffline;

    /// <summary>Creates a data source.</summary>
    /// <param name="connectionString">See <see cref="DistDbConnectionStringBuilder"/>.</param>
    /// <exception cref="ArgumentException">The connection string is invalid.</exception>
    public DistDbDataSource(string connectionString)
        : this(connectionString, cluster: null) { }

    /// <summary>Creates a data source that opens its own sockets with a handler, for example through a proxy.</summary>
    /// <param name="connectionString">See <see cref="DistDbConnectionStringBuilder"/>.</param>
    /// <param name="handler">Sends the requests that open WebSockets, like a <see cref="SocketsHttpHandler"/>. The caller disposes
    /// it.</param>
    /// <exception cref="ArgumentException">The connection string is invalid.</exception>
    public DistDbDataSource(string connectionString, HttpMessageHandler handler)
        : this(connectionString, Cluster.Of(ParsedConnectionString.Of(connectionString), handler)) { }

    /// <param name="connectionString">See <see cref="DistDbConnectionStringBuilder"/>.</param>
    /// <param name="cluster">Its own state; null for the one that the process shares.</param>
    internal DistDbDataSource(string connectionString, Cluster? cluster)
    {
        _isOffline = ParsedConnectionString.Of(connectionString).Offline;
        ConnectionString = new DistDbConnectionStringBuilder(connectionString).ConnectionString;
        _cluster = cluster;
        _outbox = new(this);
    }

    /// <inheritdoc/>
    public override string ConnectionString { get; }

    /// <summary>The offline writes to this database that wait on the node, and their conflicts.</summary>
    /// <exception cref="InvalidOperationException">The connection string lacks <c>Offline=true</c>.</exception>
    public DistDbOutbox Outbox =>
        _isOffline
            ? _outbox
            : throw new InvalidOperationException(
                "This data source has no outbox. Add Offline=true to the connection string, or set Offline in AddDistDb."
            );

    /// <inheritdoc cref="DbDataSource.CreateConnection"/>
    public new DistDbConnection CreateConnection() => new(ConnectionString, _cluster);

    /// <inheritdoc cref="DbDataSource.OpenConnection"/>
    public new DistDbConnection OpenConnection() => (DistDbConnection)base.OpenConnection();

    /// <inheritdoc cref="DbDataSource.OpenConnectionAsync"/>
    public new async ValueTask<DistDbConnection> OpenConnectionAsync(CancellationToken cancellationToken = default) =>
        (DistDbConnection)await base.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    protected override DbConnection CreateDbConnection() => CreateConnection();

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        _outbox.StopWatching();
        _cluster?.Close();
        base.Dispose(disposing);
    }

    /// <inheritdoc/>
    protected override ValueTask DisposeAsyncCore()
    {
        _outbox.StopWatching();
        _cluster?.Close();
        return base.DisposeAsyncCore();
    }
}
