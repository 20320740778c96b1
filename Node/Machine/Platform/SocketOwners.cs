using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace DistDb.Node.Machine.Platform;

/// <summary>
/// Finds the user who created the client's socket of a TCP connection, on Linux. TCP has no <c>SO_PEERCRED</c>, but if the client is in
/// this network namespace, the kernel can look up its socket by the two addresses. Thread safe.
/// </summary>
internal static class SocketOwners
{
    /// <summary>
    /// Returns the user's id. Returns null if the client is elsewhere, if it has closed its socket, or if the user has no id in this user
    /// namespace.
    /// </summary>
    /// <exception cref="IOException">The kernel does not provide the information.</exception>
    /// <exception cref="UnauthorizedAccessException">A sandbox forbids reading it.</exception>
    public static uint? Find(IPEndPoint client, IPEndPoint server) =>
        // A closed socket stays in the kernel without an inode, and is soon reported as root's.
        (AskKernel(client, server) ?? SearchTables(client, server))
            is { Inode: not 0, User: var user }
        && !IsUnmapped(user)
            ? user
            : null;

    /// <summary>
    /// Looks up one socket in constant time, as described in sock_diag(7). Returns null if that fails, for example because systemd's
    /// <c>RestrictAddressFamilies</c> or an emulator does not allow netlink.
    /// <code>
    /// request   0 length, 4 type, 6 flags, 16 family, 17 protocol, 24 ports, 28 source address, 44 destination address, 64 cookie
    /// response  4 type, 20 ports, 80 user, 84 inode
    /// </code>
    /// </summary>
    internal static (uint User, ulong Inode)? AskKernel(IPEndPoint client, IPEndPoint server)
    {
        const int Netlink = 16;
        const int DatagramsClosedOnExec = 0x80002;
        const int SocketDiagnostics = 4;
        const ushort ByFamily = 20;
        const ushort IsRequest = 1;
        const byte Inet6 = 10;
        var handle = LibC.CreateSocket(Netlink, DatagramsClosedOnExec, SocketDiagnostics);
        if (handle < 0)
        {
            return null;
        }

        // With the family IPv6, the kernel also finds an IPv4 socket by its mapped addresses.
        Span<byte> request = stackalloc byte[72];
        MemoryMarshal.Write(request, request.Length);
        MemoryMarshal.Write(request[4..], ByFamily);
        MemoryMarshal.Write(request[6..], IsRequest);
        (request[16], request[17]) = (Inet6, (byte)ProtocolType.Tcp);
        BinaryPrimitives.WriteUInt16BigEndian(request[24..], (ushort)client.Port);
        BinaryPrimitives.WriteUInt16BigEndian(request[26..], (ushort)server.Port);
        client.Address.MapToIPv6().GetAddressBytes().CopyTo(request[28..]);
        server.Address.MapToIPv6().GetAddressBytes().CopyTo(request[44..]);
        request[64..].Fill(byte.MaxValue);

        // The kernel has responded when Send returns, so Receive does not wait.
        Span<byte> response = stackalloc byte[512];
        using var socket = new Socket(new SafeSocketHandle(handle, ownsHandle: true));
        var length =
            socket.Send(request, SocketFlags.None, out _) == request.Length ? socket.Receive(response, SocketFlags.None, out _) : 0;

        // If the connection no longer exists, the kernel returns a socket that listens on the client's port. That has no second port.
        return length >= 88 && MemoryMarshal.Read<ushort>(response[4..]) == ByFamily && response[20..24].SequenceEqual(request[24..28])
            ? (MemoryMarshal.Read<uint>(response[80..]), MemoryMarshal.Read<uint>(response[84..]))
            : null;
    }

    /// <summary>Searches the lists of all sockets, which takes longer the more there are.</summary>
    /// <inheritdoc cref="Find" path="/exception"/>
    internal static (uint User, ulong Inode)? SearchTables(IPEndPoint client, IPEndPoint server)
    {
        // The IPv6 list shows IPv4 addresses in their mapped form, and does not exist if IPv6 is disabled.
        var isIPv4 = client.Address.MapToIPv6().IsIPv4MappedToIPv6;
        return (isIPv4 ? Search("/proc/net/tcp", address => address.MapToIPv4()) : null)
            ?? (Socket.OSSupportsIPv6 ? Search("/proc/net/tcp6", address => address.MapToIPv6()) : null);

        (uint, ulong)? Search(string path, Func<IPAddress, IPAddress> convert)
        {
            var addresses = $": {Format(convert(client.Address), client.Port)} {Format(convert(server.Address), server.Port)} ";
            var line = File.ReadLines(path).FirstOrDefault(line => line.Contains(addresses, StringComparison.Ordinal));
            return line?.Split(' ', StringSplitOptions.RemoveEmptyEntries) is { } fields
                ? (uint.Parse(fields[7], CultureInfo.InvariantCulture), ulong.Parse(fields[9], CultureInfo.InvariantCulture))
                : null;
        }

        static string Format(IPAddress address, int port) =>
            $"{string.Concat(address.GetAddressBytes().Chunk(sizeof(uint)).Select(word => $"{BitConverter.ToUInt32(word):X8}"))}:{port:X4}";
    }

    /// <summary>
    /// In a user namespace, all users without an id there are reported with one overflow id. A node that has this id itself, usually as
    /// "nobody", must not take them for its own user. Only a namespace that maps all 2^32 - 1 ids has no such users.
    /// </summary>
    private static bool IsUnmapped(uint user) =>
        user != 0
        && File.Exists("/proc/self/uid_map")
        && !File.ReadAllText("/proc/self/uid_map").Contains($"{uint.MaxValue}", StringComparison.Ordinal)
        && File.ReadAllText("/proc/sys/kernel/overflowuid").Trim() == $"{user}";
}
