using System.Net;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Moves;

/// <summary>Stands between <c>distdb move</c> and the two masters, and interrupts it at an exact step.</summary>
internal sealed class StepProxy : IAsyncDisposable
{
    private readonly HttpListener _listener = new();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly int _port = FreePorts.Find(2);
    private readonly CancellationTokenSource _closing = new();
    private readonly Task _running;

    /// <param name="pair">The clusters.</param>
    /// <param name="step">A step of <c>POST /moves</c>, or <c>download</c> or <c>upload</c>.</param>
    /// <param name="interrupt">Called once, when a node has answered that step. Returns whether the tool gets the answer.</param>
    public StepProxy(ClusterPair pair, string step, Func<Task<bool>> interrupt)
    {
        _listener.Prefixes.Add($"{Addresses.From}/");
        _listener.Prefixes.Add($"{Addresses.To}/");
        _listener.Start();
        _running = RunAsync(pair, step, interrupt);
    }

    public (string From, string To) Addresses => ($"http://127.0.0.1:{_port}", $"http://127.0.0.1:{_port + 1}");

    public bool HasInterrupted { get; private set; }

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync();
        _listener.Close();
        await _running;
        _closing.Dispose();
        _http.Dispose();
    }

    private async Task RunAsync(ClusterPair pair, string step, Func<Task<bool>> interrupt)
    {
        while (await AcceptAsync() is { Request: var request, Response: var response })
        {
            using var body = new MemoryStream();
            await request.InputStream.CopyToAsync(body);
            var node = (request.LocalEndPoint.Port == _port ? pair.Source : pair.Target).Master;
            using var forwarded = new HttpRequestMessage(new(request.HttpMethod), new Uri(node.Address, request.RawUrl));
            forwarded.Content = body.Length == 0 ? null : new ByteArrayContent(body.ToArray());
            forwarded.Headers.Add("Authorization", request.Headers["Authorization"]);
            using var answer = await _http.SendAsync(forwarded);
            var current = request.HttpMethod switch
            {
                "POST" => global::System.Text.Json.JsonElement.Parse(body.ToArray()).GetProperty("step").GetString(),
                "PUT" => "upload",
                _ => request.Url!.AbsolutePath.EndsWith("/copy", StringComparison.Ordinal) ? "download" : null,
            };
            var (status, bytes) = ((int)answer.StatusCode, await answer.Content.ReadAsByteArrayAsync());
            if (current == step && !HasInterrupted)
            {
                HasInterrupted = true;
                if (!await interrupt())
                {
                    (status, bytes) = (504, """{"code":"outcome_unknown","detail":"The response was lost."}"""u8.ToArray());
                }
            }

            try
            {
                response.StatusCode = status;
                response.Close(bytes, willBlock: true);
            }
            catch (Exception e) when (e is HttpListenerException or ObjectDisposedException && HasInterrupted)
            {
                // The tool was killed.
            }
        }
    }

    private async Task<HttpListenerContext?> AcceptAsync()
    {
        try
        {
            // A wait that begins while the listener is being closed may never end.
            return await _listener.GetContextAsync().WaitAsync(_closing.Token);
        }
        catch (Exception e)
            when (e is OperationCanceledException or InvalidOperationException or HttpListenerException && _closing.IsCancellationRequested)
        {
            return null;
        }
    }
}
