using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Resources;

/// <summary>A node whose file reaches the system's limit stops with a clear error, and loses no acknowledged write.</summary>
public sealed class FileSizeLimitTests : IDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-file-size-");
    private readonly HttpClient _client = new(new SocketFailures(new SocketsHttpHandler())) { Timeout = _timeout };

    public void Dispose()
    {
        _client.Dispose();
        _folder.Delete(recursive: true);
    }

    /// <param name="statement">The statement that makes the file grow; <c>{0}</c> is the row's ID.</param>
    /// <param name="padding">Additional bytes per write for the log.</param>
    /// <param name="file">The file that reaches its limit first.</param>
    [Theory]
    [InlineData("INSERT INTO t VALUES ({0}, randomblob(200000))", 0, "main.db")]
    [InlineData("INSERT INTO t VALUES ({0}, NULL)", 200_000, "raft.db")]
    public async Task Node_stops_when_a_file_cannot_grow_and_can_be_restarted_without_the_limit(string statement, int padding, string file)
    {
        var port = FreePort();
        _client.BaseAddress = new($"http://127.0.0.1:{port}");
        string[] arguments = ["master", "0", "--host", "127.0.0.1", "--base-port", $"{port}", "--data", _folder.FullName];
        var done = 1;
        using (var process = DistDbProcess.StartWithFileSizeLimit(_folder.FullName, 4096, arguments))
        {
            await ReadyAsync(process);
            (await ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, b BLOB)")).Should().Be(HttpStatusCode.OK);
            while (
                await ExecAsync(string.Format(CultureInfo.InvariantCulture, statement, done) + $" /*{new string('.', padding)}*/")
                == HttpStatusCode.OK
            )
            {
                done++;
                done.Should().BeLessThan(1000, "the limit is small");
            }

            (await process.WaitForExitAsync(_timeout)).Should().Be(1);
            (process.Output + process.Errors).Should().Contain(file).And.Contain("start the node again").And.NotContain("   at ");
        }

        using (var process = DistDbProcess.Start(_folder.FullName, new Dictionary<string, string>(), arguments))
        {
            await ReadyAsync(process);
            (await ExecAsync("INSERT INTO t VALUES (100000, NULL)")).Should().Be(HttpStatusCode.OK);
            var answer = await _client.PostAsJsonAsync(
                "/query",
                new { command = "query", query = "SELECT count(*) FROM t WHERE id < 100000" }
            );
            using var json = JsonDocument.Parse(await answer.Content.ReadAsStringAsync());
            json.RootElement.GetProperty("rows")[0][0]
                .GetInt32()
                .Should()
                .BeInRange(done - 1, done, "one more may have been stored unanswered");
        }
    }

    private static int FreePort()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        return ((IPEndPoint)listener.LocalEndpoint).Port;
    }

    private async Task ReadyAsync(DistDbProcess process)
    {
        using var deadline = new CancellationTokenSource(_timeout);
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (await poll.WaitForNextTickAsync(deadline.Token))
        {
            process.HasExited.Should().BeFalse($"the node starts: {process.Output} {process.Errors}");
            try
            {
                if ((await _client.GetAsync("/health/ready", deadline.Token)).IsSuccessStatusCode)
                {
                    return;
                }
            }
            catch (HttpRequestException)
            {
                // The node is not listening yet.
            }
        }
    }

    /// <summary>Returns the status, or null if the node exited without a response.</summary>
    private async Task<HttpStatusCode?> ExecAsync(string sql)
    {
        try
        {
            return (await _client.PostAsJsonAsync("/query", new { command = "exec", query = sql })).StatusCode;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }
}
