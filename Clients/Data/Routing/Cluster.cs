using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// The state that all connections to the same servers share within a process: the node that they currently use, and the highest log index
/// that they have seen. Because of that index, a connection that fails over to another node still sees everything that the process has
/// written or read. This class sends all requests, and decides when to retry them. Thread safe.
/// </summary>
internal sealed class Cluster
{
    /// <summary>The time limit of the read that checks whether <see cref="Index"/> is still valid.</summary>
    private static readonly TimeSpan _indexCheckTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Extra time after a request's timeout: the node responds when the timeout expires, and the response needs time to arrive.
    /// </summary>
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(1);

    private static readonly ConcurrentDictionary<(string Servers, string? Token, string? Ca, string? Trusted), Cluster> _known = [];

    /// <summary>The statements of the provider's own calls, which only find out what has become of earlier ones.</summary>
    private static readonly CallStatement[] _nothing = [BoundStatement.Nothing.ForCall()];

    private readonly Uri[] _servers;
    private readonly LeaderFinder _leader;
    private readonly NearbyNode? _nearby;
    private Outage? _outage;
    private int _current;
    private long _index;

    /// <param name="servers">The addresses of the nodes. Requests begin with the first.</param>
    /// <param name="http">Sends the requests.</param>
    /// <param name="trusted">The nodes of other clusters to which databases may move; null or empty to follow none.</param>
    /// <param name="choosesNodes">See <see cref="ChoosesNodes"/>.</param>
    public Cluster(Uri[] servers, NodeHttp http, Uri[]? trusted = null, bool choosesNodes = false)
    {
        _nearby = choosesNodes && servers.Length > 1 ? new(servers, IsReadyAsync, TimeProvider.System) : null;
        Forwarding = trusted is [_, ..] ? new(this, servers, trusted, others => new(others, http.For(others))) : null;
        _servers = servers;
        Http = http;
        Transport = Network = new(Http, new(servers.Length > 1 ? ConnectionLimits.FailoverSilence : ConnectionLimits.SingleServerSilence));
        _leader = new(servers.Length, FindIdAsync);
    }

    /// <summary>The node for reads: the last that responded, unless it was only chosen as the leader.</summary>
    public Uri Current => _servers[Volatile.Read(ref _current)];

    /// <summary>Whether reads go to the node that answers them soonest. Tools read from the node that their user has chosen.</summary>
    public bool ChoosesNodes => _nearby is not null;

    /// <summary>Where its databases have moved; null if they are not followed.</summary>
    public Forwarding? Forwarding { get; }

    /// <summary>Sends requests that are no calls.</summary>
    public NodeHttp Http { get; }

    /// <summary>The connections to the nodes.</summary>
    public NetworkTransport Network { get; }

    /// <summary>Carries the calls. It is the <see cref="Network"/>, unless that is replaced before the first one.</summary>
    public ICallTransport Transport { get; set; }

    /// <summary>Starts the node in this process without a time limit, and returns its version of SQLite; null without one.</summary>
    public Func<CancellationToken, Task<string>>? StartLocalNode { get; set; }

    /// <summary>The clock for time limits and pauses. The simulator replaces it, like <see cref="Random"/>.</summary>
    public TimeProvider Time { get; init; } = OwnTimers.Instance;

    /// <summary>Varies the pauses between attempts.</summary>
    public Random Random { get; init; } = Random.Shared;

    public WriteIds Ids { get; } = new(TimeProvider.System);

    /// <summary>How long a request is repeated after its first failure, even if its timeout is longer. Default: no limit.</summary>
    public TimeSpan RetryTimeMax { get; init; } = TimeSpan.MaxValue;

    /// <summary>The SQLite version of the first node contacted; null before.</summary>
    public string? ServerVersion { get; set; }

    /// <summary>The highest log index reflected by any response.</summary>
    public long Index => Volatile.Read(ref _index);

    private Outage Outage => _outage ?? LazyInitializer.EnsureInitialized(ref _outage, () => new(Time));

    /// <exception cref="ArgumentException">The CA file cannot be read.</exception>
    public static Cluster Of(ParsedConnectionString settings) =>
        _known.GetOrAdd(
            (
                string.Join(',', settings.Servers.Select(server => server.Authority)) + settings.Servers[0].Scheme,
                settings.Token,
                settings.Ca,
                string.Join<Uri>(',', settings.TrustedServers)
            ),
            key =>
                new(settings.Servers, new(HttpClients.Of(key.Ca), key.Token, settings.Servers), settings.TrustedServers, choosesNodes: true)
        );

