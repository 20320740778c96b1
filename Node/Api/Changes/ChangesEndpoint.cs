using System.Diagnostics;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Requests.Offline;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Api.Changes;

/// <summary>
/// <c>GET /changes</c> streams the committed changes of a database as server-sent events, from this node's copy
/// (docs/design/feed-outbox-moves.md). An idle stream costs only its connection; a slow client also some memory for changes. <c>DELETE
/// /changes</c> deletes the stored changes.
/// </summary>
internal static partial class ChangesEndpoint
{
    /// <summary>Interval of heartbeats. They also show whether the client is still connected.</summary>
    private static readonly TimeSpan _heartbeat = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan _majorityWait = TimeSpan.FromSeconds(1);

    /// <summary>How often a waiting stream checks whether its node is still connected to the cluster.</summary>
    private static readonly TimeSpan _connectionCheck = TimeSpan.FromSeconds(1);

    /// <summary>How long to wait before the response begins, so that errors can still have their own status code.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    public static void Map(IEndpointRouteBuilder routes)
    {
        routes
            .MapGet("/changes", ServeAsync)
            .WithMetadata(EventStreamRefusal.Route)
            .Accepts("database", "table[]", "from")
            .Needs(TokenRole.Read);
        routes.MapDelete("/changes", PurgeAsync).Accepts("database").Needs(TokenRole.Admin);
    }

    private static async Task<IResult> PurgeAsync(
        HttpContext context,
        WriteService writes,
        DatabaseMoves moves,
        RequestTimeouts timeouts,
        ILoggerFactory loggers
    )
    {
        var (request, access) = (ChangesRequest.Read(context.Request), ClientAccess.Of(context));
        var database = request.Database.Value;
        access.Require(request.Database);
        var token = access.BeginChange().Token ?? "none";

        // The purge is the node's own write, so it would succeed on the file that a move has left behind.
        var failure = await moves.FindRefusalAsync(database, passesFreeze: true, context.RequestAborted);
        var purge = ChangePurge.Create(database, long.MaxValue);
        failure ??= (
            await writes.WriteAsync(purge, timeouts.Default, memory: null, context.RequestAborted) as WriteResult.NotDone
        )?.Failure;
        if (failure is not null)
        {
            const string Unknown = "The cluster did not confirm the purge in time. You can safely send the request again.";
            return Problem.ToResult(failure.Code == FailureCode.OutcomeUnknown ? failure with { Detail = Unknown } : failure);
        }

        var logger = loggers.CreateLogger(typeof(ChangesEndpoint).FullName!);
        LogPurged(logger, database, token);
        return Results.NoContent();
    }

    [LoggerMessage(EventId = 483, Level = LogLevel.Information, Message = "Purged the change feed of \"{Database}\"; client token: {By}.")]
    private static partial void LogPurged(ILogger logger, string database, string by);

