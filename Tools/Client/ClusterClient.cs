using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Monitoring;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Status;
using DistDb.Node.Tls;

namespace DistDb.Tools.Client;

/// <summary>
/// An HTTP client for the administrative requests of a cluster. It keeps connections open and shares them; one instance can serve any
/// number of concurrent tasks. It never retries: only the caller knows which requests are safe to repeat.
/// </summary>
internal sealed class ClusterClient : IDisposable
{
    /// <summary>Replaces the timeout for one request.</summary>
    private static readonly HttpRequestOptionsKey<TimeSpan> _waitOption = new("wait");

    /// <summary>An error status whose body is a regular response, not a problem.</summary>
    private static readonly HttpRequestOptionsKey<HttpStatusCode> _answerStatusOption = new("answer status");

    private readonly TimeSpan _timeout;
    private readonly HttpClient _http;

    /// <param name="timeout">Timeout of a whole request.</param>
    /// <param name="token">The bearer token, or null.</param>
    /// <param name="trust">CAs that may sign the nodes' certificates; null for the operating system's.</param>
    public ClusterClient(TimeSpan timeout, string? token = null, CertificateTrust? trust = null)
    {
        _timeout = timeout;
        _http = new(Data.ClientHandler.Create((trust ?? CertificateTrust.OfSystem).CreateClientOptions()))
        {
            Timeout = Timeout.InfiniteTimeSpan,
            DefaultRequestHeaders = { Authorization = token is null ? null : new("Bearer", token) },
        };
    }

    /// <summary>Creates the provider's state for some nodes, with the token and the CAs of this client. The caller closes it.</summary>
    /// <param name="retryTime">How long a request is repeated while no node accepts it.</param>
    public Data.Cluster CreateProviderCluster(Uri[] nodes, TimeSpan retryTime) =>
        new(nodes, token: null, _http)
        {
            RetryTimeMax = retryTime,

            // The tool has contacted a node already, and does not need the version.
            ServerVersion = "",
        };

    /// <summary>Gets the status of a node.</summary>
    /// <exception cref="NodeException">The node did not respond, or the response is invalid.</exception>
    public Task<NodeStatus> GetStatusAsync(Uri node, CancellationToken cancellation) =>
        GetAsync(node, "/status", ApiJsonContext.Default.NodeStatus, cancellation);

    /// <summary>Gets the status of all nodes.</summary>
    /// <exception cref="NodeException">The node did not respond, or the response is invalid.</exception>
    public Task<ClusterStatus> GetClusterAsync(Uri node, CancellationToken cancellation) =>
        GetAsync(node, "/cluster", ApiJsonContext.Default.ClusterStatus, cancellation);

    /// <summary>Gets the health of a node. No token is required.</summary>
    /// <exception cref="NodeException">The node did not respond, or the response is invalid.</exception>
    public Task<HealthStatus> GetHealthAsync(Uri node, CancellationToken cancellation) =>
        GetAsync(node, "/health/live", ApiJsonContext.Default.HealthStatus, cancellation);

    /// <summary>Gets whether a node is ready. No token is required.</summary>
    /// <exception cref="NodeException">The node did not respond, or the response is invalid.</exception>
    public Task<HealthStatus> GetReadinessAsync(Uri node, CancellationToken cancellation)
    {
        var request = new HttpRequestMessage(HttpMethod.Get, new Uri(node, "/health/ready"));
        request.Options.Set(_answerStatusOption, HttpStatusCode.ServiceUnavailable);
        return SendAsync(node, request, answer => answer.Deserialize(ApiJsonContext.Default.HealthStatus)!, cancellation);
    }

    /// <summary>Gets the members of the cluster.</summary>
    /// <exception cref="NodeException">The node did not respond, or the response is invalid.</exception>
    public Task<MembersAnswer> GetMembersAsync(Uri node, CancellationToken cancellation) =>
        GetAsync(node, "/cluster/members", ApiJsonContext.Default.MembersAnswer, cancellation);

    /// <summary>Removes a member. Idempotent.</summary>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown.</exception>
    public Task<MembersAnswer> RemoveMemberAsync(Uri node, int id, CancellationToken cancellation) =>
        SendAsync(
            node,
            new(HttpMethod.Delete, new Uri(node, string.Create(CultureInfo.InvariantCulture, $"/cluster/members/{id}"))),
            answer => answer.Deserialize(ApiJsonContext.Default.MembersAnswer)!,
            cancellation
        );

