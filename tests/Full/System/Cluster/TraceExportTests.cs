using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>A node exports its spans as configured by the OpenTelemetry variables.</summary>
public sealed class TraceExportTests
{
    private const string TraceId = "4bf92f3577b34da6a3ce929d0e0e4736";

    [Theory]
    [InlineData("OTEL_EXPORTER_OTLP", "", "/v1/traces")]
    [InlineData("OTEL_EXPORTER_OTLP_TRACES", "spans", "/spans")]
    public async Task Traces_are_exported_to_the_collector(string prefix, string configuredPath, string path)
    {
        using var collector = new HttpListener();
        var address = $"http://127.0.0.1:{FreePort()}/";
        collector.Prefixes.Add(address);
        collector.Start();
        var received = new ConcurrentQueue<(string Path, byte[] Body)>();
        using var stopping = new CancellationTokenSource();
        var receiving = ReceiveAsync(collector, received, stopping.Token);

        await using var cluster = ProcessCluster.Create(
            0,
            _ => [],
            _ => new Dictionary<string, string>
            {
                [$"{prefix}_ENDPOINT"] = address.Replace("//", "//user:hidden@", StringComparison.Ordinal) + configuredPath,
                [$"{prefix}_PROTOCOL"] = "http/protobuf",
                ["OTEL_BSP_SCHEDULE_DELAY"] = "100",
            }
        );
        cluster[0].Start();
        await cluster.WaitUntilReadyAsync();
        var answer = await cluster[0]
            .SendAsync(
                new(HttpMethod.Post, "/query")
                {
                    Content = new StringContent("""{"command":"exec","query":"CREATE TABLE traced (a)"}"""),
                    Headers = { { "traceparent", $"00-{TraceId}-00f067aa0ba902b7-01" } },
                }
            );
        answer.IsOk.Should().BeTrue(answer.Text);
        var traceId = Convert.FromHexString(TraceId);
        await cluster.WaitUntilAsync("the collector has the trace", () =>
            Task.FromResult(
                received.Any(r => r.Path == path && r.Body.AsSpan().IndexOf(traceId) >= 0 && r.Body.AsSpan().IndexOf("replicate"u8) >= 0)
            )
        );
        await Wait.ForAsync(() => cluster[0].Log.Should().Contain($"to {address.TrimEnd('/')}").And.NotContain("hidden"));
        await stopping.CancelAsync();
        collector.Stop();
        await receiving;
    }

    private static async Task ReceiveAsync(
        HttpListener collector,
        ConcurrentQueue<(string Path, byte[] Body)> received,
        CancellationToken stopping
    )
    {
        try
        {
            while (true)
            {
                var context = await collector.GetContextAsync().WaitAsync(stopping);
                using var body = new MemoryStream();
                await context.Request.InputStream.CopyToAsync(body, stopping);
                received.Enqueue((context.Request.Url!.AbsolutePath, body.ToArray()));
                context.Response.Close();
            }
        }
        catch (Exception e)
            when (e is HttpListenerException or InvalidOperationException or IOException or OperationCanceledException
                && stopping.IsCancellationRequested
            )
        {
            // The listener was stopped. Its IsListening cannot tell, because it changes only after the pending calls have failed.
        }
    }

    private static int FreePort()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        return ((IPEndPoint)listener.LocalEndpoint).Port;
    }
}
