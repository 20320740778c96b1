using System.Collections.Concurrent;
using System.Globalization;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Security.Authentication;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// State shared by all connections of the process to the same servers: the current node, and the highest log index seen. Thanks to the
/// index, a connection that switches nodes still sees everything that the process has written and read. All requests are sent and retried
/// here. Thread-safe.
/// </summary>
internal sealed class Cluster
{
    /// <summary>
    /// Larger bodies are sent only after the node has accepted their size. It closes the connection if it rejects a body, and its error
    /// would be lost while the body is being sent.
    /// </summary>
    private const int UnannouncedBytesMax = 64 * 1024;

    /// <summary>If a node has not responded for this time, its health is checked.</summary>
    private static readonly TimeSpan _signOfLife = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Extra time after a request's timeout: the node responds when the timeout expires, and the response needs time to arrive.
    /// </summary>
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(1);

    private static readonly ConcurrentDictionary<(string Servers, string? Token, string? Ca), Cluster> _known = [];

    private readonly Uri[] _servers;
    private readonly HttpClient _http;
    private readonly AuthenticationHeaderValue? _authorization;
    private readonly LeaderFinder _leader;
    private int _current;
    private long _index;

    /// <param name="servers">The addresses of the nodes. Requests begin with the first.</param>
    /// <param name="token">The bearer token; null for none, or that of the HTTP client.</param>
    /// <param name="http">Sends the requests, without a timeout of its own.</param>
    public Cluster(Uri[] servers, string? token, HttpClient http)
    {
        _servers = servers;
        _http = http;
        _authorization = token is null ? null : new("Bearer", token);
        _leader = new(servers.Length, FindIdAsync);
    }

    /// <summary>The node for reads: the last that responded, unless it was only chosen as the leader.</summary>
    public Uri Current => _servers[Volatile.Read(ref _current)];

    /// <summary>The node in this process, if any.</summary>
    public ILocalNode? Local { get; private init; }

    /// <summary>How long a request is repeated while no node accepts it, even if its timeout is longer. Default: no limit.</summary>
    public TimeSpan RetryTimeMax { get; init; } = TimeSpan.MaxValue;

    /// <summary>The SQLite version of the first node contacted; null before.</summary>
    public string? ServerVersion { get; set; }

    /// <summary>The highest log index reflected by any response.</summary>
    public long Index => Volatile.Read(ref _index);

    /// <exception cref="ArgumentException">The CA file cannot be read.</exception>
    public static Cluster Of(DistDbConnectionStringBuilder settings)
    {
        var servers = settings.ServerAddresses;
        return _known.GetOrAdd(
            (string.Join(',', servers.Select(server => server.Authority)) + servers[0].Scheme, settings.Token, settings.Ca),
            key => new(servers, key.Token, HttpClients.Of(key.Ca))
        );
    }

    /// <summary>Creates the state for the connections of a data source with its own handler.</summary>
    public static Cluster Of(DistDbConnectionStringBuilder settings, HttpMessageHandler handler, ILocalNode? local) =>
        new(settings.ServerAddresses, settings.Token, new(handler, disposeHandler: false) { Timeout = Timeout.InfiniteTimeSpan })
        {
            Local = local,
        };

    /// <summary>Records the log index of a response. The recorded index never decreases.</summary>
    public void RecordIndex(long index)
    {
        var seen = Index;
        while (index > seen && Interlocked.CompareExchange(ref _index, index, seen) is var was && was != seen)
        {
            seen = was;
        }
    }

    /// <summary>
    /// Records the index of a write or a strong read. It is lower than one from before its request only if a new cluster was created at the
    /// same addresses; then it replaces that index.
    /// </summary>
    /// <param name="index">The index.</param>
    /// <param name="seen">The <see cref="Index"/> before the request was first sent.</param>
    public void RecordLogEnd(long index, long seen)
    {
        if (index < seen)
        {
            Interlocked.CompareExchange(ref _index, index, seen);
        }

        RecordIndex(index);
    }

    /// <summary>Records the index of a strong read, which includes all acknowledged writes.</summary>
    /// <exception cref="DistDbException">No node could confirm it.</exception>
    public async Task CatchUpAsync(string database, TimeSpan timeout, CancellationToken cancellation)
    {
        var seen = Index;
        var read = new ServerRequest("/query")
        {
            Body = timeoutMs =>
                RequestJson.Query(
                    BoundStatement.Nothing,
                    counters: null,
                    database,
                    id: null,
                    DistDbConsistency.Strong,
                    minIndex: 0,
                    timeoutMs
                ),
            MayWrite = false,
            Timeout = timeout,
        };
        RecordLogEnd((await SendAsync(read, AnswerReader.ReadAllAsync, cancellation).ConfigureAwait(false)).Index, seen);
    }