    /// <summary>Changes a member's address. Idempotent.</summary>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown.</exception>
    public Task<MembersAnswer> MoveMemberAsync(Uri node, MemberRequest request, CancellationToken cancellation) =>
        PostAsync(
            node,
            "/cluster/members",
            JsonSerializer.SerializeToUtf8Bytes(request, ApiJsonContext.Default.MemberRequest),
            answer => answer.Deserialize(ApiJsonContext.Default.MembersAnswer)!,
            cancellation
        );

    /// <summary>Starts a comparison of the content of all nodes and waits for the result.</summary>
    /// <exception cref="NodeException">There is no result.</exception>
    public Task<VerificationStatus> VerifyAsync(Uri node, VerifyRequest request, CancellationToken cancellation) =>
        PostAsync(
            node,
            "/cluster/verify",
            JsonSerializer.SerializeToUtf8Bytes(request, ApiJsonContext.Default.VerifyRequest),
            answer => answer.Deserialize(ApiJsonContext.Default.VerificationStatus)!,
            cancellation
        );

    /// <summary>Makes another node the master. Idempotent.</summary>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown.</exception>
    public Task<PromoteAnswer> PromoteAsync(Uri node, int id, CancellationToken cancellation) =>
        PostAsync(
            node,
            "/cluster/promote",
            JsonSerializer.SerializeToUtf8Bytes(new(id), ApiJsonContext.Default.PromoteRequest),
            answer => answer.Deserialize(ApiJsonContext.Default.PromoteAnswer)!,
            cancellation
        );

    /// <summary>Gets the cluster's settings.</summary>
    /// <exception cref="NodeException">The node did not respond, or the response is invalid.</exception>
    public Task<SharedSettings> GetSettingsAsync(Uri node, CancellationToken cancellation) =>
        GetAsync(node, "/cluster/settings", ApiJsonContext.Default.SharedSettings, cancellation);

    /// <summary>Lists the running statements and open transactions of the cluster.</summary>
    /// <exception cref="NodeException">The node did not respond, or the response is invalid.</exception>
    public Task<ActivityAnswer> GetActivityAsync(Uri node, CancellationToken cancellation) =>
        GetAsync(node, "/activity", ApiJsonContext.Default.ActivityAnswer, cancellation);

    /// <summary>Cancels a statement or transaction.</summary>
    /// <exception cref="NodeException">It has ended or is being committed, or the request failed.</exception>
    public Task<bool> CancelActivityAsync(Uri node, string id, CancellationToken cancellation) =>
        SendAsync(
            node,
            new(HttpMethod.Delete, new Uri(node, "/activity/" + Uri.EscapeDataString(id))),
            (_, _, _) => Task.FromResult(true),
            cancellation
        );

    /// <summary>Lists the first writes in a node's outbox.</summary>
    /// <param name="parameters">The query string, without its question mark.</param>
    /// <exception cref="NodeException">The request failed.</exception>
    public Task<OutboxAnswer> GetOutboxAsync(Uri node, string parameters, CancellationToken cancellation) =>
        GetAsync(node, $"/outbox?{parameters}", ApiJsonContext.Default.OutboxAnswer, cancellation);

    /// <summary>Resolves a conflict in a node's outbox.</summary>
    /// <param name="action"><c>retry</c> or <c>discard</c>.</param>
    /// <param name="parameters">The query string, without its question mark.</param>
    /// <exception cref="NodeException">The write does not exist or is in another state, or the request failed.</exception>
    public Task<bool> ChangeOutboxAsync(Uri node, string action, string parameters, CancellationToken cancellation) =>
        SendAsync(
            node,
            new(HttpMethod.Post, new Uri(node, $"/outbox/{action}?{parameters}")),
            (_, _, _) => Task.FromResult(true),
            cancellation
        );

    /// <summary>Changes the cluster's settings. Idempotent.</summary>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown.</exception>
    public Task<SharedSettings> SetSettingsAsync(Uri node, SharedSettings settings, CancellationToken cancellation) =>
        SendAsync(
            node,
            new(HttpMethod.Put, new Uri(node, "/cluster/settings"))
            {
                Content = JsonContent.Create(settings, ApiJsonContext.Default.SharedSettings),
            },
            answer => answer.Deserialize(ApiJsonContext.Default.SharedSettings)!,
            cancellation
        );

    /// <summary>Creates a token.</summary>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown.</exception>
    public Task<NewTokenAnswer> CreateTokenAsync(Uri node, TokenRequest request, CancellationToken cancellation) =>
        PostAsync(
            node,
            "/tokens",
            JsonSerializer.SerializeToUtf8Bytes(request, ApiJsonContext.Default.TokenRequest),
            answer => answer.Deserialize(ApiJsonContext.Default.NewTokenAnswer)!,
            cancellation
        );

