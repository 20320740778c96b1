using System.Globalization;
using System.Net.Sockets;
using System.Text;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Cluster;

/// <summary>A graceful stop while clients use keep-alive connections.</summary>
public sealed class GracefulStopTests(ITestOutputHelper output)
{
    [Fact]
    public async Task No_request_is_reset_when_a_node_stops()
    {
        const int Clients = 32;
        await using var cluster = await ProcessCluster.StartAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        var answered = 0;
        for (var round = 0; round < TestSize.Of(small: 3, large: 12); round++)
        {
            var node = cluster[round % cluster.Nodes.Count];
            var counts = new int[Clients];
            var clients = Enumerable.Range(0, Clients).Select(client => Task.Run(() => UseAsync(node, counts, client))).ToList();
            await cluster.WaitUntilAsync("all clients are at work", () => Array.TrueForAll(counts, c => c > 2));
            (await node.StopAsync()).Should().Be(0);
            await Task.WhenAll(clients);
            answered += counts.Sum();
            await cluster.RestartAsync(node);
        }

        output.WriteLine($"{answered} requests were answered.");
    }

    [Fact]
    public async Task Each_file_has_all_rows_after_all_nodes_stop_at_once()
    {
        const int Rows = 300;
        await using var cluster = await ProcessCluster.StartAsync();
        var leader = await cluster.FindLeaderAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        for (var i = 0; i < Rows; i++)
        {
            (await leader.ExecAsync("INSERT INTO t VALUES (1)")).Status.Should().Be(200);
        }

        (await Task.WhenAll(cluster.Nodes.Select(node => node.StopAsync()))).Should().AllBeEquivalentTo(0);

        cluster.Files.Should().NotContain(file => file.EndsWith(".db-wal", StringComparison.Ordinal));
        foreach (var node in cluster.Nodes)
        {
            await using var connection = new SqliteConnection($"Data Source={node.DatabasePath};Pooling=False");
            await connection.OpenAsync();
            await using var command = new SqliteCommand("SELECT count(*) FROM t", connection);
            (await command.ExecuteScalarAsync()).Should().Be(Rows);
        }
    }

    [Fact]
    public async Task A_node_names_its_frozen_peer_and_answers_waiting_requests_when_it_stops()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        var node = cluster.Master;
        (await node.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        var logStart = node.Log.Length;
        cluster[1].Pause();
        await cluster.WaitUntilAsync("the node is not ready", () =>
            node.Log[logStart..].Contains("is not ready", StringComparison.Ordinal)
        );
        Task<Answer>[] requests =
        [
            node.ExecAsync("INSERT INTO t VALUES (1)"),
            node.StrongQueryAsync("SELECT 1"),
            node.PostAsync("""{"command":"query","query":"SELECT 1","min_index":1000}"""),
            node.PostAsync("/transactions", """{"mode":"immediate"}"""),
        ];
        await cluster.WaitUntilAsync("the requests wait", async () =>
            (await node.GetAsync("/metrics")).Text.Contains($"\ndistdb_http_requests_active {requests.Length}\n", StringComparison.Ordinal)
        );

        (await node.StopAsync()).Should().Be(0);

        node.Log[logStart..].Should().Contain("cannot reach node 1");
        (await Task.WhenAll(requests)).Should().OnlyContain(a => a.Code == "no_quorum" && a.Detail.Contains("is stopping"));
    }

    [Theory]
    [InlineData("/query", true)]
    [InlineData("/query", false)]
    [InlineData("/v2/pipeline", false, Traits = ["Suite", "large"])]
    [InlineData("/cluster/promote", false, Traits = ["Suite", "large"])]
    [InlineData("/restore/shop", true)]
    public async Task Clients_that_disconnect_within_a_body_cause_no_errors_in_the_log(string path, bool resets)
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0);
        var node = cluster.Master;
        for (var i = 0; i < 200; i++)
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { LingerState = new(enable: resets, seconds: 0) };
            await socket.ConnectAsync(node.Address.Host, node.Address.Port);
            await socket.SendAsync(
                Encoding.ASCII.GetBytes($"POST {path} HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n")
            );

            // The node has begun to read the body.
            (await socket.ReceiveAsync(new byte[100])).Should().BePositive();
            await socket.SendAsync(new byte[i % 2]);

            // The node must also see the end of the connection on its own, after it has read the byte. Nothing shows when it has.
            await Task.Delay(i % 10 == 1 ? 30 : 0);
        }

        (await node.StopAsync()).Should().Be(0);

        node.Log.Should().NotContain("Exception").And.NotContain("[804]", "the disk has not failed");
    }

    /// <summary>
    /// Sends requests until the node accepts no more connections. Does not use HttpClient, which hides connection resets.
    /// </summary>
    private static async Task UseAsync(ProcessNode node, int[] counts, int client)
    {
        // Mostly reads: they are faster, so a connection is more likely to be closed between two requests.
        var body =
            client % 4 == 0 ? """{"command":"exec","query":"INSERT INTO t VALUES (1)"}""" : """{"command":"query","query":"SELECT 1"}""";
        var request = Encoding.ASCII.GetBytes(
            string.Create(
                CultureInfo.InvariantCulture,
                $"POST /query HTTP/1.1\r\nHost: localhost\r\nContent-Length: {body.Length}\r\n\r\n{body}"
            )
        );
        while (true)
        {
            using var connection = new TcpClient();
            try
            {
                await connection.ConnectAsync(node.Address.Host, node.Address.Port);
            }
            catch (SocketException e) when (e.SocketErrorCode == SocketError.ConnectionRefused)
            {
                return;
            }

            using var reader = new StreamReader(connection.GetStream(), Encoding.ASCII);
            var isOpen = true;
            while (isOpen)
            {
                await connection.GetStream().WriteAsync(request);
                isOpen = await ReadAnswerAsync(reader);
                counts[client]++;
            }
        }
    }

    /// <summary>Reads a response and returns whether the connection stays open.</summary>
    private static async Task<bool> ReadAnswerAsync(StreamReader reader)
    {
        (await reader.ReadLineAsync()).Should().StartWith("HTTP/1.1 ", "every request gets an answer");
        var isOpen = true;
        var length = 0;
        var isChunked = false;
        while (await reader.ReadLineAsync() is { Length: > 0 } line)
        {
            isOpen &= !line.Equals("Connection: close", StringComparison.OrdinalIgnoreCase);
            isChunked |= line.Equals("Transfer-Encoding: chunked", StringComparison.OrdinalIgnoreCase);
            length = line.StartsWith("Content-Length: ", StringComparison.OrdinalIgnoreCase)
                ? int.Parse(line.AsSpan(line.IndexOf(' ', StringComparison.Ordinal)), CultureInfo.InvariantCulture)
                : length;
        }

        do
        {
            if (isChunked)
            {
                length = int.Parse((await reader.ReadLineAsync())!, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
            }

            var body = new char[length];
            (await reader.ReadBlockAsync(body)).Should().Be(length, "every answer is whole");
            if (isChunked)
            {
                await reader.ReadLineAsync();
            }
        } while (isChunked && length > 0);
        return isOpen;
    }
}