    /// <summary>
    /// Checks the index after a request with <c>min_index</c> has timed out. The node may only be behind, or belong to a new cluster that
    /// has never reached the index.
    /// </summary>
    public async Task CheckIndexAsync(string database, CancellationToken cancellation)
    {
        try
        {
            await CatchUpAsync(database, _signOfLife, cancellation).ConfigureAwait(false);
        }
        catch (DistDbException)
        {
            // The index remains valid until a majority shows otherwise. The caller reports the timeout.
        }
    }

    /// <summary>
    /// Sends a request to the current node, or a write to the leader if its address is known. After transient failures, sends it to the
    /// others in turn until the timeout.
    /// </summary>
    /// <param name="request">The request; it must be safe to repeat.</param>
    /// <param name="read">Reads the response and owns it. A <see cref="NodeFailure"/> or stream exception counts as a failure of the
    /// node.</param>
    /// <param name="cancellation">Cancels the request; its outcome is then unknown.</param>
    /// <exception cref="DistDbException">The request was rejected, or no node responded.</exception>
    public async Task<T> SendAsync<T>(
        ServerRequest request,
        Func<Uri, HttpResponseMessage, CancellationToken, Task<T>> read,
        CancellationToken cancellation
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        if (request.Timeout != Timeout.InfiniteTimeSpan)
        {
            // A follower executes a write after the leader, so its response can take twice the time.
            limit.CancelAfter(WithGrace(request.MayWrite ? 2 * request.Timeout : request.Timeout));
        }

        var start = TimeProvider.System.GetTimestamp();
        var mayBeDone = false;
        var wasRetried = false;
        NodeFailure? reported = null;
        Uri? next = null;
        var current = Volatile.Read(ref _current);
        var turn = (request.PrefersLeader ? _leader.Place : null) ?? current;
        var beganAtCurrent = turn == current;
        for (var tries = 0; ; )
        {
            var place = turn % _servers.Length;
            var server = next ?? _servers[place];
            NodeFailure failure;
            try
            {
                var answer = await TryAsync(server, request, Left(), read, limit.Token).ConfigureAwait(false);
                if (next is null && beganAtCurrent)
                {
                    Volatile.Write(ref _current, place);
                }

                return answer;
            }
            catch (NodeFailure e)
            {
                failure = e;
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                _leader.Forget(place);
                throw Explain(request, TimedOut(server, request, reported), mayBeDone: true);
            }

            if (next is null && failure.IsRetryable && failure.Code is not ("not_master" or "overloaded"))
            {
                _leader.Forget(place);
            }

            mayBeDone |= failure.MayHaveBeenExecuted;
            if (failure.Code is "constraint" or "sql_error" or "unexpected_rows" && mayBeDone && !wasRetried && request.Id is not null)
            {
                // An earlier attempt without a response may have succeeded and caused this error. Retry once: the node then recognizes the
                // idempotency key.
                wasRetried = true;
                continue;
            }

            if (!failure.IsRetryable && !(request.WaitsForTurn && failure.IsWaitOver))
            {
                // Only these errors come after the leader has looked for the key of an earlier attempt.
                throw Explain(
                    request,
                    failure,
                    mayBeDone && failure.Code is not ("constraint" or "sql_error" or "unexpected_rows" or "id_reused")
                );
            }

            // Report the most informative failure: a node's error rather than a connection error, and any other error rather than
            // "not_master".
            reported =
                next is not null && failure.Code == DistDbException.Unreachable ? NodeFailure.WithoutMaster(failure)
                : reported is null || failure.Code is not (DistDbException.Unreachable or "not_master") ? failure
                : reported;
            if (failure is { Code: "not_master", Master: { } master } && next is null && master.Scheme == server.Scheme)
            {
                next = master;
                continue;
            }

            next = null;
            turn = place + 1;
            if (++tries < _servers.Length)
            {
                continue;
            }

            var pause = Backoff.Delay((tries / _servers.Length) - 1, failure.RetryAfter);
            if (Left() <= pause || TimeProvider.System.GetElapsedTime(start) + pause > RetryTimeMax)
            {
                throw Explain(request, reported, mayBeDone);
            }

            await Task.Delay(pause, cancellation).ConfigureAwait(false);
        }

        TimeSpan? Left() =>
            request.Timeout == Timeout.InfiniteTimeSpan ? null : request.Timeout - TimeProvider.System.GetElapsedTime(start);
    }

