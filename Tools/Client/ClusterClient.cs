using System.Globalization;
using System.Net;
using System.Text.Json;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Status;
using DistDb.Node.Machine.Tls;

namespace DistDb.Tools.Client;

/// <summary>
/// Sends the administrative requests of the command-line tools, using the JSON types of <see cref="ApiJsonContext"/>. Each method throws a
/// <see cref="NodeFailure"/> if the node responds with an error, or does not respond in time. Requests are retried only within
/// <see cref="FailOverAsync"/>, because only the caller knows whether a retry is safe. Thread safe.
/// </summary>
internal sealed class ClusterClient : IDisposable
{
    private readonly TimeSpan _timeout;
    private readonly HttpClient? _owned;
    private readonly NodeHttp _http;

    /// <param name="timeout">Timeout of a whole request.</param>
    /// <param name="trust">CAs that may sign the nodes' certificates; null for the operating system's.</param>
    /// <param name="given">The addresses that decide which cluster the others must lead to; null to check none.</param>
    public ClusterClient(TimeSpan timeout, string? token = null, CertificateTrust? trust = null, IReadOnlyList<Uri>? given = null)
    {
        _owned = new(new ClientHandler((trust ?? CertificateTrust.OfSystem).CreateClientOptions())) { Timeout = Timeout.InfiniteTimeSpan };
        (_timeout, _http) = (timeout, new(_owned, token, given ?? []));
    }

    private ClusterClient(TimeSpan timeout, NodeHttp http) => (_timeout, _http) = (timeout, http);

    /// <summary>The same client with another timeout. It needs no disposal, and works until this one is disposed.</summary>
    public ClusterClient WithTimeout(TimeSpan timeout) => new(timeout, _http);

    /// <summary>Creates the provider's state for some nodes, with the token and the CAs of this client. The caller closes it.</summary>
    /// <param name="retryTime">How long a request is repeated while no node accepts it.</param>
    public Cluster CreateProviderCluster(Uri[] nodes, TimeSpan retryTime) =>
        new(nodes, _http)
        {
            RetryTimeMax = retryTime,

            // The tool has contacted a node already, and does not need the version.
            ServerVersion = "",
        };

    /// <summary>Sends a request to one node after another, or to the master, as the provider does. It must be safe to repeat.</summary>
    /// <param name="nodes">At least one node, in the order in which they are tried.</param>
    /// <param name="retryTime">How long to go on after all have failed once.</param>
    /// <param name="mayWrite">Whether a failure must say so if any attempt may have been executed.</param>
    /// <returns>The node for the next request, and the response.</returns>
    public async Task<(Uri Node, T Answer)> FailOverAsync<T>(
        Uri[] nodes,
        TimeSpan retryTime,
        Func<Uri, Task<T>> send,
        bool mayWrite,
        CancellationToken cancellation
    )
    {
        var cluster = CreateProviderCluster(nodes, retryTime);
        try
        {
            var request = new ServerRequest(Timeout.InfiniteTimeSpan) { MayWrite = mayWrite };
            var answer = await cluster.SendAsync(request, (node, _, _) => send(node), cancellation);
            return (cluster.Current, answer);
        }
        catch (DistDbException e) when (e.Failure is { } failure)
        {
            throw e.Outcome == DistDbOutcome.Unknown ? failure.WithUnknownOutcome(e.Message) : failure;
        }
    }

