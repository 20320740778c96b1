using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// A connection to a cluster. It is cheap to create and has no socket of its own: all connections of a process share one socket to each
/// node, and the choice of the current node. Reads on any node include at least what the process has already seen. Outside of
/// transactions, several threads may execute commands concurrently.
/// </summary>
public sealed class DistDbConnection : DbConnection
{
    /// <summary>Maximum time in seconds to wait for the first response when opening.</summary>
    private const int OpenSecondsMax = 15;

    /// <summary>A week. Longer timeouts count as unlimited, because timers do not support multiples of them.</summary>
    private const int TimeoutSecondsMax = 7 * 24 * 3600;

    private ParsedConnectionString _settings;
    private string _connectionString = "";
    private string _database = "main";
    private Cluster? _cluster;
    private ConnectionState _state;

    /// <summary>Creates a connection to <c>http://localhost:8080</c>, unless <see cref="ConnectionString"/> is set.</summary>
    public DistDbConnection() => ConnectionString = "";

    /// <summary>Creates a connection from a connection string (see <see cref="DistDbConnectionStringBuilder"/>).</summary>
    /// <exception cref="ArgumentException">The connection string is invalid.</exception>
    public DistDbConnection(string? connectionString) => ConnectionString = connectionString;

    internal DistDbConnection(string connectionString, Cluster? cluster)
        : this(connectionString) => _cluster = cluster;

    /// <summary>The connection string. After the connection has been opened, it no longer contains the token.</summary>
    /// <exception cref="InvalidOperationException">The connection is open.</exception>
    [AllowNull]
    public override string ConnectionString
    {
        get => _connectionString;
        [MemberNotNull(nameof(Session), nameof(_settings))]
        set
        {
            if (_state != ConnectionState.Closed)
            {
                throw new InvalidOperationException("The connection string can be set only while the connection is closed.");
            }

            _settings = ParsedConnectionString.Of(value);
            _connectionString = value ?? "";
            _database = _settings.Database;
            _cluster = null;
            Session = new(this, _settings);
        }
    }

    /// <inheritdoc/>
    public override string Database => _database;

    /// <summary>The address of the current node; before the first request, the first server.</summary>
    public override string DataSource => (_cluster?.Current ?? _settings.Servers[0]).GetLeftPart(UriPartial.Authority);

    /// <summary>The version of SQLite on the first node contacted. Libraries choose their SQL by it.</summary>
    /// <exception cref="InvalidOperationException">The connection is closed.</exception>
    public override string ServerVersion => Cluster.ServerVersion ?? "";

    /// <inheritdoc/>
    public override ConnectionState State => _state;

    /// <summary>Maximum time in seconds to wait when opening the process's first connection to these servers.</summary>
    public override int ConnectionTimeout =>
        _settings.CommandTimeout is > 0 and < OpenSecondsMax and var seconds ? seconds : OpenSecondsMax;

    /// <summary>
    /// The default <see cref="DbCommand.CommandTimeout"/> of new commands, in seconds; 0 for no limit. Initially the value from the
    /// connection string.
    /// </summary>
    public int DefaultTimeout
    {
        get => field < 0 ? _settings.CommandTimeout : field;
        set => field = DistDbCommand.CheckTimeout(value);
    } = -1;

    /// <summary>The consistency of reads, and of the snapshots of transactions. Initially the value from the connection string.</summary>
    public DistDbConsistency Consistency
    {
        get => _consistency ?? _settings.Consistency;
        set => _consistency = value;
    }

    private DistDbConsistency? _consistency;

    /// <inheritdoc/>
    public override bool CanCreateBatch => true;

    /// <inheritdoc/>
    protected override DbProviderFactory DbProviderFactory => DistDbProviderFactory.Instance;

    /// <summary>
    /// As with the pooled connections of Microsoft.Data.Sqlite, its counters and settings are kept while the connection is closed, because
    /// libraries open it for each command.
    /// </summary>
    internal Session Session { get; private set; }

    internal CallOptions ReadOptions =>
        Consistency switch
        {
            DistDbConsistency.Strong => CallOptions.Strong,
            DistDbConsistency.Leased => CallOptions.Strong | CallOptions.Leased,
            _ => CallOptions.None,
        };

    /// <inheritdoc cref="DistDbConnectionStringBuilder.Offline"/>
    internal bool IsOffline => _settings.Offline;

    /// <summary>Whether this process has the time of UTC, both in summer and in winter.</summary>
    private static bool RunsInUtc { get; } =
        Array.TrueForAll([0, 6], months => TimeZoneInfo.Local.GetUtcOffset(TimeProvider.System.GetUtcNow().AddMonths(months)) == default);

