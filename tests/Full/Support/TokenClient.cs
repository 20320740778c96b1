using System.Text.Json;

namespace DistDb.Tests.Support;

/// <summary>A client of one node with one token.</summary>
internal sealed record TokenClient(Uri Node, string Token)
{
    private static readonly HttpClient _http = new(new SocketFailures(new SocketsHttpHandler { UseProxy = false }))
    {
        Timeout = TimeSpan.FromMinutes(2),
    };

    /// <summary>Sends a request, and returns as soon as the response's headers have arrived.</summary>
    public Task<HttpResponseMessage> BeginAsync(HttpRequestMessage request)
    {
        (request.RequestUri, request.Headers.Authorization) = (new(Node, request.RequestUri!), new("Bearer", Token));
        return _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }

    /// <summary>Sends a request. Of an event stream, it returns the text up to the first event with data.</summary>
    public async Task<Answer> SendAsync(HttpRequestMessage request)
    {
        using var response = await BeginAsync(request);
        using var body = new StreamReader(await response.Content.ReadAsStreamAsync());
        var type = response.Content.Headers.ContentType?.MediaType;
        var text = type == "text/event-stream" ? "" : await body.ReadToEndAsync();
        while (type == "text/event-stream" && !text.Contains("data: ", StringComparison.Ordinal) && await body.ReadLineAsync() is { } line)
        {
            text += line + "\n";
        }

        return new((int)response.StatusCode, type, text);
    }

    public Task<Answer> GetAsync(string path) => SendAsync(new(HttpMethod.Get, path));

    public Task<Answer> PostAsync(string path, string body) => SendAsync(new(HttpMethod.Post, path) { Content = new StringContent(body) });

    /// <summary>Sends a request that must succeed.</summary>
    public async Task<Answer> DoAsync(string method, string path, string? body = null)
    {
        var answer = await SendAsync(new(new(method), path) { Content = body is null ? null : new StringContent(body) });
        answer.Status.Should().BeInRange(200, 299, "{0} {1} must succeed: {2}", method, path, answer.Text);
        return answer;
    }

    /// <summary>Executes a statement that must succeed. <paramref name="more"/> has further members, each after a comma.</summary>
    public Task<Answer> RunAsync(string sql, string database = "shop", string more = "") =>
        DoAsync("POST", "/query", $$"""{"command":"run","database":"{{database}}","query":{{JsonSerializer.Serialize(sql)}}{{more}}}""");

    /// <summary>Creates a token, and returns its client. <paramref name="more"/> has further members, each after a comma.</summary>
    public async Task<TokenClient> CreateAsync(string name, string role, string more = "") =>
        this with
        {
            Token = (await DoAsync("POST", "/tokens", $$"""{"name":"{{name}}","role":"{{role}}"{{more}}}"""))
                .Json.GetProperty("token")
                .GetString()!,
        };

    /// <summary>Revokes a token.</summary>
    public Task RevokeAsync(string name) => DoAsync("DELETE", $"/tokens/{name}");
}
