using System.Net;
using System.Net.Sockets;
using System.Text;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Regression tests for request bodies that the fuzzer found to be handled incorrectly.</summary>
[Collection(nameof(ApiTests))]
public sealed class InvalidBodyTests(ApiCluster api)
{
    private ProcessCluster Cluster => api.Cluster;

    [Theory]
    [InlineData("/cluster/promote", "{}")]
    [InlineData("/cluster/promote", """{"id":1,"id":2}""")]
    [InlineData("/cluster/members", """{"address":"http://x"}""")]
    [InlineData("/cluster/members", """{"id":1}""")]
    public async Task Missing_and_duplicate_member_fields_are_rejected(string path, string body)
    {
        await api.ShouldRefuseAsync(() => Cluster[1].PostAsync(path, body), 400, "bad_request");
        var members = (await Cluster[1].GetAsync("/cluster/members")).Json.GetProperty("members").EnumerateArray().ToList();
        members.Select(m => new Uri(m.GetProperty("address").GetString()!).Port).Should().Equal(Cluster.Nodes.Select(n => n.Address.Port));
        members.Single(m => m.GetProperty("role").GetString() == "master").GetProperty("id").GetInt32().Should().Be(0);
    }

    [Theory]
    [InlineData("/query")]
    [InlineData("/cluster/promote")]
    public async Task Malformed_chunk_is_rejected_with_400(string path) =>
        await api.ShouldRefuseAsync(
            () =>
                SendAsync(
                    $"POST {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nTransfer-Encoding: "
                        + $"chunked\r\n\r\n5\r\n{{\"com\r\nZZ\r\n"
                ),
            400,
            "bad_request"
        );

    [Fact]
    public async Task Oversized_verify_request_is_rejected_with_413() =>
        await api.ShouldRefuseAsync(
            () => Cluster[1].PostAsync("/cluster/verify", "{\"repair\":" + new string(' ', 140_000) + "false}"),
            413,
            "too_large"
        );

    /// <summary>Sends bytes and reads until the node closes the connection.</summary>
    private async Task<Answer> SendAsync(string request)
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, Cluster[1].Address.Port);
        await socket.SendAsync(Encoding.ASCII.GetBytes(request));
        using var reader = new StreamReader(new NetworkStream(socket));
        var answer = await reader.ReadToEndAsync();
        var (head, chunks) = answer.Split("\r\n\r\n", 2) switch
        {
            var parts => (parts[0], parts[1]),
        };
        head.Should().Contain("Transfer-Encoding: chunked");

        // Each chunk is a line with its length and a line with its content; the problem itself has no line breaks.
        var body = string.Concat(chunks.Split("\r\n").Where((_, i) => i % 2 == 1));
        var mediaType = head.Split("\r\n").Single(line => line.StartsWith("Content-Type: ", StringComparison.Ordinal))[
            "Content-Type: ".Length..
        ];
        return new(int.Parse(head.AsSpan(9, 3), null), mediaType.Split(';')[0], body);
    }
}
