using System.Net;
using System.Net.Sockets;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Limits the connections of clients. A new connection is anonymous until one of its requests is authorized. If there are too many, the
/// oldest anonymous one is closed, so that anonymous connections do not block clients. Thread safe.
/// </summary>
/// <param name="clientsMax">Maximum number of clients' connections, at least 1.</param>
/// <param name="clientsPerAddressMax">Maximum number from one address, at least 1. Loopback addresses have no such limit.</param>
/// <param name="logger">For connections that are closed to make room.</param>
internal sealed partial class ConnectionLimit(int clientsMax, int clientsPerAddressMax, ILogger<ConnectionLimit> logger)
{
    /// <summary>
    /// Anonymous connections that a node accepts even if it is full, for clients that must receive the error.
    /// </summary>
    internal const int AnonymousMin = 100;

    private const int NetworkBytes = 8;

    private readonly LogThrottle _throttle = new(TimeProvider.System);
    private readonly Lock _lock = new();
    private readonly LinkedList<ConnectionContext> _anonymous = [];
    private readonly Dictionary<IPAddress, int> _clientsByAddress = [];
    private readonly SharedLimit _clients = new(clientsMax);

    /// <summary>Connection middleware that counts open connections.</summary>
    public async Task TrackAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var place = new Place(_anonymous, connection);
        connection.Features.Set(place);
        if (Add(place) is { } oldest)
        {
            if (_throttle.IsDue(nameof(LogFull)))
            {
                LogFull(clientsMax + AnonymousMin);
            }

            oldest.Abort(
                new ConnectionAbortedException("The node has too many connections and closed the oldest unauthenticated connection.")
            );
        }

        try
        {
            await next(connection);
        }
        finally
        {
            Remove(place);
        }
    }

    /// <summary>Middleware that closes the connection after the response unless the client was authorized.</summary>
    public static Task CloseAnonymousAsync(HttpContext context, RequestDelegate next)
    {
        context.Response.OnStarting(
            static state =>
            {
                var context = (HttpContext)state;
                if (context.Features.Get<ClientAccess>() is null)
                {
                    context.Response.Headers.Connection = "close";
                }

                return Task.CompletedTask;
            },
            context
        );
        return next(context);
    }

    /// <summary>Counts a request's connection as a client's. Returns the error if there are too many.</summary>
    /// <param name="share">The client's share, to which the connection belongs until it is closed.</param>
    public Failure? AddClient(HttpContext context, string? share = null)
    {
        var place = context.Features.GetRequiredFeature<Place>();
        lock (_lock)
        {
            if (place.IsClient)
            {
                return null;
            }

            if (FileHandles.AreUsedUp)
            {
                return Refuse("This node has too few file handles for another connection (ulimit -n, or LimitNOFILE= in a systemd unit).");
            }

            if (!_clients.TryTake(share))
            {
                return Refuse(
                    $"This node has reached its limit of {clientsMax} client connections (--max-connections), {SharedLimit.OrShare}."
                );
            }

            var address = AddressOf(place.Connection);
            if (address is not null)
            {
                var count = _clientsByAddress.GetValueOrDefault(address);
                if (count >= clientsPerAddressMax)
                {
                    _clients.GiveBack(share);
                    return Refuse(
                        $"This node has reached its limit of {clientsPerAddressMax} connections from one address "
                            + "(--max-connections-per-address)."
                    );
                }

                _clientsByAddress[address] = count + 1;
            }

            place.IsClient = true;
            place.Share = share;
            place.LeaveAnonymous();
            return null;
        }
    }

    private static Failure Refuse(string reason) =>
        new(FailureCode.Overloaded, $"{reason} Nothing was done; close unused connections, or use another node.");

    /// <summary>
    /// The address to count: for IPv6 the /64 network, which usually belongs to one host. Null for this machine, because a reverse proxy
    /// may send the requests of all clients from here.
    /// </summary>
    private static IPAddress? AddressOf(ConnectionContext connection)
    {
        if (connection.RemoteEndPoint is not IPEndPoint { Address: var address } || IPAddress.IsLoopback(address))
        {
            return null;
        }

        if (address.IsIPv4MappedToIPv6)
        {
            return address.MapToIPv4();
        }

        return address.AddressFamily == AddressFamily.InterNetworkV6
            ? new([.. address.GetAddressBytes().AsSpan(0, NetworkBytes), .. new byte[NetworkBytes]])
            : address;
    }

    /// <summary>Adds a connection. Returns the one that must be closed, if any.</summary>
    private ConnectionContext? Add(Place place)
    {
        lock (_lock)
        {
            place.JoinAnonymous();
            FileHandles.Add(1);
            if (_anonymous.Count + _clients.Taken <= (FileHandles.AreUsedUp ? _clients.Taken : clientsMax) + AnonymousMin)
            {
                return null;
            }

            var oldest = _anonymous.First!.Value;
            _anonymous.RemoveFirst();
            return oldest;
        }
    }

    private void Remove(Place place)
    {
        lock (_lock)
        {
            place.LeaveAnonymous();
            FileHandles.Add(-1);
            if (!place.IsClient)
            {
                return;
            }

            _clients.GiveBack(place.Share);
            if (AddressOf(place.Connection) is { } address && --_clientsByAddress[address] == 0)
            {
                _clientsByAddress.Remove(address);
            }
        }
    }

    [LoggerMessage(
        EventId = 503,
        Level = LogLevel.Warning,
        Message = "The limit of {Max} connections is reached. For each new connection, the "
            + "node closes the oldest unauthenticated connection."
    )]
    private partial void LogFull(int max);

    /// <summary>How a connection is counted. A feature of the connection, and so of its requests.</summary>
    private sealed class Place(LinkedList<ConnectionContext> anonymous, ConnectionContext connection)
    {
        private readonly LinkedListNode<ConnectionContext> _node = new(connection);

        public ConnectionContext Connection => _node.Value;

        public bool IsClient { get; set; }

        public string? Share { get; set; }

        public void JoinAnonymous() => anonymous.AddLast(_node);

        /// <summary>Removes the connection from the anonymous ones, if it is one.</summary>
        public void LeaveAnonymous()
        {
            if (_node.List is not null)
            {
                anonymous.Remove(_node);
            }
        }
    }
}
