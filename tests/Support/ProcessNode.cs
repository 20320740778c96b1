using System.Collections.Concurrent;
using System.Net;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using DistDb.Node.Machine.Tls;

namespace DistDb.Tests.Support;

/// <summary>
/// A node of a <see cref="ProcessCluster"/>: its API, and its process, which can be killed and restarted with the same files.
/// </summary>
internal sealed class ProcessNode : IDisposable
{
    private static readonly JsonSerializerOptions _json = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly string _folder;
    private readonly IReadOnlyList<string> _arguments;
    private readonly IReadOnlyDictionary<string, string> _environment;
    private readonly Lock _logLock = new();
    private readonly StringBuilder _earlierLogs = new();
    private readonly HttpClient _http;
    private readonly ConcurrentQueue<Stream> _wineConnections = [];
    private DistDbProcess? _process;

    /// <param name="id">The node's ID, from 0.</param>
    /// <param name="address">The address to listen on.</param>
    /// <param name="folder">The cluster's data folder.</param>
    /// <param name="arguments">The command line.</param>
    /// <param name="environment">Additional environment variables.</param>
    /// <param name="trust">The CA of its certificate; null for http.</param>
    public ProcessNode(
        int id,
        Uri address,
        string folder,
        IReadOnlyList<string> arguments,
        IReadOnlyDictionary<string, string> environment,
        CertificateTrust? trust = null
    )
    {
        Id = id;
        Address = address;
        _folder = folder;
        _arguments = arguments;
        _environment = environment;
        var handler = new SocketsHttpHandler { UseProxy = false, PlaintextStreamFilter = TrackConnection };
        if (trust is not null)
        {
            handler.SslOptions = trust.CreateClientOptions();
        }

        _http = new(new SocketFailures(handler)) { BaseAddress = address, Timeout = TimeSpan.FromSeconds(60) };
    }

    public int Id { get; }

    /// <summary>Shared by the nodes of a cluster.</summary>
    public SeenIndex Seen { get; set; } = new();

    public Uri Address { get; }

    /// <summary>The program of the next start.</summary>
    public string Executable { get; set; } = DistDbProcess.Executable;

    /// <summary>The folder with the node's files.</summary>
    public string Folder => Path.Combine(_folder, $"node-{Id}");

    public string DatabasePath => PathOf("main");

    /// <summary>The names of all database files.</summary>
    public IEnumerable<string> DatabaseFiles =>
        Directory.GetFiles(Path.Combine(Folder, "databases"), "*.db*").Select(f => Path.GetFileName(f)).Order(StringComparer.Ordinal);

    /// <summary>Damaged databases that the node has moved to quarantine.</summary>
    public IEnumerable<string> QuarantineFiles =>
        Path.Combine(_folder, $"node-{Id}", "quarantine") is var folder && Directory.Exists(folder)
            ? Directory.GetFiles(folder, "*.db", SearchOption.AllDirectories)
            : [];

    public bool IsRunning => _process is { HasExited: false };

    /// <summary>Peak resident memory of the current process in bytes.</summary>
    public long PeakMemoryBytes => _process!.PeakMemoryBytes;

    /// <inheritdoc cref="DistDbProcess.MemoryBytes"/>
    public long MemoryBytes => _process!.MemoryBytes;

    /// <inheritdoc cref="DistDbProcess.HandleCount"/>
    public int HandleCount => _process!.HandleCount;

    /// <summary>The output of all processes of this node.</summary>
    public string Log
    {
        get
        {
            lock (_logLock)
            {
                return _earlierLogs + Current();
            }
        }
    }

    /// <summary>The output and exit code of the last process.</summary>
    public string Current() =>
        _process is not { } process
            ? ""
            : process.Output + process.Errors + (process.HasExited ? $"(ended with exit code {process.ExitCode})\n" : "");

    /// <summary>Sends this token with all later requests that have no other; null for none.</summary>
    public void Authenticate(string? token) => _http.DefaultRequestHeaders.Authorization = token is null ? null : new("Bearer", token);

    /// <summary>The file of a database.</summary>
    public string PathOf(string database) => Path.Combine(Folder, "databases", $"{database}.db");

    /// <param name="more">Additional arguments for this start.</param>
    public void Start(params IEnumerable<string> more)
    {
        lock (_logLock)
        {
            if (_process is { } previous)
            {
                _earlierLogs.Append(Current());
                previous.Dispose();
            }

            _process = DistDbProcess.StartProgram(_folder, _environment, Executable, [.. _arguments, .. more]);
        }
    }

    /// <summary>Moves the output so far to a file.</summary>
    public void MoveLogTo(string path)
    {
        lock (_logLock)
        {
            File.AppendAllText(path, _earlierLogs.ToString() + _process?.Take());
            _earlierLogs.Clear();
        }
    }

    /// <summary><c>kill -9</c>.</summary>
    public void Kill()
    {
        _process!.Kill();

        // Wine 8 sometimes keeps a connection of a killed process open, and its request would wait for the timeout.
        while (_wineConnections.TryDequeue(out var connection))
        {
            connection.Dispose();
        }
    }

    public void Pause() => _process!.Pause();

    public void Resume() => _process!.Resume();

