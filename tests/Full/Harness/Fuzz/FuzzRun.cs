using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Fuzz;

/// <summary>
/// Sends the requests of a seed to a cluster of real processes, checks every response, and finally checks that the cluster is healthy.
/// </summary>
internal sealed class FuzzRun : IDisposable
{
    private const int TimeLimitSeconds = 2;

    /// <summary>A node's buffers for requests and results, the memory of all concurrent statements, and room for garbage.</summary>
    private const long MemoryBytesMax = 1L << 30;

    /// <summary>How long to wait for a response to raw bytes, which may never come.</summary>
    private static readonly TimeSpan _rawTimeout = TimeSpan.FromMilliseconds(300);

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    private readonly ProcessCluster _cluster;
    private readonly FuzzOptions _options;
    private readonly AnswerCheck _check;
    private readonly HttpClient[] _http;
    private readonly ConcurrentDictionary<string, int> _answers = new();
    private readonly ConcurrentQueue<string> _findings = new();
    private int _next;

    private FuzzRun(ProcessCluster cluster, FuzzOptions options)
    {
        _cluster = cluster;
        _options = options;
        _check = new(cluster.Folder, Path.GetDirectoryName(DistDbProcess.Executable)!);
        _http =
        [
            .. cluster.Nodes.Select(n => new HttpClient(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false })
            {
                BaseAddress = n.Address,
                Timeout = _timeout,
            }),
        ];
    }

    /// <param name="options">The options.</param>
    /// <param name="progress">Receives a line from time to time.</param>
    public static async Task<FuzzReport> RunAsync(FuzzOptions options, Action<string> progress)
    {
        // A short timeout, because generated queries may run forever. No periodic verification, because the replicas are compared at the
        // end.
        await using var cluster = await ProcessCluster.StartAsync(
            FuzzRequests.NodeCount - 1,
            "--timeout",
            $"{TimeLimitSeconds}s",
            "--verify-every",
            "0",
            "--statement-memory",
            $"{16 << 20}"
        );
        using var run = new FuzzRun(cluster, options);
        var report = await run.RunAsync(progress);
        if (!report.IsClean)
        {
            cluster.KeepsFiles = true;
            var path = Path.Combine(cluster.Folder, "nodes.log");
            await File.WriteAllTextAsync(path, cluster.Logs);
            progress($"The nodes' files and {path} are kept.");
        }

        return report;
    }

    /// <summary>The first errors that a node has logged.</summary>
    /// <param name="node">The node.</param>
    /// <param name="ignored">A database whose errors are expected, or null.</param>
    public static IEnumerable<string> ErrorsOf(ProcessNode node, string? ignored = null) =>
        node.Current()
            .Split('\n')
            .Where(line => line.Contains(" fail: ", StringComparison.Ordinal) || line.Contains(" crit: ", StringComparison.Ordinal))
            .Where(line => ignored is null || !line.Contains(ignored, StringComparison.Ordinal))
            .Take(3);

    public void Dispose()
    {
        foreach (var http in _http)
        {
            http.Dispose();
        }
    }

    private async Task<FuzzReport> RunAsync(Action<string> progress)
    {
        foreach (var sql in FuzzSql.Setup.Concat(FuzzLoad.Setup))
        {
            Write(await _cluster.Master.ExecAsync(sql));
        }

        await Task.WhenAll(Enumerable.Range(0, _options.LaneCount).Select(_ => Task.Run(() => SendAllAsync(progress))));
        try
        {
            await CheckClusterAsync();
        }
        catch (Exception e) when (e is TimeoutException or HttpRequestException or InvalidOperationException or Xunit.Sdk.XunitException)
        {
            _findings.Enqueue($"In the end: {e.Message}");
        }

        return new(_options.Seed, Math.Min(_next, _options.Count), _answers.ToDictionary(), [.. _findings]);
    }

    private async Task SendAllAsync(Action<string> progress)
    {
        const int ProgressEvery = 5000;
        int position;
        while ((position = Interlocked.Increment(ref _next) - 1) < _options.Count)
        {
            var request = FuzzRequests.At(_options.Seed, _options.First + position);
            var started = Stopwatch.GetTimestamp();
            var (finding, hasWritten) = request.IsRaw ? (await SendRawAsync(request), false) : await SendAsync(request);
            var seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
            if (_options.ChecksTime && await IsLateAsync(request, hasWritten, seconds))
            {
                finding ??= $"it took {seconds:F1} s";
            }

            if (finding is not null)
            {
                _findings.Enqueue($"request {_options.First + position}: {finding}\n    {request}");
            }

            if (_cluster.Nodes.FirstOrDefault(n => !n.IsRunning) is { } dead)
            {
                // Other running requests may be the cause, so they are reported, too.
                _findings.Enqueue(
                    $"node {dead.Id} has ended while request {_options.First + position} was under way\n    {request}\n{dead.Current()}"
                );
                return;
            }

            if ((position + 1) % ProgressEvery == 0)
            {
                progress($"{position + 1} sent, {_findings.Count} findings");
            }
        }
    }

    /// <summary>A follower may take twice the time limit for a write, which it executes after the leader (docs/sql.md).</summary>
    private async Task<bool> IsLateAsync(FuzzRequest request, bool hasWritten, double seconds) =>
        seconds switch
        {
            <= TimeLimitSeconds + 1 => false,
            > (2 * TimeLimitSeconds) + 1 => true,
            _ => !hasWritten || (await _cluster[request.Node].StatusAsync())?.GetProperty("raft_role").GetString() != "follower",
        };

    private async Task<(string? Finding, bool HasWritten)> SendAsync(FuzzRequest request)
    {
        using var message = new HttpRequestMessage(
            new(request.Method!),
            new Uri(_http[request.Node].BaseAddress!.GetLeftPart(UriPartial.Authority) + request.Path)
        )
        {
            Content = new ByteArrayContent(request.Body),
        };
        if (request.Accept is not null)
        {
            message.Headers.TryAddWithoutValidation("Accept", request.Accept);
        }

        HttpResponseMessage response;
        try
        {
            response = await _http[request.Node].SendAsync(message, HttpCompletionOption.ResponseHeadersRead);
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return ($"there was no answer: {e.Message}", false);
        }

        using (response)
        {
            byte[] body;
            try
            {
                body = await response.Content.ReadAsByteArrayAsync();
            }
            catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
            {
                // An error in the middle of a long result closes the connection.
                Count("cut off");
                return (response.StatusCode == HttpStatusCode.OK ? null : $"the answer broke off: {e.Message}", false);
            }

            if (request.Method == "HEAD")
            {
                Count("head");
                return ((int)response.StatusCode is 200 or 400 or 404 or 405 ? null : $"its status is {response.StatusCode}", false);
            }

            var wrong = _check.Judge((int)response.StatusCode, response.Content.Headers.ContentType?.MediaType, body, out var code);
            Count(code);
            return wrong is null
                ? (null, body.AsSpan().IndexOf("\"rows_affected\":"u8) >= 0)
                : ($"{wrong}: {(int)response.StatusCode} {Encoding.UTF8.GetString(body.AsSpan(0, Math.Min(body.Length, 1000)))}", false);
        }
    }

    private async Task<string?> SendRawAsync(FuzzRequest request)
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        var received = new MemoryStream();
        var buffer = new byte[16 * 1024];
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, _http[request.Node].BaseAddress!.Port);
            await socket.SendAsync(request.Body, SocketFlags.None);
            using var timeoutSource = new CancellationTokenSource(_rawTimeout);
            int count;
            while ((count = await socket.ReceiveAsync(buffer, SocketFlags.None, timeoutSource.Token)) > 0)
            {
                received.Write(buffer, 0, count);
            }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            // The node closed the connection or is waiting for more data.
        }

        if (received.Length == 0)
        {
            Count("raw: none");
            return null;
        }

        // The web server itself responds to invalid HTTP, with a status and no body. The status line is enough to detect a server error.
        var text = Encoding.Latin1.GetString(received.ToArray());
        var line = text.Split("\r\n", 2)[0];
        var isHttp = line.StartsWith("HTTP/1.", StringComparison.Ordinal) && line.Length > 12;
        Count(isHttp ? $"raw: {line.AsSpan(9, 3)}" : "raw: other");
        return isHttp && line[9] == '5' && line.Substring(9, 3) is not "505" ? $"it was answered {text}"
            : text.Contains("   at ", StringComparison.Ordinal) || text.Contains(_cluster.Folder, StringComparison.Ordinal)
                ? $"it was told {text}"
            : null;
    }

    private void Count(string answer) => _answers.AddOrUpdate(answer, 1, (_, count) => count + 1);

    private async Task CheckClusterAsync()
    {
        foreach (var node in _cluster.Nodes)
        {
            foreach (var line in ErrorsOf(node))
            {
                _findings.Enqueue($"node {node.Id} logged: {line}");
            }
        }

        // A generated request may have transferred the master role.
        await _cluster.WaitUntilAsync("node 0 is the master", async () =>
            (await _cluster[1].PostAsync("/cluster/promote", """{"id":0}""")).IsOk
        );
        Write(await _cluster.Master.ExecAsync("CREATE TABLE fuzz_end(node)"));
        foreach (var node in _cluster.Nodes)
        {
            Write(await node.ExecAsync("INSERT INTO fuzz_end VALUES (?)", node.Id));
        }

        foreach (var node in _cluster.Nodes)
        {
            var read = await node.StrongQueryAsync("SELECT count(*) FROM fuzz_end");
            if (!read.IsOk || read.Rows != "[[3]]")
            {
                _findings.Enqueue($"In the end node {node.Id} reads {read.Text}");
            }

            if (node.PeakMemoryBytes > MemoryBytesMax)
            {
                _findings.Enqueue($"node {node.Id} used {node.PeakMemoryBytes >> 20} MiB");
            }

            if (node.QuarantineFiles.Any())
            {
                _findings.Enqueue($"node {node.Id} put a bad database aside");
            }
        }

        await _cluster.ConvergeAsync();
        var verified = await _cluster[2].VerifyAsync(repair: false);
        if (!verified.IsOk || verified.Json.GetProperty("outcome").GetString() != "equal")
        {
            _findings.Enqueue($"The replicas differ: {verified.Text}");
        }
    }

    private void Write(Answer answer)
    {
        if (!answer.IsOk)
        {
            _findings.Enqueue($"A write that must succeed is answered {answer.Text}");
        }
    }
}