    /// <summary>The options of a call that tell the node whether it may treat local time as UTC.</summary>
    internal CallOptions ZoneOptions => _settings.AcceptUtc || RunsInUtc ? CallOptions.None : CallOptions.RefusesLocalTime;

    /// <summary>How often it has been closed. A reader ends when this changes.</summary>
    internal long CloseCount { get; private set; }

    /// <summary>Whether it works inside a <c>TransactionScope</c> without taking part in it, as a SQLite file does.</summary>
    internal bool IgnoresAmbientTransaction { get; set; }

    /// <summary>The object from <see cref="BeginTransaction()"/>, or null. A transaction that SQL has begun has none.</summary>
    internal DistDbTransaction? Transaction { get; set; }

    /// <exception cref="InvalidOperationException">The connection is closed.</exception>
    internal Cluster Cluster =>
        _state == ConnectionState.Open ? _cluster! : throw new InvalidOperationException("The connection is closed. Open it first.");

    /// <inheritdoc cref="OpenAsync"/>
    public override void Open() => Blocking.Run(() => OpenAsync(CancellationToken.None));

    /// <summary>
    /// Opens the connection, unless it is open. The process's first connection to these servers contacts a node; further ones send nothing.
    /// </summary>
    /// <exception cref="DistDbException">No node responded, the token is not valid, or the connection string has
    /// <c>Foreign Keys=true</c> and the database has none.</exception>
    /// <exception cref="ArgumentException">The CA file cannot be read.</exception>
    public override async Task OpenAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (_state != ConnectionState.Closed)
        {
            return;
        }

        _cluster ??= _settings.Cluster;
        await _cluster.OpenAsync(TimeSpan.FromSeconds(ConnectionTimeout), cancellationToken).ConfigureAwait(false);
        _connectionString = _settings.TextWithoutToken;
        if (_settings.MustConfirmForeignKeys)
        {
            await ConfirmForeignKeysAsync(cancellationToken).ConfigureAwait(false);
        }

