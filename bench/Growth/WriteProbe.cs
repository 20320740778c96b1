using System.Diagnostics;
using DistDb.Data;
using DistDb.Tools.Client;

namespace DistDb.Bench.Growth;

/// <summary>Writes through all nodes continuously, and measures the longest time in which no write succeeds.</summary>
internal sealed class WriteProbe : IAsyncDisposable
{
    /// <summary>Between two writes of a client: short enough to measure pauses, and long enough to leave the processors free.</summary>
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(20);

    private readonly ClusterClient _client = new(TimeSpan.FromSeconds(10));
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _lock = new();
    private readonly Task _writing;
    private TaskCompletionSource _next = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _writtenAt = Stopwatch.GetTimestamp();
    private TimeSpan _longest;

    /// <summary>Starts one client for each node.</summary>
    public WriteProbe(IEnumerable<Uri> nodes) => _writing = Task.WhenAll(nodes.Select(WriteAsync));

    /// <summary>Waits for the next successful write, and returns the longest pause since the start.</summary>
    public async Task<TimeSpan> MeasureAsync(CancellationToken cancellation)
    {
        await Volatile.Read(ref _next).Task.WaitAsync(cancellation).ConfigureAwait(false);
        lock (_lock)
        {
            return _longest;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _writing.ConfigureAwait(false);
        _stop.Dispose();
        _client.Dispose();
    }

    private async Task WriteAsync(Uri node)
    {
        var insert = NodeRequest.Exec("INSERT INTO bench_writes (client, value) VALUES (0, 'probe')");
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                await _client.RunAsync(node, insert, _stop.Token).ConfigureAwait(false);
                NoteWrite();
            }
            catch (Exception e) when (e is NodeFailure or OperationCanceledException)
            {
                // A failed write is part of a pause.
            }

            await Task.Delay(_interval, CancellationToken.None).ConfigureAwait(false);
        }
    }

    private void NoteWrite()
    {
        lock (_lock)
        {
            var pause = Stopwatch.GetElapsedTime(_writtenAt);
            _longest = pause > _longest ? pause : _longest;
            _writtenAt = Stopwatch.GetTimestamp();
            Interlocked.Exchange(ref _next, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
        }
    }
}
