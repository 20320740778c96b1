using System.Net.Sockets;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Transport;

/// <summary>Socket options for connections between nodes.</summary>
internal static class TcpOptions
{
    private static readonly TimeSpan _keepAliveInterval = TimeSpan.FromSeconds(5);

    /// <summary>Sends small messages immediately, and detects that the other machine is down.</summary>
    public static void ConfigureLink(Socket socket)
    {
        socket.NoDelay = true;
        HostSystem.Current.KeepAlive(socket, _keepAliveInterval);
    }
}