        SetState(ConnectionState.Open);
    }

    /// <summary>Without this check, an application that asks for foreign keys would delete parents and keep their children.</summary>
    private async Task ConfirmForeignKeysAsync(CancellationToken cancellation)
    {
        var check = new BoundStatement($"PRAGMA {Pragma.ForeignKeys} = ON", []);
        var query = new Call(CallKind.Query, [check.ForCall()]) { Database = _settings.Database };
        try
        {
            var route = new Route(_cluster!, _settings.Database, follows: !IsOffline);
            await route.SendAsync(query, TimeSpan.FromSeconds(ConnectionTimeout), cancellation).ConfigureAwait(false);
            _settings.MustConfirmForeignKeys = false;
        }
        catch (DistDbException e) when (e.Code == ErrorCodes.NoSuchDatabase)
        {
            // The application may be about to create it. The next connection checks again.
        }
    }

    /// <inheritdoc cref="CloseAsync"/>
    public override void Close() => Blocking.Run(CloseAsync);

    /// <summary>Closes the connection and rolls back an open transaction.</summary>
    public override async Task CloseAsync()
    {
        if (_state == ConnectionState.Closed)
        {
            return;
        }

        await Session.RollbackAsync(CancellationToken.None).ConfigureAwait(false);
        if (Transaction is { } transaction)
        {
            await transaction.DisposeAsync().ConfigureAwait(false);
        }

        CloseCount++;
        SetState(ConnectionState.Closed);
    }

    /// <summary>Changes the database for subsequent commands. Does not check whether it exists.</summary>
    /// <exception cref="InvalidOperationException">A transaction is open.</exception>
    public override void ChangeDatabase(string databaseName)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(databaseName);
        _database = Session.Sql.IsAutocommit
            ? databaseName
            : throw new InvalidOperationException("The database cannot be changed within a transaction; commit or roll back first.");
    }

    /// <summary>Begins a transaction in the connection string's <see cref="DistDbConnectionStringBuilder.TransactionMode"/>.</summary>
    /// <inheritdoc cref="BeginTransaction(DistDbTransactionOptions)" path="/exception"/>
    public new DistDbTransaction BeginTransaction() => BeginTransaction(_settings.TransactionMode);

    /// <inheritdoc cref="BeginTransaction()"/>
    /// <param name="isolationLevel">
    /// Transactions are always serializable. With <see cref="IsolationLevel.ReadUncommitted"/>, one takes the write lock only at its first
    /// write, as in Microsoft.Data.Sqlite.
    /// </param>
    public new DistDbTransaction BeginTransaction(IsolationLevel isolationLevel) => BeginTransaction(OptionsOf(isolationLevel));

    /// <inheritdoc cref="BeginTransaction(DistDbTransactionOptions)"/>
    /// <param name="deferred">True for <see cref="DistDbTransactionMode.Deferred"/>, false for
    /// <see cref="DistDbTransactionMode.Immediate"/>.</param>
    public DistDbTransaction BeginTransaction(bool deferred) =>
        BeginTransaction(deferred ? DistDbTransactionMode.Deferred : DistDbTransactionMode.Immediate);

    /// <inheritdoc cref="BeginTransaction(DistDbTransactionOptions)"/>
    /// <param name="mode">Whether the transaction may write, and what happens if others do.</param>
    public DistDbTransaction BeginTransaction(DistDbTransactionMode mode) => BeginTransaction(new DistDbTransactionOptions { Mode = mode });

    /// <summary>
    /// Begins a transaction. An immediate one waits for the write lock, for up to <see cref="DefaultTimeout"/>. The others send nothing
    /// until their first command. After three conflicts in a row on this connection, one that may write is immediate.
    /// </summary>
    /// <param name="options">For example, whether the transaction will change the schema.</param>
    /// <exception cref="InvalidOperationException">The connection is closed, or already has a transaction.</exception>
    /// <exception cref="DistDbException">A command has begun a transaction with <c>BEGIN</c>, or the wait for the lock failed.</exception>
    public DistDbTransaction BeginTransaction(DistDbTransactionOptions options) =>
        Blocking.Run(() => BeginTransactionAsync(options).AsTask());

    /// <inheritdoc cref="BeginTransaction(DistDbTransactionMode)"/>
    /// <param name="mode">Whether the transaction may write, and what happens if others do.</param>
    /// <param name="cancellationToken">If it is cancelled, no transaction begins.</param>
    public ValueTask<DistDbTransaction> BeginTransactionAsync(DistDbTransactionMode mode, CancellationToken cancellationToken = default) =>
        BeginTransactionAsync(new DistDbTransactionOptions { Mode = mode }, cancellationToken);

    /// <inheritdoc cref="BeginTransaction(DistDbTransactionOptions)"/>
    /// <param name="options">For example, whether the transaction will change the schema.</param>
    /// <param name="cancellationToken">If it is cancelled, no transaction begins.</param>
    public async ValueTask<DistDbTransaction> BeginTransactionAsync(
        DistDbTransactionOptions options,
        CancellationToken cancellationToken = default
    )
    {
        cancellationToken.ThrowIfCancellationRequested();
        BeginSession(options);
        await Session.TakeWriteLockAsync(ToTimeout(DefaultTimeout), cancellationToken).ConfigureAwait(false);
        return Transaction = new(this);
    }

    /// <summary>
    /// Runs work in a <see cref="DistDbTransactionMode.Concurrent"/> transaction, and commits it. After a conflict or a failover, runs it
    /// again, for up to <see cref="DefaultTimeout"/>. It is committed at most once.
    /// </summary>
    /// <param name="work">Executes commands in the transaction. It must have no other effects, and must not end the transaction.</param>
    /// <param name="cancellationToken">Cancels the commit and the retries.</param>
    /// <returns>The result of the attempt that was committed.</returns>
    /// <exception cref="DistDbException">An error is not transient, or the time is over. See its
    /// <see cref="DistDbException.Outcome"/>.</exception>
    public async Task<T> RunInTransactionAsync<T>(Func<DistDbTransaction, Task<T>> work, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(work);
        var (started, limit) = (TimeProvider.System.GetTimestamp(), ToTimeout(DefaultTimeout));
        for (var failureCount = 0; ; )
        {
            try
            {
                var transaction = await BeginTransactionAsync(DistDbTransactionMode.Concurrent, cancellationToken).ConfigureAwait(false);
                await using (transaction.ConfigureAwait(false))
                {
                    var result = await work(transaction).ConfigureAwait(false);
                    await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
                    return result;
                }
            }
            catch (DistDbException e)
                when (e.IsTransient && (limit == Timeout.InfiniteTimeSpan || TimeProvider.System.GetElapsedTime(started) < limit))
            {
                // After a conflict, the leader queues the statement, so a pause would not help.
                await Task.Delay(
                        e.Code == ErrorCodes.Busy ? TimeSpan.Zero : Backoff.Delay(failureCount++, TimeSpan.Zero),
                        cancellationToken
                    )
                    .ConfigureAwait(false);
            }
        }
    }

    /// <inheritdoc cref="RunInTransactionAsync{T}" path="/*[not(self::returns)]"/>
    public Task RunInTransactionAsync(Func<DistDbTransaction, Task> work, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(work);
        return RunInTransactionAsync(
            async transaction =>
            {
                await work(transaction).ConfigureAwait(false);
                return true;
            },
            cancellationToken
        );
    }

    /// <summary>
    /// Creates a database on all nodes. This needs the role <c>admin</c>. The connection keeps its own database, which need not exist.
    /// </summary>
    /// <param name="name">1 to 64 letters, digits, <c>_</c> and <c>-</c>; case does not matter. It may come from a user.</param>
    /// <param name="template">The database whose present content the new one gets; null for none. It stays in use meanwhile.</param>
    /// <param name="cancellationToken">Cancels the wait; the database may be created anyway.</param>
    /// <exception cref="DistDbException">The name is taken (code <c>conflict</c>) or invalid, or the template does not exist.</exception>
    public async Task CreateDatabaseAsync(string name, string? template = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(name);
        using var command = CreateCommand();
        command.CommandText = $"CREATE DATABASE {SqlName.Quote(name)}{(template is null ? "" : $" TEMPLATE {SqlName.Quote(template)}")}";
        await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc cref="DbConnection.CreateCommand"/>
    public new DistDbCommand CreateCommand() => new(commandText: null, this, Transaction);

    /// <inheritdoc cref="DbConnection.CreateBatch"/>
    public new DistDbBatch CreateBatch() => new(this, Transaction);

    /// <inheritdoc/>
    public override DataTable GetSchema() => GetSchema(DbMetaDataCollectionNames.MetaDataCollections);

    /// <inheritdoc/>
    public override DataTable GetSchema(string collectionName) => GetSchema(collectionName, []);

    /// <summary>
    /// Returns schema information. The restrictions of <c>Tables</c>, <c>Columns</c>, <c>Indexes</c> and <c>ForeignKeys</c> are catalog,
    /// schema, table, and the type or name; <c>IndexColumns</c> also has the column. <c>MetaDataCollections</c> lists all collections.
    /// </summary>
    /// <exception cref="ArgumentException">The collection does not exist.</exception>
    public override DataTable GetSchema(string collectionName, string?[] restrictionValues) =>
        SchemaCollections.Get(this, collectionName, restrictionValues);

    /// <inheritdoc/>
    protected override DbCommand CreateDbCommand() => CreateCommand();

    /// <inheritdoc/>
    protected override DbBatch CreateDbBatch() => CreateBatch();

    /// <inheritdoc/>
    protected override DbTransaction BeginDbTransaction(IsolationLevel isolationLevel) => BeginTransaction(isolationLevel);

    /// <inheritdoc/>
    protected override async ValueTask<DbTransaction> BeginDbTransactionAsync(
        IsolationLevel isolationLevel,
        CancellationToken cancellationToken
    ) => await BeginTransactionAsync(OptionsOf(isolationLevel), cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            Close();
        }

        base.Dispose(disposing);
    }

    /// <inheritdoc/>
    public override async ValueTask DisposeAsync()
    {
        await CloseAsync().ConfigureAwait(false);
        await base.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Begins a transaction that waits for the write lock at its first command, with the time limit of that command. The caller must read
    /// nothing on other connections before then.
    /// </summary>
    /// <inheritdoc cref="BeginTransaction(DistDbTransactionOptions)" path="/exception"/>
    internal DistDbTransaction BeginWithFirstCommand(DistDbTransactionOptions options)
    {
        BeginSession(options);
        return Transaction = new(this);
    }

    private void BeginSession(DistDbTransactionOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (Transaction is not null)
        {
            throw new InvalidOperationException(
                "The connection already has a transaction. Commit or roll it back first, or use a savepoint (Save)."
            );
        }

        Session.Begin(options);
    }

    private DistDbTransactionOptions OptionsOf(IsolationLevel isolationLevel) =>
        isolationLevel switch
        {
            IsolationLevel.Chaos or IsolationLevel.Snapshot => throw new ArgumentException(
                $"The isolation level {isolationLevel} is not supported; transactions are serializable. For a read-only transaction, "
                    + $"use {nameof(DistDbTransactionMode)}.{nameof(DistDbTransactionMode.ReadOnly)}.",
                nameof(isolationLevel)
            ),
            IsolationLevel.ReadUncommitted => new()
            {
                Mode = DistDbTransactionMode.Deferred,
                LocksAtFirstWrite = Session.LocksAtFirstWrite,
            },
            _ => new() { Mode = _settings.TransactionMode },
        };

    /// <summary>Sends later commands to other servers. The session and an open transaction go on.</summary>
    internal void MoveTo(Cluster cluster)
    {
        cluster.RecordIndex(_cluster?.Index ?? 0);
        _cluster?.Network.Close();
        _cluster = cluster;
    }

    internal static TimeSpan ToTimeout(int seconds) =>
        seconds is 0 or > TimeoutSecondsMax ? Timeout.InfiniteTimeSpan : TimeSpan.FromSeconds(seconds);

    private void SetState(ConnectionState state)
    {
        var was = _state;
        _state = state;
        OnStateChange(new(was, state));
    }
}
