using System.Net;
using System.Net.Sockets;
using DistDb.Node.Machine.Platform;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Transport;

/// <summary>How Linux reports the user of a connection.</summary>
public sealed class SocketOwnerTests
{
    public SocketOwnerTests()
    {
        if (!OperatingSystem.IsLinux())
        {
            throw Prerequisites.Missing("Linux");
        }
    }

    [Theory]
    [InlineData("127.0.0.1", "127.0.0.1")]
    [InlineData("127.0.0.2", "127.0.0.2")]
    [InlineData("127.0.0.1", "::ffff:127.0.0.1")]
    [InlineData("::1", "::1")]
    public void Both_methods_find_a_client_until_it_closes_its_socket(string host, string target)
    {
        using var listener = Listen(new(IPAddress.Parse(host), 0));
        using var client = Connect(target, listener);
        using var accepted = listener.Accept();
        var (from, to) = ((IPEndPoint)accepted.RemoteEndPoint!, (IPEndPoint)accepted.LocalEndPoint!);

        SocketOwners.AskKernel(from, to).Should().NotBeNull().And.Be(SocketOwners.SearchTables(from, to));
        client.Shutdown(SocketShutdown.Send);
        SocketOwners.Find(from, to).Should().Be(LibC.GetEffectiveUser(), "the client still waits for the response");
        client.Close();

        // A process that another test starts at this moment holds the socket until its exec.
        SpinWait.SpinUntil(() => SocketOwners.Find(from, to) is null, TimeSpan.FromSeconds(30)).Should().BeTrue();
    }

    [Fact]
    public void A_listener_on_the_port_of_a_vanished_client_is_not_taken_for_that_client()
    {
        using var listener = Listen(new(IPAddress.Loopback, 0));
        using var other = Listen(new(IPAddress.Loopback, 0));

        SocketOwners.Find((IPEndPoint)other.LocalEndPoint!, (IPEndPoint)listener.LocalEndPoint!).Should().BeNull();
    }

    private static Socket Listen(IPEndPoint address)
    {
        var listener = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(address);
        listener.Listen();
        return listener;
    }

    private static Socket Connect(string target, Socket listener)
    {
        var address = IPAddress.Parse(target);
        var client = address.IsIPv4MappedToIPv6
            ? new Socket(SocketType.Stream, ProtocolType.Tcp)
            : new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        client.Connect(address, ((IPEndPoint)listener.LocalEndPoint!).Port);
        return client;
    }
}