    /// <summary>
    /// Sends a request to one node, without retries. If there are other nodes, the health of a node that does not respond is checked
    /// repeatedly, and the request is abandoned if the check fails.
    /// </summary>
    /// <param name="server">The node.</param>
    /// <param name="request">The request.</param>
    /// <param name="left">The timeout for the node to apply, unless its maximum is shorter; null for that maximum.</param>
    /// <param name="read">Reads the response and owns it.</param>
    /// <param name="cancellation">Cancels the request.</param>
    /// <exception cref="NodeFailure">The node did not respond, or responded with an error.</exception>
    public async Task<T> TryAsync<T>(
        Uri server,
        ServerRequest request,
        TimeSpan? left,
        Func<Uri, HttpResponseMessage, CancellationToken, Task<T>> read,
        CancellationToken cancellation
    )
    {
        using var timeoutSource = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var exchange = ExchangeAsync(server, request, left, read, timeoutSource.Token);
        while (_servers.Length > 1)
        {
            try
            {
                return await exchange.WaitAsync(_signOfLife, CancellationToken.None).ConfigureAwait(false);
            }
            catch (TimeoutException e) when (e != exchange.Exception?.InnerException)
            {
                // The response may have arrived since the timeout; then the loop returns it.
                if (
                    !await IsAliveAsync(server, cancellation).ConfigureAwait(false)
                    && !exchange.IsCompleted
                    && !cancellation.IsCancellationRequested
                )
                {
                    await timeoutSource.CancelAsync().ConfigureAwait(false);
                    try
                    {
                        // Use the response if it has just arrived.
                        return await exchange.ConfigureAwait(false);
                    }
                    catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
                    {
                        throw NodeFailure.Unreachable(server, "it does not respond", request.MayWrite);
                    }
                }
            }
        }

        return await exchange.ConfigureAwait(false);
    }

    /// <summary>The servers that may be the master, the most likely first, after one has reported that it is not.</summary>
    public IEnumerable<Uri> FindMaster(NodeFailure refusal) =>
        (refusal.Master is { } master && master.Scheme == refusal.Server.Scheme ? _servers.Prepend(master) : _servers).Except([
            refusal.Server,
        ]);

    /// <summary>How long to wait for a node that responds within a finite timeout.</summary>
    public static TimeSpan WithGrace(TimeSpan timeout) => timeout + _grace;

    /// <summary>Creates the exception for the caller.</summary>
    public static DistDbException Explain(ServerRequest request, NodeFailure failure, bool mayBeDone)
    {
        var outcome = request.MayWrite && mayBeDone ? DistDbOutcome.Unknown : DistDbOutcome.NotDone;
        var isTransient =
            outcome == DistDbOutcome.NotDone
            && (failure.IsRetryable || failure.Code is "timeout" or "busy" or "transaction_lost" or "transaction_timeout");
        var (message, inner) = (failure.Message, failure.InnerException);
        if (outcome == DistDbOutcome.Unknown && failure.Code != "outcome_unknown")
        {
            // A refusal says that nothing was done, which is true only for its own attempt.
            var isRefusal = !failure.MayHaveBeenExecuted && (failure.Status != 0 || failure.Code == "not_master");
            (message, inner) = isRefusal
                ? ($"One attempt got no result, and {failure.Server.Authority} answered another with {failure.Code}.", failure)
                : (message, inner);
            message +=
                " The outcome of the write is unknown: it was executed completely or not at all, and may still be executed. Check before "
                + "you repeat it.";
        }

        return new(message, failure.Code, isTransient, outcome, inner)
        {
            SqliteExtendedErrorCode = failure.SqliteCode,
            Statement = failure.Statement,
            Counters = outcome == DistDbOutcome.Unknown ? SessionCounters.Unknown : failure.Counters,
            OpenTransaction = failure.TransactionState == "open" ? failure.TransactionPath : null,
            Server = failure.Server,
            WriteId = request.MayWrite ? request.Id : null,
            HttpStatus = failure.Status,
        };
    }

    private static NodeFailure TimedOut(Uri server, ServerRequest request, NodeFailure? reported) =>
        reported
        ?? new(
            server,
            "timeout",
            string.Create(
                CultureInfo.InvariantCulture,
                $"{server.GetLeftPart(UriPartial.Authority)} did not respond within the command's timeout of "
                    + $"{request.Timeout.TotalSeconds:0.###} s."
            )
        );