    /// <summary>
    /// Creates the first admin token of a cluster, or another one if the client authenticates with <see cref="BearerToken.OfSecret"/>.
    /// </summary>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown.</exception>
    public Task<NewTokenAnswer> CreateFirstTokenAsync(Uri node, CancellationToken cancellation) =>
        PostAsync(
            node,
            "/tokens/init",
            ReadOnlyMemory<byte>.Empty,
            answer => answer.Deserialize(ApiJsonContext.Default.NewTokenAnswer)!,
            cancellation
        );

    /// <summary>Lists the tokens.</summary>
    /// <exception cref="NodeException">The node did not respond, or the response is invalid.</exception>
    public Task<TokensAnswer> GetTokensAsync(Uri node, CancellationToken cancellation) =>
        GetAsync(node, "/tokens", ApiJsonContext.Default.TokensAnswer, cancellation);

    /// <summary>Revokes a token. Idempotent.</summary>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown.</exception>
    public Task<RevokedTokenAnswer> RevokeTokenAsync(Uri node, string name, CancellationToken cancellation) =>
        SendAsync(
            node,
            new(HttpMethod.Delete, new Uri(node, "/tokens/" + Uri.EscapeDataString(name))),
            answer => answer.Deserialize(ApiJsonContext.Default.RevokedTokenAnswer)!,
            cancellation
        );

    /// <summary>Sends a statement to the JSON API, for the tools that put load on it. All others use the provider.</summary>
    /// <returns>The log index of the response.</returns>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown; <see cref="NodeException.IsTransient"/> says whether
    /// to repeat it.</exception>
    public Task<long> RunAsync(Uri node, NodeRequest request, CancellationToken cancellation)
    {
        var message = Post(node, "/query", request.ToJson());

        // A follower executes a write after the leader, so it can take twice its limit.
        message.Options.Set(_waitOption, _timeout + (2 * request.Timeout.GetValueOrDefault()));
        return SendAsync(node, message, answer => answer.GetProperty("index").GetInt64(), cancellation);
    }

    /// <summary>Gets databases, sorted by name.</summary>
    /// <param name="names">Patterns with <c>*</c> and <c>?</c>, separated by commas.</param>
    /// <param name="hasDetails">Whether to get their schemas, which opens each of them on the node.</param>
    /// <exception cref="NodeException">The node did not respond, or the response is invalid.</exception>
    public async Task<List<DatabaseAnswer>> GetDatabasesAsync(Uri node, string names, bool hasDetails, CancellationToken cancellation) =>
        [.. (await GetCatalogAsync(node, names, hasDetails, cancellation)).Databases];

    /// <summary>Like <see cref="GetDatabasesAsync"/>, but returns all pages as one, with the databases that have moved.</summary>
    public async Task<DatabasesAnswer> GetCatalogAsync(Uri node, string names, bool hasDetails, CancellationToken cancellation)
    {
        List<DatabaseAnswer> all = [];
        for (var after = ""; ; )
        {
            var path =
                $"/databases?names={Uri.EscapeDataString(names)}&details={(hasDetails ? "true" : "false")}"
                + $"&after={Uri.EscapeDataString(after)}";
            var page = await GetAsync(node, path, ApiJsonContext.Default.DatabasesAnswer, cancellation);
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
    /// <exception cref="NodeException">The request failed, or the connection was lost.</exception>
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
                new Uri(node, $"/backup{(database is null ? "" : "/" + Uri.EscapeDataString(database))}?consistency={consistency}")
            ),
            (response, stream, timeoutSource) => take(response, stream, () => timeoutSource.CancelAfter(_timeout), timeoutSource.Token),
            cancellation
        );