    /// <summary>Creates the state for the connections of a data source with its own handler.</summary>
    public static Cluster Of(ParsedConnectionString settings, HttpMessageHandler handler) =>
        new(
            settings.Servers,
            new(new(handler, disposeHandler: false) { Timeout = Timeout.InfiniteTimeSpan }, settings.Token, settings.Servers),
            settings.TrustedServers
        );

    /// <summary>Contacts a node, unless that has been done, and sets the <see cref="ServerVersion"/>.</summary>
    /// <exception cref="DistDbException">No node responded, or the token is not valid.</exception>
    public async ValueTask OpenAsync(TimeSpan timeout, CancellationToken cancellation) =>
        ServerVersion ??= StartLocalNode is { } start
            ? await start(cancellation).ConfigureAwait(false)
            : (
                await SendAsync(new(timeout), (server, _, limit) => Network.ConnectAsync(server, limit), cancellation).ConfigureAwait(false)
            ).SqliteVersion;

    /// <summary>Closes the connections after their current calls, also those to the clusters that databases have moved to.</summary>
    public void Close()
    {
        Network.Close();
        Forwarding?.Close();
    }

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
    public async Task CatchUpAsync(string database, ServerRequest request, CancellationToken cancellation)
    {
        var seen = Index;
        RecordLogEnd((await SendAsync(StrongRead(database), request, streams: false, cancellation).ConfigureAwait(false)).Index, seen);
    }

    /// <summary>
    /// Checks the index after a request with <c>min_index</c> has timed out. The node may only be behind, or belong to a new cluster that
    /// has never reached the index.
    /// </summary>
    public async Task CheckIndexAsync(string database, CancellationToken cancellation)
    {
        try
        {
            await CatchUpAsync(database, new(_indexCheckTimeout), cancellation).ConfigureAwait(false);
        }
        catch (DistDbException)
        {
            // The index remains valid until a majority shows otherwise. The caller reports the timeout.
        }
    }

    /// <summary>Sends a call that is safe to repeat, as <see cref="SendAsync{T}"/> does. A call with an id may write.</summary>
    /// <param name="call">The call.</param>
    /// <param name="timeout">Time limit for all attempts.</param>
    /// <param name="cancellation">Cancels the call; its outcome is then unknown.</param>
    /// <param name="streams">Whether to return at the first rows of a query. A failure after them cannot be hidden by another
    /// attempt.</param>
    /// <param name="waitsForLock">See <see cref="ServerRequest.WaitsForLock"/>.</param>
    /// <param name="mayBeDone">See <see cref="ServerRequest.MayBeDone"/>.</param>
    /// <exception cref="DistDbException">The call was rejected, or no node responded.</exception>
    public Task<Answer> SendAsync(
        Call call,
        TimeSpan timeout,
        CancellationToken cancellation,
        bool streams = false,
        bool waitsForLock = false,
        bool mayBeDone = false
    ) =>
        SendAsync(
            call,
            new(timeout)
            {
                MayWrite = call.Id is not null,
                Id = call.Id,
                PrefersLeader = PrefersLeader(call),
                PrefersNearby = RunsAtAnyNode(call) && !LacksLeaseNearby(call),
                WaitsForLock = waitsForLock,
                MayBeDone = mayBeDone,
            },
            streams,
            cancellation
        );

