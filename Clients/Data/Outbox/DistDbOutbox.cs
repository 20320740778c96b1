using System.Diagnostics.CodeAnalysis;
using System.Text.Json;

namespace DistDb.Data;

/// <summary>
/// The writes to one database that a node has accepted without a majority (<see cref="DistDbConnectionStringBuilder.Offline"/>). The node
/// submits them by itself. One that the cluster rejects is a conflict: it stays until it is retried or discarded. Thread-safe.
/// </summary>
public sealed class DistDbOutbox
{
    /// <summary>The most that a node lists.</summary>
    private const int ListedMax = 10_000;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    private readonly DistDbDataSource _source;
    private readonly object _lock = new();
    private EventHandler<DistDbOutboxWrite>? _conflictFound;

    // Identifies the current watch; null if there is none.
    private object? _watch;

    internal DistDbOutbox(DistDbDataSource source) => _source = source;

    /// <summary>
    /// Raised on the thread pool, about a second after each conflict. The first handler also gets those that already exist. As with a
    /// timer, an exception in a handler ends the process.
    /// </summary>
    [SuppressMessage("Design", "CA1003", Justification = "The write is all that a handler needs.")]
    public event EventHandler<DistDbOutboxWrite>? ConflictFound
    {
        add
        {
            lock (_lock)
            {
                _conflictFound += value;
                if (_watch is null && _conflictFound is not null)
                {
                    var watch = _watch = new();
                    _ = Task.Run(() => WatchAsync(watch));
                }
            }
        }
        remove
        {
            lock (_lock)
            {
                _conflictFound -= value;
                _watch = _conflictFound is null ? null : _watch;
            }
        }
    }

    /// <summary>Raised for each failed request that <see cref="ConflictFound"/> needs, for example without a valid token.</summary>
    public event EventHandler<ErrorEventArgs>? Error;

    /// <summary>Lists the writes: conflicts first, then the oldest. Lists at most 10,000, with about 8 MiB.</summary>
    /// <exception cref="DistDbException">The node did not respond, or the token does not permit writes.</exception>
    public Task<IReadOnlyList<DistDbOutboxWrite>> GetWritesAsync(CancellationToken cancellationToken = default) =>
        ListAsync("", cancellationToken);

    /// <summary>Submits a conflict again; if its token has ended, with this data source's. If it fails, it is a new conflict.</summary>
    /// <param name="id">The write.</param>
    /// <param name="acceptKeys">Whether it may get other keys, return other values, or change fewer rows than the application was told.
    /// Later writes are not adapted.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="DistDbException">The write is not a conflict, or the request failed.</exception>
    public Task RetryAsync(string id, bool acceptKeys = false, CancellationToken cancellationToken = default) =>
        ChangeAsync($"/outbox/retry?id={Uri.EscapeDataString(id)}&accept_keys={(acceptKeys ? "true" : "false")}", cancellationToken);

    /// <summary>
    /// Like <see cref="RetryAsync"/>, and lets writes run although their tables have changed (the conflict <c>schema_changed</c>). Use it
    /// after a migration that has kept the meaning of all names, such as the rebuild of a table.
    /// </summary>
    /// <param name="id">The write; null for all conflicts and the writes behind them.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="DistDbException">There is no such conflict, or the request failed.</exception>
    public Task RetryWithNewSchemaAsync(string? id, CancellationToken cancellationToken = default) =>
        ChangeAsync($"/outbox/retry?{(id is null ? "all=true" : $"id={Uri.EscapeDataString(id)}")}&accept_schema=true", cancellationToken);

    /// <summary>Deletes a conflict, or a write that is blocked by one. It will never be executed.</summary>
    /// <param name="id">The write.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="DistDbException">The write is in another state, or the request failed.</exception>
    public Task DiscardAsync(string id, CancellationToken cancellationToken = default) =>
        ChangeAsync($"/outbox/discard?id={Uri.EscapeDataString(id)}", cancellationToken);

