using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Requests.Reads;

/// <summary>
/// Collects answered queries for the query history and writes them in batches. If the cluster cannot keep up, some are lost, and the loss
/// is logged. Queries never wait for this. Thread safe.
/// </summary>
/// <param name="isOn">See <see cref="WriteOptions.RecordsReads"/>.</param>
internal sealed partial class ReadRecorder(bool isOn, WriteService writer, TimeProvider time, ILogger logger)
{
    /// <summary>Maximum number of collected queries: a few megabytes, or about a second on a busy node.</summary>
    private const int HeldMax = 20_000;

    private const int LotMax = 1000;

    /// <summary>Leaves room for the mark of a shortened query, which the history would otherwise cut off again.</summary>
    private const int KeptLengthMax = QueryHistory.QueryLengthMax - 40;

    private readonly Lock _lock = new();
    private List<RecordedRead> _held = [];
    private Task _sending = Task.CompletedTask;
    private int _lostCount;

    /// <summary>
    /// Records an answered query if this node is configured to. Queries of the history itself are not recorded, or a client that polls it
    /// would fill it.
    /// </summary>
    /// <param name="client">The client's IP address.</param>
    /// <param name="token">The name of the client's token, or null.</param>
    public void Add(string client, string? token, string database, string sql)
    {
        if (!isOn || database == DatabaseName.HistoryQuery.Value)
        {
            return;
        }

        var kept = QueryHistory.Shorten(sql, KeptLengthMax);
        var read = new RecordedRead(time.GetUtcNow().ToUnixTimeMilliseconds(), client, token, database, kept);
        lock (_lock)
        {
            if (_held.Count < HeldMax)
            {
                _held.Add(read);
            }
            else
            {
                _lostCount++;
            }
        }
    }

    /// <summary>Writes the next batch if the previous one is complete. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        List<RecordedRead> lot;
        lock (_lock)
        {
            if (!_sending.IsCompleted || _held.Count == 0)
            {
                return;
            }

            lot = _held[..Math.Min(LotMax, _held.Count)];
            _held = _held[lot.Count..];
        }

        _sending = SendAsync(lot).LogFailureAsync(logger, "Recording reads");
    }

    private async Task SendAsync(List<RecordedRead> lot)
    {
        var result = await writer.SubmitAsync(new RecordReadsOperation(lot), Caller.Node, CancellationToken.None);
        int lostCount;
        lock (_lock)
        {
            lostCount = _lostCount + (result is WriteResult.Done ? 0 : lot.Count);
            _lostCount = 0;
        }

        if (lostCount > 0)
        {
            LogReadsLost(lostCount);
        }
    }

    [LoggerMessage(
        EventId = 412,
        Level = LogLevel.Warning,
        Message = "{Count} reads are missing from the query history: the cluster did not record them in time."
    )]
    private partial void LogReadsLost(int count);
}
