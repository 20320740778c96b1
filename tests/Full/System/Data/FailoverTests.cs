using System.Net;
using System.Net.Sockets;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary>
/// Nodes fail while clients write: acknowledged writes exist exactly once, errors report the correct outcome, and clients continue.
/// </summary>
public sealed class FailoverTests
{
    [Fact]
    public async Task Writes_are_neither_lost_nor_duplicated_when_the_connected_node_crashes()
    {
        await using var cluster = await ProcessCluster.StartAsync();

        // Connect to the leader, so that its failure affects both the connection and running writes.
        var leader = await cluster.FindLeaderAsync();
        var servers = string.Join(',', cluster.Nodes.OrderBy(node => node != leader).Select(node => node.Address));
        await using var connection = new DistDbConnection($"Servers={servers};Command Timeout=60");
        await connection.OpenAsync();
        await connection.ExecuteAsync("CREATE TABLE kept (id INTEGER PRIMARY KEY, writer INTEGER, n INTEGER)");
        connection.DataSource.Should().Be(leader.Address.GetLeftPart(UriPartial.Authority));

        // Another connection has an open transaction on the same node.
        await using var open = new DistDbConnection(connection.ConnectionString);
        await open.OpenAsync();
        await using var transaction = open.BeginTransaction();
        await open.ExecuteAsync("INSERT INTO kept (writer, n) VALUES (-1, -1)");
        await transaction.SaveAsync("s");
        leader.Kill();
        await open.ExecuteAsync("INSERT INTO kept (writer, n) VALUES (-1, -2)");
        await transaction.CommitAsync();

        // The next write succeeds without an error. Then more nodes fail during writes.
        await connection.ExecuteAsync("INSERT INTO kept (writer, n) VALUES (0, 0)");
        await cluster.RestartAsync(leader);
        var serving = cluster.Nodes.Single(node => connection.DataSource == node.Address.GetLeftPart(UriPartial.Authority));
        using var stop = new CancellationTokenSource();
        var counts = new int[4];
        var writers = Enumerable
            .Range(1, 4)
            .Select(writer =>
                Task.Run(async () =>
                {
                    await using var own = new DistDbConnection(connection.ConnectionString);
                    await own.OpenAsync();
                    for (var n = 0; !stop.IsCancellationRequested; n++)
                    {
                        (await own.ExecuteAsync("INSERT INTO kept (writer, n) VALUES (@writer, @n)", new { writer, n })).Should().Be(1);
                        Volatile.Write(ref counts[writer - 1], n + 1);

                        // A connection sees its own writes, even after it has switched nodes.
                        (await own.ExecuteScalarAsync<int>("SELECT count(*) FROM kept WHERE writer = @writer", new { writer }))
                            .Should()
                            .Be(n + 1);
                    }
                })
            )
            .ToArray();
        await cluster.WaitUntilAsync("all write", () => counts.All(count => Volatile.Read(ref count) >= 5));
        serving.Kill();
        var before = counts.ToArray();
        await cluster.WaitUntilAsync("all go on", () =>
            writers.Any(writer => writer.IsCompleted) || counts.Zip(before).All(count => count.First >= count.Second + 5)
        );
        await stop.CancelAsync();
        await Task.WhenAll(writers);
        connection.Consistency = DistDbConsistency.Strong;
        var kept = (
            await connection.QueryAsync<(int Writer, int N)>("SELECT writer, n FROM kept WHERE writer > 0 ORDER BY writer, n")
        ).ToList();
        kept.Should().Equal(counts.SelectMany((count, writer) => Enumerable.Range(0, count).Select(n => (writer + 1, n))));
        (await connection.QueryAsync<int>("SELECT n FROM kept WHERE writer <= 0")).Should().Equal(-1, -2, 0);
    }

    [Fact]
    public async Task Client_fails_over_when_a_node_is_paused()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var leader = await cluster.FindLeaderAsync();
        var first = cluster.Nodes.First(node => node != leader);
        await using var connection = new DistDbConnection($"Servers={first.Address},{leader.Address};Command Timeout=60");
        await connection.OpenAsync();

        // After a write, the connection would prefer the leader.
        (await cluster.Master.ExecAsync("CREATE TABLE held (a)")).IsOk.Should().BeTrue();
        first.Pause();
        try
        {
            (await connection.ExecuteAsync("INSERT INTO held VALUES (1)")).Should().Be(1);
            connection.DataSource.Should().Be(leader.Address.GetLeftPart(UriPartial.Authority));
        }
        finally
        {
            first.Resume();
        }

        (await connection.ExecuteScalarAsync<int>("SELECT count(*) FROM held")).Should().Be(1);
    }

    /// <summary>A node may stop between the headers and the body of a response.</summary>
    [Fact]
    [Trait("Suite", "large")]
    public async Task Client_fails_over_when_a_node_stops_within_a_response()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        var leader = await cluster.FindLeaderAsync();
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var begun = 0;
        var serving = Task.Run(async () =>
        {
            var clients = new List<TcpClient>();
            try
            {
                while (true)
                {
                    var client = await listener.AcceptTcpClientAsync();
                    clients.Add(client);
                    if (clients.Count == 1)
                    {
                        await client.GetStream().ReadAtLeastAsync(new byte[4096], 1);
                        await client
                            .GetStream()
                            .WriteAsync(
                                "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n"u8.ToArray()
                            );
                        begun++;
                    }
                }
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException or OperationCanceledException)
            {
                clients.ForEach(client => client.Dispose());
            }
        });
        await using (var connection = new DistDbConnection($"Servers=http://{listener.LocalEndpoint},{leader.Address}"))
        {
            await connection.OpenAsync();
            connection.DataSource.Should().Be(leader.Address.GetLeftPart(UriPartial.Authority));
        }

        listener.Stop();
        await serving;
        begun.Should().Be(1);
    }

    private static Func<Task> Awaiting(Func<Task> act) => act;
}