    /// <summary>
    /// Sends a request to the current node, or a write to the leader if its address is known. After transient failures, sends it to the
    /// others in turn until the timeout.
    /// </summary>
    /// <param name="request">The request; it must be safe to repeat.</param>
    /// <param name="attempt">Sends it to a node, with the time that is left or null. It throws a <see cref="NodeFailure"/>.</param>
    /// <param name="cancellation">Cancels the request; its outcome is then unknown.</param>
    /// <exception cref="DistDbException">The request was rejected, or no node responded.</exception>
    public async Task<T> SendAsync<T>(
        ServerRequest request,
        Func<Uri, TimeSpan?, CancellationToken, Task<T>> attempt,
        CancellationToken cancellation
    )
    {
        // A follower executes a write after the leader, so its response can take twice the time.
        var isUnlimited = request.Timeout == Timeout.InfiniteTimeSpan;
        using var limit = new TimeLimit(
            isUnlimited ? request.Timeout : WithGrace(request.MayWrite ? 2 * request.Timeout : request.Timeout),
            cancellation,
            Time
        );
        var start = Time.GetTimestamp();
        var mayBeDone = request.MayBeDone;
        var tokenRefusals = 0;
        NodeFailure? reported = null;
        long? firstFailure = null;
        Uri? next = null;
        var current = Volatile.Read(ref _current);
        var position = (request.PrefersNearby ? _nearby?.Find() : null) ?? (request.PrefersLeader ? _leader.Place : null) ?? current;
        var beganAtCurrent = position == current;
        for (var tries = 0; ; )
        {
            var place = position % _servers.Length;
            var server = next ?? _servers[place];
            NodeFailure failure;
            try
            {
                var answer = await attempt(server, Left(), limit.Token).ConfigureAwait(false);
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
                Forget(place);
                throw Explain(request, TimedOut(server, request, reported), mayBeDone: true);
            }

            if (
                next is null
                && failure.IsRetryable
                && failure.Code is not (ErrorCodes.NotMaster or ErrorCodes.Overloaded or ErrorCodes.Moving)
            )
            {
                Forget(place);
            }

            firstFailure ??= Time.GetTimestamp();
            mayBeDone |= failure.MayHaveBeenExecuted;
            // Only a refusal by all nodes in a row shows that a new token is invalid. The node that knows it may have failed for a moment.
            tokenRefusals = request.HasNewToken && failure.Code is ErrorCodes.Unauthorized or ErrorCodes.Forbidden ? tokenRefusals + 1 : 0;
            var mayBeBehind = tokenRefusals > 0 && tokenRefusals < _servers.Length;
            if (!failure.IsRetryable && !(request.WaitsForLock && failure.IsWaitOver) && !mayBeBehind)
            {
                // If another write has the key, no attempt of this one can be executed.
                throw Explain(request, failure, mayBeDone && failure.Code != ErrorCodes.IdReused);
            }

            // Report the most informative failure: a node's error rather than a connection error, and any other error rather than
            // "not_master".
            reported =
                next is not null && failure.Code == DistDbException.Unreachable ? NodeFailure.WithoutMaster(failure)
                : reported is null || failure.Code is not (DistDbException.Unreachable or ErrorCodes.NotMaster) ? failure
                : reported;
            if (failure is { Code: ErrorCodes.NotMaster, Master: { } master } && next is null && master.Scheme == server.Scheme)
            {
                next = master;
                continue;
            }

            next = null;
            position = place + 1;
            if (++tries < _servers.Length)
            {
                continue;
            }

            var pause = Backoff.Delay((tries / _servers.Length) - 1, failure.RetryAfter, Random);
            if (Left() <= pause || Time.GetElapsedTime(firstFailure.Value) + pause > (request.RetryTimeMax ?? RetryTimeMax))
            {
                throw Explain(request, reported, mayBeDone);
            }

            await Blocking.Delay(pause, cancellation, Time).ConfigureAwait(false);
        }

        TimeSpan? Left() => isUnlimited ? null : request.Timeout - Time.GetElapsedTime(start);
    }

    /// <summary>Sends a call to one node, without retries.</summary>
    /// <exception cref="NodeFailure">The node did not respond, or responded with an error.</exception>
    public async Task<Answer> TryAsync(Uri server, Call call, CancellationToken cancellation, bool streams = false)
    {
        if (Activity.Current is { IdFormat: ActivityIdFormat.W3C } span)
        {
            call = call with { TraceParent = span.Id, TraceState = span.TraceStateString };
        }

        var answer = await Transport.CallAsync(server, call, cancellation).ConfigureAwait(false);
        answer.Server = server;
        RecordIndex(answer.Index);
        if (PrefersLeader(call) && answer.Leader is { } leader)
        {
            _leader.OnResponse(Array.IndexOf(_servers, server), answer.Node, leader);
        }

        if (answer.HasMoreRows && !streams)
        {
            await answer.Results[0].ReadAllAsync(cancellation).ConfigureAwait(false);
        }

        return answer;
    }