    private static async Task ServeAsync(
        HttpContext context,
        ClusterTopology topology,
        Authority authority,
        DatabaseMoves moves,
        ChangeReader changes,
        ReadService reads,
        OfflineService offline,
        Gates gates,
        MemoryBudget budget,
        IHostApplicationLifetime lifetime
    )
    {
        using var slot = gates.Subscribers.Enter(context);

        // Streams do not end on their own, and a stopping node waits for open requests.
        using var end = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, lifetime.ApplicationStopping);
        try
        {
            var request = ChangesRequest.Read(context.Request);
            ClientAccess.Of(context).Require(request.Database);
            await new Follower(context, topology, authority, moves, changes, reads, offline, budget, request, end.Token).RunAsync();
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // The client has disconnected, its token has ended, or the node stops. An empty response would not be an event stream.
            if (!context.RequestAborted.IsCancellationRequested && context.Response.ContentType is null)
            {
                await Problem.AnswerAsync(
                    context,
                    new(FailureCode.NotReady, "This node is stopping. Use another node, or try again later.")
                );
            }
        }
    }

    private sealed class Follower(
        HttpContext context,
        ClusterTopology topology,
        Authority authority,
        DatabaseMoves moves,
        ChangeReader changes,
        ReadService reads,
        OfflineService offline,
        MemoryBudget budget,
        ChangesRequest request,
        CancellationToken end
    )
    {
        private readonly string _database = request.Database.Value;
        private readonly PipeWriter _body = context.Response.BodyWriter;
        private readonly StoredToken? _token = ClientAccess.Of(context).Token;
        private Timeline? _timeline;
        private ChangePosition _position;
        private ChangePosition _sent;
        private long _sentAt;

        // Whether the client may have got a part of an entry, and waits for its last event.
        private bool _isInEntry = request.From?.Position.Piece is not null;
        private bool _isDisconnected;

        // The creation of the database that it follows; null until this node has one.
        private long? _asOf;

        // A cluster on copied files begins its new timeline shortly after its start, when a feed may already be open.
        private FeedId Id => new(_position, (topology.Timeline ?? _timeline)?.ShortId);

        public async Task RunAsync()
        {
            // Each step is a call of its own, so that no variable keeps its changes after their memory is released.
            var goesOn = await BeginAsync();
            while (goesOn)
            {
                goesOn = await FollowAsync();
            }
        }

        /// <summary>Begins the response. False if it has also ended.</summary>
        private async Task<bool> BeginAsync()
        {
            var isFromNow = request.From is null;
            if (
                (await changes.AdmitAsync(_database, end) ?? await moves.FindRefusalAsync(_database, passesFreeze: true, end)) is
                { } refusal
            )
            {
                await Problem.AnswerAsync(context, refusal);
                return false;
            }

            if ((_timeline = topology.Timeline) is null)
            {
                const string Detail = "This node does not know its cluster yet. Try again in a moment, or use another node.";
                await Problem.AnswerAsync(context, new Failure(FailureCode.NotReady, Detail));
                return false;
            }

            // This database may still lag behind the entry that has created the token.
            _position = request.From?.Position ?? new(Math.Max(changes.EndOf(_database).Value, _token?.CreatedIndex ?? 0));
            if ((await changes.FindBeyondLogAsync(_position, end) ?? FindOtherTimeline(_timeline)) is { } foreign)
            {
                await RefuseAsync(foreign.Failure, foreign.Oldest);
                return false;
            }

            // A node that is behind knows neither the newest changes nor which old ones were deleted.
            var reached = changes.WaitForAsync(_database, new(_position.Index), end);
            if (await IsDoneAsync(reached, _timeout))
            {
                var next = changes.NextChanges(_database);
                switch (await FindUnreportedAsync() ?? await ReadAsync())
                {
                    case ChangesResult.Read { Pieces: var pieces }:
                        await StartAsync(isFromNow);
                        return await SendAsync(pieces, next);
                    case ChangesResult.Gone { Failure: var failure, Oldest: var oldest }:
                        await RefuseAsync(failure, oldest);
                        break;
                    case ChangesResult.NoDatabase { Failure: var failure }:
                        await Problem.AnswerAsync(context, failure);
                        break;
                    case ChangesResult.NotDone { Failure: var failure }:
                        await Problem.AnswerAsync(context, failure);
                        break;
                }

                return false;
            }

            await StartAsync(isFromNow);
            await WaitAsync(reached, "waiting");
            return true;
        }

        /// <summary>Null unless the client's position may be that of another write, so that it would skip changes.</summary>
        /// <exception cref="RequestRejectedException">Only the client knows to which timeline its plain index belongs.</exception>
        private ChangesResult.Gone? FindOtherTimeline(Timeline timeline) =>
            request.From is not { } from || from.IsIn(timeline) ? null
            : from.TimelineId is null
                ? throw StrictJson.Bad(
                    $"This cluster was restored, recovered or copied, so the index {from} may be that of a write that it has lost. If this "
                        + $"cluster has returned the index since then, send {from}@{timeline.ShortId} instead. Otherwise begin without "
                        + "\"from\", and read the tables again."
                )
            : new(
                changes.EndOf(_database).Value,
                new(
                    FailureCode.ChangesGone,
                    $"The id {from} belongs to another cluster, or to this one before it was restored or recovered. Begin again without "
                        + "\"from\", and then read the tables."
                )
            );

        /// <summary>Null unless the client asks for a view or a virtual table, whose feed would always be empty.</summary>
        private async Task<ChangesResult?> FindUnreportedAsync()
        {
            const string Sql = "SELECT name FROM sqlite_master WHERE type IN ('table', 'view') AND rootpage = 0";
            if (request.Tables.Count == 0)
            {
                return null;
            }

            // This node may not have applied the view yet. But a feed needs no majority, so without one, the node's own schema decides.
            var result = await QueryAsync(ReadConsistency.Leased, _majorityWait);
            result = result is QueryResult.Done ? result : await QueryAsync(default, _heartbeat);
            if (result is not QueryResult.Done { Rows.Rows: var rows })
            {
                return new ChangesResult.NotDone(((QueryResult.NotDone)result).Failure);
            }

            return request.Tables.Intersect(rows.Select(row => row[0].Text), StringComparer.OrdinalIgnoreCase).FirstOrDefault() is { } name
                ? throw StrictJson.Bad(
                    $"\"{name}\" is a view or a virtual table, and the feed reports only ordinary tables. Follow the tables that its rows "
                        + "come from."
                )
                : null;

            async Task<QueryResult> QueryAsync(ReadConsistency consistency, TimeSpan limit) =>
                await reads.QueryAsync(
                    _database,
                    new(Sql, StatementParameters.None),
                    consistency,
                    new(limit) { RowsMax = long.MaxValue },
                    end
                );
        }

        /// <summary>Sends the next changes, or waits for them. False if the stream has ended.</summary>
        private async Task<bool> FollowAsync()
        {
            // Before reading the changes, so that none are missed.
            var next = changes.NextChanges(_database);
            switch (await ReadAsync())
            {
                case ChangesResult.Read { Pieces: var pieces }:
                    return await SendAsync(pieces, next);
                case ChangesResult.Gone { Failure: var failure, Oldest: var oldest }:
                    await SendEventAsync("gone", json =>
                    {
                        json.WriteString("code"u8, Problem.Of(failure.Code).Code);
                        json.WriteString("detail"u8, failure.Detail);
                        json.WriteNumber("oldest"u8, oldest);
                    });
                    return false;
                case ChangesResult.NotDone { Failure: { Code: FailureCode.Moved } moved }:
                    await SendEventAsync("moved", json => json.WriteString("address"u8, moved.Address));
                    return false;
                case ChangesResult.NoDatabase:
                    await SendEventAsync("dropped", _ => { });
                    return false;
                case ChangesResult.NotDone { Failure: var failure }:
                    await CommentAsync(failure.Detail);
                    return false;
                case var result:
                    throw new UnreachableException(result.GetType().Name);
            }
        }

        /// <summary>
        /// Reads the next changes. They end where a reported table is replaced, as in a migration that rebuilds it: the client has not seen
        /// the new table's rows, and must read it again. They also end at a change from before the client's token.
        /// </summary>
        private async Task<ChangesResult> ReadAsync()
        {
            _asOf ??= authority.CreationOf(_database);
            var result = await changes.ReadChangesAsync(_database, _position, end);
            if (authority.Check(ClientAccess.Of(context).Caller, _database, _asOf) is { } refusal)
            {
                // A drop also ends the tokens for its database, and a slow client may see the next one with its name.
                return refusal.Code is FailureCode.NoSuchDatabase or FailureCode.Forbidden
                    ? new ChangesResult.NoDatabase(refusal)
                    : new ChangesResult.NotDone(refusal);
            }

            var pieces = result is ChangesResult.Read read ? read.Pieces : [];
            for (var i = 0; i < pieces.Count; i++)
            {
                var index = pieces[i].Position.Index;

                // An old position alone is no reason to refuse. A client with a new token continues if it has missed nothing.
                if (_token?.MaySee(index, pieces[i].TimeMs) == false && pieces[i].Read().Exists(request.Wants))
                {
                    var detail =
                        $"The token \"{_token.Name}\" was created after entry {index}, so it cannot read that entry's changes. Get them "
                        + "with the previous token or an admin token, or begin again without \"from\", and then read the tables.";
                    return new ChangesResult.Gone(_token.CreatedIndex ?? index, new(FailureCode.ChangesGone, detail));
                }

                if (
                    request.Tables.Count > 0
                    && pieces[i].MayAlterTable
                    && pieces[i].Read().Select(request.FindReplaced).OfType<string>().FirstOrDefault() is { } table
                )
                {
                    var detail =
                        $"Entry {index} renamed another table to \"{table}\", so the changes of its rows are not in this feed. "
                        + "Read the table again, and continue from the index of that response.";
                    return i > 0
                        ? new ChangesResult.Read([.. pieces.Take(i)])
                        : new ChangesResult.Gone(index, new(FailureCode.ChangesGone, detail));
                }
            }

            return result;
        }

        /// <summary>Sends the next changes. If there are none, waits until there may be.</summary>
        /// <returns>False if this node has no memory for them now. The client reconnects with its last position.</returns>
        private async Task<bool> SendAsync(IReadOnlyList<ChangeBatch> pieces, Task next)
        {
            if (pieces.Count == 0)
            {
                await WaitAsync(next, "no new changes");
                return true;
            }

            using var memory = budget.Open(ClientAccess.Of(context).Share);
            if (!memory.TryGrowForRead(pieces.Sum(p => (long)p.Bytes.Length)))
            {
                await CommentAsync("This node has reached its memory limit for requests (--request-memory).");
                return false;
            }

            foreach (var piece in pieces)
            {
                await SendAsync(piece);
            }

            await _body.FlushAsync(end);
            return true;
        }

        private async Task SendAsync(ChangeBatch piece)
        {
            var changes = piece.Read();
            _position = piece.Position;
            var isLast = piece.Position.Piece is null;
            if (!changes.Exists(request.Wants) && !(isLast && _isInEntry))
            {
                // Send the position, so that the client can continue from here, but at most once a second.
                if (Environment.TickCount64 - _sentAt > 1000)
                {
                    SendPosition();
                }

                return;
            }

            _isInEntry = !isLast;
            Write("event: change\ndata: ");
            using var output = new JsonOutput(context) { Stopped = end };
            var json = output.Json;
            json.WriteStartObject();
            json.WriteNumber("index"u8, piece.Position.Index);
            json.WriteNumber("piece"u8, piece.Number);
            json.WriteBoolean("last"u8, isLast);
            json.WriteString("database"u8, _database);
            json.WriteString("time"u8, DateTimeOffset.FromUnixTimeMilliseconds(piece.TimeMs).UtcDateTime);
            json.WriteStartArray("changes"u8);
            foreach (var change in changes.Where(request.Wants))
            {
                await ChangeJson.WriteAsync(output, change);
            }

            json.WriteEndArray();
            json.WriteEndObject();
            json.Flush();

            // The id comes last. A client that stores each id at once would otherwise skip the changes if the connection breaks in them.
            Write($"\nid: {Id}\n\n");
            NoteSent();
        }

        /// <param name="comment">The text of the heartbeats.</param>
        private async Task WaitAsync(Task next, string comment)
        {
            for (var beatAt = Stopwatch.GetTimestamp(); !await IsDoneAsync(next, _connectionCheck); )
            {
                await ReportConnectionAsync();
                if (Stopwatch.GetElapsedTime(beatAt) < _heartbeat - _connectionCheck)
                {
                    continue;
                }

                beatAt = Stopwatch.GetTimestamp();
                if (_sent != _position)
                {
                    SendPosition();
                    await _body.FlushAsync(end);
                }
                else
                {
                    await CommentAsync(comment);
                }
            }

            await ReportConnectionAsync();
        }

        /// <summary>Without these events, a client could not tell a node that is cut off from a database that is not written.</summary>
        private async Task ReportConnectionAsync()
        {
            if (offline.Writer.IsCutOff != _isDisconnected)
            {
                _isDisconnected = !_isDisconnected;
                await SendEventAsync(_isDisconnected ? "disconnected" : "connected", json =>
                    json.WriteNumber("node"u8, topology.Self.Value)
                );
            }
        }

        private async Task StartAsync(bool isFromNow)
        {
            var response = context.Response;
            response.ContentType = EventStreamRefusal.ContentType;
            response.Headers.CacheControl = "no-store";
            Write("retry: 1000\n");
            if (isFromNow)
            {
                Event("start", json => json.WriteNumber("index"u8, _position.Index));
            }
            else
            {
                // A client that began with a plain index then reconnects with the timeline's id, even if no change follows.
                Write($": following\nid: {Id}\n\n");
            }

            NoteSent();
            await _body.FlushAsync(end);
        }

        private async Task SendEventAsync(string name, Action<Utf8JsonWriter> write)
        {
            Event(name, write);
            await _body.FlushAsync(end);
        }

        private void Event(string name, Action<Utf8JsonWriter> write)
        {
            Write($"event: {name}\nid: {Id}\ndata: ");
            using (var json = new Utf8JsonWriter(_body, JsonOutput.Options(isPretty: false)))
            {
                json.WriteStartObject();
                json.WriteString("database"u8, _database);
                write(json);
                json.WriteEndObject();
            }

            Write("\n\n");
        }

        /// <summary>Sends an event without data. Browsers store its id and do not report it to the page.</summary>
        private void SendPosition()
        {
            Write($"id: {Id}\n\n");
            NoteSent();
        }

        private void NoteSent() => (_sent, _sentAt) = (_position, Environment.TickCount64);

        private async Task CommentAsync(string text)
        {
            Write($": {text}\n\n");
            await _body.FlushAsync(end);
        }

        private void Write(string text) => Encoding.UTF8.GetBytes(text, _body);

        private Task RefuseAsync(Failure failure, long oldest) =>
            Problem.ToResult(failure, KeyValuePair.Create<string, object?>("oldest", oldest)).ExecuteAsync(context);

        private async Task<bool> IsDoneAsync(Task task, TimeSpan timeout)
        {
            await task.WaitAsync(timeout, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            end.ThrowIfCancellationRequested();
            if (task.IsCompleted)
            {
                await task;
                return true;
            }

            return false;
        }
    }
}
