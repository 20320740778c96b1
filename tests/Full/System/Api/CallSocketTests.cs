using System.Net.WebSockets;
using Dapper;
using DistDb.Data.Calls;
using DistDb.Hosting;
using DistDb.Node.Api.Calls;
using DistDb.Node.Api.Pipeline;
using DistDb.Tests.System.Hosting;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.Tests.System.Api;

/// <summary>The node's end of a connection for calls, without a network.</summary>
public sealed class CallSocketTests
{
    [Fact]
    public async Task A_flood_of_cancelled_uploads_pauses_the_socket()
    {
        using var folder = new ApplicationFolder();
        using var app = folder.Build();
        await using var connection = ApplicationFolder.Connect(app);
        await connection.ExecuteAsync("CREATE TABLE started (a)");
        using var unused = WebSocket.CreateFromStream(Stream.Null, new() { IsServer = true });
        var client = new ConnectedClient(null!, null!, null!, ClientAccess.Application, shownToken: null);
        IFrameReceiver socket = new CallSocket(unused, app.Services.GetRequiredService<DistDbNode>().Endpoint!, client);

        for (var call = 1u; call <= 100; call++)
        {
            socket.Receive(Frame.OfByteCount(FrameKind.Long, call, 100_000));
            socket.Receive(new(FrameKind.Cancel, call, []));
        }

        socket.NeedsPause.Should().BeTrue();
        await socket.OnReadAsync();
        socket.NeedsPause.Should().BeFalse();
    }
}