    /// <summary>Sends a request and reads the response.</summary>
    private async Task<T> ExchangeAsync<T>(
        Uri server,
        ServerRequest request,
        TimeSpan? left,
        Func<Uri, HttpResponseMessage, CancellationToken, Task<T>> read,
        CancellationToken cancellation
    )
    {
        HttpResponseMessage? response = null;
        var isTaken = false;
        try
        {
            response = await SendOnceAsync(server, request, left, cancellation).ConfigureAwait(false);
            if (!response.IsSuccessStatusCode)
            {
                throw NodeFailure.Problem(
                    server,
                    response,
                    await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false)
                );
            }

            if (response.Headers.TryGetValues("X-DistDb-Index", out var index))
            {
                RecordIndex(long.Parse(index.First(), CultureInfo.InvariantCulture));
            }

            if (request.PrefersLeader && IdIn(response, "X-DistDb-Node") is { } node && IdIn(response, "X-DistDb-Leader") is { } leader)
            {
                _leader.OnResponse(Array.IndexOf(_servers, server), node, leader);
            }

            var answer = await read(server, response, cancellation).ConfigureAwait(false);
            isTaken = true;
            return answer;
        }
        catch (HttpRequestException e)
        {
            var wasSent =
                e.HttpRequestError
                is not (HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError);
            throw NodeFailure.Unreachable(server, Reason(e), request.MayWrite && wasSent, e);
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            // HttpClient throws a bare SocketException if the server closes the connection right after accepting it.
            throw NodeFailure.Unreachable(server, e.Message, request.MayWrite, e);
        }
        catch (Exception e) when (e is System.Text.Json.JsonException or FormatException or InvalidOperationException)
        {
            throw NodeFailure.NotADistDbNode(server, (int)(response?.StatusCode ?? 0), e);
        }
        catch (OperationCanceledException e) when (!cancellation.IsCancellationRequested)
        {
            // HttpClient's connect timeout has expired.
            throw NodeFailure.Unreachable(server, "no connection within 3 s", mayBeDone: false, e);
        }
        finally
        {
            if (!isTaken)
            {
                response?.Dispose();
            }
        }
    }

    private async Task<HttpResponseMessage> SendOnceAsync(Uri server, ServerRequest request, TimeSpan? left, CancellationToken cancellation)
    {
        var body = request.Body?.Invoke(left is { } time ? (int)Math.Clamp(time.TotalMilliseconds, 1, int.MaxValue) : int.MaxValue);
        using var message = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Post, new Uri(server, request.Path))
        {
            Content = body is null ? null : new ReadOnlyMemoryContent(body.Value) { Headers = { ContentType = new("application/json") } },
            Headers = { Authorization = _authorization, ExpectContinue = body?.Length > UnannouncedBytesMax ? true : null },
        };
        return await _http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead, cancellation).ConfigureAwait(false);
    }

    private static int? IdIn(HttpResponseMessage response, string header) =>
        response.Headers.TryGetValues(header, out var values) ? int.Parse(values.First(), CultureInfo.InvariantCulture) : null;

    /// <summary>Requests the node id of a server; null if it does not respond with one.</summary>
    private async Task<int?> FindIdAsync(int place)
    {
        using var limit = new CancellationTokenSource(_signOfLife);
        try
        {
            var status = new ServerRequest("/status") { MayWrite = false, Timeout = _signOfLife };
            return await ExchangeAsync(_servers[place], status, _signOfLife, ReadIdAsync, limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is NodeFailure or OperationCanceledException)
        {
            // Such a server must not be preferred. Requests that need it report its errors.
            return null;
        }
    }

    private static async Task<int?> ReadIdAsync(Uri server, HttpResponseMessage response, CancellationToken cancellation)
    {
        using (response)
        {
            var body = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
            using var json = System.Text.Json.JsonDocument.Parse(body);
            return json.RootElement.TryGetProperty("id", out var id) ? id.GetInt32() : null;
        }
    }

    /// <summary>Checks whether a node that does not respond is still running and reachable.</summary>
    private async Task<bool> IsAliveAsync(Uri server, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(_signOfLife);
        try
        {
            using var response = await _http
                .GetAsync(new Uri(server, "/health/live"), HttpCompletionOption.ResponseHeadersRead, limit.Token)
                .ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is HttpRequestException or IOException or SocketException or OperationCanceledException)
        {
            return false;
        }
    }

    private static string Reason(HttpRequestException e) =>
        e.InnerException switch
        {
            AuthenticationException { InnerException: { } inner } => $"TLS: {inner.Message}",
            { } inner => inner.Message,
            null => e.Message,
        };
}
