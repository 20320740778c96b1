using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text.Json;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Machine.Tls;

namespace DistDb.Tools.Bench;

/// <summary>A prepared request.</summary>
/// <param name="Operation">Index of the operation in the mix, from 0.</param>
/// <param name="Bytes">The complete HTTP request.</param>
internal readonly record struct LoadRequest(int Operation, byte[] Bytes);

/// <summary>The results of the measured period.</summary>
/// <param name="Elapsed">Length of the measured period.</param>
/// <param name="Latencies">Latencies of successful requests, by operation.</param>
/// <param name="Errors">Number of failures by problem code, or <c>unreachable</c> for a failed connection. Includes the warm-up.</param>
/// <param name="FirstFailure">Full text of the first failure; null if there was none.</param>
internal sealed record LoadResult(
    TimeSpan Elapsed,
    IReadOnlyList<LatencyHistogram> Latencies,
    IReadOnlyDictionary<string, long> Errors,
    string? FirstFailure
)
{
    /// <summary>Latencies of all operations.</summary>
    public LatencyHistogram All { get; } = LoadGenerator.Sum(Latencies);

    public double PerSecond => All.Count / Elapsed.TotalSeconds;

    public long Failed => Errors.Values.Sum();
}

/// <summary>
/// Generates load: each client has its own connection and sends its next request when the previous one completes. Measurement starts after
/// a warm-up, without a pause. If a client's node fails, the client continues on another node.
/// </summary>
/// <param name="nodes">The nodes to use; clients are distributed evenly.</param>
/// <param name="spares">Nodes to use if those fail.</param>
/// <param name="operations">Number of operations in the mix.</param>
/// <param name="sourceOf">Creates the request source of a client.</param>
internal sealed class LoadGenerator(
    IReadOnlyList<Uri> nodes,
    IReadOnlyList<Uri> spares,
    int clients,
    int operations,
    Func<int, Func<LoadRequest>> sourceOf
)
{
    private const int WarmingUp = 0;
    private const int Measuring = 1;
    private const int Over = 2;

    /// <summary>Delay before a client retries a node that rejects requests, so that rejections do not dominate the load.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private readonly ClientLog[] _logs = [.. Enumerable.Range(0, clients).Select(_ => new ClientLog(operations))];
    private int _phase;

    /// <summary>Request timeout.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>CAs that may sign the nodes' certificates; null for the operating system's.</summary>
    public CertificateTrust? Trust { get; init; }

    /// <summary>The results so far, for the progress display.</summary>
    public (LatencyHistogram Latencies, long Failed) Progress =>
        (Sum(_logs.SelectMany(log => log.Latencies)), _logs.Sum(log => log.Errors.Values.Sum()));

    /// <summary>Merges histograms.</summary>
    internal static LatencyHistogram Sum(IEnumerable<LatencyHistogram> parts)
    {
        var sum = new LatencyHistogram();
        foreach (var part in parts)
        {
            sum.Add(part);
        }

        return sum;
    }

    /// <summary>Runs the load until the time is over or the run is cancelled, and returns the results so far.</summary>
    public async Task<LoadResult> RunAsync(TimeSpan warmUp, TimeSpan time, CancellationToken cancellation)
    {
        using var stop = new CancellationTokenSource();
        var running = Task.WhenAll(_logs.Select((log, i) => RunClientAsync(i, log, stop.Token)));
        using var timeoutSource = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var watching = WatchAsync(timeoutSource.Token);
        await WaitAsync(warmUp, cancellation);
        var start = Stopwatch.GetTimestamp();
        Volatile.Write(ref _phase, Measuring);
        await WaitAsync(time, cancellation);
        Volatile.Write(ref _phase, Over);
        var elapsed = Stopwatch.GetElapsedTime(start);

        // Let running requests complete, with a time limit.
        stop.CancelAfter(cancellation.IsCancellationRequested ? TimeSpan.FromSeconds(1) : Timeout);
        await running;
        await timeoutSource.CancelAsync();
        await watching;
        return new(
            elapsed,
            [.. Enumerable.Range(0, operations).Select(operation => Sum(_logs.Select(log => log.Latencies[operation])))],
            _logs
                .SelectMany(log => log.Errors)
                .GroupBy(error => error.Key)
                .ToDictionary(group => group.Key, group => group.Sum(error => error.Value)),
            _logs.Select(log => log.FirstFailure).FirstOrDefault(failure => failure is not null)
        );
    }

    /// <summary>Waits; returns early, without an exception, if cancelled.</summary>
    private static async Task WaitAsync(TimeSpan time, CancellationToken cancellation) =>
        await Task.WhenAny(Task.Delay(time, cancellation));

    private async Task RunClientAsync(int client, ClientLog log, CancellationToken cancellation)
    {
        Uri[] order = [.. Enumerable.Range(0, nodes.Count).Select(i => nodes[(client + i) % nodes.Count]), .. spares];
        var next = sourceOf(client);
        for (var attempt = 0; Volatile.Read(ref _phase) != Over && !cancellation.IsCancellationRequested; attempt++)
        {
            using var connection = new LoadConnection(order[attempt % order.Length], Trust);
            log.Begin(connection);
            try
            {
                await connection.ConnectAsync(cancellation);
                while (Volatile.Read(ref _phase) != Over)
                {
                    var request = next();
                    var start = log.Begin(connection);
                    var status = await connection.SendAsync(request.Bytes, cancellation);
                    if (status != 200)
                    {
                        var problem = connection.ReadBody();
                        log.Fail(CodeOf(problem, status), problem);
                        if (status >= 500)
                        {
                            await WaitAsync(_pause, cancellation);
                        }
                    }
                    else if (Volatile.Read(ref _phase) == Measuring)
                    {
                        log.Latencies[request.Operation].Add(Stopwatch.GetElapsedTime(start));
                    }
                }
            }
            catch (Exception e) when (e is SocketException or IOException or AuthenticationException or ObjectDisposedException)
            {
                log.Fail("unreachable", $"{order[attempt % order.Length].Authority}: {e.GetBaseException().Message}");
                await WaitAsync(_pause, cancellation);
            }
            catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
            {
                log.Fail("unanswered", "No response before the end of the benchmark.");
            }
            finally
            {
                log.End();
            }
        }
    }

    /// <summary>
    /// Closes connections whose request has timed out, for example because the node hangs, so that their clients continue.
    /// </summary>
    private async Task WatchAsync(CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            await WaitAsync(TimeSpan.FromSeconds(1), cancellation);
            foreach (var log in _logs)
            {
                log.BreakAfter(Timeout);
            }
        }
    }

    private static string CodeOf(string problem, int status)
    {
        try
        {
            using var json = JsonDocument.Parse(problem);
            return json.RootElement.TryGetProperty("code", out var code) ? code.GetString()! : $"http_{status}";
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            return $"http_{status}";
        }
    }

    /// <summary>Measurements of one client. Only the client's task writes them; other tasks may only close the connection.</summary>
    private sealed class ClientLog(int operations)
    {
        private LoadConnection? _connection;
        private long _since;

        public LatencyHistogram[] Latencies { get; } = [.. Enumerable.Range(0, operations).Select(_ => new LatencyHistogram())];

        public ConcurrentDictionary<string, long> Errors { get; } = new(StringComparer.Ordinal);

        public string? FirstFailure { get; private set; }

        /// <returns>The start time of the request.</returns>
        public long Begin(LoadConnection connection)
        {
            var now = Stopwatch.GetTimestamp();
            Volatile.Write(ref _since, now);
            Volatile.Write(ref _connection, connection);
            return now;
        }

        public void End() => Volatile.Write(ref _connection, null);

        public void BreakAfter(TimeSpan limit)
        {
            if (Volatile.Read(ref _connection) is { } connection && Stopwatch.GetElapsedTime(Volatile.Read(ref _since)) > limit)
            {
                connection.Dispose();
            }
        }

        public void Fail(string code, string reason)
        {
            Errors.AddOrUpdate(code, 1, (_, count) => count + 1);
            FirstFailure ??= reason;
        }
    }
}