    /// <summary>A query without a table, whose index includes all acknowledged writes.</summary>
    public static Call StrongRead(string database) => new(CallKind.Query, _nothing) { Database = database, Options = CallOptions.Strong };

    /// <summary>
    /// A write without changes. If it succeeds, no other write with its key ever will; if one has, it gets <c>id_reused</c>.
    /// </summary>
    public static Call KeyTombstone(string database, string id) => new(CallKind.Batch, _nothing) { Database = database, Id = id };

    /// <summary>The <see cref="Call.TimeoutMs"/> for a time; for null, the longest that the node allows.</summary>
    public static int ToTimeoutMs(TimeSpan? time) => (int)Math.Clamp(time?.TotalMilliseconds ?? int.MaxValue, 1, int.MaxValue);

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
            && (
                failure.IsRetryable
                || failure.Code is ErrorCodes.Timeout or ErrorCodes.Busy or ErrorCodes.TransactionLost or ErrorCodes.TransactionTimeout
            );
        var (message, inner) = (failure.Message, failure.InnerException);
        if (outcome == DistDbOutcome.Unknown && failure.Code is not (ErrorCodes.OutcomeUnknown or ErrorCodes.ResultGone))
        {
            // A refusal says that nothing was done, which is true only for its own attempt.
            var isRefusal = !failure.MayHaveBeenExecuted && (failure.Status != 0 || failure.Code == ErrorCodes.NotMaster);
            (message, inner) = isRefusal
                ? ($"One attempt got no result, and {failure.Server.Authority} answered another with {failure.Code}.", failure)
                : (message, inner);
            message +=
                " The outcome of the write is unknown: it was executed completely or not at all, and may still be executed. Check before "
                + "you repeat it.";
        }

        if (failure.Error?.Address is { } address)
        {
            message += $" A connection follows the database if its \"Trusted Servers\" contains {address}, unless it is \"Offline\".";
        }

