using System.Collections.Concurrent;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Api;

/// <summary>
/// The writes whose clients do not wait for the result (<c>"wait": false</c>). Keeps the results for a few minutes, without rows. Thread
/// safe.
/// </summary>
internal sealed class QueuedWrites(TimeProvider time)
{
    /// <summary>How long a result is kept.</summary>
    public static readonly TimeSpan KeptFor = TimeSpan.FromMinutes(5);

    /// <summary>Maximum number of results, about 500 bytes each.</summary>
    private const int ResultsMax = 50_000;

    private readonly ConcurrentDictionary<string, QueuedRequest> _requests = new(StringComparer.Ordinal);

    // The writes with a result, the oldest first. Also the lock for itself.
    private readonly Queue<(QueuedRequest Request, long At)> _finished = new();

    /// <summary>Adds a write that has begun.</summary>
    /// <param name="id">The id to find it with. If an earlier write has the same one, this write replaces it here.</param>
    /// <param name="request">The client's request.</param>
    /// <param name="result">Its result.</param>
    public QueuedRequest Add(string id, QueryRequest request, Task<WriteResult> result)
    {
        // The statements are not needed for the response.
        var queued = new QueuedRequest(id, request with { Statements = [] }, WithoutRowsAsync(result));
        _requests[id] = queued;
        _ = queued.Result.ContinueWith(
            _ => Finish(queued),
            CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default
        );
        return queued;
    }

    /// <summary>Finds a write that this process has received; null if there is none, or its result is no longer kept.</summary>
    public QueuedRequest? Find(string id)
    {
        RemoveOld();
        return _requests.GetValueOrDefault(id);
    }

    private static async Task<WriteResult> WithoutRowsAsync(Task<WriteResult> write)
    {
        var result = await write.ConfigureAwait(false);
        return result is WriteResult.Done done ? done with { Results = [.. done.Results.Select(r => r with { Rows = null })] } : result;
    }

    private void Finish(QueuedRequest request)
    {
        lock (_finished)
        {
            _finished.Enqueue((request, time.GetTimestamp()));
        }

        RemoveOld();
    }

    private void RemoveOld()
    {
        lock (_finished)
        {
            while (_finished.TryPeek(out var oldest) && (_finished.Count > ResultsMax || time.GetElapsedTime(oldest.At) > KeptFor))
            {
                _finished.Dequeue();
                _requests.TryRemove(new(oldest.Request.Id, oldest.Request));
            }
        }
    }
}

/// <summary>A write whose client does not wait.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Request">The request, without its statements.</param>
/// <param name="Result">Its result.</param>
internal sealed record QueuedRequest(string Id, QueryRequest Request, Task<WriteResult> Result);

/// <summary>The response to a write with <c>"wait": false</c>, and of <c>GET /writes/{id}</c> while it is not committed.</summary>
/// <param name="Id">The write's id.</param>
/// <param name="Node">The node that responds. Only this node knows the write's result.</param>
public sealed record QueuedWriteAnswer(string Id, int Node);