    /// <summary>Subscribes to server-sent events, starting after the last one received.</summary>
    /// <param name="lastId">ID of the last event received; null for none.</param>
    /// <param name="take">Reads the body. Its callback restarts the timeout.</param>
    /// <exception cref="NodeException">The request was rejected, or the connection was lost.</exception>
    internal Task<T> FollowAsync<T>(
        Uri node,
        string path,
        string? lastId,
        Func<Stream, Action, Task<T>> take,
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
            async (_, stream, timeoutSource) =>
            {
                // Closing the stream ends a blocked read, even if the reader has no cancellation token.
                using var end = timeoutSource.Token.Register(stream.Dispose);
                try
                {
                    return await take(stream, () => timeoutSource.CancelAfter(_timeout));
                }
                catch (Exception e) when (e is IOException or ObjectDisposedException && timeoutSource.IsCancellationRequested)
                {
                    throw new OperationCanceledException(null, e, timeoutSource.Token);
                }
            },
            cancellation
        );
    }

    /// <summary>
    /// Restores a database from a file. Do not retry automatically: other clients may write to the database as soon as it is restored.
    /// </summary>
    /// <param name="replaces">Whether to overwrite an existing database.</param>
    /// <param name="onProgress">Called with the number of bytes sent.</param>
    /// <exception cref="NodeException">The restore failed, or its outcome is unknown.</exception>
    internal Task<RestoreAnswer> RestoreAsync(
        Uri node,
        string database,
        Stream file,
        bool replaces,
        Action<long> onProgress,
        CancellationToken cancellation
    )
    {
        var path = $"/restore/{Uri.EscapeDataString(database)}?replace={(replaces ? "true" : "false")}";
        return SendAsync(
            node,
            new(HttpMethod.Post, new Uri(node, path))
            {
                Content = new UploadContent(file, onProgress),

                // Lets the node reject the request before the file is sent.
                Headers = { ExpectContinue = true },
            },
            answer => answer.Deserialize(ApiJsonContext.Default.RestoreAnswer)!,
            cancellation
        );
    }

    /// <summary>Gets the state of a database's move, with all acknowledged steps.</summary>
    /// <exception cref="NodeException">The node did not respond, or reaches no majority.</exception>
    public Task<MoveAnswer> GetMoveAsync(Uri node, string database, CancellationToken cancellation) =>
        GetAsync(node, MovePath(database), ApiJsonContext.Default.MoveAnswer, cancellation);

    /// <summary>Performs a step of a move. A repetition of one that has succeeded fails with <c>conflict</c>.</summary>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown.</exception>
    public Task<MoveStepAnswer> StepMoveAsync(Uri node, string database, MoveRequest request, CancellationToken cancellation) =>
        PostAsync(
            node,
            MovePath(database),
            JsonSerializer.SerializeToUtf8Bytes(request, ApiJsonContext.Default.MoveRequest),
            answer => answer.Deserialize(ApiJsonContext.Default.MoveStepAnswer)!,
            cancellation
        );

    /// <summary>Streams the copy of a fenced database.</summary>
    /// <param name="take">Reads the body; called once.</param>
    /// <exception cref="NodeException">The request failed, or the connection was lost.</exception>
    internal Task<T> GetMoveCopyAsync<T>(
        Uri node,
        string database,
        Guid id,
        Func<HttpResponseMessage, Stream, CancellationToken, Task<T>> take,
        CancellationToken cancellation
    ) =>
        SendAsync(
            node,
            new(HttpMethod.Get, new Uri(node, $"{MovePath(database)}/copy?id={id}")),
            (response, stream, timeoutSource) => take(response, stream, timeoutSource.Token),
            cancellation
        );

    /// <summary>Loads the copy of a database at the target's master. Never repeat it: a delayed request could outlive its move.</summary>
    /// <param name="onProgress">Called with the number of bytes sent.</param>
    /// <exception cref="NodeException">The request failed, or its outcome is unknown.</exception>
    internal Task<ArrivalAnswer> PutMoveCopyAsync(
        Uri node,
        string database,
        Stream file,
        Action<long> onProgress,
        CancellationToken cancellation
    ) =>
        SendAsync(
            node,
            new(HttpMethod.Put, new Uri(node, $"{MovePath(database)}/copy"))
            {
                Content = new UploadContent(file, onProgress),
                Headers = { ExpectContinue = true },
            },
            answer => answer.Deserialize(ApiJsonContext.Default.ArrivalAnswer)!,
            cancellation
        );

    public void Dispose() => _http.Dispose();

    private static string MovePath(string database) => "/moves/" + Uri.EscapeDataString(database);

    private Task<T> GetAsync<T>(Uri node, string path, JsonTypeInfo<T> type, CancellationToken cancellation) =>
        SendAsync(node, new(HttpMethod.Get, new Uri(node, path)), answer => answer.Deserialize(type)!, cancellation);

    private Task<T> PostAsync<T>(
        Uri node,
        string path,
        ReadOnlyMemory<byte> body,
        Func<JsonElement, T> read,
        CancellationToken cancellation
    ) => SendAsync(node, Post(node, path, body), read, cancellation);

    private static HttpRequestMessage Post(Uri node, string path, ReadOnlyMemory<byte> body) =>
        new(HttpMethod.Post, new Uri(node, path))
        {
            Content = new ReadOnlyMemoryContent(body) { Headers = { ContentType = new("application/json") } },
        };

    private Task<T> SendAsync<T>(Uri node, HttpRequestMessage request, Func<JsonElement, T> read, CancellationToken cancellation) =>
        SendAsync(
            node,
            request,
            async (_, stream, timeoutSource) =>
            {
                using var answer = await ParseAsync(stream, timeoutSource.Token);
                return answer is not null ? read(answer.RootElement) : throw NotADistDbNode(node, HttpStatusCode.OK);
            },
            cancellation
        );

    private async Task<T> SendAsync<T>(
        Uri node,
        HttpRequestMessage request,
        Func<HttpResponseMessage, Stream, CancellationTokenSource, Task<T>> read,
        CancellationToken cancellation
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var wait = request.Options.TryGetValue(_waitOption, out var own) ? own : _timeout;
        limit.CancelAfter(wait);
        using var _ = request;
        try
        {
            using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, limit.Token);
            await using (var stream = await response.Content.ReadAsStreamAsync(limit.Token))
            {
                if (
                    response.IsSuccessStatusCode
                    || (request.Options.TryGetValue(_answerStatusOption, out var status) && status == response.StatusCode)
                )
                {
                    return await read(response, stream, limit);
                }

                using var answer = await ParseAsync(stream, limit.Token);
                throw Problem(node, response, answer?.RootElement);
            }
        }
        catch (Exception e) when (e is JsonException or FormatException or KeyNotFoundException or InvalidOperationException)
        {
            throw NotADistDbNode(node, HttpStatusCode.OK, e);
        }
        catch (OperationCanceledException e) when (!cancellation.IsCancellationRequested)
        {
            // If connecting times out, HttpClient cancels with an inner TimeoutException.
            var (what, timeoutSource) =
                limit.IsCancellationRequested || e.InnerException is not TimeoutException
                    ? ("answer", wait)
                    : ("TLS handshake", Data.ClientHandler.HandshakeTimeout);
            throw new NodeUnreachableException(
                node,
                string.Create(CultureInfo.InvariantCulture, $"no {what} within {timeoutSource.TotalSeconds:0.###} s"),
                e
            );
        }
        catch (Exception e) when (e is HttpRequestException or IOException or SocketException)
        {
            // HttpClient throws a bare SocketException if the server closes the connection right after accepting it.
            throw new NodeUnreachableException(node, Reason(e), e);
        }
    }

    /// <summary>Returns null if the body is not JSON, such as an error page of another server on that port.</summary>
    private static async Task<JsonDocument?> ParseAsync(Stream stream, CancellationToken cancellation)
    {
        try
        {
            return await JsonDocument.ParseAsync(stream, default, cancellation);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static NodeProblemException Problem(Uri node, HttpResponseMessage response, JsonElement? answer)
    {
        if (answer is not { ValueKind: JsonValueKind.Object } problem || Text(problem, "code") is not { } code)
        {
            return NotADistDbNode(node, response.StatusCode);
        }

        var detail = Text(problem, "detail") ?? Text(problem, "title") ?? code;
        return new(node, response.StatusCode, code, detail, RetryAfter(response.Headers.RetryAfter))
        {
            Master = Uri.TryCreate(Text(problem, "master"), UriKind.Absolute, out var master) ? master : null,
            Statement = problem.TryGetProperty("statement", out var statement) && statement.TryGetInt32(out var position) ? position : null,
        };
    }

    private static NodeProblemException NotADistDbNode(Uri node, HttpStatusCode status, Exception? cause = null) =>
        new(
            node,
            status,
            "not_understood",
            $"{node.GetLeftPart(UriPartial.Authority)} did not respond like a DistDb node (HTTP {(int)status}). "
                + "Check the address and the node's version."
                + (cause is null ? "" : $" {cause.Message}"),
            null
        );

    private static string? Text(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;

    private static TimeSpan? RetryAfter(RetryConditionHeaderValue? header) => header?.Delta;

    /// <summary>Returns the message of the innermost exception, which is the clearest, such as "Connection refused".</summary>
    private static string Reason(Exception e) =>
        e switch
        {
            _ when e.GetBaseException() is SocketException socket => Plain(socket.SocketErrorCode, socket.Message),
            _ when TlsFailure.Describe(e) is { } tls => tls,
            _ => e.GetBaseException().Message.TrimEnd('.'),
        };

    private static string Plain(SocketError error, string message) =>
        error switch
        {
            SocketError.ConnectionRefused => "connection refused",
            SocketError.ConnectionReset => "connection closed by the server",
            SocketError.HostNotFound or SocketError.NoData or SocketError.TryAgain => "unknown host name",
            _ => message.TrimEnd('.'),
        };
}