        return new(message, failure.Code, isTransient, outcome, inner)
        {
            SqliteExtendedErrorCode = failure.Error?.SqliteCode ?? 0,
            Statement = failure.Statement,
            Counters = outcome == DistDbOutcome.Unknown ? SessionCounters.Unknown : failure.Error?.Counters,
            OpenTransaction = failure.TransactionState == "open" ? failure.Error!.Transaction : null,
            Server = failure.Server,
            Failure = failure,
            WriteId = request.MayWrite ? request.Id : null,
            HttpStatus = failure.Status,
            MovedTo = failure.Error?.Address,
        };
    }

    private async Task<Answer> SendAsync(Call call, ServerRequest request, bool streams, CancellationToken cancellation)
    {
        var start = Time.GetTimestamp();
        var needsMajority = NeedsMajority(call);

        // A call that finds out the result of an earlier write is never refused, because that result would stay unknown.
        var mayBeRefused = needsMajority && !request.MayBeDone && call.Statements != _nothing;
        if (mayBeRefused && await Outage.TryBeginProbeAsync(cancellation).ConfigureAwait(false))
        {
            await ProbeAsync(call.Database, request.Timeout, cancellation).ConfigureAwait(false);
            (request, start) = (request with { Timeout = Left() }, Time.GetTimestamp());
        }

        try
        {
            var answer = await AttemptAsync(call, request, streams, cancellation).ConfigureAwait(false);
            if (needsMajority)
            {
                Outage.End();
            }

            return answer;
        }
        catch (DistDbException e) when (needsMajority && Outage.IsShownBy(e))
        {
            Outage.Record(e.Failure!, start);
            throw;
        }
        catch (DistDbException e)
            when (call.Id is not null
                && e is { Outcome: DistDbOutcome.Unknown, InnerException: NodeFailure { DependsOnData: true } refusal }
            )
        {
            // An attempt without a response may wait in a node that is frozen. With other data, the leader could still accept it: a
            // withdrawal that fails now succeeds after a deposit. So the refusal is final only once another write has used up its key.
            request = request with { Timeout = Left(), MayBeDone = true };
            try
            {
                await AttemptAsync(KeyTombstone(call.Database, call.Id), request, streams: false, cancellation).ConfigureAwait(false);
            }
            catch (DistDbException used) when (used.Code == ErrorCodes.IdReused)
            {
                // That attempt was executed, and the nodes have its result.
                return await AttemptAsync(call, request, streams, cancellation).ConfigureAwait(false);
            }

            throw Explain(request, refusal, mayBeDone: false);
        }

        TimeSpan Left() =>
            request.Timeout == Timeout.InfiniteTimeSpan ? request.Timeout : Max(request.Timeout - Time.GetElapsedTime(start), _grace);

        static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;
    }

    /// <summary>
    /// Waits for the end of an <see cref="Outage"/>. The caller's own call is not suited for that: it may run for long or wait for the
    /// write lock, and all others would keep failing although the cluster is back.
    /// </summary>
    /// <exception cref="DistDbException">The outage has lasted until the timeout.</exception>
    private async Task ProbeAsync(string database, TimeSpan timeout, CancellationToken cancellation)
    {
        try
        {
            await SendAsync(StrongRead(database), new(timeout), streams: false, cancellation).ConfigureAwait(false);
        }
        catch (DistDbException e) when (!Outage.IsShownBy(e))
        {
            // For example, the database does not exist. The caller's own call gets this error too if it matters.
            Outage.End();
        }
        finally
        {
            Outage.EndProbe();
        }
    }

    private static bool NeedsMajority(Call call) =>
        !call.Has(CallOptions.Offline)
        && (
            call.Has(CallOptions.Strong)
            || call.Kind is CallKind.Exec or CallKind.Batch
            || call is { Kind: CallKind.Begin, Mode: TransactionMode.Immediate or TransactionMode.Concurrent }
        );

    private Task<Answer> AttemptAsync(Call call, ServerRequest request, bool streams, CancellationToken cancellation) =>
        SendAsync(
            request,
            (server, left, limit) => TryAsync(server, call with { TimeoutMs = ToTimeoutMs(left) }, limit, streams),
            cancellation
        );

    private static NodeFailure TimedOut(Uri server, ServerRequest request, NodeFailure? reported) =>
        reported
        ?? new(
            server,
            ErrorCodes.Timeout,
            string.Create(
                CultureInfo.InvariantCulture,
                $"{server.GetLeftPart(UriPartial.Authority)} did not respond within the command's timeout of "
                    + $"{request.Timeout.TotalSeconds:0.###} s."
            )
        );

    private bool PrefersLeader(Call call) =>
        call.Kind is CallKind.Exec or CallKind.Batch or CallKind.Begin
        || (ChoosesNodes && call.Has(CallOptions.Strong) && (!call.Has(CallOptions.Leased) || LacksLeaseNearby(call)));

    /// <summary>A read replica asks the leader for each leased read, so it is no faster than the leader itself.</summary>
    private bool LacksLeaseNearby(Call call) =>
        call.Has(CallOptions.Leased)
        && call is { Kind: CallKind.Query or CallKind.Run } or { Mode: TransactionMode.ReadOnly }
        && _nearby?.Find() is { } place
        && Network.IsReadReplica(_servers[place]);

    /// <summary>Whether a follower executes its statements without asking the leader for each.</summary>
    private static bool RunsAtAnyNode(Call call) =>
        !call.Has(CallOptions.Offline | CallOptions.Schema)
        && call switch
        {
            { Kind: CallKind.Query or CallKind.Run } => call.Has(CallOptions.Leased) || !call.Has(CallOptions.Strong),
            { Kind: CallKind.Begin, Mode: TransactionMode.Immediate or TransactionMode.ReadOnly } => true,
            _ => call.Has(CallOptions.LocksAtFirstWrite),
        };

    private void Forget(int place)
    {
        _leader.Forget(place);
        _nearby?.Forget(place);
    }

    private async Task<bool> IsReadyAsync(Uri server)
    {
        using var limit = new CancellationTokenSource(ConnectionLimits.FailoverSilence);
        Task asking = Http.SendAsync(server, HttpMethod.Get, "/health/ready", limit.Token);
        await asking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return asking.IsCompletedSuccessfully;
    }

    /// <summary>Finds the node id of a server; null if it does not respond with one.</summary>
    private async Task<int?> FindIdAsync(int place)
    {
        try
        {
            return (await Network.ConnectAsync(_servers[place], CancellationToken.None).ConfigureAwait(false)).Node;
        }
        catch (NodeFailure)
        {
            // Such a server must not be preferred. Requests that need it report its errors.
            return null;
        }
    }
}
