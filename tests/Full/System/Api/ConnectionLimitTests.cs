using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Runtime.Versioning;
using System.Text;
using DistDb.Node.Api.Pipeline;
using DistDb.Tests.Support;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace DistDb.Tests.System.Api;

/// <summary>Limits for the connections of clients, which do not affect those of peers.</summary>
public sealed class ConnectionLimitTests
{
    private const string Token = "a-token-that-is-long-enough";

    [Fact]
    public void Token_cannot_use_all_connections()
    {
        var limit = new ConnectionLimit(4, 4, NullLogger<ConnectionLimit>.Instance);
        ((string[])["a", "a", "a", "b"])
            .Select(token => limit.AddClient(Open(limit, "127.0.0.1").Request, token) is null)
            .Should()
            .Equal(true, true, false, true);
    }

    [Fact]
    [Trait("Suite", "large")]
    [SupportedOSPlatform("linux")]
    public async Task Connections_get_the_file_handles_of_open_databases_but_never_the_last_ones()
    {
        const int HandlesMax = 1400;
        await using var cluster = ProcessCluster.Create(0, _ => [], _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = Token });
        var node = cluster.Master;
        var script = Path.Combine(cluster.Folder, "limited");
        await File.WriteAllTextAsync(script, $"#!/bin/sh\nulimit -n {HandlesMax}\nexec '{node.Executable}' \"$@\"\n");
        File.SetUnixFileMode(node.Executable = script, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        List<HttpClient> clients = [CreateClient(node)];
        try
        {
            for (var i = 0; i < 100; i++)
            {
                await SendAsync($$"""{"command":"create_db","database":"d{{i}}"}""");
            }

            (await OpenCountAsync()).Should().BeGreaterThan(100);
            do
            {
                clients.Add(CreateClient(node));
            } while (await StatusAsync(clients[^1]) == HttpStatusCode.OK);

            clients.Count.Should().BeInRange(HandlesMax / 2, HandlesMax - 300);
            await cluster.WaitUntilAsync("databases are closed without a write", async () => await OpenCountAsync() <= 16);
            await SendAsync("""{"command":"exec","database":"d0","query":"CREATE TABLE t (a)"}""");
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }

        async Task SendAsync(string json)
        {
            using var body = new StringContent(json);
            using var response = await clients[0].PostAsync(new Uri("/query", UriKind.Relative), body);
            response.StatusCode.Should().Be(HttpStatusCode.OK);
        }

        async Task<int> OpenCountAsync()
        {
            var metrics = await clients[0].GetStringAsync(new Uri("/metrics", UriKind.Relative));
            var line = metrics.Split('\n').Single(line => line.StartsWith("distdb_databases_open", StringComparison.Ordinal));
            return int.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture);
        }
    }

    [Fact]
    public async Task Anonymous_connections_do_not_block_clients_or_peers()
    {
        await using var cluster = ProcessCluster.Create(
            1,
            _ => ["--max-connections", "20"],
            _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = Token }
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        var master = cluster.Master;
        List<TcpClient> idle = [];
        List<HttpClient> clients = [];
        try
        {
            foreach (var request in (string[])["/health/live", "/", "/nowhere", "/status"])
            {
                using var anonymous = await ConnectAsync(master);
                await anonymous.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"GET {request} HTTP/1.1\r\nHost: localhost\r\n\r\n"));
                using var reader = new StreamReader(anonymous.GetStream());
                (await reader.ReadToEndAsync().WaitAsync(TimeSpan.FromSeconds(60))).Should().Contain("Connection: close", request);
            }

            for (var i = 0; i < 500; i++)
            {
                idle.Add(await ConnectAsync(master));
            }

            await cluster.WaitUntilAsync("it is logged", () =>
                master.Log.Contains("The limit of 120 connections is reached", StringComparison.Ordinal)
            );

            // While hundreds are still arriving, a client's connection can become the oldest anonymous one before its request is read.
            await cluster.WaitUntilAsync("all have arrived", () => idle.Count(c => !c.Client.Poll(0, SelectMode.SelectRead)) <= 120);
            for (var i = 0; i < 20; i++)
            {
                clients.Add(CreateClient(master));
                (await StatusAsync(clients[^1])).Should().Be(HttpStatusCode.OK);
            }

            // All allowed connections are open. One more receives an error, but a returning peer is accepted.
            using var late = CreateClient(master);
            (await StatusAsync(late)).Should().Be(HttpStatusCode.ServiceUnavailable);
            (await late.GetStringAsync(new Uri("/health/live", UriKind.Relative))).Should().Contain("live");
            (await cluster[1].StopAsync()).Should().Be(0);
            await cluster.RestartAsync(cluster[1]);
            (await StatusAsync(clients[0])).Should().Be(HttpStatusCode.OK);
            clients[0].Dispose();
            await cluster.WaitUntilAsync("there is room for a client again", async () => await StatusAsync(late) == HttpStatusCode.OK);
        }
        finally
        {
            idle.ForEach(c => c.Dispose());
            clients.ForEach(c => c.Dispose());
        }
    }

    [Fact]
    public async Task Connections_are_limited_per_address_except_for_loopback()
    {
        var limit = new ConnectionLimit(clientsMax: 8, clientsPerAddressMax: 2, NullLogger<ConnectionLimit>.Instance);
        var first = Open(limit, "10.0.0.1");
        limit.AddClient(first.Request).Should().BeNull();
        limit.AddClient(Open(limit, "::ffff:10.0.0.1").Request).Should().BeNull();
        limit.AddClient(Open(limit, "10.0.0.1").Request)!.Detail.Should().Contain("--max-connections-per-address");
        limit.AddClient(first.Request).Should().BeNull("it is counted once");

        limit.AddClient(Open(limit, "2001:db8::1").Request).Should().BeNull();
        limit.AddClient(Open(limit, "2001:db8::2").Request).Should().BeNull();
        limit.AddClient(Open(limit, "2001:db8::3").Request).Should().NotBeNull("a host may have as many addresses as it likes");
        limit.AddClient(Open(limit, "2001:db8:0:1::3").Request).Should().BeNull();

        foreach (var loopback in (string[])["127.0.0.1", "::1", "127.0.0.1"])
        {
            limit.AddClient(Open(limit, loopback).Request).Should().BeNull();
        }

        limit.AddClient(Open(limit, "127.0.0.1").Request)!.Detail.Should().Contain("--max-connections)");
        first.Close();
        await first.Served;
        limit.AddClient(Open(limit, "10.0.0.1").Request).Should().BeNull();
    }

    [Fact]
    public async Task Oldest_anonymous_connection_is_closed_at_the_limit()
    {
        var limit = new ConnectionLimit(clientsMax: 2, clientsPerAddressMax: 2, NullLogger<ConnectionLimit>.Instance);
        var client = Open(limit, "127.0.0.1");
        limit.AddClient(client.Request).Should().BeNull();
        var anonymous = Enumerable.Range(0, 2 + ConnectionLimit.AnonymousMin).Select(_ => Open(limit, "127.0.0.1")).ToList();
        await anonymous[0].Served;
        foreach (var other in (FakeConnection[])[client, .. anonymous[1..]])
        {
            other.Served.IsCompleted.Should().BeFalse();
        }
    }

    private static async Task<TcpClient> ConnectAsync(ProcessNode node)
    {
        var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, node.Address.Port);
        return client;
    }

    private static HttpClient CreateClient(ProcessNode node) =>
        new(new SocketsHttpHandler { UseProxy = false })
        {
            BaseAddress = node.Address,
            DefaultRequestHeaders = { Authorization = new AuthenticationHeaderValue("Bearer", Token) },
        };

    private static async Task<HttpStatusCode> StatusAsync(HttpClient client)
    {
        using var response = await client.GetAsync(new Uri("/status", UriKind.Relative));
        return response.StatusCode;
    }

    private static FakeConnection Open(ConnectionLimit limit, string address) => new(limit, IPAddress.Parse(address));

    /// <summary>A connection that stays open until one side closes it, with a request.</summary>
    private sealed class FakeConnection : DefaultConnectionContext
    {
        private readonly TaskCompletionSource _closed = new();

        public FakeConnection(ConnectionLimit limit, IPAddress address)
        {
            RemoteEndPoint = new IPEndPoint(address, 1);
            Served = limit.TrackAsync(this, _ => _closed.Task);
            Request = new DefaultHttpContext(Features);
        }

        public HttpContext Request { get; }

        public Task Served { get; }

        public void Close() => _closed.SetResult();

        public override void Abort(ConnectionAbortedException abortReason) => Close();
    }
}
