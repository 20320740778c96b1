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
        : this(new(connectionString), null, null) { }

    /// <summary>Creates a data source that sends its requests with a handler, for example through a proxy.</summary>
    /// <param name="connectionString">See <see cref="DistDbConnectionStringBuilder"/>.</param>
    /// <param name="handler">Sends the requests. The caller disposes it.</param>
    /// <exception cref="ArgumentException">The connection string is invalid.</exception>
    public DistDbDataSource(string connectionString, HttpMessageHandler handler)
        : this(new(connectionString), handler, null) { }

    internal DistDbDataSource(DistDbConnectionStringBuilder settings, HttpMessageHandler? handler, ILocalNode? local)
    {
        settings.Validate();
        ConnectionString = settings.ConnectionString;
        _cluster = handler is null ? null : Cluster.Of(settings, handler, local);
        _outbox = new(this);
        _isOffline = settings.Offline;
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
        base.Dispose(disposing);
    }

    /// <inheritdoc/>
    protected override ValueTask DisposeAsyncCore()
    {
        _outbox.StopWatching();
        return base.DisposeAsyncCore();
    }
}
