using System.Net;
using System.Net.Sockets;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;
using static DistDb.Tests.Integration.Transport.TransportNode;

namespace DistDb.Tests.Integration.Transport;

/// <summary>Links between nodes over real sockets while the membership changes.</summary>
public sealed class PeerTransportTests : IAsyncDisposable
{
    private readonly List<TransportNode> _nodes = [];

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.DisposeAsync();
        }
    }

    [Fact]
    public async Task Peers_connect_when_both_are_configured()
    {
        var (zero, one) = (await StartAsync(0), await StartAsync(1));
        zero.SetPeers([one]);
        one.SetPeers([zero]);
        await zero.TalkWithAsync(one);
        zero.Transport.IdentityOf(one.Id)!.LogId.Should().Be(one.LogId);
        zero.Transport.StateOf(one.Id).Silence.Should().NotBeNull();
        zero.Transport.NonMembers.Should().BeEmpty();
    }

    [Fact]
    public async Task Partially_received_messages_are_counted()
    {
        var (zero, one) = await PairAsync();
        var before = one.Transport.PartsOf(zero.Id).Ordinary;
        zero.Send(one, new string('x', 16 << 20));
        zero.Send(one, "behind it");
        await Wait.UntilAsync("all has arrived", () => one.HasHeard(zero, "behind it"));
        (one.Transport.PartsOf(zero.Id).Ordinary - before).Should().BeGreaterThan(10);
        one.Transport.PartsOf(zero.Id).Entries.Should().Be(0, "a report does not delay an election");
        zero.Transport.PartsOf(one.Id).Should().Be(PartCounts.None);
    }

    [Fact]
    public async Task Setting_the_same_peers_again_keeps_the_connections()
    {
        var (zero, one) = await PairAsync();
        var knocks = zero.Knocks + one.Knocks;
        for (var i = 0; i < 1000; i++)
        {
            zero.SetPeers([one]);
        }

        await zero.TalkWithAsync(one);
        (zero.Knocks + one.Knocks).Should().Be(knocks);
    }

    [Fact]
    public async Task A_removed_peer_still_receives_earlier_messages()
    {
        var (zero, one) = await PairAsync();
        for (var i = 0; i < 1000; i++)
        {
            zero.Send(one, $"message {i}");
        }

        zero.SetPeers([]);
        zero.Send(one, "too late");
        await Wait.UntilAsync("the last message arrives", () => one.HasHeard(zero, "message 999"));
        await Wait.UntilAsync("the link from the one that left ends", () => one.ProblemWith(zero)?.Contains("not a member") == true);
        zero.IsLinkedTo(one).Should().BeFalse();
        one.Heard.Should().NotContain((zero.Id, "too late"));
    }

    [Fact]
    public async Task A_new_peer_address_is_contacted_immediately()
    {
        var (zero, gone) = await MissingAsync();
        var moved = await StartAsync(1, zero);
        moved.Address.Should().NotBe(gone);
        zero.SetPeers([moved]);
        await zero.TalkWithAsync(moved);
    }

    [Fact]
    public async Task An_incoming_connection_triggers_an_immediate_reconnect()
    {
        var (zero, gone) = await MissingAsync();
        await zero.TalkWithAsync(await ReturnAsync(gone, zero));
    }

    [Fact]
    public async Task Restarted_peers_are_reconnected()
    {
        var (zero, one) = await PairAsync();
        await StopAsync(one);
        await Wait.UntilAsync("the link breaks", () => !zero.IsLinkedTo(one));
        await zero.TalkWithAsync(await ReturnAsync(one.Address, zero));
    }

    [Fact]
    public async Task Joining_nodes_are_connected_as_non_members()
    {
        var zero = await StartAsync(0);
        var newcomer = await JoinAsync(7, zero.Address);
        await zero.TalkWithAsync(newcomer);
        zero.Transport.NonMembers.Should().Equal(newcomer.Id);
        newcomer.Transport.NonMembers.Should().Equal(zero.Id);
        zero.Transport.IdentityOf(newcomer.Id)!.IsJoining.Should().BeTrue();
        newcomer.Transport.IdentityOf(zero.Id)!.LogId.Should().Be(zero.LogId);

        await StopAsync(newcomer);
        await Wait.UntilAsync("the guest is gone", () => zero.Transport.NonMembers.Count == 0);
        zero.Transport.StateOf(newcomer.Id).IsConnected.Should().BeFalse();
    }

    [Fact]
    public async Task A_non_member_that_becomes_a_peer_keeps_its_connections()
    {
        var zero = await StartAsync(0);
        var newcomer = await JoinAsync(7, zero.Address);
        await zero.TalkWithAsync(newcomer);
        var (knocks, problems) = (newcomer.Knocks, newcomer.Log.Count);
        zero.SetPeers([newcomer]);
        zero.Transport.NonMembers.Should().BeEmpty();
        await zero.TalkWithAsync(newcomer);
        newcomer.Knocks.Should().Be(knocks);
        newcomer.Log.Count.Should().Be(problems);
    }

    [Fact]
    public async Task A_joined_node_uses_regular_peer_connections()
    {
        var (zero, one) = await PairAsync();
        var newcomer = await JoinAsync(7, zero.Address);
        await zero.TalkWithAsync(newcomer);
        zero.SetPeers([one, newcomer]);
        one.SetPeers([zero, newcomer]);
        newcomer.IsJoining = false;
        newcomer.SetPeers([zero, one]);
        await zero.TalkWithAsync(newcomer);
        await one.TalkWithAsync(newcomer);
        newcomer.Transport.NonMembers.Should().BeEmpty();
    }

    [Fact]
    public async Task Joining_nodes_accept_connections_from_unknown_members()
    {
        var (zero, one) = await PairAsync();
        var newcomer = await JoinAsync(7, zero.Address);
        one.SetPeers([zero, newcomer]);
        await one.TalkWithAsync(newcomer);
        await zero.TalkWithAsync(newcomer);
        newcomer.Transport.NonMembers.Should().Equal(zero.Id, one.Id);
    }

    [Fact]
    public async Task A_joining_node_connects_to_all_reachable_seed_addresses()
    {
        var (zero, one) = await PairAsync();
        var gone = await StartAsync(2);
        await StopAsync(gone);
        var twice = new UriBuilder(zero.Address) { Host = "localhost" }.Uri;
        var newcomer = await JoinAsync(7, gone.Address, one.Address, zero.Address, twice);
        await zero.TalkWithAsync(newcomer);
        await one.TalkWithAsync(newcomer);
        await Wait.UntilAsync("the host that does not answer is named", () =>
            newcomer.Log.Any(l => l.Contains($"a node at {gone.Address.Authority}"))
        );
        newcomer.Transport.NonMembers.Should().Equal(zero.Id, one.Id);
    }

    [Fact]
    public async Task Seed_addresses_are_reconnected_after_a_failure()
    {
        var zero = await StartAsync(0);
        var newcomer = await JoinAsync(7, zero.Address);
        await zero.TalkWithAsync(newcomer);
        await StopAsync(zero);
        await Wait.UntilAsync("the host is lost", () => newcomer.Transport.NonMembers.Count == 0);
        newcomer.IsLinkedTo(zero).Should().BeFalse();
        newcomer.Send(zero, "not delivered");

        // Another node now uses this address. A seed address does not belong to a particular node, so the link is accepted.
        var one = await CreateAsync(1, port: zero.Address.Port);
        _nodes.Add(one);
        one.SetPeers([]);
        await one.RunAsync();
        await one.TalkWithAsync(newcomer);
        newcomer.Transport.NonMembers.Should().Equal(one.Id);
    }

    [Fact]
    public async Task The_number_of_connected_non_members_is_limited()
    {
        var zero = await StartAsync(0, Options with { NonMembersMax = 2 });
        var (seven, eight) = (await JoinAsync(7, zero.Address), await JoinAsync(8, zero.Address));
        await zero.TalkWithAsync(seven);
        await zero.TalkWithAsync(eight);
        var nine = await JoinAsync(9, zero.Address);
        await Wait.UntilAsync("the third is refused", () =>
            nine.Log.Any(l => l.Contains("the limit of 2 connected non-member nodes is reached"))
        );
        zero.Transport.NonMembers.Should().Equal(seven.Id, eight.Id);

        await StopAsync(eight);
        await zero.TalkWithAsync(nine);
    }

    [Fact]
    public async Task Non_members_that_do_not_join_are_rejected_and_logged_once()
    {
        var zero = await StartAsync(0);
        var stranger = await StartAsync(7, zero);
        await Wait.UntilAsync("it has tried often", () => zero.Knocks >= 10);
        stranger.ProblemWith(zero).Should().Be("node 7 is not a member of this cluster; start it with --join to add it");
        stranger.IsLinkedTo(zero).Should().BeFalse();
        await Wait.ForAsync(() => zero.Log.Should().ContainSingle(l => l.Contains("node 7 is not a member")));
        await Wait.ForAsync(() => stranger.Log.Should().ContainSingle(l => l.Contains("node 7 is not a member")));
        zero.Transport.IdentityOf(stranger.Id).Should().BeNull();
        zero.Transport.NonMembers.Should().BeEmpty();
    }

    [Fact]
    public async Task Joining_nodes_of_another_cluster_receive_instructions()
    {
        var zero = await StartAsync(0);
        zero.ClusterId = Guid.NewGuid();
        var newcomer = await CreateAsync(7, isJoining: true, options: Options with { Hosts = [zero.Address] });
        _nodes.Add(newcomer);
        newcomer.ClusterId = Guid.NewGuid();
        newcomer.SetPeers([]);
        await newcomer.RunAsync();
        await Wait.UntilAsync("the reason is reported", () => newcomer.Log.Any(l => l.Contains("start this node once with --rebuild")));
        zero.Transport.NonMembers.Should().BeEmpty();
    }

    [Fact]
    public async Task A_removed_node_reports_its_removal_once()
    {
        var (zero, one) = await PairAsync();
        var three = await StartAsync(3, zero, one);
        zero.SetPeers([one, three]);
        one.SetPeers([zero, three]);
        await zero.TalkWithAsync(three);
        await one.TalkWithAsync(three);
        three.Expulsions.Should().BeEmpty();

        zero.SetPeers([one], removed: [three]);
        one.SetPeers([zero], removed: [three]);
        await Wait.UntilAsync("both have told it", () =>
            new[] { zero, one }.All(n => three.ProblemWith(n)?.Contains("was removed from this cluster") == true)
        );
        three.Expulsions.Should().ContainSingle().Which.Should().StartWith("node 3 was removed from this cluster");
        await zero.TalkWithAsync(one);
        zero.Expulsions.Should().BeEmpty();
    }

    [Fact]
    public async Task A_node_removed_while_it_was_down_is_notified_when_it_returns()
    {
        var zero = await StartAsync(0);
        var three = await JoinAsync(3);
        zero.SetPeers([], removed: [three]);
        three.SetPeers([zero]);
        await Wait.UntilAsync("the reason is reported", () => !three.Expulsions.IsEmpty);
        zero.Transport.NonMembers.Should().BeEmpty();
    }

    [Fact]
    public async Task Removed_node_ids_can_join_with_a_new_log()
    {
        var zero = await StartAsync(0);
        var old = await StartAsync(3);
        zero.SetPeers([], removed: [old]);
        var three = await CreateAsync(3, isJoining: true, logId: 999, options: Options with { Hosts = [zero.Address] });
        _nodes.Add(three);
        three.SetPeers([]);
        await three.RunAsync();
        await zero.TalkWithAsync(three);
        zero.Transport.NonMembers.Should().Equal(three.Id);
        three.Expulsions.Should().BeEmpty();
    }

    [Fact]
    public async Task Only_nodes_with_the_secret_can_expel_a_node()
    {
        var impostor = await StartAsync(0, Options with { GetSecrets = () => [new byte[32]] });
        var three = await StartAsync(3, impostor);
        impostor.SetPeers([], removed: [three]);
        await Wait.UntilAsync("they do not understand each other", () =>
            three.ProblemWith(impostor)?.Contains("a different cluster secret") == true
        );
        three.Expulsions.Should().BeEmpty();
    }

    [Fact]
    public async Task Nodes_without_the_secret_receive_no_reason()
    {
        var zero = await StartAsync(0);
        using var connection = await KnockAsync(zero);
        var stranger = new PeerHandshake("a guess at the secret"u8.ToArray());
        using var challenge = new FrameBuffer();
        await PeerFrames.SendAsync(connection.GetStream(), stranger.CreateHello(), CancellationToken.None);
        (await PeerFrames.ReceiveAsync(connection.GetStream(), challenge, CancellationToken.None)).Should().BeTrue();
        challenge.WrittenCount.Should().Be(32);

        await PeerFrames.SendAsync(connection.GetStream(), stranger.CreateResponse(challenge.Written), CancellationToken.None);

        (await connection.GetStream().ReadAsync(new byte[1])).Should().Be(0);
        await Wait.UntilAsync("the reason is in its own log", () => zero.Log.Any(l => l.Contains("a different cluster secret")));
    }

    [Fact]
    public async Task Nodes_with_another_protocol_version_are_rejected()
    {
        var zero = await StartAsync(0);
        using var connection = await KnockAsync(zero);
        await PeerFrames.SendAsync(connection.GetStream(), (byte[])[.. "DDBP"u8, 7 * 2, .. new byte[100]], CancellationToken.None);
        (await connection.GetStream().ReadAsync(new byte[1])).Should().Be(0);
        await Wait.UntilAsync("it is logged", () =>
            zero.Log.Any(l => l.Contains($"uses protocol version 7, this node version {ProtocolVersion.Current}; run the same version"))
        );
    }

    [Fact]
    public async Task Oversized_frames_are_rejected_before_they_are_read()
    {
        var zero = await StartAsync(0);
        using var connection = await KnockAsync(zero);
        await connection.GetStream().WriteAsync(BitConverter.GetBytes(int.MinValue));
        (await connection.GetStream().ReadAsync(new byte[1])).Should().Be(0);
        await Wait.UntilAsync("it is logged", () => zero.Log.Any(l => l.Contains("a frame that is too long")));
    }

    [Fact]
    public async Task Web_servers_are_not_taken_for_nodes()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var web = builder.Build();
        await web.StartAsync();
        var zero = await StartAsync(0);
        zero.Transport.SetPeers(
            new Dictionary<NodeId, PeerRecord> { [new(1)] = new(new(web.Urls.Single()), 101) },
            new Dictionary<NodeId, ulong>()
        );
        await Wait.UntilAsync("it is reported", () => zero.Transport.StateOf(new(1)).Problem?.Contains("is not a DistDb node") == true);
    }

    [Fact]
    public async Task Two_processes_with_the_same_id_cause_a_warning()
    {
        var zero = await StartAsync(0);
        var first = await StartAsync(2, zero);
        zero.SetPeers([first]);
        await zero.TalkWithAsync(first);
        var second = await TwinAsync(first.LogId, zero);
        await Wait.UntilAsync("both have come", () => zero.Log.Any(l => l.Contains("If two processes run as node 2")));
        zero.Log.Count(l => l.Contains("If two processes run as node 2")).Should().Be(1);
        second.LogId.Should().Be(first.LogId, "it runs on a copy of the folder");
    }

    [Fact]
    public async Task A_process_with_the_id_of_a_connected_member_and_another_log_is_rejected()
    {
        var zero = await StartAsync(0);
        var first = await StartAsync(2, zero);
        zero.SetPeers([first]);
        await zero.TalkWithAsync(first);
        var second = await TwinAsync(999, zero);
        await Wait.UntilAsync("the reason is reported", () =>
            second.ProblemWith(zero)?.Contains($"another process runs as node 2 at {first.Address.GetLeftPart(UriPartial.Authority)}")
            == true
        );
        zero.Transport.IdentityOf(first.Id)!.LogId.Should().Be(first.LogId);
        await zero.TalkWithAsync(first);
        await Wait.UntilAsync("it is logged", () => zero.Log.Any(l => l.Contains("another process runs as node 2")));
        await Wait.ForAsync(() => zero.Log.Should().ContainSingle(l => l.Contains("another process runs as node 2")));

        await StopAsync(first);
        await Wait.UntilAsync("the member is gone, and this may be its successor", () => second.IsLinkedTo(zero));
        zero.Transport.StateOf(first.Id).Identity.Should().BeNull("no process listens at the member's address");
        zero.Transport.IdentityOf(first.Id)!.LogId.Should().Be(999);
    }

    [Fact]
    public async Task An_advertised_address_is_followed_only_after_the_old_process_has_ended()
    {
        var zero = await StartAsync(0);
        var first = await StartAsync(2, zero);
        zero.SetPeers([first]);
        await zero.TalkWithAsync(first);
        var copy = await CreateAsync(2);
        _nodes.Add(copy);
        copy.IsAdvertised = true;
        copy.SetPeers([zero]);
        await copy.RunAsync();

        await Wait.UntilAsync("it is rejected", () => copy.ProblemWith(zero)?.Contains("another process runs as node 2") == true);
        await zero.TalkWithAsync(first);

        await StopAsync(first);
        await Wait.UntilAsync("it is followed", () => zero.Transport.StateOf(copy.Id).Identity is { IsAdvertised: true });
        await zero.TalkWithAsync(copy);
    }

    [Fact]
    public async Task A_duplicate_process_is_disconnected_when_the_member_returns()
    {
        var zero = await StartAsync(0);
        var first = await StartAsync(2, zero);
        await StopAsync(first);
        zero.SetPeers([first]);
        var second = await TwinAsync(999, zero);
        await Wait.UntilAsync("nothing speaks against it", () => second.IsLinkedTo(zero));

        var again = await CreateAsync(2, port: first.Address.Port);
        _nodes.Add(again);
        again.SetPeers([zero]);
        await again.RunAsync();

        await Wait.UntilAsync("the reason is reported", () => second.ProblemWith(zero)?.Contains("another process runs as node 2") == true);
        await zero.TalkWithAsync(again);
        second.IsLinkedTo(zero).Should().BeFalse();
    }

    [Fact]
    public async Task A_member_can_return_with_a_new_log()
    {
        var zero = await StartAsync(0);
        var two = await StartAsync(2, zero);
        zero.SetPeers([two]);
        await zero.TalkWithAsync(two);
        await StopAsync(two);
        var again = await CreateAsync(2, logId: 999, port: two.Address.Port);
        _nodes.Add(again);
        again.SetPeers([zero]);
        await again.RunAsync();

        await zero.TalkWithAsync(again);
        zero.Transport.StateOf(two.Id).Identity!.LogId.Should().Be(999);
    }

    [Fact]
    public async Task A_recorded_new_log_is_accepted_while_the_old_process_is_still_running()
    {
        var zero = await StartAsync(0);
        var old = await StartAsync(2, zero);
        zero.Transport.SetPeers(new Dictionary<NodeId, PeerRecord> { [old.Id] = new(old.Address, 999) }, new Dictionary<NodeId, ulong>());
        await zero.TalkWithAsync(old);

        var taken = await TwinAsync(999, zero);

        await Wait.UntilAsync("it is let in", () => taken.IsLinkedTo(zero));
    }

    [Fact]
    public async Task Unauthenticated_connections_are_limited_and_do_not_block_nodes()
    {
        var zero = await StartAsync(0, Options with { ConnectTimeout = TimeSpan.FromMinutes(10), HandshakesMax = 8 });
        var strangers = new List<(TcpClient Connection, Task End)>();
        try
        {
            for (var i = 0; i < 50; i++)
            {
                var connection = await KnockAsync(zero);
                strangers.Add((connection, EndAsync(connection)));
            }

            await Wait.UntilAsync("all but the newest were dropped", () => strangers.Count(s => s.End.IsCompleted) == 42);

            // The order of links that are opened at almost the same time may change.
            strangers.Take(34).Should().OnlyContain(s => s.End.IsCompleted);
            await Wait.UntilAsync("it is logged", () =>
                zero.Log.Any(l => l.Contains("more than 8 connections are waiting for their handshake"))
            );
            await Wait.ForAsync(() =>
                zero.Log.Should().ContainSingle(l => l.Contains("more than 8 connections are waiting for their handshake"))
            );

            var one = await StartAsync(1, zero);
            zero.SetPeers([one]);
            await zero.TalkWithAsync(one);
        }
        finally
        {
            strangers.ForEach(s => s.Connection.Dispose());
        }
    }

    [Fact]
    public async Task Unauthenticated_connections_time_out()
    {
        var zero = await StartAsync(0, Options with { ConnectTimeout = TimeSpan.FromMilliseconds(100) });
        using var connection = await KnockAsync(zero);
        await EndAsync(connection).WaitAsync(TimeSpan.FromSeconds(60));
    }

    [Fact]
    public async Task Unresponsive_peers_are_reconnected()
    {
        var options = Options with { SilenceMax = TimeSpan.FromSeconds(2) };
        var (zero, one) = (await StartAsync(0, options), await StartAsync(1));
        zero.SetPeers([one]);
        one.SetPeers([zero]);
        await zero.TalkWithAsync(one);
        one.KeepTalkingTo(zero);
        var knocks = one.Knocks;
        var heard = zero.Heard.Count;
        await Wait.UntilAsync("messages came for longer than a silence may last", () => zero.Heard.Count > heard + 150);
        one.Knocks.Should().Be(knocks, "it speaks");

        await one.FallSilentAsync();
        await Wait.UntilAsync("it connects again", () => one.Knocks > knocks && zero.IsLinkedTo(one));
        await Wait.ForAsync(() => zero.Log.Should().Contain(l => l.Contains("stopped responding")));

        // The peer has sent nothing over the new link yet, but this must not count as silence.
        await zero.TalkWithAsync(one);
    }

    /// <summary>Starts another process with the ID of node 2.</summary>
    private async Task<TransportNode> TwinAsync(ulong logId, TransportNode peer)
    {
        var twin = await CreateAsync(2, logId: logId);
        _nodes.Add(twin);
        twin.SetPeers([peer]);
        await twin.RunAsync();
        return twin;
    }

    /// <summary>Connects like a node, up to the handshake.</summary>
    private static async Task<TcpClient> KnockAsync(TransportNode node)
    {
        var connection = new TcpClient();
        await connection.ConnectAsync(IPAddress.Loopback, node.Address.Port);
        await connection.GetStream().WriteAsync((byte[])[PeerFrames.PlainGreeting]);
        var answer = new byte[1];
        await connection.GetStream().ReadExactlyAsync(answer);
        answer[0].Should().Be(PeerFrames.PlainGreeting);
        return connection;
    }

    private static async Task EndAsync(TcpClient connection)
    {
        try
        {
            await connection.GetStream().ReadExactlyAsync(new byte[1]);
        }
        catch (IOException)
        {
            // The node closed the connection.
        }
    }

    private async Task<TransportNode> StartAsync(int id, params TransportNode[] peers) => await StartAsync(id, Options, peers);

    private async Task<TransportNode> StartAsync(int id, PeerTransportOptions options, params TransportNode[] peers)
    {
        var node = await TransportNode.RunAsync(id, peers, options: options);
        _nodes.Add(node);
        return node;
    }

    /// <summary>Starts node 0, which has lost the connection to node 1 and would wait for an hour before it reconnects.</summary>
    private async Task<(TransportNode Zero, Uri Gone)> MissingAsync()
    {
        var patient = Options with { ReconnectDelayMin = TimeSpan.FromHours(1), ReconnectDelayMax = TimeSpan.FromHours(1) };
        var (zero, one) = (await StartAsync(0, patient), await StartAsync(1));
        await StopAsync(one);
        zero.SetPeers([one]);
        await Wait.UntilAsync("node 1 is missed", () => zero.ProblemWith(one) is not null);
        return (zero, one.Address);
    }

    /// <summary>Starts node 1 at its previous address.</summary>
    private async Task<TransportNode> ReturnAsync(Uri address, TransportNode peer)
    {
        var node = await CreateAsync(1, port: address.Port);
        _nodes.Add(node);
        node.SetPeers([peer]);
        await node.RunAsync();
        return node;
    }

    private async Task<TransportNode> JoinAsync(int id, params Uri[] hosts)
    {
        var node = await TransportNode.RunAsync(id, [], isJoining: true, options: Options with { Hosts = hosts });
        _nodes.Add(node);
        return node;
    }

    private async Task StopAsync(TransportNode node)
    {
        _nodes.Remove(node);
        await node.DisposeAsync();
    }

    private async Task<(TransportNode Zero, TransportNode One)> PairAsync()
    {
        var zero = await StartAsync(0);
        var one = await StartAsync(1, zero);
        zero.SetPeers([one]);
        await zero.TalkWithAsync(one);
        return (zero, one);
    }
}