    /// <summary>Stops the node gracefully.</summary>
    /// <returns>The exit code.</returns>
    public Task<int> StopAsync()
    {
        _process!.Terminate();
        return WaitForExitAsync();
    }

    /// <summary>Waits for a node that exits by itself.</summary>
    /// <returns>The exit code.</returns>
    public Task<int> WaitForExitAsync() => _process!.WaitForExitAsync(TimeSpan.FromSeconds(30));

    public Task<Answer> ExecAsync(string sql, params object?[] parameters) => SendAsync("exec", sql, parameters, id: null);

    /// <summary>A read that sees everything that any node of the cluster has answered to this test.</summary>
    public Task<Answer> QueryAsync(string sql, params object?[] parameters) => SendAsync("query", sql, parameters, id: null, Seen.Index);

    /// <summary>A read of whatever the node has applied.</summary>
    public Task<Answer> LocalQueryAsync(string sql, params object?[] parameters) =>
        SendAsync("query", sql, parameters, id: null, consistency: "local");

    /// <summary>A linearizable read.</summary>
    public Task<Answer> StrongQueryAsync(string query) =>
        PostAsync(
            JsonSerializer.SerializeToUtf8Bytes(
                new
                {
                    command = "query",
                    query,
                    consistency = "strong",
                },
                _json
            )
        );

    public Task<Answer> VerifyAsync(bool repair) =>
        SendAsync(new(HttpMethod.Post, "/cluster/verify") { Content = new StringContent(repair ? "{\"repair\":true}" : "") });

    /// <summary>A write with an idempotency key.</summary>
    public Task<Answer> ExecOnceAsync(string id, string sql, params object?[] parameters) => SendAsync("exec", sql, parameters, id);

    /// <summary>Sends a body without a Content-Type, like users of <c>curl -d</c>.</summary>
    public Task<Answer> PostAsync(string body) => PostAsync(Encoding.UTF8.GetBytes(body));

    public Task<Answer> PostAsync(byte[] body) => SendAsync(new(HttpMethod.Post, "/query") { Content = new ByteArrayContent(body) });

    public Task<Answer> GetAsync(string path) => SendAsync(new(HttpMethod.Get, path));

    public async Task<Answer> SendAsync(HttpRequestMessage request)
    {
        using (request)
        using (var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead))
        {
            // Do not read the body of an event stream, because it never ends.
            var type = response.Content.Headers.ContentType?.MediaType;
            Answer answer = new(
                (int)response.StatusCode,
                type,
                type == "text/event-stream" ? "" : await response.Content.ReadAsStringAsync()
            );
            Seen.Record(answer);
            return answer;
        }
    }

    /// <summary>
    /// Sends a request and returns when the response headers have arrived. The caller reads the body and disposes the response.
    /// </summary>
    public async Task<HttpResponseMessage> BeginAsync(string body, string? accept = null, CancellationToken cancellationToken = default)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, "/query") { Content = new StringContent(body) };
        if (accept is not null)
        {
            request.Headers.TryAddWithoutValidation("Accept", accept);
        }

        return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
    }

    public Task<Answer> PostAsync(string path, string body) => SendAsync(new(HttpMethod.Post, path) { Content = new StringContent(body) });

    public Task<Answer> DeleteAsync(string path) => SendAsync(new(HttpMethod.Delete, path));

    /// <summary>Returns the result of <c>GET /status</c>, or null if the node does not respond.</summary>
    public async Task<JsonElement?> StatusAsync()
    {
        try
        {
            using var timeoutSource = new CancellationTokenSource(TimeSpan.FromSeconds(2));
            using var response = await _http.GetAsync("/status", timeoutSource.Token);
            return JsonElement.Parse(await response.Content.ReadAsStringAsync(timeoutSource.Token));
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Whether its last verification found equal replicas, and no other is running.</summary>
    public async Task<bool> HasVerifiedAsync() =>
        await StatusAsync() is { } status
        && status.GetProperty("verifying").ValueKind == JsonValueKind.Null
        && status.GetProperty("verification") is { ValueKind: JsonValueKind.Object } verification
        && verification.GetProperty("outcome").GetString() == "equal";

    public async Task<bool> IsReadyAsync()
    {
        try
        {
            using var timeoutSource = new CancellationTokenSource(TimeSpan.FromSeconds(2));
            using var response = await _http.GetAsync("/health/ready", timeoutSource.Token);
            return response.StatusCode == HttpStatusCode.OK;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        _process?.Dispose();
        _http.Dispose();
    }

    private ValueTask<Stream> TrackConnection(SocketsHttpPlaintextStreamFilterContext context, CancellationToken cancellationToken)
    {
        if (_process is { IsWindows: true })
        {
            _wineConnections.Enqueue(context.PlaintextStream);
        }

        return new(context.PlaintextStream);
    }

    private Task<Answer> SendAsync(
        string command,
        string query,
        object?[] parameters,
        string? id,
        long? minIndex = null,
        string? consistency = null
    ) =>
        PostAsync(
            JsonSerializer.SerializeToUtf8Bytes(
                new
                {
                    command,
                    query,
                    @params = parameters,
                    id,
                    min_index = minIndex,
                    consistency,
                },
                _json
            )
        );
}
