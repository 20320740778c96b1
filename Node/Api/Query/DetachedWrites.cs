using System.Collections.Concurrent;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Query;

/// <summary>
/// The writes whose clients do not wait for the result (<c>"wait": false</c>). Keeps the results for a few minutes, without rows. Each
/// database has its own ids. Thread safe.
/// </summary>
/// <param name="resultsMax">
/// Maximum number of results of about 500 bytes; larger ones count several times. Then the database with the most loses its oldest.
/// </param>
internal sealed class DetachedWrites(TimeProvider time, int resultsMax = 50_000)
{
    /// <summary>How long a result is kept.</summary>
    public static readonly TimeSpan KeptFor = TimeSpan.FromMinutes(5);

    private const int ResultBytes = 500;

    /// <summary>The memory for the result of a statement without its rows.</summary>
    private const int StatementResultBytes = 100;

    private readonly ConcurrentDictionary<(string Database, string Id), DetachedRequest> _requests = [];

    // The writes with a result, the oldest first. Also the lock for itself and for the next fields.
    private readonly LinkedList<(DetachedRequest Request, long At, int Weight)> _finished = [];
    private readonly Dictionary<string, Finished> _finishedByDatabase = [];
    private long _weight;

    /// <summary>Adds a write that has begun.</summary>
    /// <param name="id">The id to find it with. It replaces an earlier write to the same database with this id.</param>
    /// <param name="creation">The creation of its database; null if this node does not have that yet.</param>
    /// <param name="tokenId">Its client's <see cref="Commands.Caller.TokenId"/>.</param>
    public DetachedRequest Add(string id, QueryRequest request, Task<WriteResult> result, long? creation = 0, string? tokenId = null)
    {
        // The statements are not needed for the response.
        var queued = new DetachedRequest(id, request with { Statements = [] }, WithoutRowsAsync(result))
        {
            Creation = creation,
            TokenId = tokenId,
        };
        _requests[(queued.Database, id)] = queued;
        _ = queued.Result.ContinueWith(
            ended => Finish(queued, ended.IsCompletedSuccessfully ? WeightOf(ended.Result) : 1),
            CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default
        );
        return queued;
    }

    /// <summary>Finds a write that this process has received; null if there is none, or its result is no longer kept.</summary>
    /// <param name="creation">The creation of the database that has the name now; null if there is none.</param>
    /// <param name="tokenId">The client's token. If either database is unknown, only the write's own token finds it.</param>
    public DetachedRequest? Find(string database, string id, long? creation = 0, string? tokenId = null)
    {
        RemoveOld();
        return
            _requests.GetValueOrDefault((database, id)) is { } found
            && (creation is null || found.Creation is null ? found.TokenId == tokenId : found.Creation == creation)
            ? found
            : null;
    }

    private static async Task<WriteResult> WithoutRowsAsync(Task<WriteResult> write)
    {
        var result = await write;
        return result is WriteResult.Done done ? done with { Results = [.. done.Results.Select(r => r with { Rows = null })] } : result;
    }

    private static int WeightOf(WriteResult result)
    {
        var bytes = result switch
        {
            WriteResult.Done { Results.Count: var count } => count * StatementResultBytes,
            WriteResult.NotDone { Failure.Detail.Length: var length } => length * sizeof(char),
            _ => 0,
        };
        return 1 + (bytes / ResultBytes);
    }

    private void Finish(DetachedRequest request, int weight)
    {
        lock (_finished)
        {
            if (!_finishedByDatabase.TryGetValue(request.Database, out var own))
            {
                _finishedByDatabase.Add(request.Database, own = new());
            }

            own.Results.Enqueue(_finished.AddLast((request, time.GetTimestamp(), weight)));
            (own.Weight, _weight) = (own.Weight + weight, _weight + weight);
            while (_weight > resultsMax)
            {
                RemoveOldest(_finishedByDatabase.MaxBy(d => d.Value.Weight).Key);
            }
        }

        RemoveOld();
    }

    private void RemoveOld()
    {
        lock (_finished)
        {
            while (_finished.First is { Value: var oldest } && time.GetElapsedTime(oldest.At) > KeptFor)
            {
                RemoveOldest(oldest.Request.Database);
            }
        }
    }

    private void RemoveOldest(string database)
    {
        var own = _finishedByDatabase[database];
        var oldest = own.Results.Dequeue();
        (own.Weight, _weight) = (own.Weight - oldest.Value.Weight, _weight - oldest.Value.Weight);
        if (own.Results.Count == 0)
        {
            _finishedByDatabase.Remove(database);
        }

        _finished.Remove(oldest);
        _requests.TryRemove(new((database, oldest.Value.Request.Id), oldest.Value.Request));
    }

    /// <summary>The results of a database, the oldest first.</summary>
    private sealed class Finished
    {
        public Queue<LinkedListNode<(DetachedRequest Request, long At, int Weight)>> Results { get; } = new();

        public long Weight { get; set; }
    }
}

/// <summary>A write whose client does not wait.</summary>
/// <param name="Request">The request, without its statements.</param>
internal sealed record DetachedRequest(string Id, QueryRequest Request, Task<WriteResult> Result)
{
    /// <summary>The creation of its database; null if its node did not have that yet.</summary>
    public long? Creation { get; init; }

    /// <inheritdoc cref="Commands.Caller.TokenId"/>
    public string? TokenId { get; init; }

    /// <summary>The database that the id belongs to. Databases are created and dropped in <c>main</c>.</summary>
    public string Database => (Request.Operation is null ? Request.Database : DatabaseName.Main).Value;
}

/// <summary>The response to a write with <c>"wait": false</c>, and of <c>GET /writes/{id}</c> while it is not committed.</summary>
/// <param name="Node">The node that responds. Only this node knows the write's result.</param>
internal sealed record QueuedWriteAnswer(string Id, int Node);
