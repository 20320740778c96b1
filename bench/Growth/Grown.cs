using DistDb.Bench.Compare;
using DistDb.Data.Core;
using DistDb.Tools.Bench;
using DistDb.Tools.Client;

namespace DistDb.Bench.Growth;

/// <summary>A cluster at one size, and a plain SQLite database with the same rows.</summary>
/// <param name="Size">The size, such as <c>1,000,000 rows</c>.</param>
/// <param name="Peer">The cluster.</param>
/// <param name="Alone">The plain SQLite database.</param>
/// <param name="Load">Duration of each load.</param>
/// <param name="Loads">Receives the results.</param>
internal sealed record Grown(string Size, DistDbPeer Peer, SqliteAlone Alone, LoadTime Load, ICollection<GrowthLoad> Loads)
{
    /// <summary>Executes a statement on both.</summary>
    /// <param name="sql">The statement.</param>
    /// <param name="values">Its parameters: <see cref="long"/> and <see cref="string"/>.</param>
    /// <param name="cancellation">Cancels the operation.</param>
    public async Task ExecuteAsync(string sql, object[] values, CancellationToken cancellation)
    {
        await Peer.ExecuteAsync(NodeRequest.Exec(sql, ToValues(values)), cancellation).ConfigureAwait(false);
        Alone.Execute(sql, values);
    }

    /// <summary>Measures a statement on the cluster and then on plain SQLite.</summary>
    /// <param name="what">Name of the load.</param>
    /// <param name="sql">The statement.</param>
    /// <param name="values">Returns random parameters: <see cref="long"/> and <see cref="string"/>.</param>
    /// <param name="clients">Number of concurrent clients. For plain SQLite, the number of writes per commit.</param>
    /// <param name="requestsPerClient">Number of different requests that each client repeats.</param>
    /// <param name="cancellation">Cancels the operation.</param>
    public async Task MeasureAsync(
        string what,
        string sql,
        Func<Random, object[]> values,
        int clients,
        int requestsPerClient,
        CancellationToken cancellation
    )
    {
        var isRead = sql.StartsWith("SELECT", StringComparison.Ordinal);
        var sample = await RunAsync(
                random => isRead ? NodeRequest.Query(sql, ToValues(values(random))) : NodeRequest.Exec(sql, ToValues(values(random))),
                clients,
                requestsPerClient,
                cancellation
            )
            .ConfigureAwait(false);
        var chance = new Random(1);
        Loads.Add(new(Size, what, clients, sample, Alone.Run(sql, () => values(chance), isRead ? 1 : clients, Load).PerSecond));
    }

    /// <summary>Measures requests that only the cluster supports.</summary>
    public async Task MeasureAsync(
        string what,
        Func<Random, NodeRequest> request,
        int clients,
        int requestsPerClient,
        CancellationToken cancellation
    ) => Loads.Add(new(Size, what, clients, await RunAsync(request, clients, requestsPerClient, cancellation).ConfigureAwait(false), null));

    private static SqlValue[] ToValues(object[] values) =>
        Array.ConvertAll(values, value => value is string text ? SqlValue.From(text) : SqlValue.From((long)value));

    private Task<Sample> RunAsync(Func<Random, NodeRequest> request, int clients, int requestsPerClient, CancellationToken cancellation) =>
        Peer.RunAsync(
            client =>
            {
                var random = new Random(client);
                return
                [
                    .. Enumerable
                        .Range(0, requestsPerClient)
                        .Select(_ => LoadConnection.Request("POST", "/query", request(random).ToJson().Span)),
                ];
            },
            clients,
            Load,
            cancellation
        );
}
