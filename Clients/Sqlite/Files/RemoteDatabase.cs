using System.Text.Json;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Sqlite.Files;

/// <summary>What a cluster has under a database's name.</summary>
internal enum DatabaseState
{
    Missing,
    Empty,
    HasContent,
}

/// <summary>
/// This package's own requests about a database as a whole. They have their own connection, so that they are no part of the application's
/// transaction. Each method throws a <see cref="DistDbException"/> if no node responds, or the token does not allow it.
/// </summary>
internal sealed class RemoteDatabase : IDisposable
{
    /// <summary>Enough for dozens of gigabytes.</summary>
    private static readonly TimeSpan _transferTimeout = TimeSpan.FromHours(1);

    private readonly DistDbConnection _connection;

    private RemoteDatabase(DistDbConnection connection) => _connection = connection;

    public string Name => _connection.Database;

    public string Servers => new DistDbConnectionStringBuilder(_connection.ConnectionString).Servers;

    private DistDbConsistency OwnConsistency => new DistDbConnectionStringBuilder(_connection.ConnectionString).Consistency;

    public static RemoteDatabase Open(DistDbDataSource source)
    {
        var connection = source.CreateConnection();
        connection.IgnoresAmbientTransaction = true;
        connection.Open();
        return new(connection);
    }

    /// <summary>
    /// Reads the state with the application's consistency, so that it can start without a majority if it can read without one. But a node
    /// that lags must not make the data seem gone, so that answer is confirmed.
    /// </summary>
    public DatabaseState ReadState() =>
        ReadState(OwnConsistency) is var state && (state == DatabaseState.HasContent || _connection.IsOffline)
            ? state
            : ReadState(DistDbConsistency.Strong);

    /// <summary>The digest of the file from which it was imported; null if it has another origin.</summary>
    public string? ReadImportedDigest()
    {
        try
        {
            var exists = Run($"PRAGMA table_info({ImportRecord.View})") is not null;
            return exists ? Run($"SELECT * FROM {ImportRecord.View}") as string : null;
        }
        catch (DistDbException e) when (e.Code == ErrorCodes.NoSuchDatabase)
        {
            return null;
        }
    }

    /// <summary>Whether it enforces foreign keys for connections that have not turned them off.</summary>
    public bool HasForeignKeys() => Run($"SELECT * FROM pragma_{Pragma.ForeignKeys}", OwnConsistency) is not 0L;

    /// <summary>Throws <c>SQLITE_CANTOPEN</c> unless it exists, or may be and was created.</summary>
    public void Require(bool creates)
    {
        try
        {
            if (ReadState() == DatabaseState.Missing)
            {
                _ = Run(creates ? $"CREATE DATABASE IF NOT EXISTS {SqlName.Quote(Name)}" : "SELECT 1");
            }
        }
        catch (DistDbException e) when (e.Code is ErrorCodes.NoSuchDatabase or ErrorCodes.Forbidden)
        {
            // Only here: callers take this code to mean that there is no database, which an unreachable cluster must not suggest.
            throw ResultCodes.SqlError($"unable to open database file: {e.Message}", SQLitePCL.raw.SQLITE_CANTOPEN);
        }
    }

    /// <summary>Makes a file its content. That is safe to repeat, because the leader accepts it only for an empty database.</summary>
    public void Upload(string path)
    {
        var answer = Transfer(
            server =>
                new(HttpMethod.Post, new Uri(server, $"/restore/{Uri.EscapeDataString(Name)}?forward=true"))
                {
                    Content = new StreamContent(File.OpenRead(path)),
                    Headers = { ExpectContinue = true },
                },
            (content, cancellation) => content.ReadAsStringAsync(cancellation)
        );
        using var json = JsonDocument.Parse(answer);
        if (json.RootElement.TryGetProperty("warnings", out var warnings))
        {
            warnings.EnumerateArray().ToList().ForEach(warning => Notices.Print($"The import into \"{Name}\" has a warning: {warning}"));
        }
    }

    /// <summary>Writes a backup with all acknowledged writes to a file.</summary>
    public void Download(string path)
    {
        // Only a query follows a move, and leaves a frozen node.
        _ = Run("SELECT 1");
        _ = Transfer(
            server => new(HttpMethod.Get, new Uri(server, $"/backup/{Uri.EscapeDataString(Name)}")),
            (content, cancellation) =>
            {
                using var file = File.Create(path);
                content.CopyTo(file, context: null, cancellation);
                return Task.FromResult(path);
            }
        );
    }

    /// <summary>Executes a statement, and returns its first value; null if it has no row.</summary>
    public object? Run(string sql, DistDbConsistency consistency = DistDbConsistency.Strong)
    {
        _connection.Consistency = consistency;
        using var command = _connection.CreateCommand();
        command.CommandText = sql;
        return command.ExecuteScalar();
    }

    public void Dispose() => _connection.Dispose();

    private DatabaseState ReadState(DistDbConsistency consistency)
    {
        try
        {
            return Run("SELECT 1 FROM sqlite_master LIMIT 1", consistency) is null ? DatabaseState.Empty : DatabaseState.HasContent;
        }
        catch (DistDbException e) when (e.Code == ErrorCodes.NoSuchDatabase)
        {
            return DatabaseState.Missing;
        }
    }

    private T Transfer<T>(Func<Uri, HttpRequestMessage> createRequest, Func<HttpContent, CancellationToken, Task<T>> read)
    {
        var cluster = new Route(_connection.Cluster, Name, follows: !_connection.IsOffline).Cluster;
        var limits = new ServerRequest(_transferTimeout)
        {
            // The strong query before it has shown that this node is not frozen.
            PrefersLeader = cluster.ChoosesNodes,
            RetryTimeMax = _connection.DefaultTimeout == 0 ? null : TimeSpan.FromSeconds(_connection.DefaultTimeout),
        };
        return Blocking.Run(() => cluster.SendAsync(limits, AttemptAsync, CancellationToken.None));

        async Task<T> AttemptAsync(Uri server, TimeSpan? left, CancellationToken limit)
        {
            using var request = createRequest(server);
            return await cluster.Http.SendAsync(server, request, response => read(response.Content, limit), limit).ConfigureAwait(false);
        }
    }
}