    /// <summary>
    /// Like <see cref="RetryAsync"/> for all conflicts. The writes behind them may also get other keys. It fails if a
    /// write is from a revoked or expired token, or for an earlier database: retry those one by one.
    /// </summary>
    /// <param name="acceptKeys">Whether they may get other keys than the application was told.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="DistDbException">There is no conflict, or the request failed.</exception>
    public Task RetryAllAsync(bool acceptKeys = false, CancellationToken cancellationToken = default) =>
        ChangeAsync($"/outbox/retry?all=true&accept_keys={(acceptKeys ? "true" : "false")}", cancellationToken);

    /// <summary>Deletes all conflicts, and the writes that they block.</summary>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="DistDbException">There is no conflict, or the request failed.</exception>
    public Task DiscardAllAsync(CancellationToken cancellationToken = default) =>
        ChangeAsync("/outbox/discard?all=true", cancellationToken);

    internal void StopWatching()
    {
        lock (_lock)
        {
            (_conflictFound, _watch) = (null, null);
        }
    }

    private async Task WatchAsync(object watch)
    {
        HashSet<(string, DateTimeOffset?)> known = [];
        while (Volatile.Read(ref _watch) == watch)
        {
            try
            {
                var conflicts = await ListAsync("&state=conflict", CancellationToken.None).ConfigureAwait(false);
                DistDbOutboxWrite[] found = [.. conflicts.Where(write => !known.Contains((write.Id, write.ConflictTime)))];
                known = [.. conflicts.Select(write => (write.Id, write.ConflictTime))];
                Raise(watch, () => Array.ForEach(found, write => _conflictFound?.Invoke(this, write)));
            }
            catch (Exception e)
            {
                Raise(watch, () => Error?.Invoke(this, new(e)));
            }

            await Task.Delay(_pollInterval).ConfigureAwait(false);
        }
    }

    /// <summary>Not in the task, which would hide the exception of a handler.</summary>
    private void Raise(object watch, Action handlers)
    {
        if (Volatile.Read(ref _watch) == watch)
        {
            ThreadPool.QueueUserWorkItem(_ => handlers());
        }
    }

    private Task<IReadOnlyList<DistDbOutboxWrite>> ListAsync(string filter, CancellationToken cancellation) =>
        SendAsync<IReadOnlyList<DistDbOutboxWrite>>(
            $"/outbox?limit={ListedMax}{filter}",
            isChange: false,
            body =>
            {
                using var json = JsonDocument.Parse(body);
                return [.. json.RootElement.Clone().GetProperty("writes").EnumerateArray().Select(write => new DistDbOutboxWrite(write))];
            },
            cancellation
        );

    private Task<bool> ChangeAsync(string path, CancellationToken cancellation) => SendAsync(path, isChange: true, _ => true, cancellation);

    private async Task<T> SendAsync<T>(string path, bool isChange, Func<byte[], T> read, CancellationToken cancellation)
    {
        var connection = await _source.OpenConnectionAsync(cancellation).ConfigureAwait(false);
        await using (connection.ConfigureAwait(false))
        {
            var (cluster, method) = (connection.Cluster, isChange ? HttpMethod.Post : HttpMethod.Get);
            path += $"&database={Uri.EscapeDataString(connection.Database)}";
            var request = new ServerRequest(DistDbConnection.ToTimeout(connection.DefaultTimeout)) { MayWrite = isChange };
            return await cluster.SendAsync(request, TryAsync, cancellation).ConfigureAwait(false);

            async Task<T> TryAsync(Uri server, TimeSpan? left, CancellationToken limit)
            {
                var body = await cluster.Http.SendAsync(server, method, path, limit).ConfigureAwait(false);
                try
                {
                    return read(body);
                }
                catch (JsonException)
                {
                    throw NodeFailure.NotADistDbNode(server, status: 200, mayBeDone: true);
                }
            }
        }
    }
}