    /// <summary>Finds out the cluster's id while the given node responds; see <see cref="NodeHttp.FindClusterIdAsync"/>.</summary>
    public async Task IdentifyAsync(CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(_timeout);

        // Without the id, requests to learned addresses try again, and report the failure.
        await ((Task)_http.FindClusterIdAsync(limit.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Gets a JSON document.</summary>
    public Task<T> GetAsync<T>(Uri node, string path, CancellationToken cancellation) =>
        SendAsync<T>(node, HttpMethod.Get, path, body: null, cancellation);

    /// <summary>Sends a request, and parses its response.</summary>
    /// <param name="body">A file (<see cref="UploadContent"/>), or an object to send as JSON; null for none.</param>
    public Task<T> SendAsync<T>(Uri node, HttpMethod method, string path, object? body, CancellationToken cancellation) =>
        SendAsync(
            node,
            new(method, new Uri(node, path))
            {
                Content = body is null or UploadContent
                    ? (HttpContent?)body
                    : Json(JsonSerializer.SerializeToUtf8Bytes(body, body.GetType(), ApiJsonContext.Default)),

                // Lets the node reject the request before the file is sent.
                Headers = { ExpectContinue = body is UploadContent },
            },
            ParseAsync<T>,
            cancellation
        );

    /// <summary>Sends a request without a body, whose response has none either. Returns its status.</summary>
    public Task<HttpStatusCode> SendAsync(Uri node, HttpMethod method, string path, CancellationToken cancellation) =>
        SendAsync(node, new(method, new Uri(node, path)), (response, _, _) => Task.FromResult(response.StatusCode), cancellation);

    /// <summary>Gets whether a node knows its cluster. One with a new log does not, until it is added. No token is required.</summary>
    public Task<bool> IsInClusterAsync(Uri node, CancellationToken cancellation) =>
        SendAsync(
            node,
            new(HttpMethod.Get, new Uri(node, "/health/live")),
            async (response, body, limit) =>
            {
                _ = await ParseAsync<HealthStatus>(response, body, limit);
                return NodeHttp.ClusterIdOf(response) != Guid.Empty.ToString();
            },
            cancellation
        );

    /// <summary>Gets whether a node is ready. No token is required.</summary>
    public Task<HealthStatus> GetReadinessAsync(Uri node, CancellationToken cancellation) =>
        SendAsync(
            node,
            new(HttpMethod.Get, new Uri(node, "/health/ready")),
            ParseAsync<HealthStatus>,
            cancellation,
            HttpStatusCode.ServiceUnavailable
        );

    /// <summary>Sends a statement to the JSON API, for the tools that put load on it. All others use the provider.</summary>
    /// <returns>The log index of the response.</returns>
    public Task<long> RunAsync(Uri node, NodeRequest request, CancellationToken cancellation) =>
        // A follower executes a write after the leader, so it can take twice its limit.
        WithTimeout(_timeout + (2 * request.Timeout.GetValueOrDefault()))
            .SendAsync(
                node,
                new(HttpMethod.Post, new Uri(node, "/query")) { Content = Json(request.ToJson()) },
                async (_, body, limit) =>
                {
                    using var answer = await JsonDocument.ParseAsync(body, default, limit.Token);
                    return answer.RootElement.GetProperty("index").GetInt64();
                },
                cancellation
            );

    public Task<NodeStatus> GetStatusAsync(Uri node, CancellationToken cancellation) => GetAsync<NodeStatus>(node, "/status", cancellation);

    public Task<ClusterStatus> GetClusterAsync(Uri node, CancellationToken cancellation) =>
        GetAsync<ClusterStatus>(node, "/cluster", cancellation);

    public Task<MembersAnswer> GetMembersAsync(Uri node, CancellationToken cancellation) =>
        GetAsync<MembersAnswer>(node, "/cluster/members", cancellation);

    /// <summary>Gets databases, sorted by name.</summary>
    /// <param name="names">Patterns with <c>*</c> and <c>?</c>, separated by commas.</param>
    /// <param name="hasDetails">Whether to get their schemas, which opens each of them on the node.</param>
    public async Task<List<DatabaseAnswer>> GetDatabasesAsync(
        Uri node,
        string names,
        bool hasDetails,
        DistDbConsistency consistency,
        CancellationToken cancellation
    ) => [.. (await GetCatalogAsync(node, names, hasDetails, consistency, cancellation)).Databases];

    /// <summary>Like <see cref="GetDatabasesAsync"/>, but returns all pages as one, with the databases that have moved.</summary>
    public async Task<DatabasesAnswer> GetCatalogAsync(
        Uri node,
        string names,
        bool hasDetails,
        DistDbConsistency consistency,
        CancellationToken cancellation
    )
    {
        List<DatabaseAnswer> all = [];
        for (var after = ""; ; )
        {
            var path =
                $"/databases?names={Uri.EscapeDataString(names)}&details={(hasDetails ? "true" : "false")}"
                + $"&after={Uri.EscapeDataString(after)}&consistency={consistency.ToString().ToLowerInvariant()}";
            var page = await GetAsync<DatabasesAnswer>(node, path, cancellation);
            all.AddRange(page.Databases);
            if (page.Next is null)
            {
                return page with { Databases = all };
            }

            after = page.Next;
        }
    }

    /// <summary>Streams a backup of one or all databases. The timeout applies to the first byte, and then between bytes.</summary>
    /// <param name="database">The database, or null for an archive of all.</param>
    /// <param name="consistency"><c>strong</c> for all acknowledged writes, or <c>local</c> for what the node has.</param>
    /// <param name="take">Reads the body; called once. Its callback restarts the timeout.</param>
    internal Task<T> GetBackupAsync<T>(
        Uri node,
        string? database,
        string consistency,
        Func<HttpResponseMessage, Stream, Action, CancellationToken, Task<T>> take,
        CancellationToken cancellation
    ) =>
        SendAsync(
            node,
            new(
                HttpMethod.Get,
                new Uri(
                    node,
                    $"/backup{(database is null ? "?partial=true&" : $"/{Uri.EscapeDataString(database)}?")}consistency={consistency}"
                )
            ),
            (response, stream, timeoutSource) => take(response, stream, () => timeoutSource.CancelAfter(_timeout), timeoutSource.Token),
            cancellation
        );

    /// <summary>Subscribes to server-sent events, starting after the last one received.</summary>
    /// <param name="lastId">ID of the last event received; null for none.</param>
    /// <param name="take">Reads the body. Its callback restarts the timeout.</param>
    internal Task<T> FollowAsync<T>(
        Uri node,
        string path,
        string? lastId,
        Func<Stream, Action, CancellationToken, Task<T>> take,
        CancellationToken cancellation
    )
    {
        var request = new HttpRequestMessage(HttpMethod.Get, new Uri(node, path));
        if (lastId is not null)
        {
            request.Headers.TryAddWithoutValidation("Last-Event-ID", lastId);
        }

        return SendAsync(
            node,
            request,
            (_, stream, timeoutSource) => take(stream, () => timeoutSource.CancelAfter(_timeout), timeoutSource.Token),
            cancellation
        );
    }

    /// <summary>Sends a request, which is then disposed, and streams its response.</summary>
    /// <param name="read">Reads the body. Its last argument ends the request at the timeout.</param>
    /// <param name="accepted">An error status whose body is a regular response; null for none.</param>
    public async Task<T> SendAsync<T>(
        Uri node,
        HttpRequestMessage request,
        Func<HttpResponseMessage, Stream, CancellationTokenSource, Task<T>> read,
        CancellationToken cancellation,
        HttpStatusCode? accepted = null
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        using var _ = request;
        limit.CancelAfter(_timeout);
        try
        {
            return await _http.SendAsync(node, request, ReadAsync, limit.Token, accepted);
        }
        catch (Exception e) when (limit.IsCancellationRequested && NodeHttp.IsLoss(e))
        {
            cancellation.ThrowIfCancellationRequested();
            var reason = string.Create(CultureInfo.InvariantCulture, $"no answer within {_timeout.TotalSeconds:0.###} s");
            throw NodeFailure.Unreachable(node, reason, mayBeDone: true, e);
        }

        async Task<T> ReadAsync(HttpResponseMessage response)
        {
            try
            {
                return await read(response, await response.Content.ReadAsStreamAsync(limit.Token), limit);
            }
            catch (Exception e) when (e is JsonException or FormatException or KeyNotFoundException or InvalidOperationException)
            {
                throw NodeFailure.NotADistDbNode(node, (int)response.StatusCode, mayBeDone: true, e);
            }
        }
    }

    public void Dispose() => _owned?.Dispose();

    private static ReadOnlyMemoryContent Json(ReadOnlyMemory<byte> text) =>
        new(text) { Headers = { ContentType = new("application/json") } };

    private static async Task<T> ParseAsync<T>(HttpResponseMessage response, Stream body, CancellationTokenSource limit) =>
        (T)(await JsonSerializer.DeserializeAsync(body, typeof(T), ApiJsonContext.Default, limit.Token) ?? throw new JsonException());
}
