using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace DistDb.Data;

/// <summary>
/// Finds the server that runs on this machine, where reads and the statements of transactions need no round trip. It searches in the
/// background, so no request waits for that, and again after that server has failed. Thread safe.
/// </summary>
/// <param name="servers">The addresses of the nodes.</param>
/// <param name="isReady">Whether a server is ready, within a time limit. One that is cut off from the others still accepts
/// connections.</param>
/// <param name="time">The clock.</param>
internal sealed class NearbyNode(Uri[] servers, Func<Uri, Task<bool>> isReady, TimeProvider time)
{
    private const int None = -1;

    private static readonly TimeSpan _searchInterval = TimeSpan.FromSeconds(10);

    private int _place = None;
    private long _searchedAt;

    public Task Search { get; private set; } = Task.CompletedTask;

    /// <summary>Returns the server's position; null if there is none, or it is not known to be ready.</summary>
    public int? Find()
    {
        var (place, searchedAt) = (Volatile.Read(ref _place), Interlocked.Read(ref _searchedAt));
        if (
            place == None
            && (searchedAt == 0 || time.GetElapsedTime(searchedAt) >= _searchInterval)
            && Interlocked.CompareExchange(ref _searchedAt, time.GetTimestamp(), searchedAt) == searchedAt
        )
        {
            Search = Task.Run(SearchAsync);
        }

        return place == None ? null : place;
    }

    /// <summary>Stops preferring a server that has failed, until the next search.</summary>
    public void Forget(int place)
    {
        if (Interlocked.CompareExchange(ref _place, None, place) == place)
        {
            Interlocked.Exchange(ref _searchedAt, time.GetTimestamp());
        }
    }

    private static async Task<bool> IsOnThisMachineAsync(Uri server)
    {
        try
        {
            var addresses = await Dns.GetHostAddressesAsync(server.IdnHost).ConfigureAwait(false);
            return addresses.Any(IPAddress.IsLoopback)
                || NetworkInterface
                    .GetAllNetworkInterfaces()
                    .SelectMany(link => link.GetIPProperties().UnicastAddresses)
                    .Any(own => addresses.Contains(own.Address));
        }
        catch (Exception e) when (e is SocketException or NetworkInformationException or ArgumentException)
        {
            // It is not preferred. Requests that need it report its errors.
            return false;
        }
    }

    private async Task SearchAsync()
    {
        // If all nodes are on this machine, the leader is the best one.
        var areHere = await Task.WhenAll(servers.Select(IsOnThisMachineAsync)).ConfigureAwait(false);
        if (
            areHere.Contains(false)
            && Array.IndexOf(areHere, true) is not None and var place
            && await isReady(servers[place]).ConfigureAwait(false)
        )
        {
            Volatile.Write(ref _place, place);
        }
    }
}
