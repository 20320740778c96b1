using System.Text.Json;

namespace DistDb.Tests.Support;

/// <summary>A Hrana stream, with one request for each call.</summary>
internal sealed class HranaClient(ProcessNode node, string database = "main")
{
    /// <summary>The node for the next request.</summary>
    public ProcessNode Node { get; set; } = node;

    /// <summary>The baton for the next request. An earlier one simulates lost responses.</summary>
    public string? Baton { get; set; }

    /// <summary>The idempotency key of the next requests, or null.</summary>
    public string? Key { get; set; }

    /// <summary>Executes a statement. Returns the values of its rows, or "error: " and the message.</summary>
    public async Task<string> ExecuteAsync(string sql)
    {
        var result = await SendAsync(new { type = "execute", stmt = new { sql } });
        return result.TryGetProperty("error", out var error)
            ? $"error: {error.GetProperty("message")}"
            : string.Join(
                ' ',
                result
                    .GetProperty("response")
                    .GetProperty("result")
                    .GetProperty("rows")
                    .EnumerateArray()
                    .SelectMany(row => row.EnumerateArray())
                    .Select(value => value.TryGetProperty("value", out var text) ? text.ToString() : "")
            );
    }

    /// <summary>Sends a request of a pipeline, and returns its result.</summary>
    public async Task<JsonElement> SendAsync(object request)
    {
        var answer = await PostAsync(request);
        answer.IsOk.Should().BeTrue(answer.Text);
        Baton = answer.Json.GetProperty("baton").GetString();
        return answer.Json.GetProperty("results")[0];
    }

    /// <summary>Sends a pipeline, which may be rejected as a whole. The baton stays the same.</summary>
    public Task<Answer> PostAsync(params object[] requests)
    {
        var body = JsonSerializer.Serialize(new { baton = Baton, requests });
        var message = new HttpRequestMessage(HttpMethod.Post, $"/db/{database}/v2/pipeline") { Content = new StringContent(body) };
        if (Key is not null)
        {
            message.Headers.Add("Idempotency-Key", Key);
        }

        return Node.SendAsync(message);
    }
}
